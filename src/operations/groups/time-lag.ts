/**
 * The lag in time of the `groups` command: the age of the first record that a group has not read.
 * Transaction markers and aborted records do not count, because no consumer waits for them. Records
 * from the last stable offset on do count, because a hanging transaction must not hide a lag.
 *
 * This file searches partition directories, and operations/cluster/summary/first-unread.ts searches
 * a running cluster.
 */
import type { Batch } from '../../records/batch.ts'
import type { PartitionPath } from '../../sources/locate/resolve-path.ts'
import { markerOutcomeOf } from '../../sources/outcomes/open-transactions.ts'
import { PartitionWalk, readOnlyContext } from '../../sources/scan/partition-walk.ts'

/** The offsets of one partition that a group has yet to read. `endOffset` is excluded. */
export interface UnreadRange {
  readonly startOffset: bigint
  readonly endOffset: bigint
  readonly lastStableOffset: bigint
}

/** The timestamp of the first unread record, or `none` if the group has read all records. */
export type FirstUnread = bigint | 'none'

/**
 * Returns the lag in time, or undefined if the record was not found or has no timestamp. A record
 * from a producer whose clock is ahead has the age 0.
 */
export function lagMsOf(first: FirstUnread | undefined, now: bigint): bigint | undefined {
  if (first === 'none') return 0n
  if (first === undefined || first < 0n) return undefined
  return first < now ? now - first : 0n
}

/**
 * Returns the timestamp of a batch's first record in the range, or undefined if it has none there.
 * Throws CorruptBatchError for a damaged batch.
 */
export function firstTimestampIn(batch: Batch, range: UnreadRange): bigint | undefined {
  batch.ensureValid()
  for (const { offset, timestamp } of batch.records()) {
    if (offset >= range.startOffset) return offset < range.endOffset ? timestamp : undefined
  }
  return undefined
}

/**
 * Finds the first unread record in a partition directory, and returns undefined if damage hides it.
 * Throws KafkatsError for a segment that cannot be opened, and for damage in the record's batch.
 */
export function findFirstUnread(
  { fs, dir }: PartitionPath,
  range: UnreadRange,
): FirstUnread | undefined {
  const { startOffset, endOffset, lastStableOffset } = range
  const walk = new PartitionWalk(readOnlyContext(fs, dir), { read: 'headers', startOffset })
  /** The first timestamp of each producer whose marker is still to come, in offset order. */
  const undecided = new Map<bigint, bigint>()
  /** The earliest record that is known to count. All of `undecided` lie before it. */
  let found: bigint | undefined
  try {
    for (let event = walk.next(); event !== undefined; event = walk.next()) {
      if (event.kind !== 'batch') return undefined
      const { batch } = event
      const { producerId } = batch
      if (batch.isControl && undecided.has(producerId)) {
        if (markerOutcomeOf(walk.whole(batch)) !== 'abort') {
          found = undecided.get(producerId)
          // Transactions that began after the committed one cannot have the first record.
          const producers = [...undecided.keys()]
          for (const later of producers.slice(producers.indexOf(producerId)))
            undecided.delete(later)
        }
        undecided.delete(producerId)
      } else if (!batch.isControl && found === undefined) {
        const needsMarker = batch.isTransactional && batch.baseOffset < lastStableOffset
        if (!needsMarker) found = firstTimestampIn(walk.whole(batch), range)
        else if (!undecided.has(producerId)) {
          const timestamp = firstTimestampIn(walk.whole(batch), range)
          if (timestamp !== undefined) undecided.set(producerId, timestamp)
        }
      }
      const isLast = batch.lastOffset + 1n >= endOffset
      if (isLast || (found !== undefined && undecided.size === 0)) break
    }
    return undecided.values().next().value ?? found ?? 'none'
  } finally {
    walk.close()
  }
}
