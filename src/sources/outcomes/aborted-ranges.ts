import type { Int64 } from './int64.ts'

/** The number of transactions below which `forgetBelow` is not worth a loop over all producers. */
const MIN_COUNT_TO_FORGET = 16_384
/** The length from which a producer's list of offsets moves to a typed array. */
const MAX_HEAP_OFFSETS = 1024

/**
 * The offset ranges of aborted transactions, by producer. Readers ask it whether a transactional
 * batch was aborted. Each transaction takes only two numbers, because a log may have millions.
 */
export class AbortedRanges {
  readonly #byProducer = new Map<Int64, ProducerRanges>()
  #count = 0
  #forgetsAt = MIN_COUNT_TO_FORGET

  /**
   * Adds an aborted transaction, where `lastOffset` is the offset of its marker. The transactions
   * of each producer must be added in the order of the log.
   */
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
   * Drops the transactions that ended below `offset`, but only if the number of transactions has
   * doubled since the last time.
   * @returns whether it has dropped them. If so, {@link has} must not be asked for an offset below
   * `offset`.
   */
  forgetBelow(offset: Int64): boolean {
    if (this.#count < this.#forgetsAt) return false
    this.#count = 0
    for (const [producerId, ranges] of this.#byProducer) {
      const left = ranges.forgetBelow(offset)
      if (left === 0) this.#byProducer.delete(producerId)
      this.#count += left
    }
    this.#forgetsAt = Math.max(MIN_COUNT_TO_FORGET, 2 * this.#count)
    return true
  }
}

/** The aborted transactions of one producer, in rising order. */
class ProducerRanges {
  /**
   * The first offset and the marker's offset of each transaction, in turn. A long list becomes a
   * `Float64Array`, which lies outside the heap, unless it contains a bigint.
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
    } else if (at === this.#offsets.length && at >= MAX_HEAP_OFFSETS && this.#hasOnlyNumbers) {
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

  /**
   * Returns how many transactions ended below `offset`. The binary search is written out, because
   * `countWhile` would allocate a closure for each batch of a read.
   */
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
