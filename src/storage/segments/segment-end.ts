/** What a segment ends with, found by walking the headers that follow the last entries of its indexes. */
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

/** What a walk needs of a segment. */
interface WalkedSegment extends IndexedSegment {
  readonly isReadOnly: boolean
  translateOffsetAsKafka(offset: bigint): BatchPosition | undefined
}

/**
 * The last entry of the time index, unless a batch after it has a larger timestamp.
 * @param cut what it would be after a truncation to that offset, whose batch begins at that position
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

/** See `LogSegment.readNextOffset`. The last entry of the index may lie millions of batches before the end. */
export function* readNextOffset(segment: WalkedSegment): Steps<bigint> {
  let next = segment.baseOffset
  let scanner: BatchScanner | undefined
  let count = 0
  try {
    const first = segment.translateOffsetAsKafka(lastIndexedOffset(segment))
    if (first === undefined && !segment.isReadOnly) return next
    // Read-only, the batches before an index entry still count if its own batch is cut short.
    scanner = segment.scanner({ start: first?.position ?? 0, read: 'headers' })
    for (let batch = scanner.nextLazy(); batch !== undefined; batch = scanner.nextLazy()) {
      next = offsetAfter(batch)
      if (++count % HEADERS_PER_STEP === 0) yield
    }
  } catch (error) {
    // Read-only, the log ends before the damage; reading further reports it.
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

/** Where a segment ends once it is cut at an offset. That is earlier inside a batch, and after a gap. */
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
