/**
 * Chooses the offsets at which a search for the last records of a log begins, as for `read --last`.
 * The search tries a short range before the log end first, and ever longer ones until it has found
 * enough records.
 */
import { join } from 'node:path'
import { countWhile } from '../../base/collections/binary-search.ts'
import { bestEffort } from '../../base/machine-failure.ts'
import { logFileName, LogSegment, type SegmentContext } from '../../storage/index.ts'

/**
 * The approximate size of the first range. Reading less would save less time than another attempt
 * costs.
 */
const FIRST_RANGE_BYTES = 256 * 1024
/** The factor by which the distance from the end grows with each attempt. */
const GROWTH = 8n

/** The segments and the offset range of a log, as one listing of its directory shows them. */
export interface ListedLog {
  readonly context: SegmentContext
  /** Base offsets of the segments, rising. */
  readonly bases: readonly bigint[]
  readonly logStartOffset: bigint
  readonly logEndOffset: bigint
}

export interface BackwardSearch {
  readonly startOffset: bigint
  readonly endOffset: bigint
  /** The number of records that are sought. */
  readonly count: number
  /** Whether only the base offsets of segments may be returned. */
  readonly isBySegment?: boolean
}

/**
 * Yields falling offsets above `startOffset`, each further from `endOffset`, at which the search
 * can begin. Each is in an offset index or begins a segment, so a segment without an index is
 * searched at once. A wrong index costs only time.
 */
export function* backwardStarts(
  log: ListedLog,
  { startOffset, endOffset, count, isBySegment = false }: BackwardSearch,
): Generator<bigint, void, void> {
  if (endOffset - BigInt(count) <= startOffset) return
  let distance = BigInt(count) + offsetsInFirstBytes(log, endOffset - 1n)
  while (endOffset - distance > startOffset) {
    const offset = endOffset - distance
    const base = log.bases[segmentIndexOf(log, offset)] ?? startOffset
    const start = isBySegment ? base : indexedOffset(log.context, base, offset)
    if (start <= startOffset) return
    yield start
    distance = (endOffset - start) * GROWTH
  }
}

function segmentIndexOf({ bases }: ListedLog, offset: bigint): number {
  return countWhile(bases.length, (index) => (bases[index] ?? 0n) <= offset) - 1
}

/**
 * Estimates how many offsets `FIRST_RANGE_BYTES` bytes contain, from the average of the segment
 * that has `offset`.
 */
function offsetsInFirstBytes(log: ListedLog, offset: bigint): bigint {
  const { fs, dir } = log.context
  const index = segmentIndexOf(log, offset)
  const [base = 0n, end = log.logEndOffset] = log.bases.slice(index, index + 2)
  const size = fs.stat(join(dir, logFileName(base)))?.size ?? 0
  return ((end - base) * BigInt(FIRST_RANGE_BYTES)) / BigInt(size + 1)
}

/** The offset of the last index entry at or below `offset`, or else the base offset. */
function indexedOffset(context: SegmentContext, base: bigint, offset: bigint): bigint {
  const segment = LogSegment.open(context, base)
  try {
    const found = bestEffort(() => segment.offsetIndex.lookup(offset, true).offset) ?? base
    return found > base && found <= offset ? found : base
  } finally {
    segment.closeHandles()
  }
}
