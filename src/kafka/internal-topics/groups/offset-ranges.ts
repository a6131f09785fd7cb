/**
 * Combines the lists of offset ranges in which a share group keeps the state of its records. Every
 * list is sorted, and its ranges do not overlap.
 */
import { highest, lowest } from '../../../base/collections/highest.ts'

/** The offsets from `firstOffset` to `lastOffset`, both included. */
export interface OffsetRange {
  readonly firstOffset: bigint
  readonly lastOffset: bigint
}

export function lengthOf({ firstOffset, lastOffset }: OffsetRange): number {
  return Number(lastOffset - firstOffset) + 1
}

/** How {@link overlay} treats the ranges of one kind. */
export interface OverlayRules<Range> {
  /** Whether a change replaces an older range where both cover the same offsets. */
  readonly replaces: (change: Range, older: Range) => boolean
  /** Whether two adjacent ranges become one. */
  readonly isAlike: (a: Range, b: Range) => boolean
}

/** Returns the ranges that result from laying `changes` over `ranges`, without the offsets below `startOffset`. */
export function overlay<Range extends OffsetRange>(
  ranges: readonly Range[],
  changes: readonly Range[],
  startOffset: bigint,
  { replaces, isAlike }: OverlayRules<Range>,
): Range[] {
  const result: Range[] = []
  for (let [i, j, offset] = [0, 0, startOffset]; ;) {
    while ((ranges[i]?.lastOffset ?? offset) < offset) i++
    while ((changes[j]?.lastOffset ?? offset) < offset) j++
    const older = ranges[i] ?? changes[j]
    const change = changes[j] ?? older
    if (older === undefined || change === undefined) return result
    // The next piece begins where the first of both ranges does, and ends at the next boundary of
    // either.
    const firstOffset = highest(offset, lowest(older.firstOffset, change.firstOffset))
    const covers = (range: Range): boolean => range.firstOffset <= firstOffset
    const endBy = (range: Range): bigint =>
      covers(range) ? range.lastOffset : range.firstOffset - 1n
    const lastOffset = lowest(endBy(older), endBy(change))
    const chosen = covers(change) && (!covers(older) || replaces(change, older)) ? change : older
    const previous = result.at(-1)
    if (previous?.lastOffset === firstOffset - 1n && isAlike(previous, chosen))
      result[result.length - 1] = { ...previous, lastOffset }
    else result.push({ ...chosen, firstOffset, lastOffset })
    offset = lastOffset + 1n
  }
}
