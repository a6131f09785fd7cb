import { countWhile } from '../../base/collections/count-while.ts'
import type { Batch } from '../../records/batch.ts'
import { MAGIC_VALUE_V2 } from '../../records/layout.ts'

/** The offsets of the only records that a pass selects. */
export class ChosenOffsets {
  #offsets: BigInt64Array
  /** The first offset that is not below the one that was asked for last, and its index. */
  #next: number | bigint = Infinity
  #index = 0
  #asked: number | bigint = Infinity

  /** @param offsets in rising order */
  constructor(offsets: BigInt64Array) {
    this.#offsets = offsets
  }

  /** The offsets in memory that other threads can read. */
  shared(): BigInt64Array {
    if (this.#offsets.buffer instanceof SharedArrayBuffer) return this.#offsets
    const shared = new BigInt64Array(new SharedArrayBuffer(this.#offsets.byteLength))
    shared.set(this.#offsets)
    return (this.#offsets = shared)
  }

  mayBeIn(batch: Batch): boolean {
    // A compressed message of an older format does not tell its first offset.
    return batch.magic < MAGIC_VALUE_V2 || this.#firstFrom(batch.baseOffset) <= batch.lastOffset
  }

  readonly has = (offset: number | bigint): boolean => this.#firstFrom(offset) <= offset

  /** A pass asks for rising offsets, so only its first one needs a search. */
  #firstFrom(offset: number | bigint): number | bigint {
    if (offset < this.#asked) this.#moveTo(countBelow(this.#offsets, offset))
    this.#asked = offset
    while (this.#next < offset) this.#moveTo(this.#index + 1)
    return this.#next
  }

  #moveTo(index: number): void {
    const next = this.#offsets[(this.#index = index)] ?? Infinity
    // Numbers are compared faster.
    const number = Number(next)
    this.#next = Number.isSafeInteger(number) ? number : next
  }
}

/** @param offsets in rising order */
export function countBelow(offsets: BigInt64Array, offset: number | bigint): number {
  return countWhile(offsets.length, (index) => (offsets[index] ?? 0n) < offset)
}
