import type { ByteWriter, ParquetWriter } from 'hyparquet-writer'
import { isUtf8 } from 'node:buffer'
import { InvalidInputError } from '../../errors.ts'
import { type Column, columnsOf, type ExportWriter } from './row.ts'
import type { PartitionColumns } from '../read/record-json.ts'
import { compress } from '../../records/compression.ts'
import {
  type DecodedTypes,
  isUndecoded,
  NO_TYPES,
  UNDECODED,
  type UndecodedColumn,
} from './decoded-types.ts'
import { typedColumn } from './typed-column.ts'
import { ByteRange, type RecordView } from '../read/record-view.ts'
import { writeSnappyBlock } from '../../records/snappy-framing.ts'

/** What keys or values are in a Parquet file: `json` is text, and `decoded` has the type that its values have. */
export const COLUMN_KINDS = ['bytes', 'utf8', 'json', 'decoded'] as const

export type ColumnKind = (typeof COLUMN_KINDS)[number]

export const PARQUET_CODECS = ['none', 'snappy', 'zstd'] as const

export interface ParquetOptions {
  readonly key: ColumnKind
  readonly value: ColumnKind
  readonly codec: (typeof PARQUET_CODECS)[number]
}

type Schema = ConstructorParameters<typeof ParquetWriter>[0]['schema']

/** A row group is held in memory until it is written, so both bound it. */
const GROUP_ROWS = 50_000
const GROUP_BYTES = 16 * 1024 * 1024

const required = { repetition_type: 'REQUIRED' } as const
const optional = { repetition_type: 'OPTIONAL' } as const
const text = { type: 'BYTE_ARRAY', converted_type: 'UTF8' } as const
const bytes = { type: 'BYTE_ARRAY' } as const

/** Bytes stay bytes, and times a number of milliseconds that any int64 fits into. */
const ELEMENTS: Readonly<Record<Column, Schema>> = {
  topic: [{ name: 'topic', ...text, ...required }],
  partition: [{ name: 'partition', type: 'INT32', ...optional }],
  offset: [{ name: 'offset', type: 'INT64', ...required }],
  timestamp: [
    { name: 'timestamp', type: 'INT64', converted_type: 'TIMESTAMP_MILLIS', ...required },
  ],
  timestampType: [{ name: 'timestampType', ...text, ...required }],
  key: [{ name: 'key', ...bytes, ...optional }],
  value: [{ name: 'value', ...bytes, ...optional }],
  headers: [
    { name: 'headers', converted_type: 'LIST', num_children: 1, ...required },
    { name: 'list', repetition_type: 'REPEATED', num_children: 1 },
    { name: 'element', num_children: 2, ...required },
    { name: 'key', ...bytes, ...required },
    { name: 'value', ...bytes, ...optional },
  ],
  partitionLeaderEpoch: [{ name: 'partitionLeaderEpoch', type: 'INT32', ...required }],
  producerId: [{ name: 'producerId', type: 'INT64', ...optional }],
  producerEpoch: [{ name: 'producerEpoch', type: 'INT32', ...optional }],
  sequence: [{ name: 'sequence', type: 'INT32', ...optional }],
  isTransactional: [{ name: 'isTransactional', type: 'BOOLEAN', ...optional }],
  isControl: [{ name: 'isControl', type: 'BOOLEAN', ...required }],
  controlType: [{ name: 'controlType', ...text, ...optional }],
}

const CODECS = { none: 'UNCOMPRESSED', snappy: 'SNAPPY', zstd: 'ZSTD' } as const

/**
 * Loads the Parquet library.
 *
 * @param hasLabel whether there are columns that name the partition
 * @param types of the decoded columns
 */
export async function parquetWriter(
  hasLabel: boolean,
  options: ParquetOptions,
  types: DecodedTypes = NO_TYPES,
): Promise<ExportWriter> {
  const { ByteWriter, ParquetWriter } = await import('hyparquet-writer')
  const arena = new Arena()
  const parts = {
    key: partColumn('key', options.key, types, arena),
    value: partColumn('value', options.value, types, arena),
  }
  const names: readonly (Column | UndecodedColumn)[] = [
    ...columnsOf(hasLabel),
    ...types.undecoded.map((part) => UNDECODED[part]),
  ]
  const cells = cellsOf(parts, arena)
  const columns = names.map((name) => ({ name, cell: cells[name], data: [] as unknown[] }))
  const writer = new ByteWriter()
  const schema: Schema = [
    { name: 'root', num_children: names.length },
    ...names.flatMap((name) => {
      if (name === 'key' || name === 'value') return parts[name].schema
      return name in ELEMENTS ? ELEMENTS[name as Column] : [{ name, ...bytes, ...optional }]
    }),
  ]
  const parquet = new ParquetWriter({
    writer,
    schema,
    createdBy: 'kafkats',
    codec: CODECS[options.codec],
    compressors: {
      SNAPPY: (page) => writeSnappyBlock(bufferOf(page)),
      ZSTD: (page) => compress('zstd', bufferOf(page)),
    },
  })
  let rows = 0
  let size = 0
  const writeGroup = (): Uint8Array => {
    // A record that was refused has left cells in the first columns.
    for (const { data } of columns) data.length = rows
    // The library writes to memory, without anything to wait for.
    if (rows > 0) void parquet.write({ columnData: columns, rowGroupSize: rows })
    copyStatistics(parquet)
    for (const column of columns) column.data = []
    arena.clear()
    rows = 0
    size = 0
    return take(writer)
  }
  return {
    begin: () => take(writer),
    add: (view, from) => {
      for (const { cell, data } of columns) data.push(cell(view, from))
      rows++
      size += 64 + view.key.length + view.value.length
      for (const { key, value } of view.headers) size += 64 + key.length + (value?.length ?? 0)
      return rows < GROUP_ROWS && size < GROUP_BYTES ? undefined : [writeGroup()]
    },
    flush: writeGroup,
    end: () => {
      void parquet.finish()
      return take(writer)
    },
  }
}

/** The library keeps the smallest and the largest value of each column for the footer, and the arena is about to be used again. */
function copyStatistics({ row_groups: groups }: ParquetWriter): void {
  for (const { meta_data: column } of groups.at(-1)?.columns ?? []) {
    const { statistics = {} } = column ?? {}
    for (const end of ['min_value', 'max_value'] as const) {
      const value = statistics[end]
      if (value instanceof Uint8Array) statistics[end] = new Uint8Array(value)
    }
  }
}

function bufferOf(page: Uint8Array): Buffer {
  return Buffer.from(page.buffer, page.byteOffset, page.length)
}

/** What was written since the last call, valid until the next one; positions in the file continue. */
function take(writer: ByteWriter): Uint8Array {
  const taken = new Uint8Array(writer.buffer, 0, writer.index)
  writer.index = 0
  return taken
}

/** The value of a column for a record, as the library takes it. */
type Cell = (view: RecordView, from: PartitionColumns | undefined) => unknown

/** What a cell of `key` or `value` holds. */
interface PartColumn {
  readonly schema: Schema
  readonly cell: Cell
}

function partColumn(
  part: 'key' | 'value',
  kind: ColumnKind,
  types: DecodedTypes,
  arena: Arena,
): PartColumn {
  const name = part
  switch (kind) {
    case 'bytes':
      return { schema: ELEMENTS[part], cell: (view) => arena.copyOf(view[part]) }
    case 'utf8':
      return {
        schema: [{ name, ...text, ...optional }],
        cell: (view) => checkedText(arena.copyOf(view[part]), view, part),
      }
    case 'json':
      return {
        schema: [{ name, ...text, ...optional }],
        cell: (view) => (view.context.isControl ? null : jsonOf(view, part)),
      }
    case 'decoded': {
      const { schema, cell } = typedColumn(name, types[part])
      return { schema: [...schema], cell: ({ record }) => cell(record?.decoded?.[part]) }
    }
  }
}

function cellsOf(
  parts: Readonly<Record<'key' | 'value', PartColumn>>,
  arena: Arena,
): Readonly<Record<Column | UndecodedColumn, Cell>> {
  const copyOf = (buffer: Buffer | null): Uint8Array | null => arena.copyOf(ByteRange.of(buffer))
  const undecoded =
    (part: 'key' | 'value'): Cell =>
    (view) =>
      isUndecoded(view.toRecord(), part) ? arena.copyOf(view[part]) : null
  return {
    topic: (_, from) => from?.topic,
    partition: (_, from) => from?.partition,
    offset: ({ offset }) => BigInt(offset),
    timestamp: ({ timestamp }) => BigInt(timestamp),
    timestampType: ({ context }) => context.timestampType,
    key: parts.key.cell,
    value: parts.value.cell,
    headers: ({ headers }) =>
      headers.length === 0
        ? headers
        : headers.map(({ key, value }) => ({ key: copyOf(key), value: copyOf(value) })),
    partitionLeaderEpoch: ({ context }) => context.partitionLeaderEpoch,
    producerId: ({ context }) => (context.producerId < 0n ? null : context.producerId),
    producerEpoch: ({ context }) => (context.producerId < 0n ? null : context.producerEpoch),
    sequence: ({ context, sequence }) => (context.producerId < 0n ? null : sequence),
    isTransactional: ({ context }) => (context.producerId < 0n ? null : context.isTransactional),
    isControl: ({ context }) => context.isControl,
    controlType: ({ context }) => context.controlType ?? null,
    undecodedKey: undecoded('key'),
    undecodedValue: undecoded('value'),
  }
}

/** Holds the bytes of a row group, because those of a record are valid only until the next batch. */
class Arena {
  readonly #memory = new ArrayBuffer(GROUP_BYTES)
  readonly #bytes = new Uint8Array(this.#memory)
  #length = 0

  copyOf({ source, start, end, length }: ByteRange): Uint8Array | null {
    if (length < 0) return null
    const at = this.#length
    // A record that does not fit completes its row group, which is then written at once.
    if (at + length > GROUP_BYTES) return source.subarray(start, end)
    this.#length += source.copy(this.#bytes, at, start, end)
    return new Uint8Array(this.#memory, at, length)
  }

  clear(): void {
    this.#length = 0
  }
}

/** Throws InvalidInputError for bytes that could not be decoded. */
function jsonOf(view: RecordView, part: 'key' | 'value'): string | null {
  const record = view.toRecord()
  const bytes = record[part]
  if (bytes === null) return null
  const json = part === 'key' ? record.keyJson : record.valueJson
  if (json === 'text') return JSON.stringify(checkedText(bytes, view, part)?.toString())
  if (json !== undefined) return json.toString()
  throw new InvalidInputError(`the ${part} at offset ${record.offset} cannot be decoded`, {
    offset: record.offset,
    hint: `--${part}-as decoded has a column for such bytes`,
  })
}

/** Throws InvalidInputError for bytes that are not text: they would not come back. */
function checkedText<T extends Uint8Array>(
  bytes: T | null,
  { offset }: RecordView,
  part: 'key' | 'value',
): T | null {
  if (bytes === null || isUtf8(bytes)) return bytes
  throw new InvalidInputError(`the ${part} at offset ${offset} is not UTF-8`, {
    offset: BigInt(offset),
    hint: `--${part}-as bytes exports any ${part}`,
  })
}
