/**
 * Views of records, which point into the bytes of a batch instead of copying them, and are reused
 * from one record to the next. The output formats of `read` and `export` take them. A `RecordTable`
 * has the positions of many records in one buffer, one row for each, and a `RecordContext` has the
 * header fields of their batch.
 */
import { NO_SEQUENCE, type Batch } from '../../records/batch.ts'
import { recordContextOf, type RecordContext } from '../../records/record-context.ts'
import type { RecordTable } from '../../records/record-table.ts'
import type { LogRecord, RecordHeader } from '../../records/record.ts'

export type { RecordContext }

const NOTHING = Buffer.alloc(0)

/** A key or a value as a range of a larger buffer, which saves a `Buffer` object for it. */
export class ByteView {
  source: Buffer = NOTHING
  start = 0
  /** The length in bytes, or -1 for null. */
  length = -1

  static of(bytes: Buffer | null): ByteView {
    return new ByteView().set(bytes ?? NOTHING, 0, bytes?.length ?? -1)
  }

  get end(): number {
    return this.start + this.length
  }

  set(source: Buffer, start: number, length: number): this {
    this.source = source
    this.start = start
    this.length = length < 0 ? -1 : length
    return this
  }

  toBuffer(): Buffer | null {
    return this.length < 0 ? null : this.source.subarray(this.start, this.end)
  }
}

const headerKey = new ByteView()
const headerValue = new ByteView()

/**
 * A record as the formats of `read` and `export` take it. One view is moved over all rows of a
 * table in turn, because an object, two buffers and two bigints for each record would cost more
 * than writing it.
 */
export class RecordView {
  context: RecordContext
  offset: number | bigint = 0
  timestamp: number | bigint = 0
  key = new ByteView()
  value = new ByteView()
  sequence = NO_SEQUENCE
  /**
   * The record as an object, if the view was made from one. Only such a record can have a decoded
   * key or value.
   */
  record: LogRecord | undefined
  #headers: readonly RecordHeader[] = []
  /** The table whose row `#row` has the headers, until they are asked for as objects. */
  #table: RecordTable | undefined
  #row = 0

  constructor(context: RecordContext) {
    this.context = context
  }

  static of(record: LogRecord, context: RecordContext): RecordView {
    const view = new RecordView(context)
    view.offset = record.offset
    view.timestamp = record.timestamp
    view.key.set(record.key ?? NOTHING, 0, record.key?.length ?? -1)
    view.value.set(record.value ?? NOTHING, 0, record.value?.length ?? -1)
    view.headers = record.headers
    view.sequence = record.sequence
    view.record = record
    return view
  }

  /** Points the view at a row of a table. */
  moveTo(table: RecordTable, row: number): this {
    this.context = table.context(row)
    this.offset = table.offset(row)
    this.timestamp = table.timestamp(row)
    this.key.set(table.bytes, table.keyStart(row), table.keyLength(row))
    this.value.set(table.bytes, table.valueStart(row), table.valueLength(row))
    this.sequence = table.sequence(row)
    this.#table = table
    this.#row = row
    return this
  }

  get hasHeaders(): boolean {
    return this.#table?.hasHeaders(this.#row) ?? this.#headers.length > 0
  }

  get headers(): readonly RecordHeader[] {
    if (this.#table !== undefined) this.headers = this.#table.headers(this.#row)
    return this.#headers
  }

  set headers(headers: readonly RecordHeader[]) {
    this.#headers = headers
    this.#table = undefined
  }

  /**
   * Calls `visit` for each header in order, without creating buffers. The ranges are valid only
   * during the call.
   */
  visitHeaders(
    visit: (key: ByteView, value: ByteView, index: number, isDecoded?: true) => void,
  ): void {
    let index = 0
    if (this.#table === undefined) {
      for (const { key, value, isDecoded } of this.#headers)
        visit(ByteView.of(key), ByteView.of(value), index++, isDecoded)
      return
    }
    this.#table.visitHeaders(this.#row, (bytes, keyStart, keyLength, valueStart, valueLength) => {
      headerKey.set(bytes, keyStart, keyLength)
      visit(headerKey, headerValue.set(bytes, valueStart, valueLength), index++)
    })
  }

  toRecord(): LogRecord {
    return (
      this.record ?? {
        offset: BigInt(this.offset),
        timestamp: BigInt(this.timestamp),
        key: this.key.toBuffer(),
        value: this.value.toBuffer(),
        headers: this.headers,
        sequence: this.sequence,
      }
    )
  }
}

/** A record that has a view of its own. */
export interface ViewedRecord extends LogRecord {
  readonly view: RecordView
}

/** Returns the next record, which is valid until the next call, and undefined after the last one. */
export type NextView = () => RecordView | undefined

/** A sequence of record views, which become objects only for a caller that iterates over it. */
export class RecordViews implements Iterable<LogRecord> {
  readonly next: NextView

  constructor(next: NextView) {
    this.next = next
  }

  *[Symbol.iterator](): Generator<LogRecord, void, void> {
    for (let view = this.next(); view !== undefined; view = this.next()) yield view.toRecord()
  }
}

/**
 * Returns a function that gives a view of each of the records in turn, whether they are objects or
 * already views.
 */
export function viewsOfRecords(
  batch: Batch,
  records: Iterable<LogRecord | ViewedRecord>,
): NextView {
  if (records instanceof RecordViews) return records.next
  const iterator = records[Symbol.iterator]()
  let context: RecordContext | undefined
  return () => {
    const next = iterator.next()
    if (next.done === true) return undefined
    if ('view' in next.value) return next.value.view
    if (context === undefined || batch.isControl) context = recordContextOf(batch, next.value.key)
    return RecordView.of(next.value, context)
  }
}
