import { ifIntact } from '../../base/machine-failure.ts'
import type { OffsetRange } from '../../client/batch-fetcher.ts'
import type { Batch } from '../../records/batch.ts'
import { MAGIC_VALUE_V2 } from '../../records/layout.ts'
import { ChosenOffsets } from '../../sources/read/chosen-offsets.ts'
import type { SourceSelection } from '../../sources/read/record-source.ts'

/**
 * Notices in the passes of a table what a compaction may have taken. A broker does not tell that, so only missing
 * offsets show it. The first pass looks for any gap, and a later one for the offsets that the first has chosen.
 */
export class TableGaps {
  /** An offset of the range had no record. */
  hasGap = false
  /** The first chosen offset that had no record. */
  missed: bigint | undefined
  readonly #chosen: ChosenOffsets | undefined
  /** All offsets below it were checked. */
  #nextOffset: bigint
  readonly #endOffset: bigint | undefined

  constructor({ chosen, startAt = 'earliest' }: SourceSelection, range: OffsetRange) {
    this.#chosen = chosen && new ChosenOffsets(chosen.list)
    // Retention may have moved the start of the range.
    this.#nextOffset = chosen !== undefined && startAt === 'earliest' ? 0n : range.startOffset
    this.#endOffset = range.endOffset
  }

  /** Takes each batch in turn, also the markers and the aborted ones. The last one may come again. */
  see(batch: Batch): void {
    const { lastOffset } = batch
    if (lastOffset < this.#nextOffset) return
    const isFull =
      batch.magic >= MAGIC_VALUE_V2 && BigInt(batch.count ?? 0) > lastOffset - batch.baseOffset
    if (isFull) this.#skipTo(batch.baseOffset)
    else if (this.#chosen === undefined) this.hasGap = true
    else if (this.#chosen.firstFrom(this.#nextOffset) <= lastOffset) {
      // Damage is reported by whoever reads the records.
      ifIntact(() => {
        for (const { offset } of batch.records()) this.#skipTo(offset, offset + 1n)
      })
    }
    if (isFull) this.#nextOffset = lastOffset + 1n
    else this.#skipTo(lastOffset + 1n)
  }

  /** The range has no further batch. */
  end(): void {
    this.#skipTo(this.#endOffset ?? 0n)
  }

  /** No record lies between the last one and an offset. */
  #skipTo(offset: bigint, nextOffset = offset): void {
    const from = this.#nextOffset
    if (nextOffset > from) this.#nextOffset = nextOffset
    if (offset <= from) return
    this.hasGap = true
    const first = this.#chosen?.firstFrom(from) ?? Infinity
    if (first < offset && first < (this.#endOffset ?? Infinity)) this.missed ??= BigInt(first)
  }
}
