/**
 * Decides which part of a log the next pass of the cleaner may compact, and whether that pass is
 * worth running.
 */
import { MAX_INT64 } from '../../base/bytes/limits.ts'
import { sizeOfSegments } from '../segments/segments.ts'
import type { Log } from './log.ts'
import type { Steps } from '../../base/concurrency/steps.ts'
import type { LogSegment } from '../segments/segment.ts'
import { loadMaxTimestamps } from '../segments/timestamp-lookup.ts'

/** The part of a log that a pass of the cleaner would work on. */
export interface CleanableRange {
  /** The offset below which the log has been cleaned before. */
  readonly firstDirtyOffset: bigint
  /** The base offset of the first segment that must not be cleaned. */
  readonly firstUncleanableOffset: bigint
  /** The size of the segments that have been cleaned before. */
  readonly cleanBytes: number
  /** The size of the dirty segments that the pass may clean. */
  readonly cleanableBytes: number
  /**
   * The share of `cleanableBytes` in the sum of both sizes, from 0 to 1, which is compared with
   * `min.cleanable.dirty.ratio`.
   */
  readonly dirtyRatio: number
}

/**
 * Finds the part of a log that can be cleaned.
 * @param options.checkpoint the offset at which the last pass ended, from
 * `cleaner-offset-checkpoint`; it is ignored if it is outside the log
 * @param options.limit the range ends at this offset at the latest
 *
 * Kafka: storage/internals/log/LogCleanerManager.java, cleanableOffsets; LogToClean.java
 */
export function cleanableRange(
  log: Log,
  options: {
    readonly checkpoint: bigint | undefined
    readonly now: bigint
    readonly limit?: bigint
  },
): CleanableRange {
  const { segments, config } = log
  const { checkpoint, now, limit } = options
  const { firstDirtyOffset, dirty } = dirtyPart(log, checkpoint)
  const active = segments.at(-1)
  const inactive = segments.slice(0, -1)
  const lag = config.minCompactionLagMs
  const firstTooRecent =
    lag > 0n ? dirty.find(({ largestTimestamp }) => largestTimestamp > now - lag) : undefined
  const bounds = [log.lastStableOffset, active?.baseOffset, firstTooRecent?.baseOffset, limit]
  const bound = bounds
    .filter((offset) => offset !== undefined)
    .reduce((min, offset) => (offset < min ? offset : min))
  // The range ends at the lowest bound, rounded down to the base offset of the segment that holds
  // it.
  const boundedEnd = bound > firstDirtyOffset ? bound : firstDirtyOffset
  const firstUncleanable =
    inactive.find((_, index) => nextBase(segments, index) > boundedEnd) ?? active
  const firstUncleanableOffset = firstUncleanable?.baseOffset ?? boundedEnd
  const cleanBytes = sizeOfSegments(
    segments.filter(({ baseOffset }) => baseOffset < firstDirtyOffset),
  )
  const cleanableBytes = sizeOfSegments(
    dirty.filter(({ baseOffset }) => baseOffset < firstUncleanableOffset),
  )
  const bytes = cleanBytes + cleanableBytes
  return {
    firstDirtyOffset,
    firstUncleanableOffset,
    cleanBytes,
    cleanableBytes,
    dirtyRatio: bytes === 0 ? 0 : cleanableBytes / bytes,
  }
}

/**
 * Opens, in short steps, the time indexes that {@link cleanableRange} reads, so that it does not
 * block for long. The log may be closed between steps.
 */
export function* prepareCleanableRange(
  log: Log,
  { checkpoint, now }: Parameters<typeof cleanableRange>[1],
): Steps<void> {
  const lag = log.config.minCompactionLagMs
  if (lag > 0n) yield* loadMaxTimestamps(dirtyPart(log, checkpoint).dirty, now - lag + 1n)
}

/**
 * Whether a log should be cleaned, because enough of it is dirty or it has been dirty for too long.
 */
export function* isWorthCleaning(
  log: Log,
  { cleanableBytes, dirtyRatio }: CleanableRange,
  options: Parameters<typeof cleanableRange>[1],
): Steps<boolean> {
  const isDirty = dirtyRatio > log.config.minCleanableDirtyRatio
  return cleanableBytes > 0 && (isDirty || (yield* isOverdue(log, options)))
}

/**
 * Whether a dirty segment begins with a batch that is older than `max.compaction.lag.ms`. The log may change meanwhile.
 *
 * Kafka: LogCleanerManager.maxCompactionDelay
 */
function* isOverdue(
  log: Log,
  { checkpoint, now }: Parameters<typeof cleanableRange>[1],
): Steps<boolean> {
  const dueBefore = now - log.config.maxCompactionLagMs
  if (dueBefore <= 0n) return false
  for (const segment of dirtyPart(log, checkpoint).dirty) {
    if (segment.file.isClosed === true) continue
    const { firstBatchTimestamp = 0n } = segment
    if (firstBatchTimestamp > 0n && firstBatchTimestamp < dueBefore) return true
    yield
  }
  return false
}

/** Returns the first dirty offset and the dirty segments, excluding the active segment. */
function dirtyPart(
  { logStartOffset, logEndOffset, segments }: Log,
  checkpoint = logStartOffset,
): { readonly firstDirtyOffset: bigint; readonly dirty: readonly LogSegment[] } {
  const firstDirtyOffset =
    checkpoint < logStartOffset || checkpoint > logEndOffset ? logStartOffset : checkpoint
  const dirty = segments
    .slice(0, -1)
    .filter((_, index) => nextBase(segments, index) > firstDirtyOffset)
  return { firstDirtyOffset, dirty }
}

function nextBase(segments: readonly LogSegment[], index: number): bigint {
  return segments[index + 1]?.baseOffset ?? MAX_INT64
}
