import { InvalidArgumentError } from '../../base/errors.ts'
import { unpooledBuffer } from '../../base/platform/allocation.ts'
import { BatchBuilder } from '../../records/batch-builder.ts'
import type { CompressionType } from '../../records/compression.ts'

export interface BenchCodec {
  readonly compression: CompressionType
  readonly compressionLevel?: number | undefined
}

/** Builds one batch after the other in the same memory, as a producer does with its buffer pool. */
export class BatchPool {
  readonly #codec: BenchCodec
  #memory = Buffer.alloc(0)

  constructor(codec: BenchCodec) {
    this.#codec = codec
  }

  /** From here on, the batch before is no longer valid. */
  begin(): BatchBuilder {
    const { compression: compressionType, compressionLevel } = this.#codec
    return new BatchBuilder({ compressionType, compressionLevel, memory: this.#memory })
  }

  finish(builder: BatchBuilder): Buffer {
    if (builder.uncompressedSize > this.#memory.length)
      this.#memory = unpooledBuffer(2 * builder.uncompressedSize)
    const batch = builder.build()
    if (batch === undefined) throw new InvalidArgumentError('a batch needs at least one record')
    return batch
  }
}
