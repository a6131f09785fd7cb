import { NO_SEQUENCE, type Batch } from '../../records/batch.ts'
import { readControlRecordType } from '../../records/control-record.ts'
import {
  ATTRIBUTES_POSITION,
  BASE_TIMESTAMP_POSITION,
  MAX_TIMESTAMP_POSITION,
  OFFSET_POSITION,
  PRODUCER_EPOCH_POSITION,
  PRODUCER_ID_POSITION,
  RECORD_BATCH_OVERHEAD,
} from '../../records/layout.ts'
import { incrementSequence, RecordBatch } from '../../records/record-batch.ts'
import { RecordCursor, type LogRecord, type RecordHeader } from '../../records/record.ts'
import type { SelectedBatch } from './record-pass.ts'

/** The fields of a record's batch that belong to each of its records. */
export interface RecordContext {
  readonly timestampType: 'CreateTime' | 'LogAppendTime' | 'NoTimestampType'
  readonly partitionLeaderEpoch: number
  /** -1 for none. */
  readonly producerId: bigint
  readonly producerEpoch: number
  readonly isTransactional: boolean
  readonly isControl: boolean
  /** Of control records, such as `COMMIT`. */
  readonly controlType?: string
}

/** The context of a record of a batch. The key matters only in a control batch. */
export function contextOf(batch: Batch, key: Buffer | null): RecordContext {
  const { timestampType, partitionLeaderEpoch, producerId, producerEpoch } = batch
  const { isTransactional, isControl } = batch
  const context = {
    timestampType,
    partitionLeaderEpoch,
    producerId,
    producerEpoch,
    isTransactional,
    isControl,
  }
  return isControl ? { ...context, controlType: readControlRecordType(key, batch.place) } : context
}

const NOTHING = Buffer.alloc(0)
/** An offset or timestamp below this is exact as a number, also with the delta of a record added. */
const MAX_BASE = 2 ** 52

/** A key or value where it lies, without a buffer of its own. */
export class ByteRange {
  source: Buffer = NOTHING
  start = 0
  /** -1 for null. */
  length = -1

  static of(bytes: Buffer | null): ByteRange {
    return new ByteRange().set(bytes ?? NOTHING, 0, bytes?.length ?? -1)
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

/**
 * A record as the formats of `read` and `export` take it. One view shows all records of a batch in turn, because an object, two
 * buffers and two bigints for each record cost more than writing it.
 */
export class RecordView {
  context: RecordContext
  offset: number | bigint = 0
  timestamp: number | bigint = 0
  key = new ByteRange()
  value = new ByteRange()
  headers: readonly RecordHeader[] = []
  sequence = NO_SEQUENCE
  /** The record as an object, if it had one already. Only such a record can have decoded parts. */
  record: LogRecord | undefined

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

/**
 * The selected records of a batch. Like `records()`, it throws for a damaged record before it returns the first one.
 * @param reused saves a reader of many batches the objects for each; the views of the batch before are then no longer valid
 */
export function viewsOf(
  { batch, count, payload, records }: SelectedBatch,
  reused: ViewsInPlace,
): NextView {
  const isWhole = count !== undefined && count > 0 && payload !== undefined
  const isInPlace =
    isWhole && batch instanceof RecordBatch && !batch.isControl && reused.open(batch, payload)
  return isInPlace ? reused.next : viewsOfRecords(batch, records())
}

/** Views of records that are objects already. */
export function viewsOfRecords(
  batch: Batch,
  records: Iterable<LogRecord | ViewedRecord>,
): NextView {
  const iterator = records[Symbol.iterator]()
  let context: RecordContext | undefined
  return () => {
    const next = iterator.next()
    if (next.done === true) return undefined
    if ('view' in next.value) return next.value.view
    if (context === undefined || batch.isControl) context = contextOf(batch, next.value.key)
    return RecordView.of(next.value, context)
  }
}

/** Shows the records of one batch after another where they lie, with one cursor and one view. */
export class ViewsInPlace {
  readonly #cursor = new RecordCursor(NOTHING, 0, {})
  #view: RecordView | undefined
  #source: Buffer = NOTHING
  #baseOffset = 0
  #baseTimestamp = 0
  #baseSequence = NO_SEQUENCE
  #contextFields = { leaderEpoch: 0, high: 0, low: 0, rest: 0 }
  #hasOwnTimes = true
  /** The check has left the cursor at the only record of the batch. */
  #isAtNext = false

  /** Checks all records. Returns false for the rare batch whose offsets or timestamps need bigints, or whose records lie outside of its offsets. */
  open(batch: RecordBatch, payload: () => Buffer): boolean {
    const { count, lastOffsetDelta } = batch
    const isPlain = batch.compressionId === 0 && batch.isExact
    const source = isPlain ? batch.source : payload()
    const start = isPlain ? batch.start + RECORD_BATCH_OVERHEAD : 0
    const end = isPlain ? batch.end : source.length
    if (!this.#readHeader(batch)) return false
    const cursor = this.#cursor
    for (cursor.reset(source, count, batch, start, end); cursor.next();) {
      const { offsetDelta, bigTimestampDelta } = cursor
      if (offsetDelta < 0 || offsetDelta > lastOffsetDelta || bigTimestampDelta !== undefined)
        return false
    }
    this.#source = source
    this.#isAtNext = count === 1
    if (count > 1) cursor.reset(source, count, batch, start, end)
    return true
  }

  #readHeader(batch: RecordBatch): boolean {
    if (!this.#keepsContext(batch) || this.#view === undefined) {
      const context = contextOf(batch, null)
      this.#view ??= new RecordView(context)
      this.#view.context = context
      this.#hasOwnTimes = context.timestampType === 'CreateTime'
    }
    const timeAt = this.#hasOwnTimes ? BASE_TIMESTAMP_POSITION : MAX_TIMESTAMP_POSITION
    this.#baseOffset = batch.int64Number(OFFSET_POSITION)
    this.#baseTimestamp = batch.int64Number(timeAt)
    this.#baseSequence = batch.baseSequence
    return Math.abs(this.#baseOffset) <= MAX_BASE && Math.abs(this.#baseTimestamp) <= MAX_BASE
  }

  /** Compares the fields that make up a context with those of the batch before, and remembers them. */
  #keepsContext(batch: RecordBatch): boolean {
    const leaderEpoch = batch.partitionLeaderEpoch
    const high = batch.int32(PRODUCER_ID_POSITION)
    const low = batch.int32(PRODUCER_ID_POSITION + 4)
    // The attributes and the producer's epoch have 16 bits each.
    const rest =
      (batch.int32(ATTRIBUTES_POSITION) & ~0xffff) | (batch.int32(PRODUCER_EPOCH_POSITION) >>> 16)
    const last = this.#contextFields
    if (
      leaderEpoch === last.leaderEpoch &&
      high === last.high &&
      low === last.low &&
      rest === last.rest
    )
      return true
    this.#contextFields = { leaderEpoch, high, low, rest }
    return false
  }

  readonly next: NextView = () => {
    const cursor = this.#cursor
    const view = this.#view
    if (view === undefined || !(this.#isAtNext || cursor.next())) return undefined
    this.#isAtNext = false
    const { offsetDelta } = cursor
    view.offset = this.#baseOffset + offsetDelta
    view.timestamp = this.#baseTimestamp + (this.#hasOwnTimes ? cursor.timestampDelta : 0)
    view.key.set(this.#source, cursor.keyStart, cursor.keyLength)
    view.value.set(this.#source, cursor.valueStart, cursor.valueLength)
    view.headers = cursor.headers()
    view.sequence =
      this.#baseSequence < 0 ? NO_SEQUENCE : incrementSequence(this.#baseSequence, offsetDelta)
    return view
  }
}
