/**
 * The checks and the segment removal of `deleteRecords`, for a log that was opened with `openLog`.
 */
import { OffsetOutOfRangeError, PolicyViolationError } from '../base/errors.ts'
import type { Log } from '../storage/index.ts'

/** Throws if Kafka's DeleteRecords would refuse to raise the log start to `offset`. */
export function ensureDeletable(log: Log, offset: bigint): void {
  const { dir: file, logEndOffset } = log
  if (!log.config.delete) {
    throw new PolicyViolationError(
      `no records were deleted, because the cleanup.policy of ${file} lacks delete`,
      {
        file,
        hint: `give 'cleanup.policy': '${log.config.compact ? 'compact,' : ''}delete' in the option config`,
      },
    )
  }
  if (offset < 0n || offset > logEndOffset) {
    throw new OffsetOutOfRangeError(
      `no records were deleted, because offset ${offset} is outside the log, which ends at ${logEndOffset}`,
      { file, offset, hint: `beforeOffset: ${logEndOffset} deletes all records` },
    )
  }
}

/**
 * Removes the segments that lie wholly below `offset`. Later segments stay, even if retention would
 * remove them.
 */
export function deleteSegmentsBelow(log: Log, offset: bigint): void {
  const most = log.segments.findLastIndex(({ baseOffset }) => baseOffset <= offset)
  if (most <= 0) return
  log.incrementLogStartOffset(log.segments[most]?.baseOffset ?? 0n)
  log.deleteOldSegments({ most })
}
