import { isDataError } from '../../base/machine-failure.ts'
import type { LogSegment } from '../segments/segment.ts'
import type { LogState } from './state.ts'

/** How much one step of a long truncation removes. */
export interface TruncationStride {
  /** Whole ones. A large file is freed in the background, so their size does not count. */
  readonly segmentCount: number
  /** Of the segment that stays. Not few: each step replays the producers of what is left of it. */
  readonly bytes: number
}

export const STRIDE: TruncationStride = { segmentCount: 8, bytes: 64 * 1024 * 1024 }

/** Where a truncation to `offset` pauses, from the end on: beginnings of segments or batches above it. */
export function truncationStops(
  { local: { segments }, logStartOffset }: LogState,
  offset: bigint,
  { segmentCount, bytes }: TruncationStride,
): readonly bigint[] {
  // A log that pauses at its start has no leader epoch left, by which a leader would see that it must be cut further.
  const least = offset < logStartOffset ? logStartOffset : offset
  const kept = segments.floor(offset)
  const doomed = segments.baseOffsets.filter((base) => base > offset)
  return (kept === undefined ? [] : [...stopsInside(kept, offset, bytes)])
    .concat(doomed.filter((_, i) => i > 0 && i % segmentCount === 0))
    .filter((stop) => stop > least)
    .reverse()
}

function* stopsInside(segment: LogSegment, offset: bigint, bytes: number): Generator<bigint> {
  try {
    const start = segment.translateOffsetAsKafka(offset)?.position ?? segment.size
    for (let position = start; position + bytes < segment.size; position += bytes) {
      const entry = segment.offsetIndex.fetchUpperBoundOffset({ offset, position }, bytes)
      const batch = entry && segment.translateOffsetAsKafka(entry.offset)
      if (batch !== undefined) yield batch.baseOffset
    }
  } catch (error) {
    // Damage in what is cut off does not hinder the cut.
    if (!isDataError(error)) throw error
  }
}
