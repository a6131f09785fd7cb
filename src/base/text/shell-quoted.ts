import { userShell } from '../platform/user.ts'
import { escapeForShell, escapeLine } from './escape.ts'

const PLAIN_EVERYWHERE = /^[\w+:./-]+$/
const PLAIN_ON_UNIX = /^[\w@%+=:,./-]+$/
const PLAIN_ON_WINDOWS = /^(?!~)[\w+=:./\\~-]+$/

/**
 * Quotes a word for the user's shell if it contains spaces or other special characters. Use it for
 * the paths and names in commands that messages propose. Control characters are written as the
 * shell's escapes, so that the command can be printed safely and still be pasted. Only cmd.exe has
 * no such escapes.
 */
export function shellQuoted(word: string): string {
  if (PLAIN_EVERYWHERE.test(word)) return word
  switch (userShell()) {
    case 'cmd':
      return cmdQuoted(word)
    case 'powershell':
      return powershellQuoted(word)
    case 'fish':
      return fishQuoted(word)
    default:
      return bashQuoted(word)
  }
}

/** {@link shellQuoted} for bash and zsh. */
export function bashQuoted(word: string): string {
  if (PLAIN_ON_UNIX.test(word)) return word
  if (hasControls(word)) return `$'${escapeForShell(word).replaceAll("'", '\\x27')}'`
  return `'${word.replaceAll("'", `'\\''`)}'`
}

/**
 * Quotes a word for fish. Quotes and backslashes are escaped outside the quotes, a form that bash
 * reads the same way, because SHELL still names fish in a bash that fish has started.
 */
function fishQuoted(word: string): string {
  if (PLAIN_ON_UNIX.test(word)) return word
  const escaped = word.replace(/['\\]/g, `'\\$&'`)
  return `'${replaceControls(escaped, (each) => `'${escapeForShell(each)}'`)}'`
}

/**
 * Quotes a word for PowerShell. It uses double quotes, which also work in cmd.exe, because the two
 * shells are hard to tell apart. PowerShell treats typographic quotes as quotes, so they are
 * escaped too.
 */
function powershellQuoted(word: string): string {
  if (PLAIN_ON_WINDOWS.test(word)) return word
  const escaped = word.replace(/[$`"“”„]/g, '`$&')
  const asCode = (unit: string): string => `$([char]${unit.charCodeAt(0)})`
  return `"${replaceControls(escaped, (each) => each.replace(/[^]/g, asCode))}"`
}

/**
 * Quotes a word for cmd.exe, which expands `%NAME%` even in quotes, and takes a caret as an escape
 * only outside of them.
 */
function cmdQuoted(word: string): string {
  if (PLAIN_ON_WINDOWS.test(word)) return word
  return escapeLine(word).replace(/%|[^%]+|^$/g, (part) =>
    part === '%' ? '^%' : windowsQuoted(part),
  )
}

/**
 * A word in the quotes that programs on Windows take off their arguments. A quote in it is doubled, because cmd.exe would take
 * `\"` for the end, and act on what follows.
 */
export function windowsQuoted(word: string): string {
  // Backslashes are escapes only before a quote, so they are doubled there and before the closing
  // quote.
  return `"${word.replace(/(?<!\\)(\\*)("|$)/g, '$1$1$2$2')}"`
}

function hasControls(text: string): boolean {
  return escapeLine(text) !== text
}

function replaceControls(text: string, escape: (character: string) => string): string {
  return text.replace(/[^ -~]/gu, (each) => (hasControls(each) ? escape(each) : each))
}
