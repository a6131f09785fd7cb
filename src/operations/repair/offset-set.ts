import { countWhile } from '../../base/collections/count-while.ts'

/** Both ends are included. */
export interface OffsetRange {
  readonly firstOffset: bigint
  readonly lastOffset: bigint
}

/** Offsets as rising runs, of 16 bytes each outside the heap: a search may find millions. */
export class OffsetSet {
  /** The first and the last offset of each run. */
  #bounds = new BigInt64Array(64)
  #runCount = 0

  /** The ranges may overlap, and come in any order. */
  static of(ranges: readonly OffsetRange[]): OffsetSet {
    const set = new OffsetSet()
    const rising = ranges.toSorted((a, b) => (a.firstOffset < b.firstOffset ? -1 : 1))
    for (const { firstOffset, lastOffset } of rising) set.add(firstOffset, lastOffset)
    return set
  }

  get runCount(): number {
    return this.#runCount
  }

  /** @param first not below that of the call before */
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

  /** The first `most` runs. */
  ranges(most = Infinity): OffsetRange[] {
    return Array.from({ length: Math.min(most, this.#runCount) }, (_, run) => this.#range(run))
  }

  /** Whether it has any offset from `first` to `last`. */
  reaches(first: bigint, last: bigint): boolean {
    return this.#endOfRunAt(last) >= first
  }

  /** Whether it has all of them. */
  covers(first: bigint, last: bigint): boolean {
    return this.#endOfRunAt(first) >= last
  }

  /** The last offset of the last run that begins at `offset` or below; -1 without one. */
  #endOfRunAt(offset: bigint): bigint {
    const begun = countWhile(this.#runCount, (run) => (this.#bounds[2 * run] ?? 0n) <= offset)
    return this.#bounds[2 * begun - 1] ?? -1n
  }

  #range(run: number): OffsetRange {
    const [firstOffset = 0n, lastOffset = 0n] = this.#bounds.subarray(2 * run, 2 * run + 2)
    return { firstOffset, lastOffset }
  }
}
