import type { Batch } from '../../records/batch.ts'

/**
 * A range of timestamps by which records are selected. Timestamps need not rise with the offsets,
 * so a record may match anywhere in the log.
 */
export interface TimeRange {
  /** The inclusive start, in milliseconds since 1970. */
  readonly startTimestamp?: bigint | undefined
  /** The exclusive end, in milliseconds since 1970. */
  readonly endTimestamp?: bigint | undefined
}

/** Whether the range has a start or an end. */
export function hasTimeBounds({ startTimestamp, endTimestamp }: TimeRange): boolean {
  return startTimestamp !== undefined || endTimestamp !== undefined
}

export function isInTime(timestamp: bigint, { startTimestamp, endTimestamp }: TimeRange): boolean {
  if (startTimestamp !== undefined && timestamp < startTimestamp) return false
  return endTimestamp === undefined || timestamp < endTimestamp
}

/**
 * Whether a batch may have records in the range, judged by its header. The header has the largest
 * timestamp but not the smallest.
 */
export function mayBeInTime(batch: Batch, range: TimeRange): boolean {
  if (!hasTimeBounds(range)) return true
  if (hasOneTime(batch)) return isInTime(batch.maxTimestamp, range)
  return range.startTimestamp === undefined || batch.maxTimestamp >= range.startTimestamp
}

/** Whether a batch's header proves that all its records are in the range. */
export function isWhollyInTime(batch: Batch, range: TimeRange): boolean {
  if (!hasTimeBounds(range)) return true
  return (
    isInTime(batch.maxTimestamp, range) && (range.startTimestamp === undefined || hasOneTime(batch))
  )
}

function hasOneTime(batch: Batch): boolean {
  return batch.timestampType === 'LogAppendTime'
}
