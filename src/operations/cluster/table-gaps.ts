import { ifIntact } from '../../base/machine-failure.ts'
import type { FetchRange } from '../../kafka/client/batch-fetcher.ts'
import type { Batch } from '../../records/batch.ts'
import { MAGIC_VALUE_V2 } from '../../records/layout.ts'
import { ChosenOffsets } from '../../read/selection/chosen-offsets.ts'
import type { SourceSelection } from '../../read/partition-source.ts'

/**
 * Detects records that compaction may have removed while a table, the latest record of each key, is
 * read from a running cluster. A broker does not report that, so only missing offsets show it. The
 * first pass of such a read chooses the offsets of the latest records, and looks for any gap. A
 * later pass fetches the chosen offsets, and looks for those that have gone.
 */
export class TableGaps {
  /** Whether an offset of the range had no record. */
  hasGap = false
  /** The first chosen offset that had no record. */
  missed: bigint | undefined
  readonly #chosen: ChosenOffsets | undefined
  /** The first offset that has not been checked. */
  #nextOffset: bigint
  readonly #endOffset: bigint | undefined

  constructor({ chosen, startAt = 'earliest' }: SourceSelection, range: FetchRange) {
    this.#chosen = chosen && new ChosenOffsets(chosen.list)
    // Retention may have moved the start of the range.
    this.#nextOffset = chosen !== undefined && startAt === 'earliest' ? 0n : range.startOffset
    this.#endOffset = range.endOffset
  }

  /**
   * Checks the next batch. Call it for every batch in order, including control batches and aborted
   * ones. The last batch may be passed again.
   */
  see(batch: Batch): void {
    const { lastOffset } = batch
    if (lastOffset < this.#nextOffset) return
    // A full batch has a record at each of its offsets, so only the gap before it matters. Any
    // other batch is decoded only if it may hold a chosen offset.
    const isFull =
      batch.magic >= MAGIC_VALUE_V2 && BigInt(batch.count ?? 0) > lastOffset - batch.baseOffset
    if (isFull) this.#skipTo(batch.baseOffset)
    else if (this.#chosen === undefined) this.hasGap = true
    else if (this.#chosen.firstFrom(this.#nextOffset) <= lastOffset) {
      // Damage is ignored here, because the caller reports it when it reads the records.
      ifIntact(() => {
        for (const { offset } of batch.records()) this.#skipTo(offset, offset + 1n)
      })
    }
    if (isFull) this.#nextOffset = lastOffset + 1n
    else this.#skipTo(lastOffset + 1n)
  }

  /** Checks the offsets between the last batch and the end of the range. */
  end(): void {
    this.#skipTo(this.#endOffset ?? 0n)
  }

  /**
   * Records that no record lies between the last checked one and `offset`, and continues at
   * `nextOffset`.
   */
  #skipTo(offset: bigint, nextOffset = offset): void {
    const from = this.#nextOffset
    if (nextOffset > from) this.#nextOffset = nextOffset
    if (offset <= from) return
    this.hasGap = true
    const first = this.#chosen?.firstFrom(from) ?? Infinity
    if (first < offset && first < (this.#endOffset ?? Infinity)) this.missed ??= BigInt(first)
  }
}
