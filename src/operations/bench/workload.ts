import { InvalidArgumentError } from '../../base/errors.ts'
import { zeroedBuffer } from '../../base/platform/allocation.ts'
import type { Headers } from '../../records/input-table.ts'
import { RECORD_BATCH_OVERHEAD } from '../../records/layout.ts'
import { BatchPool, type BenchCodec } from './batch-pool.ts'
import type { Payload } from './payload.ts'

/** The batches that a benchmark appends. */
export interface Workload {
  /** The number of records in the next batch. */
  readonly nextCount: number
  /** The size of the payload in the batch that was returned last, before compression. */
  readonly lastPayloadBytes: number
  /** Goes to the batch that has this record, and returns the record's index in it. After 0, the ready batches begin again too. */
  seekBatchOf(record: number): number
  /** Does the part of the next {@link pooledBatch} that a producer would not have to do. */
  decodeNext?(): unknown
  /** Encodes and compresses the next batch, or its first records. The result is valid until the next call. */
  pooledBatch(timestamp: bigint, count?: number): Buffer
  /** The next batch, which was encoded beforehand. */
  readyBatch(): Buffer
}

export interface WorkloadOptions extends BenchCodec {
  /** Bytes of a record's value. */
  readonly recordSize: number
  /** These values are taken in order, in place of generated ones. `recordSize` is their mean size. */
  readonly payload?: Payload | undefined
  readonly recordsPerBatch: number
  /** So many keys take turns. By default there is none, as with Kafka's own producer benchmark. */
  readonly keys?: number | undefined
  readonly headers?: Headers | undefined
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
/** Ready batches stay in memory, so they have only as many keys as fit in this size. */
const MAX_KEYED_BYTES = 128 * 1024 * 1024
/** An estimate of the memory that a ready batch takes beside its records. */
const TEMPLATE_BYTES = 400
const KEY_PREFIX = 'key-'
const DIGIT_ZERO = 0x30
const WORDS =
  'order customer payment shipped pending amount currency EUR USD item quantity address street city country invoice created updated total discount'.split(
    ' ',
  )

/**
 * The batches of a benchmark. Generated values are always the same words and digits, which the codecs shrink to about a
 * third. They and the ready batches come from a pool that does not fit the processor's nearer caches, so that no run
 * measures one hot batch.
 */
export class BenchWorkload implements Workload {
  /** Only the values count. */
  lastPayloadBytes = 0
  readonly #options: WorkloadOptions
  readonly #values: readonly Buffer[]
  readonly #pool: BatchPool
  readonly #key: Buffer
  #templates: readonly Template[] | undefined
  #next = 0

  /** Throws InvalidArgumentError for a batch of more than 256 MiB. */
  constructor(options: WorkloadOptions) {
    const batchBytes = dataBytesOf(options) * options.recordsPerBatch
    if (batchBytes > MAX_BATCH_BYTES) {
      throw new InvalidArgumentError(
        `a batch of ${options.recordsPerBatch} records of ${dataBytesOf(options)} bytes would have ${batchBytes} bytes, but the benchmark allows at most ${MAX_BATCH_BYTES}`,
        { hint: `make ${options.payload ? '' : '--record-size or '}--records-per-batch smaller` },
      )
    }
    this.#options = options
    this.#pool = new BatchPool(options)
    this.#key = zeroedBuffer(keyBytesOf(options.keys)).fill(KEY_PREFIX)
    const count = poolSize(options.recordSize)
    const random = randomNumbers(42)
    this.#values =
      options.payload?.values ??
      Array.from({ length: count }, () => textOf(options.recordSize, random))
  }

  get nextCount(): number {
    return this.#options.recordsPerBatch
  }

  seekBatchOf(record: number): number {
    const rest = record % this.nextCount
    this.#next = record - rest
    return rest
  }

  /** The next batch, encoded (and compressed) now from the next records. The caller may keep it. */
  encodeBatch(timestamp: bigint): Buffer {
    return Buffer.from(this.pooledBatch(timestamp))
  }

  pooledBatch(timestamp: bigint, count = this.#options.recordsPerBatch): Buffer {
    const { keys, headers } = this.#options
    const values = this.#values
    const builder = this.#pool.begin()
    let valueBytes = 0
    for (let i = 0; i < count; i++) {
      const key = keys === undefined ? null : this.#keyOf(this.#next % keys)
      const value = values[this.#next++ % values.length] ?? null
      builder.append(timestamp, { key, value, headers })
      valueBytes += value?.length ?? 0
    }
    this.lastPayloadBytes = valueBytes
    return this.#pool.finish(builder)
  }

  /** All keys are written into one buffer, so that their number costs no memory. */
  #keyOf(number: number): Buffer {
    const key = this.#key
    for (let at = key.length - 1, rest = number; at >= KEY_PREFIX.length; at--) {
      key[at] = DIGIT_ZERO + (rest % 10)
      rest = Math.floor(rest / 10)
    }
    return key
  }

  /** The next ready batch. Its header is as built: what the last append wrote into it is undone. */
  readyBatch(): Buffer {
    const templates = (this.#templates ??= this.#makeTemplates())
    const template = templates[this.#next++ % templates.length]
    if (template === undefined) throw new InvalidArgumentError('there is no ready batch')
    template.header.copy(template.batch)
    this.lastPayloadBytes = template.valueBytes
    return template.batch
  }

  #makeTemplates(): Template[] {
    const { recordsPerBatch, payload, now } = this.#options
    const records = Math.max(payload?.values.length ?? 0, readyKeyCountOf(this.#options))
    const length = Math.max(
      poolSize(dataBytesOf(this.#options) * recordsPerBatch),
      Math.ceil(records / recordsPerBatch),
    )
    return Array.from({ length }, () => {
      const batch = this.encodeBatch(now)
      const header = Buffer.from(batch.subarray(0, RECORD_BATCH_OVERHEAD))
      return { batch, header, valueBytes: this.lastPayloadBytes }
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

type RecordShape = Pick<WorkloadOptions, 'recordSize' | 'recordsPerBatch' | 'keys' | 'headers'>

/** So many of the keys occur in the ready batches. */
export function readyKeyCountOf(shape: RecordShape): number {
  const { keys = 0, recordsPerBatch } = shape
  const batchBytes = TEMPLATE_BYTES + recordsPerBatch * dataBytesOf(shape)
  return Math.min(keys, Math.ceil(MAX_KEYED_BYTES / batchBytes) * recordsPerBatch)
}

/** The size of a record's key, value and headers. */
export function dataBytesOf({ recordSize, keys, headers }: RecordShape): number {
  return keyBytesOf(keys) + recordSize + headerBytesOf(headers)
}

/** All keys have as many digits as the last one. */
export function keyBytesOf(keys: number | undefined): number {
  return keys === undefined ? 0 : `${KEY_PREFIX}${keys - 1}`.length
}

export function headerBytesOf(headers: Headers = []): number {
  return headers.reduce((sum, { key, value }) => sum + key.length + (value?.length ?? 0), 0)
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
