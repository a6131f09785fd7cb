/**
 * Drives the readers of the text formats. It converts an input's chunks to UTF-8, and presents them
 * to a `TextReader` as a window: one buffer with the bytes that the reader left last time, followed
 * by the new chunk.
 */
import { getBOMEncoding } from '@exodus/bytes/encoding-lite.js'
import { grownBuffer } from '../../base/bytes/grown-buffer.ts'
import { Views } from '../../base/bytes/views.ts'
import type { InputTable } from '../../records/input-table.ts'
import { CharsetError, UTF8_MARK, Utf8Converter } from '../../base/text/charset.ts'
import type { Input } from './input.ts'
import { inMebibytes, MAX_ROW_BYTES } from './limits.ts'
import {
  withInputName,
  InvalidLineError,
  type RecordGroup,
  type RecordGroups,
} from './record-groups.ts'
import type { TableFiller } from './table-filler.ts'

export const LINE_FEED = 0x0a
export const CARRIAGE_RETURN = 0x0d
export const LINE_END = Buffer.from([LINE_FEED])

/** An incomplete row of up to this size is parsed again with every chunk. */
const SMALL_ROW_BYTES = 4096

/**
 * The size of a window from which the readers use their loops in WebAssembly. A shorter input does
 * not repay loading the module.
 */
export const LOOP_FROM_BYTES = 4096

/**
 * The parser of one text format. It is never given half a character, or the input's byte order
 * mark.
 */
export interface TextReader {
  /**
   * Adds the records of the complete rows from {@link position} on, until the table is full. The
   * bytes that it leaves are passed to it again in the next window.
   *
   * @param isLast Whether the input ends with this window. The reader must then fill the table,
   * consume all bytes, or throw.
   */
  read(window: Views, isLast: boolean, to: InputTable): void
  /**
   * The position in the window of the first byte that `read` has not consumed. The caller sets it
   * to 0 for each new window.
   */
  position: number
  /** The number of the line at {@link position}, counted from 1. */
  readonly line: number
  /** The bytes that end a line. The default is {@link LINE_END}. */
  readonly delimiter?: Buffer
  /** The limit on the size of a row. The default is {@link MAX_ROW_BYTES}. */
  readonly maxRowBytes?: number | undefined
  /** The hint of the error for a row above that limit. */
  readonly longRowHint?: string | undefined
}

/**
 * Yields the chunks of an input as UTF-8. Throws CharsetError, to which {@link recordsIn} adds the
 * line.
 */
export async function* asUtf8(
  input: Input,
  charset: string | undefined,
): AsyncGenerator<Buffer, void, void> {
  const converter = new Utf8Converter(await startWithMark(input), charset)
  for await (const chunk of input.chunks()) yield* converter.push(chunk)
  yield* converter.end()
}

/**
 * Yields the chunks of an input that need not be text. Only a byte order mark changes them: the
 * mark is dropped, and UTF-16 is converted to UTF-8.
 */
export async function* withoutByteOrderMark(input: Input): AsyncGenerator<Buffer, void, void> {
  const start = await startWithMark(input)
  const charset = getBOMEncoding(start)
  // Binary data may begin like the mark of UTF-16. Real UTF-16 also has NULs, in its line ends and
  // ASCII characters.
  if (charset?.startsWith('utf-16') && start.includes(0)) return yield* asUtf8(input, undefined)
  let skipped = charset === 'utf-8' ? UTF8_MARK.length : 0
  for await (const chunk of input.chunks()) {
    yield chunk.subarray(skipped)
    skipped = Math.max(0, skipped - chunk.length)
  }
}

/**
 * Peeks at enough of the input to see a byte order mark. It waits for more bytes only if the first
 * may begin one, because a short first line in a pipe must not wait for the second.
 */
async function startWithMark(input: Input): Promise<Buffer> {
  const start = await input.start()
  return (start[0] ?? 0) < UTF8_MARK.readUInt8() ? start : input.start(UTF8_MARK.length + 1)
}

/** Replaces each CR LF by LF, also across chunks. */
export async function* withoutReturns(
  chunks: AsyncIterable<Buffer>,
): AsyncGenerator<Buffer, void, void> {
  let pendingReturn = ''
  for await (const chunk of chunks) {
    if (pendingReturn === '' && !chunk.includes(CARRIAGE_RETURN)) {
      yield chunk
      continue
    }
    const text = (pendingReturn + chunk.toString('latin1')).replaceAll('\r\n', '\n')
    pendingReturn = text.endsWith('\r') ? '\r' : ''
    yield Buffer.from(text.slice(0, text.length - pendingReturn.length), 'latin1')
  }
  yield Buffer.from(pendingReturn)
}

/**
 * Feeds the chunks of a text to a reader, through one reused buffer, and yields its records. Throws
 * InvalidLineError for a row above the limit.
 */
export async function* recordsIn(
  chunks: AsyncIterable<Buffer>,
  reader: TextReader,
  filler: TableFiller,
): RecordGroups {
  const maxRowBytes = (): number => reader.maxRowBytes ?? MAX_ROW_BYTES
  const { delimiter = LINE_END } = reader
  let buffer: Buffer = Buffer.alloc(0)
  let length = 0
  /** The bytes at the start of the buffer that the reader has not consumed. */
  let left = buffer
  let leftHasLines = false
  function* read(isLast: boolean): Generator<RecordGroup, void, void> {
    const window = new Views(buffer.subarray(0, length))
    reader.position = 0
    yield filler.rows((table) => reader.read(window, isLast, table))
    buffer.copyWithin(0, reader.position, length)
    length -= reader.position
    left = buffer.subarray(0, length)
    leftHasLines = left.includes(delimiter)
    if (length <= maxRowBytes()) return
    const message = `it has more than ${inMebibytes(maxRowBytes())}, the limit for a line or row`
    const error = new InvalidLineError(reader.line, message, undefined, reader.longRowHint)
    throw withInputName(error, filler.input)
  }
  try {
    for await (const chunk of chunks) {
      const needed = length + chunk.length
      if (needed > buffer.length) buffer = grownBuffer(buffer, length, needed)
      // A delimiter may have begun in the chunk before.
      const unsearched = Math.max(0, length - delimiter.length + 1)
      length += chunk.copy(buffer, length)
      // A long row is parsed again only when it may have ended or has grown fourfold, so that the time stays linear.
      const mayHaveEnded = !leftHasLines && buffer.subarray(unsearched, length).includes(delimiter)
      const isWorthIt = left.length <= SMALL_ROW_BYTES || length >= 4 * left.length || mayHaveEnded
      if (isWorthIt || length > maxRowBytes()) yield* read(false)
    }
  } catch (error) {
    if (!(error instanceof CharsetError)) throw error
    yield* read(false)
    const hint =
      'save the input as UTF-8, or name its charset, such as --charset windows-1252 or --charset utf-16le'
    const line = reader.line + (leftHasLines ? lineFeedsIn(left) : 0)
    throw new InvalidLineError(line, error.message, error, hint)
  }
  yield* read(true)
}

export function lineFeedsIn(bytes: Buffer): number {
  let count = 0
  for (let at = bytes.indexOf(LINE_FEED); at !== -1; at = bytes.indexOf(LINE_FEED, at + 1)) count++
  return count
}
