import assert from 'node:assert/strict'
import { BatchBuilder } from '../../records/batch-builder.ts'
import { batchAt } from '../../records/batches.ts'
import { RECORD_BATCH_OVERHEAD } from '../../records/layout.ts'
import { RecordBatch } from '../../records/record-batch.ts'
import { rewriteBatch } from '../../records/rewrite.ts'
import type { ConfigProperties } from '../../storage/index.ts'
import { DEFAULT_BATCH_BYTES, grownBatchBytes } from '../append/batch-growth.ts'

/** The topic configs that limit the size of a batch. */
export const SIZE_LIMITS = ['max.message.bytes', 'segment.bytes', 'internal.segment.bytes']

/**
 * The preferred batch size. A request has only one batch of a partition, so small batches limit its
 * speed. Two of these still fit one request.
 */
const LARGE_BATCH_BYTES = 480 * 1024
/**
 * The preferred batch size if a pool of threads compresses the batches. The threads need several
 * batches from each chunk of the input.
 */
const POOLED_BATCH_BYTES = 64 * 1024

/**
 * Returns the size of the largest batch that a topic accepts; Infinity if the configs have no
 * limit.
 */
export function maxBatchBytes(configs: ConfigProperties): number {
  return Math.min(...SIZE_LIMITS.map((name) => Number(configs[name] ?? Infinity)))
}

/** Some records of a batch that was split. */
export interface BatchPart {
  readonly bytes: Buffer
  /** The index of the part's first record in the original batch. */
  readonly start: number
  readonly count: number
}

/** The size to which the batches for a topic of a cluster are filled. All sizes count before compression. */
export class BatchSize {
  #maxBytes: number
  readonly #isFixed: boolean

  private constructor(maxBytes: number, isFixed: boolean) {
    this.#maxBytes = maxBytes
    this.#isFixed = isFixed
  }

  /** Uses the size that the user has given. Batches neither grow beyond it, nor are they split. */
  static fixed(bytes: number): BatchSize {
    return new BatchSize(bytes, true)
  }

  /**
   * Chooses a size within the topic's limits.
   * @param topic.configs empty if they are unknown; a refusal then shows the limit
   * @param topic.partitions the number of partitions that are written to at the same time
   * @param topic.usesPool whether a pool of threads compresses the batches
   */
  static within(topic: {
    readonly configs: ConfigProperties
    readonly partitions: number
    readonly usesPool: boolean
  }): BatchSize {
    const maxBytes = grownBatchBytes({
      wantedBytes: topic.usesPool ? POOLED_BATCH_BYTES : LARGE_BATCH_BYTES,
      acceptedBytes: maxBatchBytes(topic.configs),
      partitions: topic.partitions,
    })
    return new BatchSize(maxBytes, false)
  }

  /**
   * The size to which a batch grows while earlier batches of its partition are unacknowledged. A
   * larger record has its own batch.
   */
  get maxBytes(): number {
    return this.#maxBytes
  }

  /**
   * The size at which a batch is sent if its partition is idle, so that slow input is not delayed
   * by large batches.
   */
  get enoughBytes(): number {
    return this.#isFixed ? this.#maxBytes : Math.min(this.#maxBytes, DEFAULT_BATCH_BYTES)
  }

  /**
   * The size of a batch's initial buffer. It is capped for a fixed size, which may be far more than
   * each partition gets.
   */
  get memoryBytes(): number {
    return this.#isFixed ? Math.min(this.#maxBytes, DEFAULT_BATCH_BYTES) : this.#maxBytes
  }

  /**
   * Splits a batch. Each record keeps its sequence number, so the batches that follow stay valid.
   *
   * Kafka: clients/producer/internals/ProducerBatch.java, split
   *
   * @param wantedBytes the size of the parts; undefined if the leader has refused the batch as too
   * large, which makes later batches smaller too
   * @returns undefined for a fixed size, and for a single record
   */
  split(bytes: Buffer, wantedBytes?: number): BatchPart[] | undefined {
    const batch = batchAt(bytes)
    assert(batch instanceof RecordBatch)
    if (this.#isFixed || batch.count < 2) return undefined
    const size = RECORD_BATCH_OVERHEAD + batch.payload().length
    // A batch that was built under an earlier limit says nothing about the present one.
    if (wantedBytes === undefined && size <= this.#maxBytes) this.#maxBytes = size >> 1
    const { compressionType, producerId, producerEpoch } = batch
    const maxBytes = Math.min(this.#maxBytes, wantedBytes ?? size >> 1)
    const builders: BatchBuilder[] = []
    for (const record of batch.records()) {
      const { timestamp, sequence: baseSequence } = record
      if (builders.at(-1)?.appendWithin(maxBytes, timestamp, record) === true) continue
      const options = { compressionType, producerId, producerEpoch, baseSequence }
      const builder = new BatchBuilder({ ...options, allowsBefore1970: true })
      builder.append(timestamp, record)
      builders.push(builder)
    }
    let end = 0
    return builders.map((builder) => {
      const { count } = builder
      end += count
      return { bytes: builder.build() ?? assert.fail('a part is empty'), start: end - count, count }
    })
  }
}

/**
 * Returns a batch in a codec that makes it fit, or unchanged if it fits or no codec helps. Every client reads gzip, and zstd finds
 * repetitions that are further apart. Random bytes are smallest without a codec.
 */
export function recompressedToFit(bytes: Buffer, maxBytes: number): Buffer {
  if (bytes.length <= maxBytes) return bytes
  const batch = batchAt(bytes)
  assert(batch instanceof RecordBatch)
  for (const type of ['gzip', 'zstd', 'none'] as const) {
    const compressed = rewriteBatch(batch, batch.payload(), type)
    if (compressed.length <= maxBytes) return Buffer.from(compressed)
  }
  return bytes
}
