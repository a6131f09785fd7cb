import type { Batch } from '../../records/batch.ts'
import { MAGIC_VALUE_V2 } from '../../records/layout.ts'
import { type BatchScanner, beyondSegmentError, damageError } from '../segments/batch-scanner.ts'
import type { LocalLog } from '../segments/local-log.ts'
import type { LogSegment } from '../segments/segment.ts'

/**
 * Refuses the damage in a segment from which records are to be removed. Kafka's cleaner does not check. A rebuilt batch would get a
 * valid checksum over its damage, and a false key or offset would remove other records. Both methods throw CorruptBatchError.
 */
export class RewriteCheck {
  /** The offset after the last batch; the segment's base offset before the first. */
  nextOffset: bigint
  readonly #file: string
  /** Base offset of the next segment. */
  readonly #limit: bigint | undefined

  constructor({ segments }: LocalLog, { baseOffset, logPath }: LogSegment) {
    this.nextOffset = baseOffset
    this.#file = logPath
    this.#limit = segments.higher(baseOffset)?.baseOffset
  }

  /** Takes the next batch, with all its bytes. No checksum covers its base offset, so the order has to confirm that. */
  ensureSound(batch: Batch): void {
    batch.ensureValid()
    const { lastOffset } = batch
    // A compressed message of format 0 or 1 would have to be decompressed for its first offset.
    const baseOffset = batch.magic < MAGIC_VALUE_V2 ? lastOffset : batch.baseOffset
    const limit = this.#limit
    const problem =
      baseOffset < this.nextOffset
        ? `begin below ${this.nextOffset}, the next unused offset`
        : limit !== undefined && (baseOffset >= limit || lastOffset >= limit)
          ? `reach into the next segment, which begins at ${limit}`
          : undefined
    if (problem !== undefined)
      throw damageError(`a batch's offsets ${baseOffset} to ${lastOffset} ${problem}`, batch.place)
    this.nextOffset = lastOffset + 1n
  }

  /** Call it when the scanner finds no further batch. The copy would lack all that follows. */
  ensureEnded({ position, end }: BatchScanner): void {
    if (position < end) throw beyondSegmentError(this.#file, position)
  }
}
