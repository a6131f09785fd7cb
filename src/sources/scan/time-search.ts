/**
 * Finds the first record at or after a timestamp in a partition directory, as Kafka's
 * `offsetForTimestamp` does. Unlike Kafka, it does not trust the time index blindly, and reports
 * the gaps and the damage that may hide an earlier match.
 */
import { MAX_INT64 } from '../../base/bytes/limits.ts'
import { countWhile } from '../../base/collections/binary-search.ts'
import { highest } from '../../base/collections/highest.ts'
import type { KafkatsError } from '../../base/errors.ts'
import { bestEffort, ifIntact, isDataError } from '../../base/machine-failure.ts'
import type { Batch } from '../../records/batch.ts'
import {
  type LogSegment,
  type LogWalk,
  openWalk,
  originOf,
  type SegmentContext,
  type TimestampOffset,
} from '../../storage/index.ts'
import { PartitionWalk, type PartitionWalkOptions } from './partition-walk.ts'

export interface TimeSearchResult {
  /** The first intact record at or after the time; undefined if there is none. */
  readonly found: (TimestampOffset & { readonly leaderEpoch: number }) | undefined
  /**
   * The ranges of missing offsets between segments before that record, unless the indexes show them
   * to be older. `to` is exclusive.
   */
  readonly gaps: readonly { readonly from: bigint; readonly to: bigint }[]
  /**
   * The first damage before that record that may contain a match, if any. A walk from `offset` runs
   * into it.
   */
  readonly damage: { readonly error: KafkatsError; readonly offset: bigint } | undefined
}

/**
 * Searches for the first record at or after a time. It ignores damage only where the indexes or the
 * damaged batch itself show it to be older.
 */
export function searchTime(
  context: SegmentContext,
  timestamp: bigint,
  range: Pick<PartitionWalkOptions, 'startOffset' | 'bases' | 'fromSegment' | 'toSegment'>,
): TimeSearchResult {
  const { startOffset } = range
  const walk = new PartitionWalk(context, {
    ...range,
    read: 'whole',
    reportsGaps: true,
    doubtsBelow: MAX_INT64,
    startIn: (segment) => {
      const { remoteFile } = originOf(context.fs, segment.logPath)
      const isOlder = (remoteFile?.maxTimestamp?.() ?? timestamp) < timestamp
      if (isOlder) return MAX_INT64
      return bestEffort(() => olderBelow(segment, timestamp)) ?? segment.baseOffset
    },
  })
  let damage: TimeSearchResult['damage']
  const gaps: TimeSearchResult['gaps'][number][] = []
  // The last `damage` event. The event after it shows whether the damaged bytes may contain a
  // match.
  let suspected: TimeSearchResult['damage']
  for (const event of walk) {
    if (event.kind === 'gap' && event.to > startOffset) gaps.push(event)
    if (event.kind === 'damage') suspected = { error: event.error, offset: walk.wantedOffset }
    if (event.kind === 'skipped' && !isOlderBatch(event.batch?.(), timestamp)) damage ??= suspected
    if (event.kind === 'doubted' && event.batch.maxTimestamp >= timestamp) damage ??= suspected
    if (event.kind !== 'batch' || event.batch.maxTimestamp < timestamp) continue
    const { batch, claim } = event
    try {
      for (const { offset, timestamp: own } of batch.records()) {
        if (own < timestamp || offset < startOffset) continue
        const leaderEpoch = Math.max(-1, batch.partitionLeaderEpoch)
        return { found: { offset, timestamp: own, leaderEpoch }, gaps, damage }
      }
    } catch (error) {
      if (!isDataError(error)) throw error
      damage ??= { error, offset: highest(startOffset, claim.baseOffset) }
    }
  }
  return { found: undefined, gaps, damage }
}

/**
 * Whether a damaged batch is provably older than `timestamp`. Its header and its records each have
 * its largest timestamp, and one fault does not change both alike.
 */
function isOlderBatch(batch: Batch | undefined, timestamp: bigint): boolean {
  const isOlder = (): boolean => {
    if (batch?.timestampType !== 'CreateTime' || batch.maxTimestamp >= timestamp) return false
    let largest = -1n
    for (const record of batch.records()) largest = highest(largest, record.timestamp)
    return batch.count !== undefined && batch.magic > 1 && largest === batch.maxTimestamp
  }
  return ifIntact(isOlder) === true
}

/**
 * Returns the offset below which the indexes of a segment show all records to be older than
 * `timestamp`, or `MAX_INT64` if the whole segment is. An entry counts only if its batch has the
 * entry's time, and if no intact batch since the previous entry contradicts it.
 */
function olderBelow(segment: LogSegment, timestamp: bigint): bigint {
  const { timeIndex, offsetIndex, baseOffset } = segment
  const used = countWhile(timeIndex.usedSlotsBound, (n) => timeIndex.entry(n).timestamp !== 0n)
  const older = countWhile(used, (n) => timeIndex.entry(n).timestamp < timestamp)
  // `last` is the last time entry that is older than the timestamp, and `before` and `next` are its
  // neighbours.
  const [before, last, next] = [older - 2, older - 1, older].map((n) =>
    n >= 0 && n < used ? timeIndex.entry(n) : undefined,
  )
  using walk = openWalk(segment.file, { read: 'headers', end: segment.size })
  let below = last === undefined ? baseOffset : last.offset + 1n
  // Closing a segment trims the index and gives its last entry the largest time, so the whole
  // segment is older if that entry is.
  if (last !== undefined && older === timeIndex.entries) below = MAX_INT64
  // Kafka updates the time index with each entry of the offset index, so the records up to the
  // offset entry before the next time entry are older too.
  else if (next !== undefined && isConfirmed(segment, walk, next)) {
    const indexed = offsetIndex.lookup(next.offset - 1n, true)
    if (indexed.position > 0 && indexed.offset < next.offset)
      below = highest(below, indexed.offset + 1n)
  }
  const from =
    before !== undefined && before.offset < (last?.offset ?? 0n) ? before.offset : baseOffset
  // This loop usually passes the batch of the last entry, which saves reading that part again to
  // confirm it.
  let hasSeenLast = false
  for (const batch of headersFrom(segment, walk, from)) {
    hasSeenLast ||= batch.lastOffset === last?.offset && batch.maxTimestamp === last.timestamp
    if (batch.maxTimestamp >= timestamp && walk.isIntact(batch)) {
      // An intact batch that is not older contradicts the index, so the search begins at the entry
      // before.
      if (batch.lastOffset < below) below = from
      break
    }
    if (batch.lastOffset + 1n >= below && batch.lastOffset <= (next?.offset ?? MAX_INT64)) break
  }
  return last === undefined || hasSeenLast || isConfirmed(segment, walk, last) ? below : baseOffset
}

/** Whether the batch that an entry of the time index points to has the entry's timestamp. */
function isConfirmed(segment: LogSegment, walk: LogWalk, entry: TimestampOffset): boolean {
  for (const batch of headersFrom(segment, walk, entry.offset))
    if (batch.lastOffset >= entry.offset) return batch.maxTimestamp === entry.timestamp
  return false
}

/** Yields the headers from the index entry before an offset on, and skips any damage. */
function* headersFrom(
  segment: LogSegment,
  walk: LogWalk,
  offset: bigint,
): Generator<Batch, void, void> {
  walk.seek(segment.indexedPosition(offset))
  for (let event = walk.next(); event !== undefined; event = walk.next())
    if (event.kind === 'batch') yield event.batch
}
