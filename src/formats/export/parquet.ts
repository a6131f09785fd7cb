/**
 * Writes records as the rows of a Parquet table: it defines the columns, and decides where row
 * groups end. Worker threads can write the row groups of a piece, which is a range of a partition
 * (read/pieces/pieces.ts). A "part" is the key or the value.
 */
import type { KeyValue, RowGroup, SchemaElement } from 'hyparquet'
import { isUtf8 } from 'node:buffer'
import { InvalidInputError } from '../../base/errors.ts'
import type { PartitionColumns } from '../../read/print/record-json.ts'
import { ByteView, type RecordContext, type RecordView } from '../../read/selection/record-view.ts'
import { type DecodedTypes, isUndecoded, NO_TYPES, typeMismatchError } from './decoded-types.ts'
import { writeDescription } from './description.ts'
import { timestampElement } from './leaf-types.ts'
import { NamedSchemas } from './named-schemas.ts'
import type { LeafColumn } from './parquet-column.ts'
import type * as Library from './parquet-file.ts'
import { endsGroup, fillOf, GROUP_BYTES, GROUP_ROWS, RowGroupPieceSizer } from './parquet-groups.ts'
import {
  exportColumnsOf,
  type Column,
  type ExportWriter,
  UNDECODED_COLUMNS,
} from './export-writer.ts'
import { type FieldNulls, TypedColumn } from './typed-column.ts'
import type { Part } from '../decode/part.ts'

/**
 * The forms that keys or values can have in a Parquet file. `json` is their decoded JSON as text,
 * and `decoded` gives them typed columns.
 */
export const COLUMN_KINDS = ['bytes', 'utf8', 'json', 'decoded'] as const

export type ColumnKind = (typeof COLUMN_KINDS)[number]

export const PARQUET_CODECS = ['none', 'snappy', 'zstd'] as const

export interface ParquetOptions {
  readonly key: ColumnKind
  readonly value: ColumnKind
  /**
   * Whether `utf8` is only the default for keys, so that they become `bytes` if one of them is not
   * text.
   */
  readonly mayKeysBeBytes?: boolean | undefined
  /** The names of the decoders, which are recorded in the file's description. */
  readonly keyDecoder?: string | undefined
  readonly valueDecoder?: string | undefined
  readonly codec: (typeof PARQUET_CODECS)[number]
}

/** The settings of a writer as plain data, which can be sent to a worker thread. */
export interface ParquetJob {
  readonly format: 'parquet'
  readonly options: ParquetOptions
  readonly types: DecodedTypes
}

/** The metadata that a worker returns with the bytes of a piece. */
interface ParquetFacts {
  readonly groups: readonly RowGroup[]
  /** The share of a row group that the piece's rows fill. See {@link fillOf}. */
  readonly fill: number
  /** The kinds of nulls that the fields of each typed column have had. */
  readonly nulls: readonly FieldNulls[][]
  /** The parts for which some record named a schema. */
  readonly withSchemaIds: ReadonlySet<Part>
}

/**
 * The maximum number of levels that lists may add to a row group, because those take memory too.
 */
const GROUP_LIST_LEVELS = 50_000_000

/** The columns that have the same value for all records of a batch. */
const BATCH_COLUMNS: readonly string[] = [
  'topic',
  'partition',
  'timestampType',
  'partitionLeaderEpoch',
  'producerId',
  'producerEpoch',
  'isTransactional',
  'isControl',
  'controlType',
] satisfies Column[]

const required = { repetition_type: 'REQUIRED' } as const
const optional = { repetition_type: 'OPTIONAL' } as const
const text = { type: 'BYTE_ARRAY', converted_type: 'UTF8' } as const
const bytes = { type: 'BYTE_ARRAY' } as const
const int32 = { type: 'INT32' } as const
const int64 = { type: 'INT64' } as const
const boolean = { type: 'BOOLEAN' } as const

/**
 * A top-level column of the table: its schema elements, its leaf columns, and the function that
 * adds a record to them.
 */
interface TableColumn {
  readonly schema: readonly SchemaElement[]
  readonly leaves: () => readonly LeafColumn[]
  readonly add: (view: RecordView, from: PartitionColumns | undefined) => void
}

export interface ParquetWriter extends ExportWriter {
  /** @param metadata further entries for the footer, which follow the description */
  end(metadata?: readonly KeyValue[]): Uint8Array
}

/**
 * Returns the writer of a Parquet export. The Parquet library is imported at the first call. The
 * writer throws InvalidInputError for a record that does not fit its columns, and its file is then
 * invalid.
 *
 * @param hasLabel whether the file has the columns `topic` and `partition`
 * @param types the types of the `decoded` columns
 */
export async function parquetWriter(
  hasLabel: boolean,
  options: ParquetOptions,
  types: DecodedTypes = NO_TYPES,
): Promise<ParquetWriter> {
  const library = await import('./parquet-file.ts')
  const table = new TableColumns(library, options, types)
  const columns = [
    ...exportColumnsOf(hasLabel).map((name) => table.column(name)),
    ...types.undecoded.map((part) => table.undecoded(part)),
  ]
  const root = { name: 'root', num_children: columns.length }
  const schema = [root, ...columns.flatMap((column) => column.schema)]
  const file = new library.ParquetFile(schema)
  const isBatchColumn = (column: TableColumn): boolean =>
    BATCH_COLUMNS.includes(column.schema[0]?.name ?? '')
  const batchColumns = new BatchColumns(columns.filter(isBatchColumn))
  const recordColumns = columns.filter((column) => !isBatchColumn(column))
  let rows = 0
  let groupBytes = 0
  /**
   * The rows and bytes of the current piece are these numbers plus those of the open row group.
   * They are negative if that group began in an earlier piece.
   */
  let piece = { rows: 0, bytes: 0 }
  const takeFill = (): number => {
    const bytes = groupBytes + table.headerBytes
    const fill = fillOf(piece.rows + rows, piece.bytes + bytes)
    piece = { rows: -rows, bytes: -bytes }
    return fill
  }
  const sizing = new RowGroupPieceSizer()
  const schemas = new NamedSchemas()
  const typed = Object.values(table.typed)
  const job: ParquetJob = { format: 'parquet', options, types }
  const writeGroup = (): Uint8Array => {
    batchColumns.flush()
    if (rows > 0)
      file.writeGroup(
        columns.flatMap((column) => column.leaves()),
        rows,
      )
    piece.rows += rows
    piece.bytes += groupBytes + table.headerBytes
    rows = groupBytes = table.headerBytes = 0
    return file.take()
  }
  return {
    begin: () => file.take(),
    add: (view, from) => {
      batchColumns.add(view, from)
      for (const column of recordColumns) column.add(view, from)
      schemas.add(view)
      rows++
      groupBytes += 64 + view.key.length + view.value.length
      const levels = (table.typed.key?.listLevels ?? 0) + (table.typed.value?.listLevels ?? 0)
      const hasRoom =
        rows < GROUP_ROWS &&
        groupBytes + table.headerBytes < GROUP_BYTES &&
        levels < GROUP_LIST_LEVELS
      return hasRoom ? undefined : [writeGroup()]
    },
    flush: writeGroup,
    pieces: {
      sizing,
      // A worker begins a new row group. While a group is open and the pieces are too small to end
      // it, the main thread must add their rows.
      job: () => (rows === 0 || sizing.fillsGroups ? job : undefined),
      needsNext: () => rows > 0,
      cut: () => {
        const fill = takeFill()
        sizing.addRows(fill)
        sizing.adjust()
        return endsGroup(fill) ? writeGroup() : file.take()
      },
      takeFacts: (): ParquetFacts => ({
        groups: file.takeGroups(),
        fill: takeFill(),
        nulls: typed.map((column) => column.takeNulls()),
        withSchemaIds: schemas.parts,
      }),
      accepts: (facts, isLast) => {
        const { fill } = facts as ParquetFacts
        // A worker has ended its group with the piece. Any piece but the last is rejected if this
        // thread would have kept that group open.
        return isLast || fill === 0 || endsGroup(fill)
      },
      join: ({ facts, sizeInBytes }) => {
        const { groups, fill, nulls, withSchemaIds } = facts as ParquetFacts
        sizing.addRows(fill)
        file.join(groups, sizeInBytes)
        for (const part of withSchemaIds) schemas.parts.add(part)
        typed.forEach((column, index) => column.addNulls(nulls[index] ?? []))
      },
    },
    end: (metadata = []) => {
      file.finish([...writeDescription(options, table.typed, schemas.parts), ...metadata])
      return file.take()
    },
  }
}

/**
 * Fills the columns that are constant within a batch. It takes their values from the batch's first
 * record, and only counts the other records.
 */
class BatchColumns {
  readonly #columns: readonly TableColumn[]
  readonly #leaves: readonly LeafColumn[]
  #context: RecordContext | undefined
  #from: PartitionColumns | undefined
  #repeats = 0

  constructor(columns: readonly TableColumn[]) {
    this.#columns = columns
    this.#leaves = columns.flatMap((column) => column.leaves())
  }

  add(view: RecordView, from: PartitionColumns | undefined): void {
    if (view.context === this.#context && from === this.#from) {
      this.#repeats++
      return
    }
    this.flush()
    this.#context = view.context
    this.#from = from
    for (const column of this.#columns) column.add(view, from)
  }

  flush(): void {
    if (this.#repeats > 0) for (const leaf of this.#leaves) leaf.repeat(this.#repeats)
    this.#repeats = 0
    this.#context = undefined
  }
}

/**
 * Creates the columns of an export. Bytes are stored unchanged, and the timestamp as milliseconds,
 * so that any int64 fits.
 */
class TableColumns {
  readonly typed: Partial<Record<Part, TypedColumn>> = {}
  /** An estimate of the memory that the record headers of the current row group take, in bytes. */
  headerBytes = 0
  readonly #library: typeof Library
  readonly #options: ParquetOptions
  readonly #types: DecodedTypes

  constructor(library: typeof Library, options: ParquetOptions, types: DecodedTypes) {
    this.#library = library
    this.#options = options
    this.#types = types
  }

  column(name: Column): TableColumn {
    switch (name) {
      case 'topic':
        return this.#text({ name, ...text, ...required }, (_, from) => from?.topic ?? '')
      case 'partition':
        return this.#plain({ name, ...int32, ...optional }, (to, _, from) =>
          typeof from?.partition === 'number' ? to.addInt32(from.partition) : to.addNull(),
        )
      case 'offset':
        return this.#plain({ name, ...int64, ...required }, (to, view) => to.addInt64(view.offset))
      case 'timestamp':
        return this.#plain(
          { name, ...timestampElement({ unit: 'MILLIS', isUtc: true }), ...required },
          (to, view) => to.addInt64(view.timestamp),
        )
      case 'timestampType':
        return this.#text({ name, ...text, ...required }, (view) => view.context.timestampType)
      case 'key':
      case 'value':
        return this.#part(name)
      case 'headers':
        return this.#headers()
      case 'partitionLeaderEpoch':
        return this.#plain({ name, ...int32, ...required }, (to, { context }) =>
          to.addInt32(context.partitionLeaderEpoch),
        )
      case 'producerId':
        return this.#producer({ name, ...int64 }, (to, view) =>
          to.addInt64(view.context.producerId),
        )
      case 'producerEpoch':
        return this.#producer({ name, ...int32 }, (to, { context }) =>
          to.addInt32(context.producerEpoch),
        )
      case 'sequence':
        return this.#producer({ name, ...int32 }, (to, view) => to.addInt32(view.sequence))
      case 'isTransactional':
        return this.#producer({ name, ...boolean }, (to, { context }) =>
          to.addBoolean(context.isTransactional),
        )
      case 'isControl':
        return this.#plain({ name, ...boolean, ...required }, (to, { context }) =>
          to.addBoolean(context.isControl),
        )
      case 'controlType':
        return this.#text({ name, ...text, ...optional }, (view) => view.context.controlType)
    }
  }

  /** Returns the column for the bytes of the keys or values that could not be decoded. */
  undecoded(part: Part): TableColumn {
    return this.#plain({ name: UNDECODED_COLUMNS[part], ...bytes, ...optional }, (to, view) =>
      isUndecoded(view, part) ? to.addBytes(view[part]) : to.addNull(),
    )
  }

  #part(name: Part): TableColumn {
    switch (this.#options[name]) {
      case 'bytes':
        return this.#plain({ name, ...bytes, ...optional }, (to, view) => to.addBytes(view[name]))
      case 'utf8':
        return this.#plain({ name, ...text, ...optional }, (to, view) => {
          // `addBytes` returns true for bytes that it knows to be ASCII, and those need no check.
          if (!to.addBytes(view[name])) checkedText(view, name)
        })
      case 'json':
        return this.#text({ name, ...text, ...optional }, (view) =>
          view.context.isControl ? undefined : jsonOf(view, name),
        )
      case 'decoded':
        return this.#decoded(name)
    }
  }

  #decoded(part: Part): TableColumn {
    const options = { codec: this.#options.codec, isDecoded: true }
    const { [part]: type, undecoded, isGuess } = this.#types
    const column = new TypedColumn(
      part,
      type,
      (path) => new this.#library.LeafColumn(path, options),
      isGuess,
    )
    this.typed[part] = column
    const takesUndecoded = undecoded.includes(part)
    const add = (view: RecordView): void => {
      const hasColumn = takesUndecoded || view.context.isControl || !isUndecoded(view, part)
      if (!hasColumn || !column.add(view.record?.decoded?.[part]))
        throw typeMismatchError(view, part)
    }
    return { schema: column.schema, leaves: () => column.leaves(), add }
  }

  #headers(): TableColumn {
    const list: readonly SchemaElement[] = [
      { name: 'headers', converted_type: 'LIST', num_children: 1, ...required },
      { name: 'list', repetition_type: 'REPEATED', num_children: 1 },
      { name: 'element', num_children: 2, ...required },
    ]
    const key = { name: 'key', ...bytes, ...required }
    const value = { name: 'value', ...bytes, ...optional }
    const keys = new this.#library.LeafColumn([...list, key], this.#options)
    const values = new this.#library.LeafColumn([...list, value], this.#options)
    const addHeader = (name: ByteView, content: ByteView, index: number): void => {
      keys.addBytes(name, index > 0 ? 1 : 0)
      values.addBytes(content, index > 0 ? 1 : 0)
      this.headerBytes += 64 + name.length + Math.max(content.length, 0)
    }
    const add = (view: RecordView): void => {
      if (view.hasHeaders) return view.visitHeaders(addHeader)
      keys.addNull()
      values.addNull()
    }
    return { schema: [...list, key, value], leaves: () => [keys, values], add }
  }

  /** Returns a column that is null for the records of a batch without a producer id. */
  #producer(element: SchemaElement, add: (to: LeafColumn, view: RecordView) => void): TableColumn {
    return this.#plain({ ...element, ...optional }, (to, view) =>
      view.context.producerId < 0n ? to.addNull() : add(to, view),
    )
  }

  /**
   * Returns a text column. It encodes a text again only if that differs from the previous record's.
   */
  #text(
    element: SchemaElement,
    textOf: (view: RecordView, from: PartitionColumns | undefined) => string | undefined,
  ): TableColumn {
    let last: string | undefined
    let range = new ByteView()
    return this.#plain(element, (to, view, from) => {
      const next = textOf(view, from)
      if (next !== last) range = ByteView.of(next === undefined ? null : Buffer.from(next))
      last = next
      to.addBytes(range)
    })
  }

  #plain(
    element: SchemaElement,
    add: (to: LeafColumn, view: RecordView, from: PartitionColumns | undefined) => void,
  ): TableColumn {
    const column = new this.#library.LeafColumn([element], this.#options)
    return {
      schema: [element],
      leaves: () => [column],
      add: add.bind(undefined, column),
    }
  }
}

/**
 * Returns the decoded JSON of a key or value, or undefined for a null. Throws InvalidInputError if
 * it could not be decoded.
 */
function jsonOf(view: RecordView, part: Part): string | undefined {
  const record = view.toRecord()
  if (record[part] === null) return undefined
  const json = part === 'key' ? record.keyJson : record.valueJson
  // `'text'` means that the part decodes to a string, whose bare text is in the view.
  if (json === 'text') return JSON.stringify(checkedText(view, part).toBuffer()?.toString())
  if (json !== undefined) return json.toString()
  throw new InvalidInputError(`the ${part} at offset ${record.offset} cannot be decoded`, {
    offset: record.offset,
    hint: `--${part}-as decoded has a column for such bytes`,
  })
}

/**
 * Returns a key or value, and throws InvalidInputError if it is not UTF-8, because such bytes could
 * not be restored from a text column.
 */
function checkedText(view: RecordView, part: Part): ByteView {
  const cell = view[part].toBuffer()
  if (cell === null || isUtf8(cell)) return view[part]
  throw new InvalidInputError(`the ${part} at offset ${view.offset} is not UTF-8`, {
    offset: BigInt(view.offset),
    hint: `--${part}-as bytes exports any ${part}`,
  })
}
