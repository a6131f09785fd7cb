/**
 * Infers the base offset of a segment whose files were renamed, from its name, its first batches
 * and its indexes.
 */
import { MAX_INT64 } from '../../base/bytes/limits.ts'
import { lowest } from '../../base/collections/highest.ts'
import { ifIntact } from '../../base/machine-failure.ts'
import { MAX_OFFSET_DELTA } from '../../records/layout.ts'
import {
  OFFSET_INDEX_ENTRY_BYTES,
  offsetOfFileName,
  type OpenFile,
  TIME_INDEX_ENTRY_BYTES,
} from '../../storage/index.ts'
import { entriesIn, walkFromAnyOffset } from '../locate/files/file-kind.ts'

const SAMPLED_ENTRIES = 16
/**
 * The number of batches that are compared. No checksum covers a batch's base offset, so the first
 * batch alone is not trusted.
 */
const SAMPLED_BATCHES = 2

/** An inferred base offset, and the evidence from which it was taken. */
export interface BaseOffset {
  readonly offset: bigint
  readonly from: 'name' | 'batch' | 'index'
}

/**
 * The available files of a segment. Each is undefined if it is absent, and the first bytes of an
 * index are enough.
 */
export interface SegmentParts {
  readonly log: OpenFile | undefined
  readonly offsetIndex: Buffer | undefined
  readonly timeIndex: Buffer | undefined
}

/**
 * Returns the offset in a file name: a number of 20 digits anywhere in it, or a number that Kafka
 * would parse as the offset. Returns undefined if there is none.
 */
export function offsetInName(name: string): bigint | undefined {
  const digits = /(?<!\d)\d{20}(?!\d)/.exec(name)?.[0]
  const offset = digits === undefined ? offsetOfFileName(name) : BigInt(digits)
  return offset !== undefined && offset >= 0n && offset <= MAX_INT64 ? offset : undefined
}

/**
 * Infers a segment's base offset, or returns undefined if there is neither a number in the name nor
 * a batch. The number in the name wins, unless the files show that it is something else, such as a
 * year. Otherwise the first batch decides, unless an index shows a lower base because compaction
 * has removed earlier batches.
 */
export function findBaseOffset(name: string, parts: SegmentParts): BaseOffset | undefined {
  const named = offsetInName(name)
  const byName = named === undefined ? undefined : ({ offset: named, from: 'name' } as const)
  if (byName !== undefined && /^\d{20}\./.test(name)) return byName
  const [first, second] = parts.log === undefined ? [] : firstBatches(parts.log)
  if (first === undefined) return byName
  const offset = lowest(first.baseOffset, second?.baseOffset)
  const implied = impliedBases(parts).filter((each) => mayBeBase(each, offset))
  // The number in the name is used if it can be the base offset, unless the indexes confirm that
  // the segment begins at its first batch instead.
  if (named !== undefined && (named === offset || !implied.includes(offset))) {
    const isInDoubt = second !== undefined && second.baseOffset !== first.lastOffset + 1n
    if (mayBeBase(named, first.baseOffset) || (isInDoubt && mayBeBase(named, second.baseOffset)))
      return byName
  }
  // An index entry for an append of several batches implies too low a base, so the highest implied
  // base is used.
  const [best = offset, next = best] = implied.sort((a, b) => Number(b - a))
  return best < offset && next === best
    ? { offset: best, from: 'index' }
    : { offset, from: 'batch' }
}

/** Whether the first entries of the indexes all point at batches of the log, and agree on its base offset. */
export function areOfOneSegment(parts: SegmentParts): boolean {
  const [first = -1n, ...others] = impliedBases(parts)
  return first >= 0n && others.every((each) => each === first)
}

function mayBeBase(base: bigint, firstOffset: bigint): boolean {
  return base >= 0n && base <= firstOffset && firstOffset - base <= MAX_OFFSET_DELTA
}

function firstBatches(log: OpenFile): Record<'baseOffset' | 'lastOffset', bigint>[] {
  const found: ReturnType<typeof firstBatches> = []
  using walk = walkFromAnyOffset(log, 'checked')
  for (let event; found.length < SAMPLED_BATCHES && (event = walk.next()) !== undefined;) {
    if (event.kind === 'unreadable') continue
    const { batch, kind } = event
    const { lastOffset } = batch
    // A compressed message of a legacy format has its first offset only inside its payload.
    const baseOffset =
      ifIntact(() => (kind === 'batch' ? walk.whole(batch) : batch).baseOffset) ?? lastOffset
    if (baseOffset >= 0n) found.push({ baseOffset, lastOffset })
  }
  return found
}

/**
 * Returns the base offset that each of the first index entries implies: the last offset of its
 * batch minus its relative offset. An entry that points at no batch gives -1.
 */
function impliedBases({ log, offsetIndex, timeIndex }: SegmentParts): bigint[] {
  if (log === undefined) return []
  const sample = (index: Buffer | undefined, entryBytes: number): Buffer[] =>
    index === undefined
      ? []
      : entriesIn(index.subarray(0, SAMPLED_ENTRIES * entryBytes), entryBytes)
  const positions = sample(offsetIndex, OFFSET_INDEX_ENTRY_BYTES)
  // Only the first entry of the time index is used. It is near the start of the log, whereas the
  // others may be far apart.
  const times = sample(timeIndex, TIME_INDEX_ENTRY_BYTES).slice(0, 1)
  const bases: bigint[] = []
  using walk = walkFromAnyOffset(log, 'headers')
  while (positions.length + times.length > 0 && walk.advance()) {
    const { batch, batchPosition } = walk
    const add = (isHit: boolean, relative: number): number =>
      bases.push(isHit ? batch.lastOffset - BigInt(relative) : -1n)
    for (
      ;
      positions[0] !== undefined && positions[0].readInt32BE(4) <= batchPosition;
      positions.shift()
    )
      add(positions[0].readInt32BE(4) === batchPosition, positions[0].readInt32BE())
    for (; times[0] !== undefined && times[0].readBigInt64BE() <= batch.maxTimestamp; times.shift())
      add(times[0].readBigInt64BE() === batch.maxTimestamp, times[0].readInt32BE(8))
  }
  return [...bases, ...[...positions, ...times].map(() => -1n)]
}
