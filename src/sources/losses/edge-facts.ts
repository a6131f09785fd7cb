/**
 * Finds the offsets that a log once had before its first segment or after its last batch, and
 * gathers the evidence for them. The evidence comes from the expected log, which is the log as its
 * side files describe it (sources/locate/partition/expected-log.ts). storage/segments/loss-rules.ts then judges
 * whether the offsets are lost.
 */
import { basename, join } from 'node:path'
import { highest, lowest } from '../../base/collections/highest.ts'
import { METADATA_TOPIC } from '../../kafka/internal-topics/metadata/metadata-log.ts'
import { bestEffort, ifIntact } from '../../base/machine-failure.ts'
import {
  type ConfigProperties,
  type EndFacts,
  isLivePartitionDir,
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
import type { ExpectedLog } from '../locate/partition/expected-log.ts'
import { hasRemoteOffsets, isInSync, topicOfDir } from './replica-facts.ts'

/**
 * Returns the offsets before the first segment that the side files still describe, or undefined if
 * there are none. Retention removes a segment's indexes and leader epochs, so if they remain,
 * something else has removed the segment.
 */
export function findEarlierStart(
  log: LogPlace,
  expected: ExpectedLog,
  config: ConfigProperties | undefined,
): (OffsetSpan & StartFacts) | undefined {
  const { dir, origin } = log
  const { logStartOffset, lostBases, logDirState } = expected
  const [to = 0n] = expected.bases
  // The leader epochs in a bucket are as old as its segments, so they do not show what retention has removed since.
  if (to <= logStartOffset || origin.remotePart !== undefined) return undefined
  const indexedStart = highest(logStartOffset, lostBases[0] ?? to)
  const epochsStart = highest(logStartOffset, expected.epochs[0]?.startOffset ?? to)
  // A running broker writes the leader epochs in the background, some time after it has deleted the segments.
  const mayEpochsLag = (): boolean => isLogInUse(expected.fs, dir, logDirState?.logDir)
  const isInEpochs =
    epochsStart < indexedStart &&
    epochsStart < to &&
    !mayEpochsLag() &&
    !hasRemoteOffsets(log, config)
  if (indexedStart >= to && !isInEpochs) return undefined
  return {
    from: isInEpochs ? epochsStart : indexedStart,
    to,
    isIndexed: indexedStart < to,
    // The metadata log is excluded, because a KRaft snapshot may replace its start.
    isCheckpointed:
      logDirState !== undefined &&
      isLivePartitionDir(basename(dir)) &&
      topicOfDir(log) !== METADATA_TOPIC,
    hasSnapshot: expected.snapshots.includes(to),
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
  expected: ExpectedLog,
  end: bigint,
  hasBadBytes: boolean,
): (OffsetSpan & EndFacts) | undefined {
  const { recoveryPoint, highWatermark, cleanShutdown = false } = expected.logDirState ?? {}
  const [segment = end, snapshot] = [expected.bases.at(-1), expected.snapshots.at(-1)]
  const lostBase = expected.lostBases.findLast((base) => base >= end)
  const isDamaged = hasBadBytes || lostBase !== undefined
  const [flushed = 0n, committed = flushed] = [recoveryPoint ?? highWatermark, highWatermark]
  // `byBoth` is the offset that both checkpoints have reached. `byOne` is the offset that at least
  // one has reached, or the recovery point after a clean shutdown.
  const byBoth = lowest(flushed, committed)
  const byOne = cleanShutdown ? flushed : highest(flushed, committed)
  const isCommitted = !cleanShutdown && committed > end
  const closedAt = highest(end, snapshot, byBoth)
  const wasClosedHere = closedAt === end && snapshot === end && (end > segment || cleanShutdown)
  // The log was closed exactly at its end, and neither damage nor a later high watermark
  // contradicts that.
  if (wasClosedHere && !isDamaged && !isCommitted) return undefined
  const findIndexed = (): bigint | undefined => expected.indexedBeyond(lostBase ?? segment, end)
  // An index that cannot be read fails the answer only if another file suggests that the log was longer.
  const isInDoubt = isDamaged || highest(closedAt, byOne) > end
  const indexedEnd = isInDoubt ? findIndexed() : bestEffort(findIndexed)
  const hasLaterData = isDamaged || indexedEnd !== undefined
  const epochStart = isDamaged ? expected.epochs.at(-1)?.startOffset : undefined
  // A single checkpoint may be wrong, so it counts only beside other data or as the high watermark
  // of a log that was not closed.
  const to = highest(
    closedAt,
    indexedEnd,
    epochStart,
    hasLaterData || isCommitted ? byOne : undefined,
  )
  if (to <= end) return undefined
  return {
    from: end,
    to,
    wasClosedLater: closedAt > end,
    checkpoints: byBoth > end ? 'both' : byOne > end ? 'one' : 'none',
    isCommitted,
    hasLostSegment: lostBase !== undefined,
    hasLaterData,
    mayBeCutInBatch:
      !hasLaterData &&
      byBoth > end &&
      looksTruncatedInBatch(expected, end, byBoth) &&
      !isInSync(log),
    hasLaterProducer:
      closedAt > end &&
      !(cleanShutdown && flushed === end) &&
      hasProducerFrom(expected, closedAt, end),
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
function looksTruncatedInBatch(
  { fs, dir, bases, snapshots }: ExpectedLog,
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
export function hasProducerFrom(
  { fs, dir }: ExpectedLog,
  snapshot: bigint,
  offset: bigint,
): boolean {
  const producers = ifIntact(() => readSnapshotFile(fs, join(dir, snapshotFileName(snapshot))))
  return producers?.some(({ lastOffset }) => lastOffset >= offset) === true
}
