/**
 * Reads the last batches of a segment with a `LogWalk` (storage/segments/log-walk.ts), without
 * reading the whole file. Kafka's own rule for the end of a segment is in
 * storage/segments/segment-end.ts.
 */
import { MAX_INT64 } from '../../base/bytes/limits.ts'
import type { Batch } from '../../records/batch.ts'
import { MAGIC_VALUE_V2, MAX_OFFSET_DELTA } from '../../records/layout.ts'
import { type LogWalk, openWalk, type WalkRange } from './log-walk.ts'
import type { OffsetPosition } from './offset-index.ts'
import type { LogSegment } from './segment.ts'
import { bestEffort } from '../../base/machine-failure.ts'

/**
 * The number of index entries, from the last, that are tried as the start. The batch of the last
 * entry may be torn, and a caller may skip that entry.
 */
const TRIED_ENTRIES = 3

/**
 * Opens a walk that begins at one of the last index entries that agree with the log, or else at
 * byte 0. The caller must close it.
 * @param needsPredecessor skips the last entry, so that the last batch can be compared with the one
 * before it
 */
export function openEndWalk(
  segment: LogSegment,
  options: Omit<WalkRange, 'start' | 'end'>,
  needsPredecessor = false,
): LogWalk {
  // The index only shortens the walk, so a failure to read it is ignored.
  const entries = bestEffort(() => lastEntriesOf(segment, needsPredecessor ? 1 : 0)) ?? []
  const walk = openWalk(segment.file, { ...options, end: segment.size })
  try {
    walk.seek(entries.find((entry) => isConfirmed(walk, entry))?.position ?? 0)
    return walk
  } catch (error) {
    walk.close()
    throw error
  }
}

/**
 * Returns the offset after the segment's last batch, if v2 batches with contiguous offsets lead
 * from the walk's position to the end of the segment. Shortcuts for undamaged logs rely on this.
 * Undefined does not prove damage, and only means that the caller must take its slow path.
 * @param accepts sees each batch, and ends the walk with undefined if it returns false
 */
export function findContiguousEnd(
  walk: LogWalk,
  segmentBase: bigint,
  accepts: (batch: Batch) => boolean,
): bigint | undefined {
  let next = walk.position === 0 ? segmentBase : undefined
  while (walk.advance()) {
    const { batch } = walk
    if (batch.magic !== MAGIC_VALUE_V2 || !accepts(batch)) return undefined
    const { baseOffset, lastOffset } = batch
    if (baseOffset !== (next ?? baseOffset) || baseOffset < segmentBase) return undefined
    if (lastOffset < baseOffset || lastOffset >= MAX_INT64) return undefined
    if (lastOffset - segmentBase > MAX_OFFSET_DELTA) return undefined
    next = lastOffset + 1n
  }
  return walk.fault === undefined ? next : undefined
}

/**
 * Returns the last entries of the offset index, from the last one backwards, without the first
 * `skipped` of those.
 */
function lastEntriesOf(segment: LogSegment, skipped: number): readonly OffsetPosition[] {
  if (segment.untrimmedEnd !== undefined) return [segment.untrimmedEnd]
  const index = segment.offsetIndex
  const length = Math.min(TRIED_ENTRIES, index.entries)
  return Array.from({ length }, (_, back) => index.entry(index.entries - 1 - back)).slice(skipped)
}

/**
 * Whether an index entry agrees with the log. The entry's offset may be in a later batch than its
 * position, because brokers up to 4.0 stored the last offset of all batches of an append. Brokers
 * up to 1.1 stored the first offset.
 */
function isConfirmed(walk: LogWalk, { offset, position }: OffsetPosition): boolean {
  if (position <= 0 || position >= walk.end) return false
  walk.seek(position)
  while (walk.advance()) {
    const { batch } = walk
    if (batch.lastOffset < offset) continue
    return (
      batch.lastOffset === offset || (batch.magic === MAGIC_VALUE_V2 && batch.baseOffset === offset)
    )
  }
  return false
}
