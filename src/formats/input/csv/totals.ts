import { asBuffer } from '../../../base/bytes/views.ts'
import type { CsvFields } from './fields.ts'
import { isNumber } from './header.ts'

const TOTAL = /^(?:(?:sub|grand )?totals?|sum):?$/i
/** The first letters and the lengths of those words, with and without a colon, so that hardly any row becomes strings. */
const TOTAL_LENGTHS: ReadonlyMap<number, readonly number[]> = new Map(
  Object.entries({ tot: [5, 6, 7], sum: [3, 4], sub: [8, 9, 10], gra: [11, 12, 13] }).map(
    ([letters, lengths]) => [Buffer.from(letters).readUIntBE(0, 3), lengths],
  ),
)
const [ZERO, POINT, COMMA, MINUS, OPEN, SLASH, COLON] = [48, 46, 44, 45, 40, 47, 58]
const [LETTER_A, LETTER_Z, LOWER_CASE] = [0x61, 0x7a, 0x20]
/** A sum of many doubles differs from the exact one by less than this part of it. */
const RELATIVE_ERROR = 1e-11

/**
 * Adds up the columns of a table, to tell a row of totals from a row of data that has the same word. `1.250` means another number
 * in each country, so every column has one sum with decimal points and one with decimal commas.
 */
export class ColumnSums {
  readonly #withPoints: Float64Array
  readonly #withCommas: Float64Array
  #hasRows = false
  /** The last number that was read is its digits divided by one of these powers of ten. */
  #pointScale = 1
  #commaScale = 1

  constructor(columnCount: number) {
    this.#withPoints = new Float64Array(columnCount)
    this.#withCommas = new Float64Array(columnCount)
  }

  add(fields: CsvFields): void {
    this.#hasRows = true
    const withPoints = this.#withPoints
    const withCommas = this.#withCommas
    // The first column of a row of totals is empty or has the word.
    for (let column = 1; column < withPoints.length; column++) {
      const digits = this.#digitsOf(fields, column)
      if (digits === 0) continue
      withPoints[column] = (withPoints[column] ?? 0) + digits / this.#pointScale
      withCommas[column] = (withCommas[column] ?? 0) + digits / this.#commaScale
    }
  }

  /** The word of a row that has an unquoted Total or Sum before nothing but the sums so far; undefined for any other row. */
  findTotalLabel(fields: CsvFields): string | undefined {
    let first = 0
    while (first < fields.count - 1 && fields.isNull(first)) first++
    if (TOTAL_LENGTHS.get(fields.initialsOf(first))?.includes(fields.lengthOf(first)) !== true)
      return undefined
    const cells = Array.from({ length: fields.count }, (_, column) =>
      asBuffer(fields.bytesOf(column)).toString().trim(),
    )
    const label = cells[first] ?? ''
    const others = [...cells.keys()].filter((column) => column > first && cells[column] !== '')
    const isSum = (column: number): boolean =>
      isNumber(cells[column] ?? '') && this.#isSum(fields, column)
    return this.#hasRows && TOTAL.test(label) && others.length > 0 && others.every(isSum)
      ? label
      : undefined
  }

  /** A spreadsheet rounds the sum to the places that it shows. */
  #isSum(fields: CsvFields, column: number): boolean {
    const digits = this.#digitsOf(fields, column)
    const isNear = (sum = 0, scale: number): boolean =>
      Math.abs(sum * scale - digits) <= 0.5 + Math.abs(digits) * RELATIVE_ERROR
    return (
      isNear(this.#withPoints[column], this.#pointScale) ||
      isNear(this.#withCommas[column], this.#commaScale)
    )
  }

  /** The digits of a cell as one integer with its sign, or 0 for a word, a date or a time. It also sets both scales. */
  #digitsOf(fields: CsvFields, column: number): number {
    const { written } = fields
    const start = fields.startOf(column)
    let digits = 0
    let sign = 1
    let pointScale = 0
    let commaScale = 0
    for (let at = start, end = start + fields.lengthOf(column); at < end; at++) {
      const byte = written[at] ?? 0
      if (byte >= ZERO && byte <= ZERO + 9) {
        digits = digits * 10 + byte - ZERO
        pointScale *= 10
        commaScale *= 10
      } else if (byte === POINT) pointScale = 1
      else if (byte === COMMA) commaScale = 1
      else if (digits === 0 && (byte === MINUS || byte === OPEN)) sign = -1
      else if (byte === MINUS || byte === SLASH || byte === COLON) return 0
      else if ((byte | LOWER_CASE) >= LETTER_A && (byte | LOWER_CASE) <= LETTER_Z) return 0
    }
    this.#pointScale = pointScale || 1
    this.#commaScale = commaScale || 1
    return sign * digits
  }
}
