import { InvalidArgumentError } from '../../base/errors.ts'
import { BatchBuilder } from '../../records/batch-builder.ts'
import type { CompressionType } from '../../records/compression.ts'
import { RECORD_BATCH_OVERHEAD } from '../../records/layout.ts'
import type { Payload } from './payload.ts'

export interface WorkloadOptions {
  /** Bytes of a record's value; it has no key, as with Kafka's own producer benchmark. */
  readonly recordSize: number
  /** These values are taken in order, in place of generated ones. `recordSize` is their mean size. */
  readonly payload?: Payload | undefined
  readonly recordsPerBatch: number
  readonly compression: CompressionType
  readonly compressionLevel?: number | undefined
  /** Timestamp of the ready batches, in milliseconds. */
  readonly now: bigint
}

interface Template {
  readonly batch: Buffer
  readonly header: Buffer
  readonly valueBytes: number
}

const MAX_BATCH_BYTES = 256 * 1024 * 1024
const POOL_BYTES = 8 * 1024 * 1024
const MAX_POOLED = 512
const WORDS =
  'order customer payment shipped pending amount currency EUR USD item quantity address street city country invoice created updated total discount'.split(
    ' ',
  )

/**
 * The batches of a benchmark. Generated values are always the same words and digits, which the codecs shrink to about a
 * third. They and the ready batches come from a pool that does not fit the processor's nearer caches, so that no run
 * measures one hot batch.
 */
export class BenchWorkload {
  /** The size of the values in the batch that was returned last. */
  lastValueBytes = 0
  readonly #options: WorkloadOptions
  readonly #values: readonly Buffer[]
  #templates: readonly Template[] | undefined
  #memory = Buffer.alloc(0)
  #next = 0

  /** Throws InvalidArgumentError for a batch of more than 256 MiB. */
  constructor(options: WorkloadOptions) {
    const batchBytes = options.recordSize * options.recordsPerBatch
    if (batchBytes > MAX_BATCH_BYTES) {
      throw new InvalidArgumentError(
        `a batch of ${options.recordsPerBatch} records of ${options.recordSize} bytes would have ${batchBytes} bytes, but the benchmark allows at most ${MAX_BATCH_BYTES}`,
        { hint: `make ${options.payload ? '' : '--record-size or '}--records-per-batch smaller` },
      )
    }
    this.#options = options
    const count = poolSize(options.recordSize)
    const random = randomNumbers(42)
    this.#values =
      options.payload?.values ??
      Array.from({ length: count }, () => textOf(options.recordSize, random))
  }

  /** Makes the next encoded batch begin with this record. After 0, the ready batches begin again too. */
  seek(record: number): void {
    this.#next = record
  }

  /** The next batch, encoded (and compressed) now from the next records. The caller may keep it. */
  encodeBatch(timestamp: bigint, count = this.#options.recordsPerBatch): Buffer {
    return Buffer.from(this.pooledBatch(timestamp, count))
  }

  /** {@link encodeBatch} in memory that the next batch uses again, as with a producer's buffer pool. */
  pooledBatch(timestamp: bigint, count = this.#options.recordsPerBatch): Buffer {
    const { compression, compressionLevel } = this.#options
    const values = this.#values
    const memory = this.#memory
    const builder = new BatchBuilder({ compressionType: compression, compressionLevel, memory })
    let valueBytes = 0
    for (let i = 0; i < count; i++) {
      const value = values[this.#next++ % values.length] ?? null
      builder.append(timestamp, { key: null, value })
      valueBytes += value?.length ?? 0
    }
    this.lastValueBytes = valueBytes
    if (builder.uncompressedSize > memory.length)
      this.#memory = Buffer.allocUnsafeSlow(2 * builder.uncompressedSize)
    const batch = builder.build()
    if (batch === undefined) throw new InvalidArgumentError('a batch needs at least one record')
    return batch
  }

  /** The next ready batch. Its header is as built: what the last append wrote into it is undone. */
  readyBatch(): Buffer {
    const templates = (this.#templates ??= this.#makeTemplates())
    const template = templates[this.#next++ % templates.length]
    if (template === undefined) throw new InvalidArgumentError('there is no ready batch')
    template.header.copy(template.batch)
    this.lastValueBytes = template.valueBytes
    return template.batch
  }

  #makeTemplates(): Template[] {
    const { recordSize, recordsPerBatch, payload, now } = this.#options
    const payloadBatches = Math.ceil((payload?.values.length ?? 0) / recordsPerBatch)
    const length = Math.max(poolSize(recordSize * recordsPerBatch), payloadBatches)
    return Array.from({ length }, () => {
      const batch = this.encodeBatch(now)
      const header = Buffer.from(batch.subarray(0, RECORD_BATCH_OVERHEAD))
      return { batch, header, valueBytes: this.lastValueBytes }
    })
  }
}

/** After so many records, the values of a workload repeat. */
export function valueCountOf({
  payload,
  recordSize,
}: Pick<WorkloadOptions, 'payload' | 'recordSize'>): number {
  return payload?.values.length ?? poolSize(recordSize)
}

function poolSize(bytesEach: number): number {
  return Math.min(MAX_POOLED, Math.max(1, Math.floor(POOL_BYTES / Math.max(1, bytesEach))))
}

function textOf(bytes: number, random: () => number): Buffer {
  const value = Buffer.allocUnsafe(bytes)
  let at = 0
  while (at < bytes) {
    const word = WORDS[Math.floor(random() * WORDS.length)] ?? ''
    at += value.write(`${word}=${Math.floor(random() * 1e6)} `, at, 'latin1')
  }
  return value
}

/** Numbers from 0 up to but excluding 1, the same for the same seed (mulberry32). */
export function randomNumbers(seed: number): () => number {
  let state = seed
  return () => {
    state = (state + 0x6d2b79f5) | 0
    let mixed = Math.imul(state ^ (state >>> 15), state | 1)
    mixed ^= mixed + Math.imul(mixed ^ (mixed >>> 7), mixed | 61)
    return ((mixed ^ (mixed >>> 14)) >>> 0) / 2 ** 32
  }
}
