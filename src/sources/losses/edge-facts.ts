/** Finds the offsets that a log once had before its first segment and after its last batch, and what shows that. */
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

/** Retention removes the indexes of a segment, and its leader epochs. If they are still there, the log began earlier. */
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
    // A snapshot may replace the start of the metadata log.
    isCheckpointed:
      root !== undefined && isLivePartitionFolder(basename(dir)) && topicOf(log) !== METADATA_TOPIC,
    hasSnapshot: former.snapshots.includes(to),
  }
}

/**
 * A follower that is behind has nothing that names a later offset.
 * @param hasBadBytes bytes that are no batch follow `end`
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
 * A follower that cuts a log inside a batch removes the whole batch, and still closes the log at the offset that it was to be cut
 * at. That leaves all files of the last segment and a snapshot at that offset, but none where a later segment began.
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

/** Whether a snapshot has a producer whose last batch reaches an offset. */
export function hasProducerFrom({ fs, dir }: FormerLog, snapshot: bigint, offset: bigint): boolean {
  const producers = ifIntact(() => readSnapshotFile(fs, join(dir, snapshotFileName(snapshot))))
  return producers?.some(({ lastOffset }) => lastOffset >= offset) === true
}
