import { CorruptBatchError } from '../../base/errors.ts'
import type { LogSegment } from '../../storage/index.ts'

/** The record of a segment with the largest timestamp. */
export interface NewestRecord {
  /** Of its batch the last one. */
  readonly offset: bigint
  readonly timestamp: bigint
}

/** Finds it by the headers of the batches, as far as they can be read; undefined if no record has a timestamp. */
export function newestRecord(segment: LogSegment): NewestRecord | undefined {
  let newest: NewestRecord | undefined
  using scanner = segment.scanner({ read: 'headers' })
  try {
    for (let batch = scanner.nextLazy(); batch !== undefined; batch = scanner.nextLazy()) {
      const { maxTimestamp: timestamp, lastOffset: offset } = batch
      if (timestamp >= 0n && timestamp > (newest?.timestamp ?? -1n)) newest = { offset, timestamp }
    }
  } catch (error) {
    if (!(error instanceof CorruptBatchError)) throw error
  }
  return newest
}

/** How a timestamp reads, and in which unit it seems to be if that is not the millisecond. */
export function timestampText(ms: bigint): string {
  const date = new Date(Number(ms))
  const text = Number.isNaN(date.getTime()) ? `${ms} ms` : date.toISOString()
  const unit = likelyUnit(ms)
  return unit === undefined ? text : `${text} (it looks like ${unit}, not milliseconds)`
}

/** Today has ten digits in seconds, 13 in milliseconds, 16 in microseconds and 19 in nanoseconds. */
export function likelyUnit(timestamp: bigint): string | undefined {
  if (timestamp >= 10n ** 17n) return 'nanoseconds'
  if (timestamp >= 10n ** 14n) return 'microseconds'
  return timestamp >= 10n ** 9n && timestamp < 10n ** 10n ? 'seconds' : undefined
}
