import type { SourceLog } from './source-log.ts'
import type { TargetTopic } from './target-topic.ts'

/** The values of `retention.ms` and `retention.bytes`. A negative value means no limit. */
interface Limits {
  readonly ms: number
  readonly bytes: number
}

/**
 * Returns the most restored records that a retention would delete if it were turned on now. A
 * broker deletes whole segments, so it may keep some of them. Returns null if a limit is the
 * brokers' default, and the cluster does not reveal that.
 * @param advice the retention configs that the restore would set or recommend; null stands for the
 * brokers' default
 */
export async function countExpiring(
  target: TargetTopic,
  logs: readonly SourceLog[],
  advice: Readonly<Record<string, string | null>>,
  nowMs: number,
): Promise<number | null> {
  const defaults = await target.defaultsOf(
    Object.keys(advice).filter((name) => advice[name] === null),
  )
  const limitOf = (name: string): number =>
    advice[name] === undefined ? -1 : Number(advice[name] ?? defaults[name])
  const limits = { ms: limitOf('retention.ms'), bytes: limitOf('retention.bytes') }
  if (Number.isNaN(limits.ms + limits.bytes)) return null
  let count = 0
  for (const log of logs) count += await countIn(log, limits, nowMs)
  return count
}

/**
 * Counts the expiring records of one partition. Retention deletes from the start of a log, so the
 * count ends at the first record that stays.
 */
async function countIn(log: SourceLog, { ms, bytes }: Limits, nowMs: number): Promise<number> {
  const oldest = ms < 0 ? 0n : BigInt(Math.max(0, nowMs - ms))
  const isExpired = (timestamp: bigint): boolean => timestamp >= 0n && timestamp < oldest
  let excess = bytes < 0 ? 0 : log.sizeInBytes - bytes
  if (oldest === 0n && excess <= 0) return 0
  if (isExpired(log.maxTimestamp)) return log.records
  let count = 0
  for await (const each of log.batches(0, () => undefined)) {
    excess -= each.batch.sizeInBytes
    if (excess >= 0 || isExpired(each.batch.maxTimestamp)) {
      count += each.count
      continue
    }
    for (const { timestamp } of each.records()) {
      if (!isExpired(timestamp)) return count
      count++
    }
  }
  return count
}
