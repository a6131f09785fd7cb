import { int64NumberAt, int64ToNumber } from '../../base/bytes/int64.ts'
import type { ReadRecordsOptions } from '../../records/batch.ts'
import { BASE_TIMESTAMP_POSITION, OFFSET_POSITION } from '../../records/layout.ts'
import type { RecordBatch } from '../../records/record-batch.ts'

/** A timestamp beside one of these, or their sum, is exact as a number. */
const MAX_EXACT_MS = 2 ** 52

export interface OrdinaryRules extends ReadRecordsOptions {
  /** Records need keys. */
  readonly compact: boolean
  /** Timestamps must lie between `now - beforeMs` and `now + afterMs`, unless they are -1. */
  readonly checksTime: boolean
  readonly now: bigint
  readonly beforeMs: bigint
  readonly afterMs: bigint
}

export interface OrdinaryRecords {
  readonly count: number
  /** -1 if no record has a larger timestamp. */
  readonly maxTimestamp: number
  /** The offsets are 0, 1, 2 … */
  readonly consecutive: boolean
}

/**
 * Checks the records of a v2 batch of type CreateTime in place: no record becomes an object, and no field a bigint.
 * Undefined if a timestamp is not exact as a number, or a record is to be refused: then another check finds which and why.
 */
export function checkOrdinaryRecords(
  batch: RecordBatch,
  rules: OrdinaryRules,
): OrdinaryRecords | undefined {
  const base = int64NumberAt(batch.buffer, BASE_TIMESTAMP_POSITION)
  const now = int64ToNumber(rules.now)
  if (Math.abs(base) > MAX_EXACT_MS || Math.abs(now) > MAX_EXACT_MS) return undefined
  const before = rules.checksTime ? boundMs(rules.beforeMs) : Infinity
  const after = rules.checksTime ? boundMs(rules.afterMs) : Infinity
  if (before === undefined || after === undefined) return undefined
  const oldest = now - before
  const newest = now + after
  const { compact } = rules
  const baseOffset = int64NumberAt(batch.buffer, OFFSET_POSITION)
  const cursor = batch.cursor(rules)
  let count = 0
  let maxTimestamp = -1
  let consecutive = true
  while (cursor.next()) {
    const timestamp = base + cursor.timestampDelta
    if (cursor.bigTimestampDelta !== undefined) return undefined
    if ((timestamp < oldest || timestamp > newest) && timestamp !== -1) return undefined
    if (compact && cursor.keyLength < 0) return undefined
    if (timestamp > maxTimestamp) maxTimestamp = timestamp
    if (baseOffset + cursor.offsetDelta !== count) consecutive = false
    count++
  }
  return { count, maxTimestamp, consecutive }
}

/** A distance in time, exact, or infinite if no exact timestamp is so far from another; undefined between. */
function boundMs(ms: bigint): number | undefined {
  const value = int64ToNumber(ms)
  if (value <= MAX_EXACT_MS) return value
  return value >= MAX_EXACT_MS * 4 ? Infinity : undefined
}
