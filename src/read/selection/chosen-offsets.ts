import type { Batch } from '../../records/batch.ts'
import { MAGIC_VALUE_V2 } from '../../records/layout.ts'
import {
  indexFrom,
  offsetAt,
  type OffsetList,
  runAtIndex,
} from '../../base/collections/offset-list.ts'

/**
 * A sorted set of offsets, to which a pass over a partition restricts its records.
 * `--latest-per-key` uses it for the offsets of the latest records. Lookups are fastest for rising
 * offsets, because it keeps a cursor. The list stores its offsets in runs, each with a base offset
 * and small deltas.
 */
export class ChosenOffsets {
  readonly list: OffsetList
  /**
   * The cursor: the first listed offset that is not below `#asked`, the offset of the last lookup.
   * `#index` is its index in the list.
   */
  #next: number | bigint = Infinity
  #index = 0
  #asked: number | bigint = Infinity
  /** The base offset of the run that contains `#index`. `#runEnd` is the index after that run. */
  #base = 0
  #runEnd = 0

  constructor(list: OffsetList) {
    this.list = list
  }

  mayBeIn(batch: Batch): boolean {
    // The header of a compressed message of magic 0 or 1 does not have its first offset.
    return batch.magic < MAGIC_VALUE_V2 || this.firstFrom(batch.baseOffset) <= batch.lastOffset
  }

  readonly has = (offset: number | bigint): boolean => this.firstFrom(offset) <= offset

  /**
   * Returns the first listed offset that is not below `offset`, or Infinity if there is none. A
   * pass asks for rising offsets, so only its first lookup needs a binary search.
   */
  firstFrom(offset: number | bigint): number | bigint {
    if (offset < this.#asked) {
      this.#runEnd = 0
      this.#moveTo(indexFrom(this.list, offset))
    }
    this.#asked = offset
    while (this.#next < offset) this.#moveTo(this.#index + 1)
    return this.#next
  }

  #moveTo(index: number): void {
    const { list } = this
    this.#index = index
    if (index >= this.#runEnd) {
      const run = runAtIndex(list, index)
      this.#base = Number(list.bases[run])
      this.#runEnd = list.starts[run + 1] ?? list.to
    }
    // The offset is kept as a number if that is exact, because numbers compare faster than bigints.
    const next = this.#base + (list.deltas[index] ?? NaN)
    const isExact = index < list.to && Number.isSafeInteger(next)
    this.#next = isExact ? next : (offsetAt(list, index) ?? Infinity)
  }
}
