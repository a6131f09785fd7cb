import { asBuffer } from '../../../base/bytes/views.ts'
import { UTF8_MARK } from '../../../base/text/charset.ts'
import { CARRIAGE_RETURN, LINE_FEED } from '../text-reader.ts'
import type { CsvFields } from './fields.ts'
import { isNumber } from './header.ts'

/** Rows below the header that are no data. Every row is tested, so each test begins with what is cheap. */

const TOTAL = /^(?:(?:sub|grand )?totals?|sum):? *$/i
const TOTAL_LETTERS = [...Buffer.from('TtSsGg')]
const MAX_TOTAL_BYTES = 16
/** A byte order mark, and CR CR LF. */
const MAX_AROUND_BYTES = 6

/** The word of a row that has an unquoted Total or Sum before nothing but numbers; undefined for any other row. */
export function findTotalLabel(fields: CsvFields): string | undefined {
  let column = 0
  while (column < fields.count - 1 && fields.isNull(column)) column++
  if (!TOTAL_LETTERS.includes(fields.firstPlainByte(column) ?? 0)) return undefined
  if (fields.lengthOf(column) > MAX_TOTAL_BYTES || !mayBeTotal(fields.bytesOf(column)))
    return undefined
  const [label = '', ...others] = Array.from({ length: fields.count }, (_, each) =>
    asBuffer(fields.bytesOf(each)).toString().trim(),
  ).filter((cell) => cell !== '')
  return TOTAL.test(label) && others.length > 0 && others.every(isNumber) ? label : undefined
}

/** Only the first letters are compared, so that hardly any row becomes strings. */
function mayBeTotal([, second = 0, third = 0]: Uint8Array): boolean {
  return ['ot', 'um', 'ub', 'ra'].includes(String.fromCharCode(second | 0x20, third | 0x20))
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
