import { int64ToNumber } from '../../bytes/int64.ts'
import { NO_SEQUENCE, type Batch } from '../../records/batch.ts'
import { readControlRecordType } from '../../records/control-record.ts'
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
  return {
    timestampType,
    partitionLeaderEpoch,
    producerId,
    producerEpoch,
    isTransactional,
    isControl,
    ...(isControl && { controlType: readControlRecordType(key, batch.place) }),
  }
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

/** Returns the next record, which is valid until the next call, and undefined after the last one. */
export type NextView = () => RecordView | undefined

/** The selected records of a batch. Like `records()`, it throws for a damaged record before it returns the first one. */
export function viewsOf({ batch, count, payload, records }: SelectedBatch): NextView {
  const isWhole = count !== undefined && count > 0 && payload !== undefined
  const inPlace =
    isWhole && batch instanceof RecordBatch && !batch.isControl
      ? viewsInPlace(batch, payload())
      : undefined
  return inPlace ?? viewsOfRecords(batch, records())
}

/** Views of records that are objects already. */
export function viewsOfRecords(batch: Batch, records: Iterable<LogRecord>): NextView {
  const iterator = records[Symbol.iterator]()
  let context: RecordContext | undefined
  return () => {
    const next = iterator.next()
    if (next.done === true) return undefined
    if (context === undefined || batch.isControl) context = contextOf(batch, next.value.key)
    return RecordView.of(next.value, context)
  }
}

/** Undefined for the rare batch whose offsets or timestamps need bigints, or whose records lie outside of its offsets. */
function viewsInPlace(batch: RecordBatch, payload: Buffer): NextView | undefined {
  const { count, lastOffsetDelta, baseSequence } = batch
  const hasOwnTimes = batch.timestampType === 'CreateTime'
  const baseOffset = int64ToNumber(batch.baseOffset)
  const baseTimestamp = int64ToNumber(hasOwnTimes ? batch.baseTimestamp : batch.maxTimestamp)
  if (Math.abs(baseOffset) > MAX_BASE || Math.abs(baseTimestamp) > MAX_BASE) return undefined
  for (const check = new RecordCursor(payload, count, batch); check.next();) {
    const { offsetDelta, bigTimestampDelta } = check
    if (offsetDelta < 0 || offsetDelta > lastOffsetDelta || bigTimestampDelta !== undefined) {
      return undefined
    }
  }
  const cursor = new RecordCursor(payload, count, batch)
  const view = new RecordView(contextOf(batch, null))
  return () => {
    if (!cursor.next()) return undefined
    view.offset = baseOffset + cursor.offsetDelta
    view.timestamp = hasOwnTimes ? baseTimestamp + cursor.timestampDelta : baseTimestamp
    view.key.set(payload, cursor.keyStart, cursor.keyLength)
    view.value.set(payload, cursor.valueStart, cursor.valueLength)
    view.headers = cursor.headers()
    if (baseSequence >= 0) view.sequence = incrementSequence(baseSequence, cursor.offsetDelta)
    return view
  }
}
