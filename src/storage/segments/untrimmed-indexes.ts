/**
 * Lets a read-only log use indexes that were not trimmed. A running or crashed broker leaves
 * indexes whose last slots are zeros, so Kafka's searches in them begin at the start of the
 * segment. Their used entries may be ahead of the log, or left from before a truncation, so an
 * entry counts here only if the log has the batch that it names.
 */
import { countWhile } from '../../base/collections/binary-search.ts'
import { CorruptBatchError } from '../../base/errors.ts'
import type { Batch } from '../../records/batch.ts'
import type { BatchScanner } from './batch-scanner.ts'
import type { OffsetIndex, OffsetPosition } from './offset-index.ts'
import type { TimeIndex, TimestampOffset } from './time-index.ts'

/**
 * Below this segment size, scanning the segment costs less than searching its untrimmed indexes.
 */
const MIN_SEGMENT_BYTES = 256 * 1024

export interface IndexedSegment {
  readonly baseOffset: bigint
  readonly size: number
  readonly offsetIndex: OffsetIndex
  readonly timeIndex: TimeIndex
  /**
   * The result of {@link findUntrimmedEnd}, or undefined if the segment does not use untrimmed
   * indexes.
   */
  readonly untrimmedEnd: OffsetPosition | undefined
  indexedPosition(offset: bigint): number
  scanner(options: {
    readonly start: number
    readonly end?: number
    readonly read: 'headers'
  }): BatchScanner
}

/**
 * Returns the last entry of an untrimmed offset index that names a complete batch. Returns
 * undefined for a small segment, a trimmed index, and an index that disagrees with the log.
 */
export function findUntrimmedEnd(segment: IndexedSegment): OffsetPosition | undefined {
  if (segment.size < MIN_SEGMENT_BYTES) return undefined
  const { offsetIndex: index, baseOffset, size } = segment
  // The last slot of an untrimmed index is zeros, which read as the base offset.
  if (index.lastOffset !== baseOffset) return undefined
  const count = countWhile(index.usedSlotsBound, (n) => {
    const { position } = index.entry(n)
    return position > 0 && position < size
  })
  // The batch of the last entry may be torn, so the entry before it is tried too.
  return [count - 1, count - 2]
    .filter((n) => n >= 0)
    .map((n) => index.entry(n))
    .find(({ offset, position }) => position > 0 && hasBatch(segment, position, offset))
}

/**
 * Returns the last entry of an untrimmed time index whose timestamp is not above `target`. Returns
 * undefined if the index is trimmed, or the log does not confirm the entry.
 */
export function findUntrimmedTime(
  segment: IndexedSegment,
  target: bigint,
): TimestampOffset | undefined {
  const { untrimmedEnd: end, timeIndex: index } = segment
  // The last slot of an untrimmed time index is zeros, which read as the timestamp 0.
  if (end === undefined || index.lastEntry.timestamp !== 0n) return undefined
  const count = countWhile(index.usedSlotsBound, (n) => {
    const { timestamp, offset } = index.entry(n)
    return timestamp > 0n && timestamp <= target && offset <= end.offset
  })
  if (count === 0) return undefined
  const entry = index.entry(count - 1)
  const hasTime = (batch: Batch): boolean => batch.maxTimestamp === entry.timestamp
  return hasBatch(segment, segment.indexedPosition(entry.offset), entry.offset, hasTime)
    ? entry
    : undefined
}

/**
 * Whether the batch headers from the position `start` on lead to a batch that ends at `lastOffset`
 * and satisfies `fits`.
 */
function hasBatch(
  segment: IndexedSegment,
  start: number,
  lastOffset: bigint,
  fits: (batch: Batch) => boolean = () => true,
): boolean {
  using scanner = segment.scanner({ start, read: 'headers' })
  try {
    for (let batch = scanner.nextLazy(); batch !== undefined; batch = scanner.nextLazy())
      if (batch.lastOffset >= lastOffset) return batch.lastOffset === lastOffset && fits(batch)
  } catch (error) {
    if (!(error instanceof CorruptBatchError)) throw error
  }
  return false
}

/** Returns the last indexed offset, at whose batch the scan for the end of a segment starts. */
export function lastIndexedOffset({ untrimmedEnd, offsetIndex }: IndexedSegment): bigint {
  return untrimmedEnd?.offset ?? offsetIndex.lastOffset
}
