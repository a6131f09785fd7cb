/**
 * Makes untrusted names and records safe to print. These functions escape the characters that a
 * terminal would act on or would not show: control characters, line ends, and marks that change the
 * writing direction.
 */

const UNSAFE = String.raw`\p{Cc}\p{Cf}\p{Zl}\p{Zp}`
const UNSAFE_CHARACTER = new RegExp(`[${UNSAFE}]`, 'gu')
const UNSAFE_OR_BACKSLASH = new RegExp(`[${UNSAFE}\\\\]`, 'gu')
const UNSAFE_IN_LINES = new RegExp(`(?!\\n)[${UNSAFE}]`, 'gu')
const UNSAFE_IN_DATA = new RegExp(`(?![\\n\\t])[${UNSAFE}]`, 'gu')

const SHORT: Readonly<Record<string, string>> = {
  '\n': '\\n',
  '\r': '\\r',
  '\t': '\\t',
  '\\': '\\\\',
}

/** Escapes a character up to U+00FF that stands for a byte, as `\n` or `\xNN`. */
export function escapeByte(character: string): string {
  return SHORT[character] ?? `\\x${character.charCodeAt(0).toString(16).padStart(2, '0')}`
}

function escapeCharacter(character: string): string {
  const code = character.codePointAt(0) ?? 0
  return code < 0x80 ? escapeByte(character) : `\\u{${code.toString(16)}}`
}

/**
 * Escapes the text of a key or value. Backslashes are doubled, so that an escape cannot be mistaken
 * for the characters it consists of.
 */
export function escapeText(text: string): string {
  return text.replace(UNSAFE_OR_BACKSLASH, escapeCharacter)
}

/**
 * Escapes a name or a sentence so that it is one line. Backslashes stay, so escaping twice changes
 * nothing.
 */
export function escapeLine(text: string): string {
  return text.replace(UNSAFE_CHARACTER, escapeCharacter)
}

/** Like {@link escapeLine}, but keeps newlines. */
export function escapeLines(text: string): string {
  return text.replace(UNSAFE_IN_LINES, escapeCharacter)
}

/**
 * Escapes JSON or a table with JSON's `\uXXXX`, so that JSON keeps its meaning. Newlines and tabs
 * stay.
 */
export function escapeData(text: string): string {
  return text.replace(UNSAFE_IN_DATA, (character) =>
    character.replace(/[^]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`),
  )
}

/**
 * Escapes text for the inside of a shell's `$'…'`, with `\xNN` for each UTF-8 byte of an unsafe
 * character.
 */
export function escapeForShell(text: string): string {
  return text.replace(UNSAFE_OR_BACKSLASH, (character) =>
    Buffer.from(character).toString('latin1').replace(/[^]/g, escapeByte),
  )
}
