/**
 * Answers questions about a segment from its first or last batches, without reading all of it. The
 * rules that decide whether missing offsets are lost use these (sources/losses).
 */
import { join } from 'node:path'
import { memoized } from '../../base/collections/memoized.ts'
import { ifIntact } from '../../base/machine-failure.ts'
import { isPlaceholder } from '../../records/placeholder.ts'
import { type FileSystem, logFileName, readingContext } from '../../storage/index.ts'
import { uncheckedHeaders } from './unchecked-headers.ts'
import { endOfSegmentAt } from './segment-end.ts'

const MAX_PROBED_BATCHES = 1000

/**
 * The offset after a segment's last batch, and whether the file ends with that batch and not in a
 * torn tail.
 */
export interface ProbedEnd {
  readonly nextOffset: bigint
  readonly isClean: boolean
}

/**
 * The cached ends of segments, by the version of their directory, which changes with its files.
 * Without an index, each probe reads a whole segment.
 */
const KNOWN_ENDS = new WeakMap<object, (base: bigint) => ProbedEnd | undefined>()

/**
 * Returns the end of a segment; undefined if the segment is gone, or is damaged after its last
 * index entry.
 */
export function segmentEndOf(fs: FileSystem, dir: string, base: bigint): ProbedEnd | undefined {
  const version = fs.versionOf?.(dir)
  if (version === undefined) return probeEnd(fs, dir, base)
  const endOf = KNOWN_ENDS.get(version) ?? memoized((each: bigint) => probeEnd(fs, dir, each))
  KNOWN_ENDS.set(version, endOf)
  return endOf(base)
}

function probeEnd(fs: FileSystem, dir: string, base: bigint): ProbedEnd | undefined {
  const end = ifIntact(() => endOfSegmentAt(readingContext(fs, dir), base, { read: 'headers' }))
  if (end === undefined || end.early?.kind === 'damage') return undefined
  return { nextOffset: end.nextOffset, isClean: end.early === undefined }
}

/**
 * Returns the end of a segment whose last bytes are a whole batch, whatever damage lies before
 * that; undefined for any other segment.
 */
export function wholeEndOf(
  fs: FileSystem,
  dir: string,
  base: bigint,
): ReturnType<typeof segmentEndOf> {
  let endPosition = 0
  const end = ifIntact(() =>
    endOfSegmentAt(readingContext(fs, dir), base, {
      read: 'headers',
      visit: (batch, position) => (endPosition = position + batch.sizeInBytes),
    }),
  )
  const isWhole = end !== undefined && endPosition === fs.stat(join(dir, logFileName(base)))?.size
  return isWhole ? { nextOffset: end.nextOffset, isClean: true } : undefined
}

/** Whether the last batch of a segment is a marker that a repair has put in the place of a lost one. */
export function endsWithAddedMarker(fs: FileSystem, dir: string, base: bigint): boolean {
  let isAdded = false
  ifIntact(() =>
    endOfSegmentAt(readingContext(fs, dir), base, {
      read: 'headers',
      visit: (batch) => (isAdded = batch.isControl && isPlaceholder(batch)),
    }),
  )
  return isAdded
}

/** Whether the first batches of a segment show that compaction or `erase` has removed records from it. */
export function isRewrittenSegment(fs: FileSystem, dir: string, base: bigint): boolean {
  const probe = (): boolean => {
    let [nextOffset, batches] = [base, 0]
    for (const batch of uncheckedHeaders(fs, join(dir, logFileName(base)))) {
      const { count, lastOffset, deleteHorizonMs } = batch
      if (deleteHorizonMs !== undefined) return true
      // The batch has fewer records than there are offsets since the previous batch.
      if (count !== undefined && count <= Number(lastOffset - nextOffset)) return true
      if (++batches === MAX_PROBED_BATCHES) break
      nextOffset = lastOffset + 1n
    }
    return false
  }
  return base >= 0n && ifIntact(probe) === true
}
