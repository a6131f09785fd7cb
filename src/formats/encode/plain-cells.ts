import { afterDigits, hasEscapes, MINUS, NOT_JSON, POINT, ZERO } from '../../base/text/json-scan.ts'

/** Recognizes the cells that need no conversion. Each range is the inside of a string of JSON. */

const TRUE = Buffer.from('true')
const FALSE = Buffer.from('false')
const YEAR_DIGITS = 4

/** The cells of a column that are written as the JSON of their field is. */
export interface PlainCells {
  /** Whether that JSON is a string. */
  readonly hasQuotes: boolean
  /** Tests a cell that is not empty. */
  readonly includes: (bytes: Buffer, start: number, end: number) => boolean
}

export const TEXTS: PlainCells = { hasQuotes: true, includes: () => true }

export const WORDS: PlainCells = { hasQuotes: true, includes: isTrimmed }

export const YEAR_FIRST_DATES: PlainCells = {
  hasQuotes: true,
  includes: (bytes, start, end) =>
    afterDigits(bytes, start, end) === start + YEAR_DIGITS &&
    bytes[start + YEAR_DIGITS] === MINUS &&
    isTrimmed(bytes, start, end),
}

export const BOOLEANS: PlainCells = {
  hasQuotes: false,
  includes(bytes, start, end) {
    const word = end - start === TRUE.length ? TRUE : FALSE
    for (let i = 0; i < word.length; i++) if (bytes[start + i] !== word[i]) return false
    return end - start === word.length
  },
}

/** @param takesPoint whether a point is known to be the decimal mark by now */
export function plainNumbers(takesPoint: () => boolean): PlainCells {
  return {
    hasQuotes: false,
    includes(bytes, start, end) {
      const first = bytes[start] === MINUS ? start + 1 : start
      const point = bytes[first] === ZERO ? first + 1 : afterDigits(bytes, first, end)
      if (point === end || point === NOT_JSON) return point === end
      return bytes[point] === POINT && afterDigits(bytes, point + 1, end) === end && takesPoint()
    },
  }
}

/** An escape or a character outside ASCII may be a blank too. */
function isTrimmed(bytes: Buffer, start: number, end: number): boolean {
  return isVisible(bytes[start]) && isVisible(bytes[end - 1]) && !hasEscapes(bytes, start, end)
}

function isVisible(byte = 0): boolean {
  return byte > 0x20 && byte < 0x7f
}
