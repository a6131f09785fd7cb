/**
 * Names and records come from users and clients. These functions write as escapes what a terminal would act on or would not show:
 * control characters, line ends, and marks that turn the writing direction.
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

/** A character up to U+00FF that stands for a byte, as `\n` or `\xNN`. */
export function escapeByte(character: string): string {
  return SHORT[character] ?? `\\x${character.charCodeAt(0).toString(16).padStart(2, '0')}`
}

function escapeCharacter(character: string): string {
  const code = character.codePointAt(0) ?? 0
  return code < 0x80 ? escapeByte(character) : `\\u{${code.toString(16)}}`
}

/** The text of a key or value. Backslashes are doubled, so that an escape cannot be mistaken for the characters it consists of. */
export function escapeText(text: string): string {
  return text.replace(UNSAFE_OR_BACKSLASH, escapeCharacter)
}

/** A name or a sentence, as one line. Backslashes stay, so escaping twice changes nothing. */
export function escapeLine(text: string): string {
  return text.replace(UNSAFE_CHARACTER, escapeCharacter)
}

/** Like {@link escapeLine} for text that is laid out in lines. */
export function escapeLines(text: string): string {
  return text.replace(UNSAFE_IN_LINES, escapeCharacter)
}

/** JSON or a table, with JSON's `\uXXXX`. JSON keeps its meaning, and line ends and tabs stay. */
export function escapeData(text: string): string {
  return text.replace(UNSAFE_IN_DATA, (character) =>
    character.replace(/[^]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`),
  )
}

/** For the inside of a shell's `$'…'`: each byte of such a character as `\xNN`. */
export function escapeForShell(text: string): string {
  return text.replace(UNSAFE_OR_BACKSLASH, (character) =>
    Buffer.from(character).toString('latin1').replace(/[^]/g, escapeByte),
  )
}
