import { asBuffer } from '../../../base/bytes/views.ts'
import { UTF8_MARK } from '../../../base/text/charset.ts'
import { CARRIAGE_RETURN, LINE_FEED } from '../text-reader.ts'
import type { CsvFields } from './fields.ts'
import { isNumber } from './header.ts'

/** Rows below the header that are no data. Every row is tested, so each test begins with what is cheap. */

const TOTAL = /^(?:(?:sub|grand )?totals?|sum):?$/i
/** The first letters and the lengths of those words, with and without a colon, so that hardly any row becomes strings. */
const TOTAL_LENGTHS: ReadonlyMap<number, readonly number[]> = new Map(
  Object.entries({ tot: [5, 6, 7], sum: [3, 4], sub: [8, 9, 10], gra: [11, 12, 13] }).map(
    ([letters, lengths]) => [Buffer.from(letters).readUIntBE(0, 3), lengths],
  ),
)
/** A byte order mark, and CR CR LF. */
const MAX_AROUND_BYTES = 6

/** The word of a row that has an unquoted Total or Sum before nothing but numbers; undefined for any other row. */
export function findTotalLabel(fields: CsvFields): string | undefined {
  let column = 0
  while (column < fields.count - 1 && fields.isNull(column)) column++
  if (TOTAL_LENGTHS.get(fields.initialsOf(column))?.includes(fields.lengthOf(column)) !== true)
    return undefined
  const [label = '', ...others] = Array.from({ length: fields.count }, (_, each) =>
    asBuffer(fields.bytesOf(each)).toString().trim(),
  ).filter((cell) => cell !== '')
  return TOTAL.test(label) && others.length > 0 && others.every(isNumber) ? label : undefined
}

export function withoutLineEnd(row: Buffer): Buffer {
  let end = row.length
  while (row[end - 1] === LINE_FEED || row[end - 1] === CARRIAGE_RETURN) end--
  return row.subarray(0, end)
}

/**
 * Whether the row between `start` and `end` is the header again, as where files were joined.
 * @param header without its line end
 */
export function repeatsHeader(header: Buffer, bytes: Buffer, start: number, end: number): boolean {
  const extra = end - start - header.length
  if (extra < 0 || extra > MAX_AROUND_BYTES) return false
  const hasMark =
    bytes[start] === UTF8_MARK[0] &&
    UTF8_MARK.equals(bytes.subarray(start, start + UTF8_MARK.length))
  const from = hasMark ? start + UTF8_MARK.length : start
  if (bytes[from] !== header[0] || bytes[from + header.length - 1] !== header.at(-1)) return false
  return withoutLineEnd(bytes.subarray(from, end)).equals(header)
}
