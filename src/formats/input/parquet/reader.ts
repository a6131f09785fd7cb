import { type FileMetaData, parquetSchema, type SchemaTree } from 'hyparquet'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { InvalidInputError, KafkatsError } from '../../../base/errors.ts'
import { isMachineFailure } from '../../../base/machine-failure.ts'
import { messageOf } from '../../../base/platform/system-errors.ts'
import { type InputTable, VALUE } from '../../../records/input-table.ts'
import { JsonValue } from '../../decode/json-text.ts'
import { MAX_INPUT_COLUMNS } from '../limits.ts'
import { distinctNames } from '../distinct-names.ts'
import { atLine, InvalidLineError, type RecordGroup, type RecordGroups } from '../record-groups.ts'
import { type JsonMember, jsonMembersOf, RowBuffer } from '../row-buffer.ts'
import type { CellKind, Row } from '../row.ts'
import { Table, type TableOptions } from '../table.ts'
import { TableFiller } from '../table-filler.ts'
import { withValueColumn } from '../value-column.ts'
import { ColumnCursor } from './column.ts'
import { applyDescription, type ExportedColumns } from './export-description.ts'
import { type FieldReader, fieldReaderOf } from './fields.ts'
import { type ReadBytes, readFooter, type RowGroup } from '../../parquet/footer.ts'
import { findRangeIndex, type RangeIndex } from './pandas.ts'
import type { ParquetSource } from '../../parquet/file.ts'
import { markSparkVariants } from './spark.ts'
import { FineTime } from './times.ts'
import {
  isTextColumn,
  isTimestamp,
  isVariant,
  type ValueOptions,
  writeJson,
  WrittenJson,
} from './values.ts'

const MAGIC = 'PAR1'
/**
 * The most rows and bytes in one group of records. After each group, its batches are appended and
 * signals are handled.
 */
const GROUP_ROWS = 2048
const GROUP_BYTES = 4 * 1024 * 1024

/**
 * Reads the records of a Parquet file for `import`, and closes the source.
 *
 * Throws InvalidInputError for a file that is not Parquet, is damaged, or uses an unsupported
 * codec. Throws InvalidLineError, which names the row, for a row that is refused.
 *
 * @param onProgress Called with an estimate of how many bytes of the file are done.
 */
export async function* parquetRecords(
  source: ParquetSource,
  options: TableOptions & ValueOptions,
  onProgress: (doneBytes: number) => void,
): RecordGroups {
  const { name: path, size } = source
  try {
    const read: ReadBytes = (position, length) => {
      if (!(position >= 0)) throw new RangeError(`a page begins at byte ${position}`)
      const bytes = new Uint8Array(new ArrayBuffer(Math.max(0, Math.min(length, size - position))))
      source.copy(bytes, position)
      return bytes
    }
    refuseOtherFile(path, size, read)
    const { metadata, groups } = readFooter(read, size)
    const filler = new TableFiller(options.onNote, { file: path, unit: 'row' })
    let rows: ParquetRows | undefined
    // The row groups' counts are used, because the footer's own count of rows is 0 in the files of
    // some writers.
    for (const [index, readGroup] of groups.entries()) {
      const group = readGroup()
      if (group.rowCount === 0) continue
      rows ??= new ParquetRows(path, metadata, { ...options, onNote: filler.onNote })
      rows.beginGroup(group, read)
      while (rows.left > 0) {
        yield rows.take(filler)
        onProgress(Math.floor((size * (index + 1 - rows.left / group.rowCount)) / groups.length))
        await nextTurn()
      }
    }
  } catch (error) {
    throw unreadableError(path, error)
  } finally {
    source.close()
  }
}

function refuseOtherFile(path: string, size: number, read: ReadBytes): void {
  if (size < 12 || Buffer.from(read(size - 4, 4)).toString('latin1') !== MAGIC) {
    throw new InvalidInputError(`${path} is not a Parquet file: it does not end with ${MAGIC}`, {
      file: path,
      hint: 'name its format with --format csv or --format ndjson',
    })
  }
}

/** Wraps an error of hyparquet or of our decoders as an InvalidInputError about the file. */
function unreadableError(path: string, error: unknown): unknown {
  if (error instanceof InvalidInputError || error instanceof InvalidLineError) return error
  const isDamage =
    (error instanceof RangeError || error instanceof TypeError) && !isMachineFailure(error)
  let reason = isDamage ? `it is damaged (${error.message})` : messageOf(error)
  // Only its message distinguishes a stack overflow from another RangeError.
  if (isDamage && error.message.includes('call stack'))
    reason = 'a VARIANT or another value is nested too deeply'
  return new InvalidInputError(`${path} cannot be read as Parquet: ${reason}`, {
    file: path,
    cause: error,
    hint: error instanceof KafkatsError ? error.hint : undefined,
  })
}

/**
 * Converts the rows of a Parquet file to records, one at a time. The object is also the `Row`
 * through which `Table` (formats/input/table.ts) reads the current row.
 */
class ParquetRows implements Row {
  /** The number of unread rows in the current row group. */
  left = 0
  #count = 0
  readonly #path: string
  readonly #schema: SchemaTree
  readonly #options: TableOptions & ValueOptions
  readonly #exported: ExportedColumns
  /**
   * The range index that pandas describes in the footer, which becomes a column after those of the
   * file.
   */
  readonly #index: RangeIndex | undefined
  /** For each column, the kind of a cell whose value is neither text nor bytes. */
  readonly #otherKinds: readonly CellKind[]
  readonly #table: Table
  readonly #members: readonly JsonMember[]
  readonly #isText: readonly boolean[]
  readonly #isTime: readonly boolean[]
  readonly #buffer = new RowBuffer()
  readonly #values: unknown[] = []
  #fields: readonly FieldReader['take'][] = []

  constructor(path: string, metadata: FileMetaData, options: TableOptions & ValueOptions) {
    this.#path = path
    this.#schema = parquetSchema(metadata)
    if (this.#schema.children.length === 0) throw new Error('it has rows, but no columns')
    if (this.#schema.children.length > MAX_INPUT_COLUMNS)
      throw new Error(`it has more than ${MAX_INPUT_COLUMNS} columns, which is the limit`)
    markSparkVariants(metadata, this.#schema)
    this.#options = options
    this.#exported = applyDescription(metadata, this.#schema, options)
    this.#otherKinds = this.#schema.children.map((node) =>
      this.#exported.decoded.has(node) ? 'bytes' : 'json',
    )
    const elements = this.#schema.children.map(({ element }) => element)
    const names = distinctNames(
      elements.map(({ name }) => name),
      options.onNote,
    )
    const index = findRangeIndex(metadata)
    this.#index = index !== undefined && !names.includes(index.name) ? index : undefined
    if (this.#index !== undefined) names.push(this.#index.name)
    this.#members = jsonMembersOf(names)
    this.#isText = elements.map(isTextColumn)
    this.#isTime = elements.map(isTimestamp)
    try {
      // Only a column of another type than BYTE_ARRAY is known to hold no whole values. Text may be
      // their JSON, and a struct has no physical type.
      const isPlain = (column: number): boolean =>
        (elements[column]?.type ?? 'BYTE_ARRAY') !== 'BYTE_ARRAY' &&
        elements[column]?.logical_type?.type !== 'NULL'
      this.#table = new Table(names, {
        ...withValueColumn(options, names, isPlain),
        isTyped: true,
        decoders: this.#exported.decoders,
      })
      this.#table.announce()
    } catch (error) {
      throw atLine(error, 1)
    }
  }

  beginGroup(group: RowGroup, read: ReadBytes): void {
    const chunks = group.chunks.values()
    const cursorOf = (path: SchemaTree[], options: ValueOptions): ColumnCursor => {
      const chunk = chunks.next().value
      if (chunk !== undefined && String(chunk.path) === String(path.at(-1)?.path))
        return new ColumnCursor(read, chunk, path, options)
      throw new Error(`a row group lacks the column ${path.at(-1)?.path.join('.')}`)
    }
    this.left = group.rowCount
    this.#fields = this.#schema.children.map((node) => {
      const options = this.#valueOptionsOf(node)
      const { take } = fieldReaderOf(node, [this.#schema], {
        cursorOf: (path) => cursorOf(path, options),
        absent: this.#exported.absent,
        options,
      })
      const isNested =
        node.element.repetition_type === 'REPEATED' ||
        (node.children.length > 0 && !isVariant(node))
      // A nested value is lazy, so it is written as JSON at once, which consumes its columns. So is
      // a decoded text that must get its quotes back.
      if (!isNested && !this.#exported.quoted.has(node)) return take
      return () => {
        const value = take()
        return value === null ? null : new WrittenJson(this.#jsonOf(value))
      }
    })
  }

  #valueOptionsOf(column: SchemaTree): ValueOptions {
    const isKey = column === this.#schema.children[this.#table.layout.key]
    return {
      timeOfDay: this.#options.timeOfDay,
      hasSchema: this.#options.schemas?.[isKey ? 'key' : 'value'] === true,
      isDecoded: this.#exported.decoded.size > 0,
    }
  }

  take(filler: TableFiller): RecordGroup {
    let rows = 0
    let bytes = 0
    return filler.rows((table) => {
      for (; this.left > 0 && rows < GROUP_ROWS && bytes < GROUP_BYTES && !table.isFull; rows++) {
        this.#addNext(table)
        bytes += Math.max(0, table.lengthOf(table.count - 1, VALUE))
      }
    })
  }

  #addNext(to: InputTable): void {
    const fields = this.#fields
    this.#buffer.length = 0
    this.#count++
    this.left--
    try {
      for (let column = 0; column < fields.length; column++)
        this.#values[column] = fields[column]?.()
      const index = this.#index
      if (index !== undefined)
        this.#values[fields.length] = index.start + index.step * BigInt(this.#count - 1)
      this.#table.add(this, this.#count, to)
    } catch (error) {
      throw unreadableError(this.#path, atLine(error, this.#count))
    }
  }

  kindOf(column: number): CellKind {
    const value = this.#values[column]
    if (value === null || value === undefined) return 'null'
    if (value instanceof Uint8Array) return this.#isText[column] === true ? 'text' : 'bytes'
    if (typeof value === 'string' || value instanceof FineTime) return 'text'
    return value instanceof JsonValue ? 'bytes' : (this.#otherKinds[column] ?? 'json')
  }

  isJson(column: number): boolean {
    return !(this.#values[column] instanceof Uint8Array)
  }

  bytesOf(column: number): Uint8Array {
    const value = this.#values[column]
    if (value instanceof Uint8Array) return value
    if (value instanceof JsonValue || value instanceof WrittenJson) return value.bytes
    if (typeof value === 'string' || value instanceof FineTime) return Buffer.from(value.toString())
    return this.#jsonOf(value)
  }

  #jsonOf(value: unknown): Uint8Array {
    const start = this.#buffer.length
    writeJson(this.#buffer, value)
    return this.#buffer.since(start)
  }

  json(): Uint8Array {
    const buffer = this.#buffer
    const start = buffer.length
    for (const { column, prefix, prefixBytes } of this.#members) {
      buffer.range(prefix, 0, prefixBytes)
      writeJson(buffer, this.#values[column])
    }
    buffer.ascii('}')
    return buffer.since(start)
  }

  isTime(column: number): boolean {
    return this.#isTime[column] === true
  }

  timeOf(column: number): bigint | undefined {
    const value = this.#values[column]
    if (value instanceof FineTime) return value.milliseconds
    return typeof value === 'bigint' && BigInt.asIntN(64, value) === value ? value : undefined
  }
}
