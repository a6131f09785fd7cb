/**
 * Finds the end offset and the largest timestamp of a segment, by scanning the batch headers after
 * the last entries of its indexes.
 */
import { MAX_INT64 } from '../../base/bytes/limits.ts'
import { CorruptBatchError } from '../../base/errors.ts'
import { ifIntact } from '../../base/machine-failure.ts'
import { offsetAfter } from '../../records/batches.ts'
import { MAGIC_VALUE_V2 } from '../../records/layout.ts'
import type { BatchScanner } from './batch-scanner.ts'
import type { Steps } from '../../base/concurrency/steps.ts'
import type { TimestampOffset } from './time-index.ts'
import { type BatchPosition, HEADERS_PER_STEP } from './positions.ts'
import { findUntrimmedTime, type IndexedSegment, lastIndexedOffset } from './untrimmed-indexes.ts'

/** The parts of a segment that these scans need. */
interface WalkedSegment extends IndexedSegment {
  readonly isReadOnly: boolean
  translateOffsetAsKafka(offset: bigint): BatchPosition | undefined
}

/**
 * Returns the segment's largest timestamp with its offset: the last entry of the time index, unless
 * a later batch has a larger timestamp.
 * @param cut if given, the result is as it would be after a truncation to `cut.offset`, whose batch
 * begins at `cut.position`
 */
export function* readLargestTimestamp(
  segment: WalkedSegment,
  cut?: { readonly offset: bigint; readonly position: number },
): Steps<TimestampOffset> {
  const { timeIndex } = segment
  let largest =
    cut === undefined
      ? (findUntrimmedTime(segment, MAX_INT64) ?? timeIndex.lastEntry)
      : timeIndex.lastBelow(cut.offset)
  const start = segment.indexedPosition(largest.offset)
  using scanner = segment.scanner({ start, read: 'headers', ...(cut && { end: cut.position }) })
  let count = 0
  for (let batch = scanner.nextLazy(); batch !== undefined; batch = scanner.nextLazy()) {
    if (batch.maxTimestamp > largest.timestamp)
      largest = { timestamp: batch.maxTimestamp, offset: batch.lastOffset }
    if (++count % HEADERS_PER_STEP === 0) yield
  }
  return largest
}

/**
 * Implements `LogSegment.readNextOffset` in steps, because the last index entry may lie millions of
 * batches before the end.
 */
export function* readNextOffset(segment: WalkedSegment): Steps<bigint> {
  let next = segment.baseOffset
  let scanner: BatchScanner | undefined
  let count = 0
  try {
    const first = segment.translateOffsetAsKafka(lastIndexedOffset(segment))
    if (first === undefined && !segment.isReadOnly) return next
    // In a read-only segment, the batches before an index entry still count if the entry's own
    // batch is incomplete.
    scanner = segment.scanner({ start: first?.position ?? 0, read: 'headers' })
    for (let batch = scanner.nextLazy(); batch !== undefined; batch = scanner.nextLazy()) {
      next = offsetAfter(batch)
      if (++count % HEADERS_PER_STEP === 0) yield
    }
  } catch (error) {
    // A read-only log ends before the damage, which a later read of it reports.
    if (!segment.isReadOnly || !(error instanceof CorruptBatchError)) throw error
  } finally {
    scanner?.close()
  }
  return next
}

/** Whether the batch at which {@link readNextOffset} ends has a known magic, and no bytes follow it. */
export function* endsWithWholeBatch(segment: WalkedSegment): Steps<boolean> {
  const start = segment.translateOffsetAsKafka(segment.offsetIndex.lastOffset)?.position
  if (start === undefined) return false
  using scanner = segment.scanner({ start, read: 'headers' })
  let [count, isKnown] = [0, true]
  for (let batch = scanner.nextLazy(); batch !== undefined; batch = scanner.nextLazy()) {
    isKnown = batch.magic <= MAGIC_VALUE_V2
    if (++count % HEADERS_PER_STEP === 0) yield
  }
  return isKnown && scanner.position === scanner.end
}

/**
 * Returns the offset after the last batch that a truncation to `offset` leaves in a segment. That
 * is below `offset` if `offset` lies inside a batch or after a gap. Returns 0 without a segment,
 * and `offset` if the segment is damaged.
 */
export function endBelow(segment: IndexedSegment | undefined, offset: bigint): bigint {
  if (segment === undefined) return 0n
  const read = (): bigint => {
    let end = segment.baseOffset
    if (offset === end) return end
    using scanner = segment.scanner({
      start: segment.indexedPosition(offset - 1n),
      read: 'headers',
    })
    for (let batch; end < offset && (batch = scanner.nextLazy()) !== undefined;) {
      if (batch.lastOffset >= offset) break
      end = batch.lastOffset + 1n
    }
    return end
  }
  return ifIntact(read) ?? offset
}
