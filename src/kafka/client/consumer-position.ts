import { CorruptBatchError } from '../../base/errors.ts'
import type { Batch } from '../../records/batch.ts'
import { MAGIC_VALUE_V2 } from '../../records/layout.ts'

export interface CheckedBatch {
  readonly batch: Batch
  /**
   * The error if the batch's offsets, which no checksum covers, cannot be right. Otherwise
   * undefined.
   */
  readonly error: CorruptBatchError | undefined
}

const DAMAGE_HINT = '"kafkats verify" on the directory of the partition shows what is damaged'

/**
 * The offset at which a consumer's next fetch of a partition starts, and the leader epochs of the
 * batches that it has read. The class checks the offsets of each fetched batch, and a batch with
 * impossible offsets does not move the position.
 */
export class ConsumerPosition {
  readonly #name: string
  /** The smallest offset that the next batch can end with. */
  #nextOffset: bigint
  /**
   * Whether no batch has been accepted since the start or the last seek. Only the first batch may
   * begin before the requested offset.
   */
  #isFirst = true
  /**
   * The leader epochs of the batches that were read, each with the position at which it began, in
   * offset order.
   */
  #epochs: { readonly epoch: number; readonly startOffset: bigint }[] = []
  #lastEpoch: number | undefined

  constructor(name: string, offset: bigint) {
    this.#name = name
    this.#nextOffset = offset
  }

  get offset(): bigint {
    return this.#nextOffset
  }

  /** The leader epoch of the record before {@link offset}, if it is known. */
  get lastEpoch(): number | undefined {
    return this.#lastEpoch
  }

  /**
   * Checks the batches of a response, moves past the valid ones, and returns the checked batches.
   * Stops once the position has reached `endOffset`.
   */
  advance(batches: readonly Batch[], highWatermark: bigint, endOffset?: bigint): CheckedBatch[] {
    const checked: CheckedBatch[] = []
    let hasValid = false
    for (const [index, batch] of batches.entries()) {
      if (endOffset !== undefined && this.#nextOffset >= endOffset) break
      // A broker that locates the fetch by a corrupt offset that is too high returns earlier
      // batches, which are skipped.
      if (!hasValid && this.#isBefore(batch)) continue
      const following = batches[index + 1]
      const error = this.#offsetProblem(batch, following, highWatermark)
      if (error === undefined) {
        if (hasValid && following === undefined && this.#isInDoubt(batch, highWatermark)) break
        hasValid = true
        this.#movePast(batch)
      }
      checked.push({ batch, error })
    }
    return checked
  }

  /** Moves back to the end of what a new leader has in common with the records that were read (KIP-320). */
  diverge({ epoch, endOffset }: { readonly epoch: number; readonly endOffset: bigint }): void {
    const ownEnd = this.#epochs.find((each) => each.epoch > epoch)?.startOffset ?? this.#nextOffset
    this.seek(endOffset < ownEnd ? endOffset : ownEnd)
    this.#lastEpoch = this.#epochs.at(-1)?.epoch ?? epoch
  }

  seek(offset: bigint): void {
    this.#epochs = this.#epochs.filter(({ startOffset }) => startOffset < offset)
    this.#nextOffset = offset
    this.#lastEpoch = undefined
    this.#isFirst = true
  }

  /**
   * Returns the error for a response that did not move the position. Another fetch of the same
   * offset would return the same bytes.
   */
  noProgressError(): CorruptBatchError {
    return new CorruptBatchError(
      `the broker returns no valid batch of ${this.#name} that continues at offset ${this.#nextOffset}`,
      { offset: this.#nextOffset, hint: DAMAGE_HINT },
    )
  }

  #movePast({ lastOffset, partitionLeaderEpoch: epoch }: Batch): void {
    if (epoch !== this.#lastEpoch) this.#epochs.push({ epoch, startOffset: this.#nextOffset })
    this.#lastEpoch = epoch
    this.#nextOffset = lastOffset + 1n
    this.#isFirst = false
  }

  /**
   * Whether the last batch of a response may follow a gap in the offsets, and is not the last batch
   * of the log. Only the next batch shows whether the gap is real, so the two must be fetched again
   * together.
   */
  #isInDoubt(batch: Batch, highWatermark: bigint): boolean {
    const hasNoGap = batch.magic >= MAGIC_VALUE_V2 && batch.baseOffset === this.#nextOffset
    return !hasNoGap && batch.lastOffset + 1n < highWatermark
  }

  #isBefore(batch: Batch): boolean {
    return batch.lastOffset < this.#nextOffset
  }

  #offsetProblem(
    batch: Batch,
    following: Batch | undefined,
    highWatermark: bigint,
  ): CorruptBatchError | undefined {
    const { lastOffset } = batch
    // The batch must not overlap what was read, must end below the high watermark unless it
    // continues without a gap, and must not be contradicted by the batch after it.
    const isPossible =
      this.#canBeNext(batch) &&
      (lastOffset < highWatermark || this.#isIntactWithoutGap(batch)) &&
      (following === undefined || !this.#isRefutedBy(batch, following))
    if (isPossible) return undefined
    return new CorruptBatchError(
      `a batch of ${this.#name} ends at offset ${lastOffset}, but it must end at or after offset ${this.#nextOffset} and below the high watermark ${highWatermark}`,
      { offset: this.#nextOffset, hint: DAMAGE_HINT },
    )
  }

  /**
   * Whether the offsets of a batch are proven without the high watermark. Kafka notes that offset before it reads the log, so a
   * response can hold batches that were appended in between.
   *
   * Kafka: `readRecords` in core/cluster/Partition.scala
   */
  #isIntactWithoutGap(batch: Batch): boolean {
    return batch.isValid() && batch.baseOffset === this.#nextOffset
  }

  /**
   * Whether the following batch shows that the offsets of `batch` are wrong. If the two conflict,
   * the first is the wrong one if it leaves a gap that the second would fill.
   */
  #isRefutedBy(batch: Batch, following: Batch): boolean {
    const { lastOffset } = batch
    const isV2 = batch.magic >= MAGIC_VALUE_V2 && following.magic >= MAGIC_VALUE_V2
    const isOverlap = isV2 && following.baseOffset <= lastOffset
    if (!isOverlap && following.lastOffset > lastOffset) return false
    return this.#canBeNext(following) && !(isV2 && batch.baseOffset <= this.#nextOffset)
  }

  /** Whether the batch can be the next one: gaps are possible, overlaps are not. */
  #canBeNext(batch: Batch): boolean {
    if (this.#isBefore(batch)) return false
    return this.#isFirst || batch.magic < MAGIC_VALUE_V2 || batch.baseOffset >= this.#nextOffset
  }
}
