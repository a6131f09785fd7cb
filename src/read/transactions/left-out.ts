/**
 * Counts the selected records that a read without `--isolation` leaves out because their
 * transactions are aborted or open. The user is told their number, so that a search without results
 * does not mislead.
 */
import { highest } from '../../base/collections/highest.ts'
import type { OffsetSpan } from '../../sources/losses/missing-offsets.ts'

/**
 * The number of offset ranges to which the left-out batches are merged. Counting their records
 * later takes one read for each range, and a merged range also covers batches that need not be
 * read.
 */
const MAX_SPANS = 128

/** The selected offsets of a batch that was left out. `to` is exclusive. */
export interface LeftOutBatch extends OffsetSpan {
  /** The number of the batch's selected records; undefined if they have to be counted later. */
  readonly count: number | undefined
}

/**
 * The batches of one partition that were left out. The partition may be read several times, so a
 * batch may be added again, and then is not counted twice.
 */
export class LeftOutBatches {
  /**
   * The number of selected records that were left out; undefined if the records in {@link spans}
   * have to be read to count them.
   */
  count: number | undefined = 0
  #spans: { from: bigint; to: bigint }[] = []
  #first: bigint | undefined
  #end = 0n
  /**
   * The largest distance in offsets at which two spans are merged. It doubles whenever there are
   * too many spans.
   */
  #gap = 1n

  readonly add = ({ from, to, count }: LeftOutBatch): void => {
    this.#first ??= from
    // A batch between `#first` and `#end` is taken for a repeat. One below `#first` is from a read
    // that began earlier, whose later batches could not be told from repeats, so the count becomes
    // unknown.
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

  /** The rising offset ranges that cover all of the batches. */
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

/**
 * Returns the note for the user.
 * @param count the number of records, or undefined if it is unknown
 */
export function leftOutText(count: number | undefined): string {
  if (count === 1)
    return 'left out 1 record of an aborted or open transaction; --isolation read_uncommitted includes it'
  const records = count === undefined ? 'records' : `${count} records`
  return `left out ${records} of aborted or open transactions; --isolation read_uncommitted includes them`
}
