/** Counts the selected records that the default isolation leaves out, so that a search does not mislead. */
import { highest } from '../../base/collections/highest.ts'
import type { OffsetSpan } from '../losses/missing-offsets.ts'

/** Each span takes a pass of its own if its records are counted, and a longer one reads more in vain. */
const MAX_SPANS = 128

/** The selected offsets of a batch that was left out. */
export interface LeftOutBatch extends OffsetSpan {
  /** Of its selected records; undefined if they have to be counted later. */
  readonly count: number | undefined
}

/** The batches that the passes over one partition have left out. A later pass may meet them again. */
export class LeftOutBatches {
  /** Undefined if the records in {@link spans} have to be counted. */
  count: number | undefined = 0
  #spans: { from: bigint; to: bigint }[] = []
  #first: bigint | undefined
  #end = 0n
  /** Spans with at most so many offsets between them are joined. */
  #gap = 1n

  readonly add = ({ from, to, count }: LeftOutBatch): void => {
    this.#first ??= from
    if (count === undefined || from < this.#first) this.count = undefined
    else if (this.count !== undefined && from >= this.#end) this.count += count
    if (to > this.#end) this.#end = to
    const last = this.#spans.at(-1)
    if (last !== undefined && to > last.to && from >= last.from && from - last.to <= this.#gap) {
      last.to = to
      return
    }
    if (this.#spans.push({ from, to }) < 2 * MAX_SPANS) return
    while ((this.#spans = this.spans).length > MAX_SPANS) this.#gap *= 2n
  }

  /** Rising ranges that hold all of the batches. */
  get spans(): { from: bigint; to: bigint }[] {
    const joined: { from: bigint; to: bigint }[] = []
    for (const { from, to } of this.#spans.toSorted((a, b) => Number(a.from - b.from))) {
      const last = joined.at(-1)
      if (last !== undefined && from - last.to <= this.#gap) last.to = highest(last.to, to)
      else joined.push({ from, to })
    }
    return joined
  }
}

/** @param count undefined if it is unknown */
export function leftOutText(count: number | undefined): string {
  if (count === 1)
    return 'left out 1 record of an aborted or open transaction; --isolation read_uncommitted includes it'
  const records = count === undefined ? 'records' : `${count} records`
  return `left out ${records} of aborted or open transactions; --isolation read_uncommitted includes them`
}
