import { int64NumberAt, int64ToNumber } from '../../base/bytes/int64.ts'
import type { ReadRecordsOptions } from '../../records/batch.ts'
import { BASE_TIMESTAMP_POSITION, OFFSET_POSITION } from '../../records/layout.ts'
import type { RecordBatch } from '../../records/record-batch.ts'
import { summaryOf } from '../../records/record-summary.ts'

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
 * Undefined if a timestamp is not exact as a number, or a record may have to be refused: then another check finds which and why.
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
  const { count } = batch
  if (count <= 0 || int64NumberAt(batch.buffer, OFFSET_POSITION) !== 0) return undefined
  const { minDelta, maxDelta, hasNullKeys, isConsecutive } = summaryOf(batch, rules)
  if (Math.max(-minDelta, maxDelta) > MAX_EXACT_MS || (rules.compact && hasNullKeys))
    return undefined
  const oldest = base + minDelta
  const newest = base + maxDelta
  const hasTimes = oldest !== -1 || newest !== -1
  if (hasTimes && (oldest < now - before || newest > now + after)) return undefined
  return { count, maxTimestamp: Math.max(newest, -1), consecutive: isConsecutive }
}

/** A distance in time, exact, or infinite if no exact timestamp is so far from another; undefined between. */
function boundMs(ms: bigint): number | undefined {
  const value = int64ToNumber(ms)
  if (value <= MAX_EXACT_MS) return value
  return value >= MAX_EXACT_MS * 4 ? Infinity : undefined
}
