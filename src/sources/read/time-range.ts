import type { Batch } from '../../records/batch.ts'

/** The times that records are selected by, wherever they are in the log. */
export interface TimeRange {
  /** Included. */
  readonly startTimestamp?: bigint | undefined
  /** Not included. */
  readonly endTimestamp?: bigint | undefined
}

/** Whether the range leaves out any time. */
export function hasTimes({ startTimestamp, endTimestamp }: TimeRange): boolean {
  return startTimestamp !== undefined || endTimestamp !== undefined
}

export function isInTime(timestamp: bigint, { startTimestamp, endTimestamp }: TimeRange): boolean {
  if (startTimestamp !== undefined && timestamp < startTimestamp) return false
  return endTimestamp === undefined || timestamp < endTimestamp
}

/** Whether a batch can hold records of the range, by its header: that has the largest time, and not the smallest. */
export function mayBeInTime(batch: Batch, range: TimeRange): boolean {
  if (!hasTimes(range)) return true
  if (hasOneTime(batch)) return isInTime(batch.maxTimestamp, range)
  return range.startTimestamp === undefined || batch.maxTimestamp >= range.startTimestamp
}

/** Whether all records of a batch are in the range, as far as the header can say it. */
export function isWhollyInTime(batch: Batch, range: TimeRange): boolean {
  if (!hasTimes(range)) return true
  return (
    isInTime(batch.maxTimestamp, range) && (range.startTimestamp === undefined || hasOneTime(batch))
  )
}

function hasOneTime(batch: Batch): boolean {
  return batch.timestampType === 'LogAppendTime'
}
