import type { CompressionType } from '../../records/compression.ts'
import { RECORD_BATCH_OVERHEAD } from '../../records/layout.ts'
import { sizeOfRecord, sizeOfRecordBody } from '../../records/record.ts'
import { compressedLimit } from '../append/batch-growth.ts'
import type { SourceBatch } from '../copy/source-batch.ts'

/**
 * The extremes of the records that a restore sends to a topic, which decide the configs that the
 * topic needs in order to accept them unchanged.
 */
export class TopicNeeds {
  /** The size of the largest batch that must be accepted. */
  batchBytes = 0
  /** The bytes of the records in the largest partition. */
  partitionBytes = 0
  /**
   * The most that a batch's largest timestamp lies in the past. `aheadMs` is the most that one lies
   * in the future.
   */
  ageMs = -Infinity
  aheadMs = -Infinity
  hasNullKeys = false
  readonly codecs = new Set<CompressionType>()
  readonly #nowMs: number

  constructor(nowMs: number) {
    this.#nowMs = nowMs
  }

  /** Adds a batch. It decodes every record, and so throws for a damaged one. */
  add({ batch, count, whole, records }: SourceBatch): void {
    const { compressionType, maxTimestamp } = batch
    this.codecs.add(compressionType)
    if (count > 0 && maxTimestamp >= 0n) {
      const ageMs = this.#nowMs - Number(maxTimestamp)
      this.ageMs = Math.max(this.ageMs, ageMs)
      this.aheadMs = Math.max(this.aheadMs, -ageMs)
    }
    if (whole !== undefined) {
      for (const cursor = whole.cursor(); cursor.next();) this.hasNullKeys ||= cursor.keyLength < 0
      this.batchBytes = Math.max(this.batchBytes, whole.sizeInBytes)
      return
    }
    for (const record of records()) {
      this.hasNullKeys ||= record.key === null
      const alone = RECORD_BATCH_OVERHEAD + sizeOfRecord(sizeOfRecordBody(0, 0, record))
      const bytes = compressionType === 'none' ? alone : compressedLimit(alone)
      this.batchBytes = Math.max(this.batchBytes, bytes)
    }
  }
}
