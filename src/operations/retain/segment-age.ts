/**
 * Finds the age of a segment for the `retain` command. A broker trusts the time index for that, but
 * a copy or a crash can leave the index wrong, so the batches are read as well.
 */
import { closeAfter } from '../../base/close-after.ts'
import { type NewestRecord, newestRecord } from '../../sources/scan/segment-age.ts'
import { type FileSystem, type LogSegment, openWalk } from '../../storage/index.ts'

export interface SegmentAge {
  /** The time from which the age counts, in milliseconds since 1970. */
  readonly timestamp: bigint
  /**
   * The source of `timestamp`, which is normally the newest record. It is `time-index` if damage
   * may hide a newer record, and `file`, for the file's modification time, if no record has a
   * timestamp.
   */
  readonly origin: NewestRecord | 'time-index' | 'file'
}

/**
 * Returns the age of a segment. It reads the batch headers, and verifies the checksums only if the
 * time index contradicts the headers.
 */
export function ageOf(fs: FileSystem, segment: LogSegment): SegmentAge {
  const indexed = segment.maxTimestamp
  const newestInHeaders = newestRecord(segment)
  const { newest, isDamaged } =
    (newestInHeaders?.timestamp ?? -1n) === indexed
      ? { newest: newestInHeaders, isDamaged: false }
      : newestIntact(fs, segment)
  // An emptied file has lost its records, so it counts as damaged.
  if ((isDamaged || segment.size === 0) && indexed > (newest?.timestamp ?? 0n))
    return { timestamp: indexed, origin: 'time-index' }
  return newest === undefined
    ? { timestamp: BigInt(Math.trunc(segment.modifiedMs)), origin: 'file' }
    : { timestamp: newest.timestamp, origin: newest }
}

function newestIntact(
  fs: FileSystem,
  segment: LogSegment,
): { readonly newest: NewestRecord | undefined; readonly isDamaged: boolean } {
  let newest: NewestRecord | undefined
  let isDamaged = false
  closeAfter(fs.open(segment.logPath, 'read'), (file) => {
    using walk = openWalk(file, { read: 'checked', end: segment.size })
    for (let event = walk.next(); event !== undefined; event = walk.next()) {
      if (event.kind !== 'batch') isDamaged = true
      else if (event.batch.maxTimestamp > (newest?.timestamp ?? -1n))
        newest = { offset: event.batch.lastOffset, timestamp: event.batch.maxTimestamp }
    }
  })
  return { newest, isDamaged }
}
