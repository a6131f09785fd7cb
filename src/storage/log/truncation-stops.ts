/**
 * Divides a long truncation into shorter ones, so that the broker can serve other requests in
 * between (`approachTruncation` in storage/log/truncation.ts). A "stop" is an offset to which the
 * log is truncated on the way to the target.
 */
import { isDataError } from '../../base/machine-failure.ts'
import type { LogSegment } from '../segments/segment.ts'
import type { LogState } from './log-state.ts'

/** How much one step of a long truncation removes. */
export interface TruncationStride {
  /**
   * The number of whole segments in one step. Their size does not matter, because a large file is
   * freed in the background.
   */
  readonly segmentCount: number
  /**
   * The number of bytes in one step inside the segment that remains. It must not be small, because
   * each step replays the producer state over what is left of that segment.
   */
  readonly bytes: number
}

export const DEFAULT_STRIDE: TruncationStride = { segmentCount: 8, bytes: 64 * 1024 * 1024 }

/**
 * Returns the stops of a truncation to `offset`, highest first. Each is the base offset of a
 * segment or a batch above `offset`.
 */
export function truncationStops(
  { local: { segments }, logStartOffset }: LogState,
  offset: bigint,
  { segmentCount, bytes }: TruncationStride,
): readonly bigint[] {
  // No stop is at or below the log start offset. A log that stopped there would have no leader
  // epoch left, by which a leader could see that it must be truncated further.
  const lowerBound = offset < logStartOffset ? logStartOffset : offset
  const remainingSegment = segments.floor(offset)
  const removedBases = segments.baseOffsets.filter((base) => base > offset)
  return (remainingSegment === undefined ? [] : [...stopsInside(remainingSegment, offset, bytes)])
    .concat(removedBases.filter((_, i) => i > 0 && i % segmentCount === 0))
    .filter((stop) => stop > lowerBound)
    .reverse()
}

/**
 * Yields the base offsets of batches above `offset` in a segment, about `bytes` apart and in
 * ascending order.
 */
function* stopsInside(segment: LogSegment, offset: bigint, bytes: number): Generator<bigint> {
  try {
    const start = segment.translateOffsetAsKafka(offset)?.position ?? segment.size
    for (let position = start; position + bytes < segment.size; position += bytes) {
      const entry = segment.offsetIndex.fetchUpperBoundOffset({ offset, position }, bytes)
      const batch = entry && segment.translateOffsetAsKafka(entry.offset)
      if (batch !== undefined) yield batch.baseOffset
    }
  } catch (error) {
    // Damage in the part that is removed must not prevent the truncation.
    if (!isDataError(error)) throw error
  }
}
