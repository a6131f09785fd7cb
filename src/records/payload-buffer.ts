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

/** A larger batch gains nothing from sharing a buffer, because copying its payload costs more than a buffer of its own. */
const MAX_BATCH_BYTES = 8 * 1024

/** The decompressed payloads of small batches, one after the other in a buffer of a fixed size. */
export class PayloadBuffer {
  readonly bytes: Buffer
  length = 0
  readonly #words: DataView
  /** Most batches lie in the same buffer as the one before, so its DataView is kept. */
  #source: { readonly bytes: Buffer; readonly words: DataView } | undefined

  constructor(capacity: number) {
    this.bytes = unpooledBuffer(capacity)
    this.#words = asDataView(this.bytes)
  }

  static suits(batch: RecordBatch): boolean {
    return batch.sizeInBytes <= MAX_BATCH_BYTES
  }

  clear(): void {
    this.length = 0
  }

  /** Returns false if the payload does not fit or does not decompress; `RecordBatch.payload` then says why. */
  add(batch: RecordBatch, maxDecompressedBytes = Infinity, usesPool = false): boolean {
    if (!PayloadBuffer.suits(batch)) return false
    const maxBytes = Math.min(maxDecompressedBytes, this.bytes.length - this.length)
    try {
      const type = batch.compressionType
      const ready = usesPool ? codecPool.recordsOf(batch, 'none', maxDecompressedBytes) : undefined
      if (ready !== undefined) {
        if (ready.length <= maxBytes) this.length = copyShared(ready, this.bytes, this.length)
        return ready.length <= maxBytes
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
