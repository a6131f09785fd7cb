/**
 * The fast path of a leader's validation of records (storage/append/log-validator.ts). Records are
 * "ordinary" if a summary of them shows that they are all valid, and their timestamps are exact as
 * numbers. This path never rejects a record: it leaves all doubtful batches to the full check.
 */
import { int64NumberAt, int64ToNumber } from '../../base/bytes/int64.ts'
import type { ReadRecordsOptions } from '../../records/batch.ts'
import { BASE_TIMESTAMP_POSITION, OFFSET_POSITION } from '../../records/layout.ts'
import type { RecordBatch } from '../../records/record-batch.ts'
import { recordSummaryOf } from '../../records/record-summary.ts'

/**
 * The largest magnitude of a time in this check. The sum of two such values is still exact as a
 * number.
 */
const MAX_EXACT_MS = 2 ** 52

export interface OrdinaryRules extends ReadRecordsOptions {
  /** Whether the topic is compacted, so that every record needs a key. */
  readonly compact: boolean
  /** Whether timestamps other than -1 must lie between `now - beforeMs` and `now + afterMs`. */
  readonly checksTime: boolean
  readonly now: bigint
  readonly beforeMs: bigint
  readonly afterMs: bigint
}

export interface OrdinaryRecords {
  readonly count: number
  /** The largest timestamp of the records, and at least -1. */
  readonly maxTimestamp: number
  /** Whether the records' offsets are 0, 1, 2 and so on. */
  readonly consecutive: boolean
}

/**
 * Validates the records of a v2 batch of type CreateTime, without objects for records or bigints
 * for fields. Returns undefined if a timestamp is not exact as a number, or a record may be
 * invalid. The caller's full check then finds which record that is, and why.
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
  const { minDelta, maxDelta, hasNullKeys, isConsecutive } = recordSummaryOf(batch, rules)
  if (Math.max(-minDelta, maxDelta) > MAX_EXACT_MS || (rules.compact && hasNullKeys))
    return undefined
  const oldest = base + minDelta
  const newest = base + maxDelta
  // If every timestamp is -1, which means none, the limits do not apply.
  const hasTimes = oldest !== -1 || newest !== -1
  if (hasTimes && (oldest < now - before || newest > now + after)) return undefined
  return { count, maxTimestamp: Math.max(newest, -1), consecutive: isConsecutive }
}

/**
 * Converts a limit on the distance between timestamps to a number. Returns Infinity for a limit
 * that no two exact timestamps can exceed, and undefined for one that is neither that large nor
 * exact.
 */
function boundMs(ms: bigint): number | undefined {
  const value = int64ToNumber(ms)
  if (value <= MAX_EXACT_MS) return value
  return value >= MAX_EXACT_MS * 4 ? Infinity : undefined
}
