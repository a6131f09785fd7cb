import { MAX_INT64 } from '../../base/bytes/limits.ts'
import { highest, lowest } from '../../base/collections/highest.ts'
import type { Batch } from '../../records/batch.ts'
import { MAGIC_VALUE_V2 } from '../../records/layout.ts'
import { PartitionWalk } from '../scan/partition-walk.ts'
import { backwardStarts, type ListedLog } from './backward-starts.ts'
import { isDamage } from './damage.ts'
import type { Selection } from './record-pass.ts'
import type { TransactionView } from './transaction-view.ts'

/** Which records count. */
export interface CountedRecords {
  readonly selection: Selection
  /** Records at or above it do not count. */
  readonly endOffset: bigint
  /** Absent if aborted records count, too. */
  readonly transactions: TransactionView | undefined
}

/**
 * The offset of the first of the last `selection.last` records, the log start if there are fewer. Counts from the last segment
 * backwards, and in each an ever larger part of its end; headers are enough for most batches.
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
    let count = 0
    for (const startOffset of [...starts, first]) {
      const walk = (): PartitionWalk =>
        new PartitionWalk(context, { read: 'headers', bases, startOffset, toSegment })
      count = 0
      visitCounts(walk(), startOffset, counted, (batchCount) => {
        count += batchCount
        return false
      })
      if (count >= wanted)
        return offsetAt(walk(), startOffset, counted, count - wanted) ?? logStartOffset
    }
    wanted -= count
  }
  return logStartOffset
}

/** The offset of the record that has `index` counted records before it. */
function offsetAt(
  walk: PartitionWalk,
  startOffset: bigint,
  counted: CountedRecords,
  index: number,
): bigint | undefined {
  let before = index
  let found: bigint | undefined
  visitCounts(walk, startOffset, counted, (batchCount, offsetOf) => {
    if (before < batchCount) found = offsetOf(before)
    before -= batchCount
    return found !== undefined
  })
  return found
}

/** Calls `visit` with the number of records of each batch that count, until it returns true. Closes the walk. */
function visitCounts(
  walk: PartitionWalk,
  startOffset: bigint,
  { selection, endOffset, transactions }: CountedRecords,
  visit: (count: number, offsetOf: (index: number) => bigint) => boolean,
): void {
  const inRange = (offset: bigint): boolean => offset >= startOffset && offset < endOffset
  try {
    for (let event = walk.next(); event !== undefined; event = walk.next()) {
      if (event.kind === 'tail') return
      if (event.kind !== 'batch') continue
      const { batch } = event
      if (batch.isControl && selection.control !== true) continue
      if (transactions?.isAborted(batch) === true) continue
      const isV2 = batch.magic >= MAGIC_VALUE_V2
      if (isV2 && batch.baseOffset >= endOffset) return
      const offsets = (): bigint[] => offsetsOf(walk.whole(batch)).filter(inRange)
      const isWhole = isV2 && inRange(batch.baseOffset) && inRange(batch.lastOffset)
      const count = isWhole ? (batch.count ?? 0) : offsets().length
      if (visit(count, (index) => offsets()[index] ?? batch.baseOffset)) return
    }
  } finally {
    walk.close()
  }
}

/** Offsets of a batch's records; none if it is damaged, which reading reports. */
function offsetsOf(batch: Batch): bigint[] {
  try {
    return batch.isValid() ? Array.from(batch.records(), ({ offset }) => offset) : []
  } catch (error) {
    if (isDamage(error)) return []
    throw error
  }
}
