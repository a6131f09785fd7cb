import type * as Library from 'hyparquet'
import { brotliDecompressSync } from 'node:zlib'
import { open, type FileHandle } from 'node:fs/promises'
import { InvalidInputError, KafkatsError } from '../../errors.ts'
import { messageOf } from '../../platform/system-errors.ts'
import { decompress } from '../../records/compression.ts'
import { jsonTextOf } from '../decode/json-text.ts'
import { asRecord, type TableColumns } from './columns.ts'
import { partitionNameOf, problemWithFields } from './fields.ts'
import { atLine, InvalidLineError, type ParsedRecord, refuseControl } from './json.ts'

const READ_ROWS = 10_000
const MAGIC = 'PAR1'
/** A page is decompressed in one piece. */
const MAX_PAGE_BYTES = 1024 * 1024 * 1024

/** Codecs beside those that the library has itself, which are UNCOMPRESSED and SNAPPY. */
const COMPRESSORS = {
  GZIP: (bytes: Uint8Array, size: number) => decompressPage('gzip', bytes, size),
  ZSTD: (bytes: Uint8Array, size: number) => decompressPage('zstd', bytes, size),
  BROTLI: (bytes: Uint8Array, size: number) =>
    brotliDecompressSync(bytes, { maxOutputLength: Math.max(pageSize(size), 1) }),
}
const CODECS: readonly string[] = ['UNCOMPRESSED', 'SNAPPY', ...Object.keys(COMPRESSORS)]

/** Times stay as the file holds them: a Date has neither all digits nor all values. */
const PARSERS = {
  timestampFromMilliseconds: (ms: bigint) => ms,
  timestampFromMicroseconds: (us: bigint) => us / 1000n,
  timestampFromNanoseconds: (ns: bigint) => ns / 1_000_000n,
}

/**
 * The records of a file as `export --format parquet` writes it, in groups of some thousand rows.
 *
 * Throws InvalidInputError for a file that is not Parquet, is damaged, or uses a codec that is not supported, and
 * InvalidLineError, which names the row.
 *
 * @param onProgress called with about how many bytes of the file are done
 */
export async function* parquetRecords(
  path: string,
  columns: TableColumns,
  onProgress: (doneBytes: number) => void = () => undefined,
): AsyncGenerator<readonly ParsedRecord[], void, void> {
  const library = await import('hyparquet')
  const handle = await open(path, 'r')
  try {
    const { size } = await handle.stat()
    const file = await bufferOf(handle, path, size)
    const metadata = await attempt(path, () => library.parquetMetadataAsync(file))
    refuseCodecs(path, metadata)
    const rowCount = Number(metadata.num_rows)
    let start = 0
    for (const { num_rows: count } of metadata.row_groups) {
      const end = start + Number(count)
      for (; start < end; start += READ_ROWS) {
        const rowEnd = Math.min(end, start + READ_ROWS)
        const rows = await attempt(path, () =>
          library.parquetReadObjects({
            file,
            metadata,
            parsers: PARSERS,
            compressors: COMPRESSORS,
            rowStart: start,
            rowEnd,
            utf8: false,
          }),
        )
        const first = start + 1
        yield* groupOf(rows, first, columns)
        onProgress(Math.floor((size * rowEnd) / Math.max(rowCount, 1)))
      }
      start = end
    }
  } finally {
    await handle.close()
  }
}

/** The records of rows in one group. The records before an invalid row are good. */
function* groupOf(
  rows: readonly Readonly<Record<string, unknown>>[],
  first: number,
  columns: TableColumns,
): Generator<readonly ParsedRecord[], void, void> {
  const group: ParsedRecord[] = []
  try {
    for (const [index, row] of rows.entries())
      group.push(fromParquet(arranged(row, first + index, columns), first + index))
  } finally {
    if (group.length > 0) yield group
  }
}

async function bufferOf(
  handle: FileHandle,
  path: string,
  size: number,
): Promise<Library.AsyncBuffer> {
  const slice = async (start: number, end = size): Promise<ArrayBuffer> => {
    const length = Math.max(0, Math.min(end, size) - start)
    const target = new Uint8Array(length)
    const { bytesRead } = await handle.read(target, 0, length, start)
    if (bytesRead === length) return target.buffer
    throw new InvalidInputError(`${path} became shorter while it was read`, { file: path })
  }
  const tail = size < 12 ? '' : Buffer.from(await slice(size - 4)).toString('latin1')
  if (tail !== MAGIC) {
    throw new InvalidInputError(`${path} is not a Parquet file: it does not end with ${MAGIC}`, {
      file: path,
      hint: 'name its format with --format csv or --format ndjson',
    })
  }
  return { byteLength: size, slice }
}

function refuseCodecs(path: string, metadata: Library.FileMetaData): void {
  const chunks = metadata.row_groups.flatMap(({ columns }) => columns)
  const codec = chunks
    .map(({ meta_data: data }) => data?.codec ?? 'UNCOMPRESSED')
    .find((name) => !CODECS.includes(name))
  if (codec === undefined) return
  throw new InvalidInputError(`${path} is compressed with ${codec}, which is not supported`, {
    file: path,
    hint: 'write it again with ZSTD, GZIP, SNAPPY, BROTLI or no compression',
  })
}

function decompressPage(type: 'gzip' | 'zstd', bytes: Uint8Array, size: number): Uint8Array {
  const buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  return decompress(type, buffer, { maxBytes: pageSize(size) })
}

function pageSize(size: number): number {
  if (size >= 0 && size <= MAX_PAGE_BYTES) return size
  throw new Error(`a page has ${size} bytes, more than ${MAX_PAGE_BYTES} are not read`)
}

/** Runs the library, whose errors are about the file. */
async function attempt<T>(path: string, read: () => Promise<T>): Promise<T> {
  try {
    return await read()
  } catch (error) {
    if (error instanceof InvalidInputError) throw error
    const reason = messageOf(error)
    throw new InvalidInputError(`${path} cannot be read as Parquet: ${reason}`, {
      file: path,
      cause: error,
      ...(error instanceof KafkatsError && error.hint !== undefined && { hint: error.hint }),
    })
  }
}

function arranged(
  row: Readonly<Record<string, unknown>>,
  line: number,
  columns: TableColumns,
): Readonly<Record<string, unknown>> {
  try {
    return asRecord(row, columns, (name) => jsonTextOf(name === undefined ? row : row[name]))
  } catch (error) {
    throw atLine(error, line)
  }
}

function fromParquet(row: Readonly<Record<string, unknown>>, line: number): ParsedRecord {
  refuseControl(row['isControl'] === true, line)
  const problem = problemWithFields(Object.keys(row))
  if (problem !== undefined) throw new InvalidLineError(line, problem)
  const { timestamp, headers } = row
  const partition = partitionNameOf(textOf(row['topic']), textOf(row['partition']))
  if (!(timestamp === undefined || timestamp === null || typeof timestamp === 'bigint')) {
    throw new InvalidLineError(line, 'timestamp is not an integer of 64 bits')
  }
  const list: unknown[] = Array.isArray(headers) ? headers : []
  return {
    ...(typeof timestamp === 'bigint' && { timestamp }),
    key: bytesOf(row['key'], 'key', line),
    value: bytesOf(row['value'], 'value', line),
    headers: list.map((header) => {
      const fields: { key?: unknown; value?: unknown } =
        typeof header === 'object' && header !== null ? header : {}
      const key = bytesOf(fields.key, 'the key of a header', line)
      if (key === null) throw new InvalidLineError(line, 'the key of a header is null')
      return { key, value: bytesOf(fields.value, 'the value of a header', line) }
    }),
    ...(partition !== undefined && { partition }),
  }
}

/** Text that the file may hold as bytes; any other value as it is. */
function textOf(value: unknown): unknown {
  return value instanceof Uint8Array ? Buffer.from(value).toString() : value
}

function bytesOf(value: unknown, what: string, line: number): Buffer | null {
  if (value === undefined || value === null) return null
  if (value instanceof Uint8Array) {
    return Buffer.from(value.buffer, value.byteOffset, value.byteLength)
  }
  if (typeof value === 'string') return Buffer.from(value)
  const hint = what === 'value' || what === 'key' ? `--${what}-column ${what} takes it as JSON` : ''
  throw new InvalidLineError(line, `${what} is neither bytes nor text`, undefined, hint)
}
