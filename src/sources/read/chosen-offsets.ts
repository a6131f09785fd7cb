import type { Batch } from '../../records/batch.ts'
import { MAGIC_VALUE_V2 } from '../../records/layout.ts'
import { indexFrom, offsetAt, type OffsetList, runOf } from '../../base/collections/offset-list.ts'

/** The offsets of the only records that a pass selects. */
export class ChosenOffsets {
  readonly list: OffsetList
  /** The first offset that is not below the one that was asked for last, and its index. */
  #next: number | bigint = Infinity
  #index = 0
  #asked: number | bigint = Infinity
  /** The first offset of the run that has that index, and the index after the run. */
  #base = 0
  #runEnd = 0

  constructor(list: OffsetList) {
    this.list = list
  }

  mayBeIn(batch: Batch): boolean {
    // A compressed message of an older format does not tell its first offset.
    return batch.magic < MAGIC_VALUE_V2 || this.firstFrom(batch.baseOffset) <= batch.lastOffset
  }

  readonly has = (offset: number | bigint): boolean => this.firstFrom(offset) <= offset

  /**
   * The first offset that is not below one, or Infinity. A pass asks for rising offsets, so only its first one needs a
   * search.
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
      const run = runOf(list, index)
      this.#base = Number(list.bases[run])
      this.#runEnd = list.starts[run + 1] ?? list.to
    }
    // Numbers are compared faster.
    const next = this.#base + (list.deltas[index] ?? NaN)
    const isExact = index < list.to && Number.isSafeInteger(next)
    this.#next = isExact ? next : (offsetAt(list, index) ?? Infinity)
  }
}
