import { asDataView } from '../base/bytes/views.ts'
import { KafkatsError } from '../base/errors.ts'
import { unpooledBuffer } from '../base/platform/allocation.ts'
import { decompress } from './compression.ts'
import { RECORD_BATCH_OVERHEAD } from './layout.ts'
import { readSmallLz4 } from './lz4-frame.ts'
import type { RecordBatch } from './record-batch.ts'
import { readSmallZstd } from './zstd.ts'
import { codecPool } from './codec-pool.ts'
import { copyShared } from './codec-tasks.ts'

/**
 * The size of the largest batch that is accepted. A larger batch gains nothing from sharing a
 * buffer, because copying its payload costs more than a buffer of its own.
 */
const MAX_BATCH_BYTES = 8 * 1024

/**
 * A buffer of a fixed size that collects the decompressed records (the payloads) of several small
 * batches, one after the other. A reader can then decode them together, without a buffer for each
 * batch.
 */
export class PayloadBuffer {
  readonly bytes: Buffer
  length = 0
  readonly #words: DataView
  /**
   * The buffer that held the last lz4 batch, and its DataView. It is cached because most batches
   * are in the same buffer as the one before.
   */
  #source: { readonly bytes: Buffer; readonly words: DataView } | undefined

  constructor(capacity: number) {
    this.bytes = unpooledBuffer(capacity)
    this.#words = asDataView(this.bytes)
  }

  /** Whether a batch is small enough to be added. */
  static accepts(batch: RecordBatch): boolean {
    return batch.sizeInBytes <= MAX_BATCH_BYTES
  }

  clear(): void {
    this.length = 0
  }

  /**
   * Decompresses the payload of `batch` to the end of the buffer. Returns false if the batch is too
   * large, or the payload does not fit or does not decompress. The caller then uses
   * `RecordBatch.payload`, which reports any error.
   * @param usesPool whether to ask the codec pool (records/codec-pool.ts) for a payload that a
   * worker has decompressed already
   */
  add(batch: RecordBatch, maxDecompressedBytes = Infinity, usesPool = false): boolean {
    if (!PayloadBuffer.accepts(batch)) return false
    const maxBytes = Math.min(maxDecompressedBytes, this.bytes.length - this.length)
    try {
      const type = batch.compressionType
      const pooledPayload = usesPool
        ? codecPool.recordsOf(batch, 'none', maxDecompressedBytes)
        : undefined
      if (pooledPayload !== undefined) {
        if (pooledPayload.length <= maxBytes)
          this.length = copyShared(pooledPayload, this.bytes, this.length)
        return pooledPayload.length <= maxBytes
      }
      if (type === 'lz4' && this.#addLz4(batch, maxBytes)) return true
      const stored = batch.compressedPayload()
      const payload =
        (type === 'zstd' ? readSmallZstd(stored) : undefined) ??
        decompress(type, stored, { maxBytes })
      if (payload.length > maxBytes) return false
      this.bytes.set(payload, this.length)
      this.length += payload.length
      return true
    } catch (error) {
      if (error instanceof KafkatsError) return false
      throw error
    }
  }

  #addLz4({ source, start, end }: RecordBatch, maxBytes: number): boolean {
    if (this.#source?.bytes !== source) this.#source = { bytes: source, words: asDataView(source) }
    const length = readSmallLz4(
      { words: this.#source.words, start: start + RECORD_BATCH_OVERHEAD, end },
      { words: this.#words, start: this.length, end: this.length + maxBytes },
    )
    if (length >= 0) this.length = length
    return length >= 0
  }
}
