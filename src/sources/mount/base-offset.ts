/** Finds the base offset of a segment whose files were renamed. */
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
import { entriesIn, walkFromAnyOffset } from '../locate/file-kind.ts'

const SAMPLED_ENTRIES = 16
/** No checksum covers a batch's base offset, so the first batch is not believed by itself. */
const SAMPLED_BATCHES = 2

export interface BaseOffset {
  readonly offset: bigint
  readonly from: 'name' | 'batch' | 'index'
}

/** What there is of a segment. Of the indexes the first bytes are enough. */
export interface SegmentParts {
  readonly log: OpenFile | undefined
  readonly offsetIndex: Buffer | undefined
  readonly timeIndex: Buffer | undefined
}

/** The number in a name, if Kafka has written it there or would read it as an offset. */
export function offsetInName(name: string): bigint | undefined {
  const digits = /(?<!\d)\d{20}(?!\d)/.exec(name)?.[0]
  const offset = digits === undefined ? offsetOfFileName(name) : BigInt(digits)
  return offset !== undefined && offset >= 0n && offset <= MAX_INT64 ? offset : undefined
}

/**
 * The number in the name counts, unless the files show that it is something else, such as a year.
 * Otherwise the first batch tells. Compaction may have removed earlier ones, which an index shows.
 */
export function findBaseOffset(name: string, parts: SegmentParts): BaseOffset | undefined {
  const named = offsetInName(name)
  const byName = named === undefined ? undefined : ({ offset: named, from: 'name' } as const)
  if (byName !== undefined && /^\d{20}\./.test(name)) return byName
  const [first, second] = parts.log === undefined ? [] : firstBatches(parts.log)
  if (first === undefined) return byName
  const offset = lowest(first.baseOffset, second?.baseOffset)
  const implied = impliedBases(parts).filter((each) => mayBeBase(each, offset))
  if (named !== undefined && (named === offset || !implied.includes(offset))) {
    const isInDoubt = second !== undefined && second.baseOffset !== first.lastOffset + 1n
    if (mayBeBase(named, first.baseOffset) || (isInDoubt && mayBeBase(named, second.baseOffset)))
      return byName
  }
  // An entry for an append of several batches implies too low a base, so the highest one counts.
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
    // A legacy wrapper has its first offset inside.
    const baseOffset =
      ifIntact(() => (kind === 'batch' ? walk.whole(batch) : batch).baseOffset) ?? lastOffset
    if (baseOffset >= 0n) found.push({ baseOffset, lastOffset })
  }
  return found
}

/** For each of the first entries, its batch's last offset less its relative offset; -1 if it has no batch. */
function impliedBases({ log, offsetIndex, timeIndex }: SegmentParts): bigint[] {
  if (log === undefined) return []
  const sample = (index: Buffer | undefined, entryBytes: number): Buffer[] =>
    index === undefined
      ? []
      : entriesIn(index.subarray(0, SAMPLED_ENTRIES * entryBytes), entryBytes)
  const positions = sample(offsetIndex, OFFSET_INDEX_ENTRY_BYTES)
  // A time index may have its entries far apart, and the first one is near the start.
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
