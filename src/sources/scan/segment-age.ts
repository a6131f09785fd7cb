/**
 * Finds the newest timestamp of a segment, which decides when retention deletes it, and describes
 * timestamps that a producer seems to have written in the wrong unit.
 */
import { CorruptBatchError } from '../../base/errors.ts'
import type { LogSegment } from '../../storage/index.ts'

/** The record of a segment with the largest timestamp. */
export interface NewestRecord {
  /** The last offset of the batch that contains the record. */
  readonly offset: bigint
  readonly timestamp: bigint
}

/**
 * Finds the newest record of a segment from the batch headers, up to the first damage; undefined if
 * no record has a timestamp.
 */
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

/**
 * Formats a timestamp as a date, and adds the unit that it seems to be in if that is not
 * milliseconds.
 */
export function timestampText(ms: bigint): string {
  const date = new Date(Number(ms))
  const text = Number.isNaN(date.getTime()) ? `${ms} ms` : date.toISOString()
  const unit = likelyUnit(ms)
  return unit === undefined ? text : `${text} (it looks like ${unit}, not milliseconds)`
}

/**
 * Returns the unit that a timestamp seems to be in; undefined if milliseconds are plausible. The
 * present time has 10 digits in seconds, 13 in milliseconds, 16 in microseconds and 19 in
 * nanoseconds.
 */
export function likelyUnit(timestamp: bigint): string | undefined {
  if (timestamp >= 10n ** 17n) return 'nanoseconds'
  if (timestamp >= 10n ** 14n) return 'microseconds'
  return timestamp >= 10n ** 9n && timestamp < 10n ** 10n ? 'seconds' : undefined
}
