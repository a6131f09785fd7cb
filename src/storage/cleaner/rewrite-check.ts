import type { Batch } from '../../records/batch.ts'
import { MAGIC_VALUE_V2 } from '../../records/layout.ts'
import { type BatchScanner, beyondSegmentError, damageError } from '../segments/batch-scanner.ts'
import type { LocalLog } from '../segments/local-log.ts'
import type { LogSegment } from '../segments/segment.ts'

/**
 * Checks a segment for damage, batch by batch, while compaction or an erasure reads it to remove
 * records. Both methods throw CorruptBatchError.
 *
 * Kafka's cleaner makes no such check. Without it, a rebuilt batch would get a valid checksum over
 * its damage, and a damaged key or offset would remove other records.
 */
export class RewriteCheck {
  /** The offset after the last checked batch, or the segment's base offset before the first. */
  nextOffset: bigint
  readonly #file: string
  /** The base offset of the next segment, or undefined for the last segment. */
  readonly #limit: bigint | undefined

  constructor({ segments }: LocalLog, { baseOffset, logPath }: LogSegment) {
    this.nextOffset = baseOffset
    this.#file = logPath
    this.#limit = segments.higher(baseOffset)?.baseOffset
  }

  /**
   * Checks the next batch, which must have all its bytes. No checksum covers its base offset, so
   * that is checked against the previous batch and the next segment.
   */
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

  /**
   * Checks that no bytes are left once the scanner finds no further batch. The rewritten segment
   * would lack them.
   */
  ensureEnded({ position, end }: BatchScanner): void {
    if (position < end) throw beyondSegmentError(this.#file, position)
  }
}
