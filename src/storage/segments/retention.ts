/**
 * Decides which of a log's oldest segments may be deleted: by the log start offset, by
 * `retention.bytes` and by `retention.ms`. storage/log/log-start.ts deletes them.
 */
import type { LogConfig } from '../config/log-config.ts'
import type { LogSegment } from './segment.ts'

/** The parts of a log on which retention depends. */
export interface RetainedLog {
  readonly config: LogConfig
  readonly segments: readonly LogSegment[]
  readonly sizeInBytes: number
  readonly logStartOffset: bigint
  readonly logEndOffset: bigint
  readonly highWatermark: bigint
}

/**
 * Returns the oldest segments for which `isDeletable` holds, up to the first for which it does not.
 * A segment that reaches above the high watermark is kept, and so is an empty last segment.
 *
 * Kafka: storage/internals/log/UnifiedLog.java, deletableSegments
 */
function deletablePrefix(
  log: RetainedLog,
  isDeletable: (segment: LogSegment, next: LogSegment | undefined) => boolean,
): readonly LogSegment[] {
  const deletable: LogSegment[] = []
  for (const [index, segment] of log.segments.entries()) {
    const next = log.segments[index + 1]
    const upperBound = next?.baseOffset ?? log.logEndOffset
    if (log.highWatermark < upperBound || !isDeletable(segment, next)) break
    // This check comes after `isDeletable` on purpose. Kafka tests an empty last segment too, and
    // asking for its age creates its time index.
    if (next === undefined && segment.size === 0) break
    deletable.push(segment)
  }
  return deletable
}

/** Returns the segments that lie wholly below the log start offset. */
export function deletableByLogStart(log: RetainedLog): readonly LogSegment[] {
  return deletablePrefix(
    log,
    (_segment, next) => next !== undefined && next.baseOffset <= log.logStartOffset,
  )
}

/** Returns the oldest segments without which the log still has at least `retention.bytes`. */
export function deletableBySize(log: RetainedLog): readonly LogSegment[] {
  const { retentionBytes } = log.config
  let excess = BigInt(log.sizeInBytes) - retentionBytes
  if (retentionBytes < 0n || excess < 0n) return []
  return deletablePrefix(log, (segment) => {
    const size = BigInt(segment.size)
    if (excess < size) return false
    excess -= size
    return true
  })
}

/** Returns the oldest segments whose newest record is older than `retention.ms`. */
export function deletableByTime(log: RetainedLog, now: bigint): readonly LogSegment[] {
  const { retentionMs } = log.config
  if (retentionMs < 0n) return []
  return deletablePrefix(log, (segment) => now - segment.largestTimestamp > retentionMs)
}
