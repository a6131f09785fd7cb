import { afterDigits, hasEscapes, MINUS, NOT_JSON, POINT, ZERO } from '../../base/text/json-scan.ts'

/**
 * Fast tests for plain cells: the table cells whose bytes can be used as their field's JSON without
 * the conversion of formats/encode/cells.ts. Each test gets the range `[start, end)` between the
 * quotes of a JSON string.
 */

const TRUE = Buffer.from('true')
const FALSE = Buffer.from('false')
const YEAR_DIGITS = 4

/** The set of a column's cells that are already written as the JSON of their field. */
export interface PlainCells {
  /** Whether the field's JSON is a string, so that the cell keeps its quotes. */
  readonly hasQuotes: boolean
  /** Whether a cell, which must not be empty, is in the set. */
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

/**
 * Returns the test for numbers in JSON's spelling, without an exponent.
 *
 * @param takesPoint Returns whether the point is known by now to be the table's decimal mark.
 */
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

/**
 * Whether the cell certainly has no blank at either end. An escape or a character outside ASCII
 * might be a blank, so it fails the test.
 */
function isTrimmed(bytes: Buffer, start: number, end: number): boolean {
  return isVisible(bytes[start]) && isVisible(bytes[end - 1]) && !hasEscapes(bytes, start, end)
}

function isVisible(byte = 0): boolean {
  return byte > 0x20 && byte < 0x7f
}
