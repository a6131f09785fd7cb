import type { KeyValue, RowGroup, SchemaElement } from 'hyparquet'
import { isUtf8 } from 'node:buffer'
import { InvalidInputError } from '../../base/errors.ts'
import type { PartitionColumns } from '../../sources/read/record-json.ts'
import { ByteRange, type RecordContext, type RecordView } from '../../sources/read/record-view.ts'
import { type DecodedTypes, isUndecoded, NO_TYPES, otherTypeError } from './decoded-types.ts'
import { writeDescription } from './description.ts'
import { timestampElement } from './leaf-types.ts'
import { NamedSchemas } from './named-schemas.ts'
import type { LeafColumn } from './parquet-column.ts'
import type * as Library from './parquet-file.ts'
import { endsGroup, fillOf, GROUP_BYTES, GROUP_ROWS, GroupPieces } from './parquet-groups.ts'
import { columnsOf, type Column, type ExportWriter, UNDECODED } from './row.ts'
import { type FieldNulls, TypedColumn } from './typed-column.ts'

/** What keys or values are in a Parquet file: `json` is text, and `decoded` has the type that its values have. */
export const COLUMN_KINDS = ['bytes', 'utf8', 'json', 'decoded'] as const

export type ColumnKind = (typeof COLUMN_KINDS)[number]

export const PARQUET_CODECS = ['none', 'snappy', 'zstd'] as const

export interface ParquetOptions {
  readonly key: ColumnKind
  readonly value: ColumnKind
  /** Nobody has asked for keys as `utf8`, so they become `bytes` if one of them is not text. */
  readonly mayKeysBeBytes?: boolean | undefined
  /** The names of the decoders, for the description of the file. */
  readonly keyDecoder?: string | undefined
  readonly valueDecoder?: string | undefined
  readonly codec: (typeof PARQUET_CODECS)[number]
}

export interface ParquetJob {
  readonly format: 'parquet'
  readonly options: ParquetOptions
  readonly types: DecodedTypes
}

/** What a worker reports with the row groups of a piece. */
interface ParquetFacts {
  readonly groups: readonly RowGroup[]
  /** See {@link fillOf}. */
  readonly fill: number
  /** For each typed column. */
  readonly nulls: readonly FieldNulls[][]
  /** The parts of which some record named a schema. */
  readonly withSchemaIds: ReadonlySet<Part>
}

/** The levels of lists take memory too, and so bound a row group. */
const GROUP_LIST_LEVELS = 50_000_000

/** These have one value for all records of a batch. */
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

type Part = 'key' | 'value'

/** A column of the table: its schema, what holds its values, and how a record gets there. */
interface TableColumn {
  readonly schema: readonly SchemaElement[]
  readonly leaves: () => readonly LeafColumn[]
  readonly add: (view: RecordView, from: PartitionColumns | undefined) => void
}

export interface ParquetWriter extends ExportWriter {
  /** @param metadata goes into the footer, after the description */
  end(metadata?: readonly KeyValue[]): Uint8Array
}

/**
 * Loads the Parquet library. The writer throws InvalidInputError for a record that does not fit its columns, and has then no
 * valid file.
 *
 * @param hasLabel whether there are columns that name the partition
 * @param types of the decoded columns
 */
export async function parquetWriter(
  hasLabel: boolean,
  options: ParquetOptions,
  types: DecodedTypes = NO_TYPES,
): Promise<ParquetWriter> {
  const library = await import('./parquet-file.ts')
  const table = new TableColumns(library, options, types)
  const columns = [
    ...columnsOf(hasLabel).map((name) => table.column(name)),
    ...types.undecoded.map((part) => table.undecoded(part)),
  ]
  const root = { name: 'root', num_children: columns.length }
  const schema = [root, ...columns.flatMap((column) => column.schema)]
  const file = new library.ParquetFile(schema)
  const isOfBatch = (column: TableColumn): boolean =>
    BATCH_COLUMNS.includes(column.schema[0]?.name ?? '')
  const ofBatch = new BatchColumns(columns.filter(isOfBatch))
  const ofRecord = columns.filter((column) => !isOfBatch(column))
  let rows = 0
  let size = 0
  /** The rows since the last cut and their size, without those that `rows` and `size` count. */
  let piece = { rows: 0, bytes: 0 }
  const takeFill = (): number => {
    const bytes = size + table.headerBytes
    const fill = fillOf(piece.rows + rows, piece.bytes + bytes)
    piece = { rows: -rows, bytes: -bytes }
    return fill
  }
  const sizing = new GroupPieces()
  const schemas = new NamedSchemas()
  const typed = Object.values(table.typed)
  const job: ParquetJob = { format: 'parquet', options, types }
  const writeGroup = (): Uint8Array => {
    ofBatch.flush()
    if (rows > 0)
      file.writeGroup(
        columns.flatMap((column) => column.leaves()),
        rows,
      )
    piece.rows += rows
    piece.bytes += size + table.headerBytes
    rows = size = table.headerBytes = 0
    return file.take()
  }
  return {
    begin: () => file.take(),
    add: (view, from) => {
      ofBatch.add(view, from)
      for (const column of ofRecord) column.add(view, from)
      schemas.add(view)
      rows++
      size += 64 + view.key.length + view.value.length
      const levels = (table.typed.key?.listLevels ?? 0) + (table.typed.value?.listLevels ?? 0)
      const hasRoom =
        rows < GROUP_ROWS && size + table.headerBytes < GROUP_BYTES && levels < GROUP_LIST_LEVELS
      return hasRoom ? undefined : [writeGroup()]
    },
    flush: writeGroup,
    pieces: {
      sizing,
      job: () => (rows === 0 || sizing.areGroups ? job : undefined),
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

/** Takes the values of a batch from its first record, and only counts the others. */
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

/** The columns of an export. Bytes stay bytes, and times a number of milliseconds that any int64 fits into. */
class TableColumns {
  readonly typed: Partial<Record<Part, TypedColumn>> = {}
  /** About how much memory the headers of the row group take. */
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

  /** The column for the bytes of keys, or of values, that could not be decoded. */
  undecoded(part: Part): TableColumn {
    return this.#plain({ name: UNDECODED[part], ...bytes, ...optional }, (to, view) =>
      isUndecoded(view, part) ? to.addBytes(view[part]) : to.addNull(),
    )
  }

  #part(name: Part): TableColumn {
    switch (this.#options[name]) {
      case 'bytes':
        return this.#plain({ name, ...bytes, ...optional }, (to, view) => to.addBytes(view[name]))
      case 'utf8':
        return this.#plain({ name, ...text, ...optional }, (to, view) => {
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
      if (!hasColumn || !column.add(view.record?.decoded?.[part])) throw otherTypeError(view, part)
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
    const addHeader = (name: ByteRange, content: ByteRange, index: number): void => {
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

  /** A column that is null for the records of a batch without a producer id. */
  #producer(element: SchemaElement, add: (to: LeafColumn, view: RecordView) => void): TableColumn {
    return this.#plain({ ...element, ...optional }, (to, view) =>
      view.context.producerId < 0n ? to.addNull() : add(to, view),
    )
  }

  /** A column of texts, which are often those of the record before. */
  #text(
    element: SchemaElement,
    textOf: (view: RecordView, from: PartitionColumns | undefined) => string | undefined,
  ): TableColumn {
    let last: string | undefined
    let range = new ByteRange()
    return this.#plain(element, (to, view, from) => {
      const next = textOf(view, from)
      if (next !== last) range = ByteRange.of(next === undefined ? null : Buffer.from(next))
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

/** Throws InvalidInputError for bytes that could not be decoded. */
function jsonOf(view: RecordView, part: Part): string | undefined {
  const record = view.toRecord()
  if (record[part] === null) return undefined
  const json = part === 'key' ? record.keyJson : record.valueJson
  if (json === 'text') return JSON.stringify(checkedText(view, part).toBuffer()?.toString())
  if (json !== undefined) return json.toString()
  throw new InvalidInputError(`the ${part} at offset ${record.offset} cannot be decoded`, {
    offset: record.offset,
    hint: `--${part}-as decoded has a column for such bytes`,
  })
}

/** Throws InvalidInputError for bytes that are not text: they would not come back. */
function checkedText(view: RecordView, part: Part): ByteRange {
  const cell = view[part].toBuffer()
  if (cell === null || isUtf8(cell)) return view[part]
  throw new InvalidInputError(`the ${part} at offset ${view.offset} is not UTF-8`, {
    offset: BigInt(view.offset),
    hint: `--${part}-as bytes exports any ${part}`,
  })
}
