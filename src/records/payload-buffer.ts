import { KafkatsError } from '../errors.ts'
import { decompress } from './compression.ts'
import type { RecordBatch } from './record-batch.ts'

/** A larger batch gains nothing from sharing a buffer, because copying its payload costs more than a buffer of its own. */
const MAX_BATCH_BYTES = 8 * 1024

/** The decompressed payloads of small batches, one after the other in a buffer of a fixed size. */
export class PayloadBuffer {
  readonly bytes: Buffer
  length = 0

  constructor(capacity: number) {
    this.bytes = Buffer.allocUnsafeSlow(capacity)
  }

  static suits(batch: RecordBatch): boolean {
    return batch.sizeInBytes <= MAX_BATCH_BYTES
  }

  clear(): void {
    this.length = 0
  }

  /** Returns false if the payload does not fit or does not decompress; `RecordBatch.payload` then says why. */
  add(batch: RecordBatch, maxDecompressedBytes = Infinity): boolean {
    if (!PayloadBuffer.suits(batch)) return false
    const maxBytes = Math.min(maxDecompressedBytes, this.bytes.length - this.length)
    try {
      const payload = decompress(batch.compressionType, batch.compressedPayload(), { maxBytes })
      if (payload.length > maxBytes) return false
      this.bytes.set(payload, this.length)
      this.length += payload.length
      return true
    } catch (error) {
      if (error instanceof KafkatsError) return false
      throw error
    }
  }
}
