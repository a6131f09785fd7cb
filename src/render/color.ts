import { escapeLines } from '../base/text/escape.ts'

/**
 * Renderers never write a terminal's escape sequences, so every one that is found in their text came from a name and can be
 * escaped. A style is marked with a lone surrogate instead, which no text that was decoded from bytes contains, and
 * {@link forTerminal} turns the marks into sequences when the text is printed.
 */

/** The codes that begin and end each style. */
const STYLES = {
  bold: [1, 22],
  dim: [2, 22],
  red: [31, 39],
  green: [32, 39],
  yellow: [33, 39],
  cyan: [36, 39],
} as const

export type Style = keyof typeof STYLES

const FIRST_MARK = 0xdc00
const MARK = /[\udc00-\udc27]/gu

/** `text` in `style`, or as it is. */
export function paint(style: Style, text: string, color: boolean): string {
  if (!color) return text
  const [open, close] = STYLES[style].map((code) => String.fromCharCode(FIRST_MARK + code))
  return `${open}${text}${close}`
}

/** The text without what {@link paint} added. */
export function withoutStyles(text: string): string {
  return text.replace(MARK, '')
}

/** What a renderer returned, as it is printed: with control characters escaped, and with its styles if `color` is set. */
export function forTerminal(text: string, color = false): string {
  return escapeLines(text).replace(MARK, (mark) =>
    color ? `\u001b[${mark.charCodeAt(0) - FIRST_MARK}m` : '',
  )
}

/** Turns the sequences that {@link forTerminal} wrote back into marks. No other control character is left in its result. */
export function fromTerminal(text: string): string {
  return text.replace(/(?!\n)\p{Cc}\[(\d+)m/gu, (_, code: string) =>
    String.fromCharCode(FIRST_MARK + Number(code)),
  )
}
