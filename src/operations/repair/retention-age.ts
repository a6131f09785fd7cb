/** How old a segment is for `retain`. A broker believes the time index, which a copy or a crash can leave wrong. */
import { closeAfter } from '../../base/close-after.ts'
import { type NewestRecord, newestRecord } from '../../sources/scan/segment-age.ts'
import { type FileSystem, type LogSegment, openWalk } from '../../storage/index.ts'

export interface SegmentAge {
  readonly timestamp: bigint
  /** The newest record. If the time index is used, damage may hide a newer one. If the file's time is, no record has a timestamp. */
  readonly origin: NewestRecord | 'time-index' | 'file'
}

/** Reads the headers of the batches, and checks their checksums only if the time index contradicts them. */
export function ageOf(fs: FileSystem, segment: LogSegment): SegmentAge {
  const indexed = segment.maxTimestamp
  const believed = newestRecord(segment)
  const { newest, isDamaged } =
    (believed?.timestamp ?? -1n) === indexed
      ? { newest: believed, isDamaged: false }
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
