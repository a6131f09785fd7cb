import { countWhile } from '../../base/collections/binary-search.ts'
import type { OffsetRange } from '../offset-range.ts'

/**
 * A set of offsets, stored as sorted runs of consecutive offsets. Each run takes 16 bytes outside
 * the JavaScript heap, because the search of the `erase` command may find millions. Runs neither
 * overlap nor touch.
 */
export class OffsetSet {
  /** The first and the last offset of each run, alternating. */
  #bounds = new BigInt64Array(64)
  #runCount = 0

  /** Builds a set from ranges, which may overlap and come in any order. */
  static of(ranges: readonly OffsetRange[]): OffsetSet {
    const set = new OffsetSet()
    const rising = ranges.toSorted((a, b) => (a.firstOffset < b.firstOffset ? -1 : 1))
    for (const { firstOffset, lastOffset } of rising) set.add(firstOffset, lastOffset)
    return set
  }

  get runCount(): number {
    return this.#runCount
  }

  /**
   * Adds the offsets from `first` to `last`, both included.
   * @param first must not be below the `first` of the previous call
   */
  add(first: bigint, last: bigint): void {
    const at = 2 * this.#runCount
    const lastBefore = this.#bounds[at - 1]
    if (lastBefore !== undefined && first <= lastBefore + 1n) {
      if (last > lastBefore) this.#bounds[at - 1] = last
      return
    }
    if (at === this.#bounds.length) {
      const grown = new BigInt64Array(2 * at)
      grown.set(this.#bounds)
      this.#bounds = grown
    }
    this.#bounds.set([first, last], at)
    this.#runCount++
  }

  /** Returns the first `most` runs. */
  ranges(most = Infinity): OffsetRange[] {
    return Array.from({ length: Math.min(most, this.#runCount) }, (_, run) => this.#range(run))
  }

  /** Whether the set has any offset from `first` to `last`, both included. */
  reaches(first: bigint, last: bigint): boolean {
    return this.#endOfRunAt(last) >= first
  }

  /** Whether the set has every offset from `first` to `last`, both included. */
  covers(first: bigint, last: bigint): boolean {
    return this.#endOfRunAt(first) >= last
  }

  /**
   * Returns the last offset of the last run that begins at or below `offset`, or -1 if there is no
   * such run.
   */
  #endOfRunAt(offset: bigint): bigint {
    const begun = countWhile(this.#runCount, (run) => (this.#bounds[2 * run] ?? 0n) <= offset)
    return this.#bounds[2 * begun - 1] ?? -1n
  }

  #range(run: number): OffsetRange {
    const [firstOffset = 0n, lastOffset = 0n] = this.#bounds.subarray(2 * run, 2 * run + 2)
    return { firstOffset, lastOffset }
  }
}
