/**
 * Presents a remote segment as if it had been truncated, without changing its objects. That is
 * needed where it overlaps the next segment of the log, or ends in records that a leader change has
 * discarded (sources/tiered/segment-chain.ts).
 */
import { countWhile } from '../../base/collections/binary-search.ts'
import { CorruptObjectError } from '../../base/errors.ts'
import { zeroedBuffer } from '../../base/platform/allocation.ts'
import {
  ABORTED_TXN_BYTES,
  ABORTED_TXN_LAYOUT,
  OFFSET_INDEX_ENTRY_BYTES,
  TIME_INDEX_ENTRY_BYTES,
  type TimestampOffset,
} from '../../storage/index.ts'
import { bufferOf, type Bytes, prefixOf } from '../objects/bytes.ts'
import type { RemoteSegment } from './remote-segment.ts'
import { openSegment } from './remote-files.ts'

/**
 * The contents of a segment's `.log` file and of its offset, time and transaction indexes below an
 * offset.
 */
export interface CutSegment {
  readonly log: Bytes
  readonly offset: Bytes
  readonly timestamp: Bytes
  readonly transaction: Bytes
  readonly maxTimestamp: bigint
}

/**
 * Returns the files of a segment as they would be after a truncation to `endOffset`. Throws
 * CorruptObjectError if that offset is inside a batch.
 */
export function cutSegment(remote: RemoteSegment, endOffset: bigint): CutSegment {
  const segment = openSegment(remote)
  const { offsetIndex, timeIndex, baseOffset } = segment
  const next = segment.translateOffset(endOffset)
  if (next !== undefined && next.baseOffset < endOffset) {
    const message = `the next segment begins at offset ${endOffset}, inside a batch of ${remote.name}`
    throw new CorruptObjectError(message, { file: remote.name, position: next.position })
  }
  const size = next?.position ?? segment.size
  const offsetCount = countWhile(
    offsetIndex.entries,
    (n) => offsetIndex.entry(n).offset < endOffset,
  )
  const timeCount = countWhile(timeIndex.entries, (n) => timeIndex.entry(n).offset < endOffset)
  // The time index is up to date at each entry of the offset index, so only the batches after the
  // last such entry can have a larger timestamp.
  const indexed = timeIndex.lastBelow(endOffset)
  let largest: TimestampOffset = indexed
  using scanner = segment.scanner({
    start: segment.indexedPosition(endOffset - 1n),
    end: size,
    read: 'headers',
  })
  for (let batch = scanner.nextLazy(); batch !== undefined; batch = scanner.nextLazy()) {
    if (batch.maxTimestamp > largest.timestamp)
      largest = { timestamp: batch.maxTimestamp, offset: batch.lastOffset }
  }
  // As in a closed segment, the time index must end with the largest timestamp, so this entry is
  // appended if it lacks that.
  const closing = zeroedBuffer(TIME_INDEX_ENTRY_BYTES)
  closing.writeInt32BE(
    Number(largest.offset - baseOffset),
    closing.writeBigInt64BE(largest.timestamp),
  )
  return {
    log: prefixOf(remote.log(), size),
    offset: prefixOf(remote.index('offset'), offsetCount * OFFSET_INDEX_ENTRY_BYTES),
    timestamp: prefixOf(
      remote.index('timestamp'),
      timeCount * TIME_INDEX_ENTRY_BYTES,
      largest === indexed ? undefined : closing,
    ),
    transaction: abortsBelow(remote.index('transaction'), endOffset),
    maxTimestamp: largest.timestamp,
  }
}

function abortsBelow(index: Bytes, endOffset: bigint): Bytes {
  const markerOf = (n: number): bigint =>
    bufferOf(index, n * ABORTED_TXN_BYTES + ABORTED_TXN_LAYOUT.lastOffset, 8).readBigInt64BE()
  const count = countWhile(
    Math.floor(index.size / ABORTED_TXN_BYTES),
    (n) => markerOf(n) < endOffset,
  )
  return prefixOf(index, count * ABORTED_TXN_BYTES)
}
