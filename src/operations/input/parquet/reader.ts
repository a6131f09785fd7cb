import {
  type FileMetaData,
  parquetMetadataAsync,
  parquetSchema,
  type RowGroup,
  type SchemaTree,
} from 'hyparquet'
import { closeSync, fstatSync, openSync, readSync } from 'node:fs'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { InvalidInputError, KafkatsError } from '../../../errors.ts'
import { messageOf } from '../../../platform/system-errors.ts'
import { JsonValue } from '../../decode/json-text.ts'
import { MAX_COLUMNS } from '../limits.ts'
import { atLine, type ParsedRecord, type RecordGroups } from '../record.ts'
import { type JsonMember, jsonMembersOf, RowBuffer } from '../row-buffer.ts'
import type { CellKind, Row } from '../row.ts'
import { Table, type TableOptions } from '../table.ts'
import { CODECS } from './codecs.ts'
import { ColumnCursor, type ReadBytes } from './column.ts'
import { type Field, fieldOf } from './fields.ts'
import { FineTime } from './times.ts'
import { isText, writeJson } from './values.ts'

const MAGIC = 'PAR1'
/** After so many rows the batches are appended and signals are handled. */
const GROUP_ROWS = 2048

/**
 * The records of a Parquet file.
 *
 * Throws InvalidInputError for a file that is not Parquet, is damaged, or uses a codec that is not supported, and
 * InvalidLineError, which names the row.
 *
 * @param onProgress called with about how many bytes of the file are done
 */
export async function* parquetRecords(
  path: string,
  options: TableOptions,
  onProgress: (doneBytes: number) => void,
): RecordGroups {
  const fd = openSync(path, 'r')
  try {
    const { size } = fstatSync(fd)
    const read: ReadBytes = (position, length) => {
      const bytes = new Uint8Array(Math.max(0, Math.min(length, size - position)))
      if (readSync(fd, bytes, 0, bytes.length, position) === bytes.length) return bytes
      throw new InvalidInputError(`${path} became shorter while it was read`, { file: path })
    }
    const metadata = await metadataOf(path, size, read)
    if (metadata.num_rows === 0n) return
    const rows = new ParquetRows(path, metadata, options)
    for (const group of metadata.row_groups) {
      rows.beginGroup(group, read)
      for (let left = Number(group.num_rows); left > 0; left -= GROUP_ROWS) {
        yield rows.take(Math.min(left, GROUP_ROWS))
        onProgress(Math.floor((size * rows.count) / Number(metadata.num_rows)))
        await nextTurn()
      }
    }
  } finally {
    closeSync(fd)
  }
}

async function metadataOf(path: string, size: number, read: ReadBytes): Promise<FileMetaData> {
  if (size < 12 || Buffer.from(read(size - 4, 4)).toString('latin1') !== MAGIC) {
    throw new InvalidInputError(`${path} is not a Parquet file: it does not end with ${MAGIC}`, {
      file: path,
      hint: 'name its format with --format csv or --format ndjson',
    })
  }
  const slice = (start: number, end = size): ArrayBuffer =>
    read(start, end - start).buffer as ArrayBuffer
  const metadata = await parquetMetadataAsync({ byteLength: size, slice }).catch(
    (error: unknown) => {
      throw unreadable(path, error)
    },
  )
  const codec = metadata.row_groups
    .flatMap(({ columns }) => columns.map(({ meta_data: data }) => data?.codec ?? 'UNCOMPRESSED'))
    .find((name) => name !== 'UNCOMPRESSED' && !(name in CODECS))
  if (codec === undefined) return metadata
  throw new InvalidInputError(`${path} is compressed with ${codec}, which is not supported`, {
    file: path,
    hint: `write it again with ${Object.keys(CODECS).join(', ')} or no compression`,
  })
}

/** The errors of the library are about the file. */
function unreadable(path: string, error: unknown): unknown {
  if (error instanceof InvalidInputError) return error
  return new InvalidInputError(`${path} cannot be read as Parquet: ${messageOf(error)}`, {
    file: path,
    cause: error,
    hint: error instanceof KafkatsError ? error.hint : undefined,
  })
}

/** The rows of a file, one at a time. */
class ParquetRows implements Row {
  /** How many rows have been read. */
  count = 0
  readonly #path: string
  readonly #schema: SchemaTree
  readonly #table: Table
  readonly #members: readonly JsonMember[]
  readonly #isText: readonly boolean[]
  readonly #buffer = new RowBuffer()
  readonly #values: unknown[] = []
  #fields: readonly Field[] = []

  constructor(path: string, metadata: FileMetaData, options: TableOptions) {
    this.#path = path
    try {
      this.#schema = parquetSchema(metadata)
      if (this.#schema.children.length > MAX_COLUMNS)
        throw new Error(`it has more than ${MAX_COLUMNS} columns, which is the limit`)
    } catch (error) {
      throw unreadable(path, error)
    }
    const elements = this.#schema.children.map(({ element }) => element)
    const names = elements.map(({ name }) => name)
    this.#members = jsonMembersOf(names)
    this.#isText = elements.map(isText)
    try {
      this.#table = new Table(names, options)
    } catch (error) {
      throw atLine(error, 1)
    }
    this.#table.noteDropped()
    if (metadata.schema.some((element) => element.logical_type?.type === 'VARIANT')) {
      options.onNote(
        'decimals inside a VARIANT column become doubles, which may change their last digits',
      )
    }
  }

  beginGroup(group: RowGroup, read: ReadBytes): void {
    // The chunks of a row group are in the order of the schema.
    const chunks = group.columns.values()
    const cursorOf = (path: SchemaTree[]): ColumnCursor => {
      const { meta_data: chunk, file_path: elsewhere } = chunks.next().value ?? {}
      if (
        chunk !== undefined &&
        elsewhere === undefined &&
        String(chunk.path_in_schema) === String(path.at(-1)?.path)
      ) {
        return new ColumnCursor(read, chunk, path)
      }
      throw unreadable(
        this.#path,
        new Error(`a row group lacks the column ${path.at(-1)?.path.join('.')}`),
      )
    }
    this.#fields = this.#schema.children.map((node) => fieldOf(node, [this.#schema], cursorOf))
  }

  *take(count: number): Generator<ParsedRecord, void, void> {
    for (let i = 0; i < count; i++) {
      this.#next()
      try {
        yield this.#table.recordOf(this)
      } catch (error) {
        throw atLine(error, this.count)
      }
    }
  }

  #next(): void {
    const fields = this.#fields
    this.#buffer.length = 0
    this.count++
    try {
      for (let column = 0; column < fields.length; column++)
        this.#values[column] = fields[column]?.take()
    } catch (error) {
      throw unreadable(this.#path, error)
    }
  }

  kindOf(column: number): CellKind {
    const value = this.#values[column]
    if (value === null || value === undefined) return 'null'
    if (value instanceof Uint8Array) return this.#isText[column] === true ? 'text' : 'bytes'
    if (typeof value === 'string' || value instanceof FineTime) return 'text'
    return value instanceof JsonValue ? 'bytes' : 'json'
  }

  bytesOf(column: number): Uint8Array {
    const value = this.#values[column]
    if (value instanceof Uint8Array) return value
    if (value instanceof JsonValue) return value.bytes
    if (typeof value === 'string' || value instanceof FineTime) return Buffer.from(value.toString())
    const start = this.#buffer.length
    writeJson(this.#buffer, value)
    return this.#buffer.since(start)
  }

  json(): Uint8Array {
    const buffer = this.#buffer
    const start = buffer.length
    for (const { column, prefix } of this.#members) {
      buffer.bytes(prefix)
      writeJson(buffer, this.#values[column])
    }
    buffer.ascii('}')
    return buffer.since(start)
  }

  timeOf(column: number): bigint | undefined {
    const value = this.#values[column]
    if (value instanceof FineTime) return value.milliseconds
    return typeof value === 'bigint' && BigInt.asIntN(64, value) === value ? value : undefined
  }
}
