import { UTF8_MARK } from '../../../base/text/charset.ts'
import { CARRIAGE_RETURN, LINE_FEED } from '../text-reader.ts'

/** The most bytes by which a repeated header can be longer: a byte order mark, and CR CR LF. */
const MAX_AROUND_BYTES = 6

export function withoutLineEnd(row: Buffer): Buffer {
  let end = row.length
  while (row[end - 1] === LINE_FEED || row[end - 1] === CARRIAGE_RETURN) end--
  return row.subarray(0, end)
}

/**
 * Whether the row in `[start, end)` repeats the CSV header, as it does where files were
 * concatenated.
 *
 * @param header The header without its line end.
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
