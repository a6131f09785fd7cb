/**
 * Finds the byte position in a segment at which a walk, an ordered read of its batches, begins for
 * an offset. No checksum covers the index or a batch's base offset, so a damaged one could lead the
 * search past the wanted batch. The result is therefore compared with the preceding batches, and
 * moved back if it is in doubt.
 */
import { MAX_INT64 } from '../../base/bytes/limits.ts'
import { lowest } from '../../base/collections/highest.ts'
import { CorruptBatchError, UnsupportedCompressionError } from '../../base/errors.ts'
import { ifIntact, isFailedRead, throwIfMachineFailure } from '../../base/machine-failure.ts'
import { MAX_OFFSET_DELTA } from '../../records/layout.ts'
import {
  findNextBatch,
  type LogSegment,
  type OpenFile,
  openWalk,
  searchBudget,
} from '../../storage/index.ts'
import { claimOf } from './header-check.ts'

/**
 * The number of index entries to go back for that comparison. The batch that the search has found
 * may have an entry itself, and the batch before it needs a predecessor too.
 */
const ENTRIES_BACK = 3

/** The place in a segment where a walk begins. */
export interface WalkStart {
  /** The byte position of the first batch. */
  readonly position: number
  /**
   * The offset after the preceding batch, against which the first one is checked; absent if that is
   * unknown.
   */
  readonly nextOffset?: bigint | undefined
}

export interface StartSearch {
  /** The first offset that is wanted. It is above the segment's base offset. */
  readonly sought: bigint
  /**
   * Whether the walk checks its batches, so that it must not begin after one whose header is false.
   */
  readonly isChecked: boolean
  /** See `PartitionWalkOptions.doubtsGaps`. */
  readonly doubtsGaps: boolean
  /**
   * Whether the segment is read over a network, so that little may be fetched just to confirm
   * offsets.
   */
  readonly isRemote: boolean
}

/**
 * Finds the start through the index and the headers. Where those may have misled the search, it
 * returns an earlier start.
 */
export function findWalkStart(segment: LogSegment, search: StartSearch): WalkStart {
  const { sought, isChecked, doubtsGaps } = search
  try {
    let found = segment.translateOffset(sought)
    // Either the offset is after the last batch, or a false size has misled the search. The walk
    // then begins at the nearby indexed batch before it.
    if (found === undefined || (found.baseOffset > sought && doubtsGaps))
      found = segment.translateOffset(segment.offsetIndex.lookup(sought, true).offset)
    const { position = 0, baseOffset = 0n } = found ?? {}
    if (!isChecked || position === 0) return { position }
    const start = baseOffset <= sought ? startByHeaders(segment, position, search) : undefined
    return start ?? startAfterIntact(segment, position, sought)
  } catch (error) {
    throwIfMachineFailure(error)
    if (error instanceof CorruptBatchError || error instanceof UnsupportedCompressionError) {
      return { position: 0 }
    }
    if (isFailedRead(error) && error.file?.endsWith('.index') === true) return { position: 0 }
    throw error
  }
}

/**
 * Returns the position of the first intact batch that begins at or after the byte `from` and before
 * `to`; undefined if there is none. It needs no index. The log ends at `end`.
 */
export function findBatchStart(
  file: OpenFile,
  baseOffset: bigint | undefined,
  { from, to, end }: Readonly<Record<'from' | 'to' | 'end', number>>,
): number | undefined {
  if (from === 0) return 0
  const last = baseOffset === undefined ? MAX_INT64 : baseOffset + BigInt(MAX_OFFSET_DELTA)
  const bounds = { first: baseOffset ?? 0n, last }
  return findNextBatch(file, { from, to, end, bounds, budget: searchBudget(to - from) }).found
}

/**
 * Returns the start at the batch that the search has found at `position`, after reading the headers
 * before it. Returns undefined if the preceding batch may be false, and may have had the sought
 * offset.
 */
function startByHeaders(
  segment: LogSegment,
  position: number,
  { sought, isRemote }: StartSearch,
): WalkStart | undefined {
  const start = Math.min(position, indexedBefore(segment, sought, isRemote ? 1 : ENTRIES_BACK))
  using walk = openWalk(segment.file, { read: 'headers', start, end: segment.size })
  let nextOffset: bigint | undefined
  let isInOrder = true
  while (walk.position < position && walk.advance()) {
    const before = claimOf(walk.batch)
    isInOrder = before.baseOffset >= (nextOffset ?? segment.baseOffset)
    nextOffset = before.lastOffset + 1n
  }
  // The headers do not lead to the batch, so the walk begins without a preceding offset.
  if (walk.fault !== undefined || walk.position !== position || !walk.advance()) return { position }
  const { baseOffset, lastOffset } = claimOf(walk.batch)
  // The search passes a batch that reaches the sought offset only if the index contradicts it.
  if (nextOffset !== undefined && nextOffset > sought) return { position }
  // The batch overlaps the preceding one, and either may be false.
  if (nextOffset !== undefined && nextOffset > baseOffset) return undefined
  // The preceding batch is no evidence if it overlaps its own predecessor, and it may have had the
  // sought offset.
  if (!isInOrder) {
    // A compressed message of magic 0 or 1 has its first offset only in its records.
    const firstOffset = ifIntact(() => walk.whole(walk.batch).baseOffset) ?? baseOffset
    return firstOffset <= sought ? { position } : undefined
  }
  // After a gap the walk's own check would fetch many headers. For a remote segment, the index or
  // the next header is enough to confirm the offset.
  const isConfirmed =
    isRemote &&
    (nextOffset === undefined || (walk.advance() && claimOf(walk.batch).baseOffset > lastOffset))
  return { position, nextOffset: isConfirmed ? lowest(baseOffset, sought) : nextOffset }
}

/**
 * Returns the start after the last intact batch below `sought` that overlaps neither of its
 * neighbours. It is used when a false header may have led the search past the batch with that
 * offset.
 *
 * @param position the byte position to which that search has led
 */
function startAfterIntact(segment: LogSegment, position: number, sought: bigint): WalkStart {
  let start: WalkStart = { position: indexedBefore(segment, sought, ENTRIES_BACK) }
  let earlier = start
  let nextOffset = segment.baseOffset
  using walk = openWalk(segment.file, { read: 'checked', start: start.position, end: segment.size })
  while (walk.position <= position) {
    const event = walk.next()
    if (event === undefined) break
    if (event.kind !== 'batch') continue
    const { baseOffset, lastOffset } = claimOf(event.batch)
    // This batch overlaps the last accepted one, which may be the false one, so the start moves
    // back before that.
    if (baseOffset < nextOffset) start = earlier
    else if (lastOffset < sought && walk.position <= position) {
      earlier = start
      nextOffset = lastOffset + 1n
      start = { position: walk.position, nextOffset }
    }
  }
  return start.position <= position ? start : { position }
}

/** Returns the byte position of the index entry that lies `entries` entries before an offset. */
function indexedBefore(segment: LogSegment, sought: bigint, entries: number): number {
  let start = Infinity
  let offset = sought
  for (let count = 0; count < entries && start > 0; count++) {
    start = segment.indexedPosition(offset)
    offset = segment.offsetIndex.lookup(offset, true).offset - 1n
  }
  return start
}
