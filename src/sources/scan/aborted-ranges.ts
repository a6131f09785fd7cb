import type { Batch } from '../../records/batch.ts'
import { OFFSET_POSITION, PRODUCER_ID_POSITION } from '../../records/layout.ts'
import { RecordBatch } from '../../records/record-batch.ts'

/** An int64 that is a bigint only where a number would round it. A bigint for each batch would cost more than reading it. */
export type Int64 = number | bigint

/** Below so many transactions, forgetting is not worth a pass over the producers. */
const LEAST_TO_FORGET = 16_384

export function int64From(value: bigint): Int64 {
  const number = Number(value)
  return Number.isSafeInteger(number) ? number : value
}

export function baseOffsetOf(batch: Pick<Batch, 'baseOffset'>): Int64 {
  const number = batch instanceof RecordBatch ? batch.int64Number(OFFSET_POSITION) : NaN
  return Number.isSafeInteger(number) ? number : int64From(batch.baseOffset)
}

export function producerIdOf(batch: Pick<Batch, 'producerId'>): Int64 {
  const number = batch instanceof RecordBatch ? batch.int64Number(PRODUCER_ID_POSITION) : NaN
  return Number.isSafeInteger(number) ? number : int64From(batch.producerId)
}

/** The offsets of aborted transactions, at two numbers for each. */
export class AbortedRanges {
  /** The first offset and the marker of each transaction in turn, in the order of the log. */
  readonly #byProducer = new Map<Int64, Int64[]>()
  #count = 0
  #forgetsAt = LEAST_TO_FORGET

  add(producerId: Int64, firstOffset: Int64, lastOffset: Int64): void {
    const ranges = this.#byProducer.get(producerId)
    if (ranges === undefined) this.#byProducer.set(producerId, [firstOffset, lastOffset])
    else ranges.push(firstOffset, lastOffset)
    this.#count++
  }

  has(producerId: Int64, offset: Int64): boolean {
    const ranges = this.#byProducer.get(producerId)
    if (ranges === undefined) return false
    return (ranges[2 * countEnded(ranges, offset)] ?? Infinity) <= offset
  }

  /**
   * Drops the transactions that have ended below an offset, whenever their number has doubled.
   * @returns whether it has, after which {@link has} must not be asked for an earlier offset
   */
  forgetBelow(offset: Int64): boolean {
    if (this.#count < this.#forgetsAt) return false
    for (const [producerId, ranges] of this.#byProducer) {
      const ended = countEnded(ranges, offset)
      this.#count -= ended
      if (2 * ended === ranges.length) this.#byProducer.delete(producerId)
      else ranges.splice(0, 2 * ended)
    }
    this.#forgetsAt = Math.max(LEAST_TO_FORGET, 2 * this.#count)
    return true
  }
}

/** `countWhile` would take a closure for each batch of a read. */
function countEnded(ranges: readonly Int64[], offset: Int64): number {
  let low = 0
  for (let high = ranges.length >>> 1; low < high;) {
    const middle = (low + high) >>> 1
    if ((ranges[2 * middle + 1] ?? 0) < offset) low = middle + 1
    else high = middle
  }
  return low
}
