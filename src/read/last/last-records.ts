/**
 * Finds the offset at which the last N records of a log begin, for `--last N` without a filter. It
 * adds up the record counts in batch headers, because compaction and transaction markers leave gaps
 * in the offsets.
 */
import { MAX_INT64 } from '../../base/bytes/limits.ts'
import { highest, lowest } from '../../base/collections/highest.ts'
import type { Batch } from '../../records/batch.ts'
import { MAGIC_VALUE_V2 } from '../../records/layout.ts'
import { PartitionWalk } from '../../sources/scan/partition-walk.ts'
import { backwardStarts, type ListedLog } from './backward-starts.ts'
import { isBatchDamage } from '../damage.ts'
import type { PassSelection } from '../partition/listing-pass.ts'

/** The rules for which records are counted. */
export interface CountedRecords {
  readonly selection: PassSelection
  /** The offset from which records are not counted. */
  readonly endOffset: bigint
  /** Returns whether the records of a batch are not counted because of their transaction. */
  readonly isLeftOut: (batch: Batch) => boolean
}

/** A record that was found by the headers alone. */
interface FoundRecord {
  readonly offset: bigint
  /** The byte position of the record's batch. */
  readonly position: number
  /** The first offset of the gap right before the record's batch; undefined if there is no gap. */
  readonly gapStart: bigint | undefined
}

/**
 * Returns the offset of the first of the last `selection.last` records, or the log start if there
 * are fewer. It counts from the last segment backwards, and in each segment an ever larger part of
 * its end. Most batches are counted by their headers alone.
 */
export function startOfLastRecords(log: ListedLog, counted: CountedRecords): bigint {
  const { context, logStartOffset, bases } = log
  let wanted = counted.selection.last ?? 0
  if (wanted === 0) return counted.endOffset
  for (let i = bases.length - 1; i >= 0; i--) {
    const [base = 0n, toSegment = MAX_INT64] = bases.slice(i, i + 2)
    if (toSegment <= logStartOffset) break
    if (base >= counted.endOffset) continue
    const first = highest(base, logStartOffset)
    const endOffset = lowest(toSegment, counted.endOffset)
    const starts = backwardStarts(log, { startOffset: first, endOffset, count: wanted })
    const walk = (read: 'headers' | 'whole', startOffset: bigint): PartitionWalk =>
      new PartitionWalk(context, { read, bases, startOffset, toSegment, doubtsBelow: MAX_INT64 })
    let count = 0
    for (const startOffset of [...starts, first]) {
      count = 0
      visitCounts(walk('headers', startOffset), startOffset, counted, (batchCount) => {
        count += batchCount
        return false
      })
      // If the range has too few records, a longer one is counted. Otherwise a second walk skips
      // the surplus, and finds the first wanted record.
      if (count < wanted) continue
      const found = recordAt(walk('headers', startOffset), startOffset, counted, count - wanted)
      if (found === undefined) return logStartOffset
      // A base offset that damage has raised looks like a gap, and a read from that offset would
      // miss the damaged batch. The read then begins at the gap.
      const { offset, position, gapStart } = found
      return gapStart !== undefined && isDamagedAt(walk('whole', gapStart), position)
        ? gapStart
        : offset
    }
    wanted -= count
  }
  return logStartOffset
}

/** Whether a walk reports damage at a byte position. It closes the walk. */
function isDamagedAt(walk: PartitionWalk, position: number): boolean {
  for (const event of walk) {
    if (event.kind === 'damage' && event.error.position === position) return true
    if (event.kind === 'batch' && event.position >= position) break
  }
  return false
}

/** Finds the record that has `index` counted records before it. */
function recordAt(
  walk: PartitionWalk,
  startOffset: bigint,
  counted: CountedRecords,
  index: number,
): FoundRecord | undefined {
  let before = index
  let found: FoundRecord | undefined
  visitCounts(walk, startOffset, counted, (batchCount, recordOf) => {
    if (before < batchCount) found = recordOf(before)
    before -= batchCount
    return found !== undefined
  })
  return found
}

/**
 * Calls `visit` for each batch with the number of its counted records, until `visit` returns true.
 * It closes the walk.
 */
function visitCounts(
  walk: PartitionWalk,
  startOffset: bigint,
  { selection, endOffset, isLeftOut }: CountedRecords,
  visit: (count: number, recordOf: (index: number) => FoundRecord) => boolean,
): void {
  const inRange = (offset: bigint): boolean => offset >= startOffset && offset < endOffset
  let nextOffset = startOffset
  try {
    for (let event = walk.next(); event !== undefined; event = walk.next()) {
      if (event.kind === 'tail') return
      if (event.kind !== 'batch') continue
      const { batch, claim, position } = event
      const gapStart = claim.baseOffset > nextOffset ? nextOffset : undefined
      nextOffset = claim.lastOffset + 1n
      if (batch.isControl && selection.control !== true) continue
      const isV2 = batch.magic >= MAGIC_VALUE_V2
      if (isV2 && batch.baseOffset >= endOffset) return
      if (isLeftOut(batch)) continue
      const offsets = (): bigint[] => offsetsOf(walk.whole(batch)).filter(inRange)
      // Only a v2 batch has a record count in its header, and that helps only if the whole batch is
      // in the range.
      const isWhole = isV2 && inRange(batch.baseOffset) && inRange(batch.lastOffset)
      const count = isWhole ? (batch.count ?? 0) : offsets().length
      const recordOf = (index: number): FoundRecord => ({
        offset: offsets()[index] ?? batch.baseOffset,
        position,
        gapStart,
      })
      if (visit(count, recordOf)) return
    }
  } finally {
    walk.close()
  }
}

/**
 * Returns the offsets of a batch's records. A damaged batch has none here, and the read itself
 * reports it.
 */
function offsetsOf(batch: Batch): bigint[] {
  try {
    return batch.isValid() ? Array.from(batch.records(), ({ offset }) => offset) : []
  } catch (error) {
    if (isBatchDamage(error)) return []
    throw error
  }
}
