/**
 * Interprets the `.swap` files that a crash during a compaction leaves, by the rules of Kafka's
 * `LogLoader`. The loader and the read-only view (storage/opening/swap-view.ts) share these rules.
 */
import { CLEANED_SUFFIX, LOG_SUFFIX, offsetOfFileName, SWAP_SUFFIX } from '../files/names.ts'
import { LogSegment, type SegmentContext } from '../segments/segment.ts'

/** The offsets that `.swap` segments cover, from `from` up to but excluding `to`. */
export interface SwappedRange {
  readonly from: bigint
  readonly to: bigint
}

/**
 * Returns the `.swap` files among the names of a directory that the loader puts in place. The
 * others belong to a compaction that did not finish, as a `.cleaned` file at or below their offset
 * shows.
 */
export function finishedSwaps(names: readonly string[]): readonly string[] {
  const swaps = names.filter((name) => name.endsWith(SWAP_SUFFIX))
  if (swaps.length === 0) return swaps
  const cleaned = names
    .filter((name) => name.endsWith(CLEANED_SUFFIX))
    .map(offsetOfFileName)
    .filter((offset) => offset !== undefined)
  return swaps.filter((name) => {
    const offset = offsetOfFileName(name)
    return offset === undefined || cleaned.every((least) => offset < least)
  })
}

/**
 * Returns the offsets that finished `.swap` files cover, or undefined if no `.log.swap` is among
 * them. The segments that begin in that range are their sources.
 */
export function offsetsOfSwaps(
  context: SegmentContext,
  swaps: readonly string[],
): SwappedRange | undefined {
  let from: bigint | undefined
  let to: bigint | undefined
  for (const name of swaps) {
    const baseOffset = offsetOfFileName(name)
    if (!name.endsWith(LOG_SUFFIX + SWAP_SUFFIX) || baseOffset === undefined) continue
    const segment = LogSegment.open(context, baseOffset, { suffix: SWAP_SUFFIX })
    const next = segment.readNextOffset()
    segment.closeHandles()
    if (from === undefined || baseOffset < from) from = baseOffset
    if (to === undefined || next > to) to = next
  }
  return from === undefined || to === undefined ? undefined : { from, to }
}
