import { escapeForShell, escapeLine } from './escape.ts'

/**
 * A word as a shell has to be given it: in quotes if it has blanks or other characters that mean something there. For paths
 * and names in commands that messages propose. Control characters are written in the `$'…'` form of bash and zsh, so that the
 * command can be printed safely and still be pasted.
 */
export function shellQuoted(word: string): string {
  if (/^[\w@%+=:,./-]+$/.test(word)) return word
  if (escapeLine(word) !== word) return `$'${escapeForShell(word).replaceAll("'", '\\x27')}'`
  return `'${word.replaceAll("'", `'\\''`)}'`
}
