/**
 * Records what a worker thread has read of a piece, which is a byte range of a partition
 * (read/pieces/pieces.ts). From that it builds the `PieceRange`s, by which the command's
 * own pass over the partition checks the worker's result and skips those bytes.
 */
import type { Batch } from '../../records/batch.ts'
import type { LogPosition, WalkedFile, WalkedRange } from '../../sources/scan/walked-range.ts'
import type { LeftOutBatch } from '../transactions/left-out.ts'
import type { ReadEvent } from '../partition/listing-pass.ts'
import type { PieceRange } from './piece-cut.ts'
import { giveUp } from './job.ts'

/**
 * The maximum number of transactional batches in a piece. It bounds the memory for a piece that is
 * a whole partition.
 */
const MAX_TRANSACTIONAL_BATCHES = 250_000

/** The place of one batch of a piece, with running totals. */
interface BatchMark {
  readonly at: LogPosition
  readonly crc: number
  readonly nextOffset: number
  /**
   * The size of the piece up to the end of this batch. `transactionsLength` is the length of the
   * list of transactions at that point.
   */
  readonly bytes: number
  readonly transactionsLength: number
}

export interface MarksOptions extends Pick<WalkedRange, 'from' | 'startOffset'> {
  /** Whether a mark is kept for every batch, which only {@link BatchMarks.rangesWithout} needs. */
  readonly keepsAll: boolean
  readonly filesOf: (first: bigint, last: bigint) => WalkedFile[]
}

/** Remembers the batches of a piece, and describes ranges of them for the command's pass. */
export class BatchMarks {
  readonly #options: MarksOptions
  readonly #all: BatchMark[] = []
  /**
   * Three numbers for each transactional batch: its producer id, its base offset, and 1 if it was
   * taken for aborted, or else 0.
   */
  readonly #transactions: bigint[] = []
  readonly #gaps: WalkedRange['gaps'][number][] = []
  readonly #leftOut: LeftOutBatch[] = []
  #last: BatchMark | undefined
  #hasBatches = false
  #firstTransaction: BatchMark | undefined

  constructor(options: MarksOptions) {
    this.#options = options
  }

  /**
   * Records a batch that the worker's walk has passed.
   * @param isAborted the worker's guess on the batch's transaction; undefined if the batch has none
   * that matters
   */
  add(batch: Batch, at: LogPosition, nextOffset: number, isAborted: boolean | undefined): void {
    const transactions = this.#transactions
    if (isAborted !== undefined) {
      if (transactions.length === 3 * MAX_TRANSACTIONAL_BATCHES) giveUp()
      transactions.push(batch.producerId, batch.baseOffset, isAborted ? 1n : 0n)
    }
    const bytes = (this.#last?.bytes ?? 0) + batch.sizeInBytes
    this.#last = { at, crc: batch.crc, nextOffset, bytes, transactionsLength: transactions.length }
    if (this.#options.keepsAll) this.#all.push(this.#last)
  }

  readonly leaveOut = (batch: LeftOutBatch): void => void this.#leftOut.push(batch)

  /**
   * Takes in an event of the worker's pass, to record the gaps and the batches that may have
   * selected records.
   */
  see(event: ReadEvent): void {
    if (event.kind === 'gap') this.#gaps.push(event)
    if (event.kind !== 'batch') return
    this.#hasBatches = true
    if (event.batch.isTransactional) this.#firstTransaction ??= this.#last
  }

  /** Returns the whole piece as one range. It gives the piece up if that has no batch. */
  whole(): PieceRange {
    return this.#range(this.#options.from, undefined, this.#last ?? giveUp())
  }

  /**
   * Returns the ranges between the batches that contain the given rising offsets. A search uses it
   * for the ranges without a match. Ranges of at most `leastBytes` are left out.
   */
  rangesWithout(offsets: readonly number[], leastBytes: number): PieceRange[] {
    const all = this.#all
    const ranges: PieceRange[] = []
    let first = 0
    const endBefore = (index: number): void => {
      const [before, from, last] = [all[first - 1], all[first], all[index - 1]]
      if (from && last && last.bytes - (before?.bytes ?? 0) > leastBytes)
        ranges.push(this.#range(before ? from.at : this.#options.from, before, last))
      first = index + 1
    }
    let index = 0
    for (const offset of offsets) {
      while ((all[index]?.nextOffset ?? giveUp()) <= offset) index++
      if (index >= first) endBefore(index)
    }
    endBefore(all.length)
    return ranges
  }

  /**
   * Describes the batches after the mark `before`, or from the start of the piece, up to and
   * including the mark `last`.
   */
  #range(from: LogPosition, before: BatchMark | undefined, last: BatchMark): PieceRange {
    const { bytes = 0, transactionsLength = 0 } = before ?? {}
    const transactionAt = this.#firstTransaction?.bytes ?? Infinity
    const isInRange = (to: bigint | number): boolean =>
      to > (before?.nextOffset ?? 0) && to <= last.nextOffset
    return {
      from,
      last: { ...last.at, crc: last.crc },
      nextOffset: BigInt(last.nextOffset),
      startOffset: this.#options.startOffset,
      files: this.#options.filesOf(from.segment, last.at.segment),
      // A gap that a placeholder batch fills belongs to the range with that batch. Any other gap
      // ends at a segment's base offset, and belongs to the range that enters that segment.
      gaps: this.#gaps.filter(({ to, isFilled }) =>
        isFilled === true ? isInRange(to) : to > from.segment && to <= last.at.segment,
      ),
      sizeInBytes: last.bytes - bytes,
      transactions: BigInt64Array.from(
        this.#transactions.slice(transactionsLength, last.transactionsLength),
      ),
      leftOut: this.#leftOut.filter(({ to }) => isInRange(to)),
      hasBatches: this.#hasBatches,
      hasTransaction: transactionAt > bytes && transactionAt <= last.bytes,
    }
  }
}
