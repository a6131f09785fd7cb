import { escapeLines } from '../base/text/escape.ts'

/**
 * Colours text in a way that untrusted names cannot imitate. Renderers never write a terminal's
 * escape sequences, so any sequence in their text came from a name, and can be escaped. They mark a
 * style with a lone surrogate instead, which no text that was decoded from bytes contains.
 * {@link forTerminal} turns the marks into sequences when the text is printed.
 */

/** The ANSI codes that begin and end each style. */
const STYLES = {
  bold: [1, 22],
  dim: [2, 22],
  red: [31, 39],
  green: [32, 39],
  yellow: [33, 39],
  cyan: [36, 39],
} as const

export type Style = keyof typeof STYLES

/**
 * The mark for an ANSI code is the character with this number plus that code. {@link MARK} matches
 * the codes up to 39.
 */
const FIRST_MARK = 0xdc00
const MARK = /[\udc00-\udc27]/gu

/** Marks `text` with a style if `color` is set, and otherwise returns it unchanged. */
export function paint(style: Style, text: string, color: boolean): string {
  if (!color) return text
  const [open, close] = STYLES[style].map((code) => String.fromCharCode(FIRST_MARK + code))
  return `${open}${text}${close}`
}

/** Removes the marks that {@link paint} has added. */
export function withoutStyles(text: string): string {
  return text.replace(MARK, '')
}

/**
 * Prepares a renderer's text for printing: escapes control characters, and turns style marks into
 * ANSI sequences if `color` is set, or else removes them.
 */
export function forTerminal(text: string, color = false): string {
  return escapeLines(text).replace(MARK, (mark) =>
    color ? `\u001b[${mark.charCodeAt(0) - FIRST_MARK}m` : '',
  )
}

/**
 * Turns the sequences that {@link forTerminal} wrote back into marks. That function leaves no other
 * control character but newlines, so the pattern matches only those sequences.
 */
export function fromTerminal(text: string): string {
  return text.replace(/(?!\n)\p{Cc}\[(\d+)m/gu, (_, code: string) =>
    String.fromCharCode(FIRST_MARK + Number(code)),
  )
}
