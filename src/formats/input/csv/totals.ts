import { asBuffer } from '../../../base/bytes/views.ts'
import type { CsvRowScanner } from './row-scanner.ts'
import { isFormattedNumber } from './header.ts'

const TOTAL = /^(?:(?:sub|grand )?totals?|sum):?$/i
/**
 * The first three letters of each word of `TOTAL`, with its possible lengths. This fast test spares
 * turning the cells of ordinary rows into strings.
 */
const TOTAL_LENGTHS: ReadonlyMap<number, readonly number[]> = new Map(
  Object.entries({ tot: [5, 6, 7], sum: [3, 4], sub: [8, 9, 10], gra: [11, 12, 13] }).map(
    ([letters, lengths]) => [Buffer.from(letters).readUIntBE(0, 3), lengths],
  ),
)
const [ZERO, POINT, COMMA, MINUS, OPEN, SLASH, COLON] = [48, 46, 44, 45, 40, 47, 58]
const [LETTER_A, LETTER_Z, LOWER_CASE] = [0x61, 0x7a, 0x20]
/** The largest relative error that is expected in a sum of many doubles. */
const RELATIVE_ERROR = 1e-11

/**
 * Adds up the columns of a CSV table, so that `import` can distinguish a spreadsheet's final row of
 * totals from a row of data that has the word "Total". `1.250` means different numbers in different
 * countries, so every column has one sum for decimal points and one for decimal commas.
 */
export class ColumnSums {
  readonly #withPoints: Float64Array
  readonly #withCommas: Float64Array
  #hasRows = false
  /**
   * The powers of ten by which the last result of `#digitsOf` is divided, if the decimal mark is a
   * point or a comma.
   */
  #pointScale = 1
  #commaScale = 1

  constructor(columnCount: number) {
    this.#withPoints = new Float64Array(columnCount)
    this.#withCommas = new Float64Array(columnCount)
  }

  add(fields: CsvRowScanner): void {
    this.#hasRows = true
    const withPoints = this.#withPoints
    const withCommas = this.#withCommas
    // The first column is skipped, because in a row of totals it is empty or has the label.
    for (let column = 1; column < withPoints.length; column++) {
      const digits = this.#digitsOf(fields, column)
      if (digits === 0) continue
      withPoints[column] = (withPoints[column] ?? 0) + digits / this.#pointScale
      withCommas[column] = (withCommas[column] ?? 0) + digits / this.#commaScale
    }
  }

  /**
   * Returns the label of a row of totals: an unquoted word such as Total or Sum, followed by
   * nothing but the sums of the rows so far. Returns undefined for any other row.
   */
  findTotalLabel(fields: CsvRowScanner): string | undefined {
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
      isFormattedNumber(cells[column] ?? '') && this.#isSum(fields, column)
    return this.#hasRows && TOTAL.test(label) && others.length > 0 && others.every(isSum)
      ? label
      : undefined
  }

  /**
   * Whether a cell is its column's sum, allowing for a spreadsheet's rounding to the places that it
   * displays.
   */
  #isSum(fields: CsvRowScanner, column: number): boolean {
    const digits = this.#digitsOf(fields, column)
    const isNear = (sum = 0, scale: number): boolean =>
      Math.abs(sum * scale - digits) <= 0.5 + Math.abs(digits) * RELATIVE_ERROR
    return (
      isNear(this.#withPoints[column], this.#pointScale) ||
      isNear(this.#withCommas[column], this.#commaScale)
    )
  }

  /**
   * Returns the digits of a cell as one signed integer, and sets both scales. Returns 0 for a word,
   * a date or a time.
   */
  #digitsOf(fields: CsvRowScanner, column: number): number {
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
