/**
 * Finds the offsets that a log once had before its first segment or after its last batch, and
 * gathers the evidence for them. The evidence comes from the expected log, which is the log as its
 * side files describe it (sources/locate/former-log.ts). storage/segments/loss-rules.ts then judges
 * whether the offsets are lost.
 */
import { basename, join } from 'node:path'
import { highest, lowest } from '../../base/collections/highest.ts'
import { METADATA_TOPIC } from '../../internal-topics/metadata/log.ts'
import { bestEffort, ifIntact } from '../../base/machine-failure.ts'
import {
  type ConfigProperties,
  type EndFacts,
  isLivePartitionFolder,
  isLogInUse,
  logFileName,
  offsetIndexFileName,
  readSnapshotFile,
  snapshotFileName,
  type StartFacts,
  timeIndexFileName,
} from '../../storage/index.ts'
import type { OffsetSpan } from './absence.ts'
import type { LogPlace, PartitionDir } from '../locate/log-place.ts'
import type { FormerLog } from '../locate/former-log.ts'
import { hasRemoteOffsets, isInSync, topicOf } from './replica-facts.ts'

/**
 * Returns the offsets before the first segment that the side files still describe, or undefined if
 * there are none. Retention removes a segment's indexes and leader epochs, so if they remain,
 * something else has removed the segment.
 */
export function findEarlierStart(
  log: LogPlace,
  former: FormerLog,
  config: ConfigProperties | undefined,
): (OffsetSpan & StartFacts) | undefined {
  const { dir, origin } = log
  const { logStartOffset, lostBases, root } = former
  const [to = 0n] = former.bases
  // The leader epochs in a bucket are as old as its segments, so they do not show what retention has removed since.
  if (to <= logStartOffset || origin.remotePart !== undefined) return undefined
  const indexed = highest(logStartOffset, lostBases[0] ?? to)
  const listed = highest(logStartOffset, former.epochs[0]?.startOffset ?? to)
  // A running broker writes the leader epochs in the background, some time after it has deleted the segments.
  const isBehind = (): boolean => isLogInUse(former.fs, dir, root?.root)
  const isListed = listed < indexed && listed < to && !isBehind() && !hasRemoteOffsets(log, config)
  if (indexed >= to && !isListed) return undefined
  return {
    from: isListed ? listed : indexed,
    to,
    isIndexed: indexed < to,
    // The metadata log is excluded, because a KRaft snapshot may replace its start.
    isCheckpointed:
      root !== undefined && isLivePartitionFolder(basename(dir)) && topicOf(log) !== METADATA_TOPIC,
    hasSnapshot: former.snapshots.includes(to),
  }
}

/**
 * Returns the offsets from `end` on that the side files and checkpoints say the log once had, or
 * undefined if there are none. A follower that is merely behind has no file that names a later
 * offset.
 * @param end the offset after the last intact batch
 * @param hasBadBytes whether bytes that are not a batch follow that batch
 */
export function findLaterEnd(
  log: PartitionDir,
  former: FormerLog,
  end: bigint,
  hasBadBytes: boolean,
): (OffsetSpan & EndFacts) | undefined {
  const { recoveryPoint, highWatermark, cleanShutdown = false } = former.root ?? {}
  const [segment = end, snapshot] = [former.bases.at(-1), former.snapshots.at(-1)]
  const lostBase = former.lostBases.findLast((base) => base >= end)
  const isDamaged = hasBadBytes || lostBase !== undefined
  const [flushed = 0n, committed = flushed] = [recoveryPoint ?? highWatermark, highWatermark]
  // `byBoth` is the offset that both checkpoints have reached. `byOne` is the offset that at least
  // one has reached, or the recovery point after a clean shutdown.
  const byBoth = lowest(flushed, committed)
  const byOne = cleanShutdown ? flushed : highest(flushed, committed)
  const isCommitted = !cleanShutdown && committed > end
  const closedAt = highest(end, snapshot, byBoth)
  const wasClosedHere = closedAt === end && snapshot === end && (end > segment || cleanShutdown)
  if (wasClosedHere && !isDamaged && !isCommitted) return undefined
  const findIndexed = (): bigint | undefined => former.indexedBeyond(lostBase ?? segment, end)
  // An index that cannot be read fails the answer only if another file suggests that the log was longer.
  const isInDoubt = isDamaged || highest(closedAt, byOne) > end
  const indexed = isInDoubt ? findIndexed() : bestEffort(findIndexed)
  const isShown = isDamaged || indexed !== undefined
  const epochStart = isDamaged ? former.epochs.at(-1)?.startOffset : undefined
  const to = highest(closedAt, indexed, epochStart, isShown || isCommitted ? byOne : undefined)
  if (to <= end) return undefined
  return {
    from: end,
    to,
    wasClosedLater: closedAt > end,
    checkpoints: byBoth > end ? 'both' : byOne > end ? 'one' : 'none',
    isCommitted,
    hasLostSegment: lostBase !== undefined,
    isShown,
    mayBeCutInBatch: !isShown && byBoth > end && looksCut(former, end, byBoth) && !isInSync(log),
    hasLaterProducer:
      closedAt > end &&
      !(cleanShutdown && flushed === end) &&
      hasProducerFrom(former, closedAt, end),
  }
}

/**
 * Whether the log looks as if a follower had truncated it inside a batch. Such a truncation removes
 * the whole batch, but the log is still closed at the requested offset. That leaves all files of
 * the last segment and a producer snapshot at that offset, but no snapshot at the end, where a
 * later segment would have begun.
 *
 * Kafka: LocalLog.truncateTo
 */
function looksCut(
  { fs, dir, bases, snapshots }: FormerLog,
  end: bigint,
  closedAt: bigint,
): boolean {
  const segment = bases.at(-1) ?? end
  if (snapshots.includes(end) && segment !== end) return false
  const names = [logFileName, offsetIndexFileName, timeIndexFileName].map((name) => name(segment))
  return [...names, snapshotFileName(closedAt)].every((name) => fs.exists(join(dir, name)))
}

/**
 * Whether the producer snapshot at the offset `snapshot` has a producer whose last batch ends at or
 * after `offset`.
 */
export function hasProducerFrom({ fs, dir }: FormerLog, snapshot: bigint, offset: bigint): boolean {
  const producers = ifIntact(() => readSnapshotFile(fs, join(dir, snapshotFileName(snapshot))))
  return producers?.some(({ lastOffset }) => lastOffset >= offset) === true
}
