import type { Int64 } from './int64.ts'

/** Below so many transactions, forgetting is not worth a pass over the producers. */
const LEAST_TO_FORGET = 16_384
const MOST_IN_HEAP = 1024

/** The offsets of aborted transactions, at two numbers for each. */
export class AbortedRanges {
  readonly #byProducer = new Map<Int64, ProducerRanges>()
  #count = 0
  #forgetsAt = LEAST_TO_FORGET

  /** Takes the transactions of each producer in the order of the log. */
  add(producerId: Int64, firstOffset: Int64, lastOffset: Int64): void {
    const ranges = this.#byProducer.get(producerId)
    if (ranges !== undefined) ranges.add(firstOffset, lastOffset)
    else this.#byProducer.set(producerId, new ProducerRanges(firstOffset, lastOffset))
    this.#count++
  }

  has(producerId: Int64, offset: Int64): boolean {
    return this.#byProducer.get(producerId)?.has(offset) === true
  }

  /**
   * Drops the transactions that have ended below an offset, whenever their number has doubled.
   * @returns whether it has, after which {@link has} must not be asked for an earlier offset
   */
  forgetBelow(offset: Int64): boolean {
    if (this.#count < this.#forgetsAt) return false
    this.#count = 0
    for (const [producerId, ranges] of this.#byProducer) {
      const left = ranges.forgetBelow(offset)
      if (left === 0) this.#byProducer.delete(producerId)
      this.#count += left
    }
    this.#forgetsAt = Math.max(LEAST_TO_FORGET, 2 * this.#count)
    return true
  }
}

class ProducerRanges {
  /**
   * The first offset and the marker of each transaction in turn. A long list leaves the heap, unless it has a bigint.
   */
  #offsets: Int64[] | Float64Array
  #count = 1

  constructor(firstOffset: Int64, lastOffset: Int64) {
    this.#offsets = [firstOffset, lastOffset]
  }

  add(firstOffset: Int64, lastOffset: Int64): void {
    const at = 2 * this.#count++
    if (typeof firstOffset === 'bigint' || typeof lastOffset === 'bigint') {
      if (!Array.isArray(this.#offsets)) this.#offsets = [...this.#offsets.subarray(0, at)]
    } else if (at === this.#offsets.length && at >= MOST_IN_HEAP && this.#hasOnlyNumbers) {
      const longer = new Float64Array(2 * at)
      longer.set(this.#offsets as ArrayLike<number>)
      this.#offsets = longer
    }
    this.#offsets[at] = firstOffset
    this.#offsets[at + 1] = lastOffset
  }

  has(offset: Int64): boolean {
    const ended = this.#countEnded(offset)
    return ended < this.#count && (this.#offsets[2 * ended] ?? Infinity) <= offset
  }

  /** @returns how many transactions are left */
  forgetBelow(offset: Int64): number {
    const ended = this.#countEnded(offset)
    if (ended < this.#count) this.#offsets.copyWithin(0, 2 * ended, 2 * this.#count)
    return (this.#count -= ended)
  }

  get #hasOnlyNumbers(): boolean {
    const offsets = this.#offsets
    return (
      !Array.isArray(offsets) || offsets.findLast((each) => typeof each === 'bigint') === undefined
    )
  }

  /** `countWhile` would take a closure for each batch of a read. */
  #countEnded(offset: Int64): number {
    let low = 0
    for (let high = this.#count; low < high;) {
      const middle = (low + high) >>> 1
      if ((this.#offsets[2 * middle + 1] ?? 0) < offset) low = middle + 1
      else high = middle
    }
    return low
  }
}
