import { InvalidArgumentError } from '../../base/errors.ts'
import { unpooledBuffer } from '../../base/platform/allocation.ts'
import { BatchBuilder } from '../../records/batch-builder.ts'
import type { CompressionType } from '../../records/compression.ts'

/** The codec with which a benchmark compresses its batches, and its level if one was given. */
export interface BenchCodec {
  readonly compression: CompressionType
  readonly compressionLevel?: number | undefined
}

/**
 * Builds a benchmark's batches one after the other in the same memory, as a producer does with its
 * buffer pool.
 */
export class BatchPool {
  readonly #codec: BenchCodec
  #memory = Buffer.alloc(0)

  constructor(codec: BenchCodec) {
    this.#codec = codec
  }

  /** Begins the next batch. That invalidates the previous one, whose memory is reused. */
  begin(): BatchBuilder {
    const { compression: compressionType, compressionLevel } = this.#codec
    return new BatchBuilder({ compressionType, compressionLevel, memory: this.#memory })
  }

  /**
   * Returns the encoded batch. If it did not fit into the shared memory, that is enlarged for the
   * next one.
   */
  finish(builder: BatchBuilder): Buffer {
    if (builder.uncompressedSize > this.#memory.length)
      this.#memory = unpooledBuffer(2 * builder.uncompressedSize)
    const batch = builder.build()
    if (batch === undefined) throw new InvalidArgumentError('a batch needs at least one record')
    return batch
  }
}
