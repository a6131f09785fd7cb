/**
 * Generates the record batches that the benchmarks append. A workload gives a batch in two ways: a
 * pooled batch is encoded at the time of the call, in reused memory (`--from records`), and a ready
 * batch was encoded beforehand (`--from batches`).
 */
import { InvalidArgumentError } from '../../base/errors.ts'
import { zeroedBuffer } from '../../base/platform/allocation.ts'
import type { Headers } from '../../records/input-table.ts'
import { RECORD_BATCH_OVERHEAD } from '../../records/layout.ts'
import { BatchPool, type BenchCodec } from './batch-pool.ts'
import type { Payload } from './payload.ts'

/**
 * An endless sequence of batches for a benchmark to append. `BenchWorkload` generates them, and
 * operations/bench/replay-workload.ts takes them from a log.
 */
export interface Workload {
  /** The number of records in the next batch. */
  readonly nextCount: number
  /** The size of the payload in the most recently returned batch, before compression. */
  readonly lastPayloadBytes: number
  /**
   * Moves to the batch that contains the record with this index, and returns the record's index
   * within that batch. `seekBatchOf(0)` also restarts the ready batches.
   */
  seekBatchOf(record: number): number
  /**
   * Prepares the records for the next {@link pooledBatch}. A producer would not have to do this
   * work, so the caller leaves it out of the measured time.
   */
  decodeNext?(): unknown
  /**
   * Encodes and compresses the next batch, or only its first `count` records. The result is valid
   * until the next call.
   */
  pooledBatch(timestamp: bigint, count?: number): Buffer
  /** Returns the next batch, which was encoded beforehand. */
  readyBatch(): Buffer
}

export interface WorkloadOptions extends BenchCodec {
  /** The size of each record's value in bytes. */
  readonly recordSize: number
  /**
   * The user's values, which are taken in order in place of generated ones. `recordSize` is then
   * their mean size.
   */
  readonly payload?: Payload | undefined
  readonly recordsPerBatch: number
  /**
   * The number of different keys, which the records get in turn. By default they have no key, as in
   * Kafka's own producer benchmark.
   */
  readonly keys?: number | undefined
  readonly headers?: Headers | undefined
  /** The timestamp of the ready batches, in milliseconds. */
  readonly now: bigint
}

/**
 * A ready batch, with a copy of its original header. An append changes the header in place, so it
 * is restored before each use.
 */
interface Template {
  readonly batch: Buffer
  readonly header: Buffer
  readonly valueBytes: number
}

const MAX_BATCH_BYTES = 256 * 1024 * 1024
/**
 * The generated values, and the ready batches, each take up to this size and number at most
 * `MAX_POOLED`.
 */
const POOL_BYTES = 8 * 1024 * 1024
const MAX_POOLED = 512
/**
 * The most memory for ready batches with keys. They all stay in memory, so they have only as many
 * of the keys as fit in this size.
 */
const MAX_KEYED_BYTES = 128 * 1024 * 1024
/** An estimate of the memory that a ready batch takes besides its records. */
const TEMPLATE_BYTES = 400
const KEY_PREFIX = 'key-'
const DIGIT_ZERO = 0x30
const WORDS =
  'order customer payment shipped pending amount currency EUR USD item quantity address street city country invoice created updated total discount'.split(
    ' ',
  )

/**
 * A workload of generated records, or of the values of a payload file. Generated values are the
 * same words and digits in every run, which the codecs shrink to about a third. The values and the
 * ready batches are taken in turn from a set that does not fit the processor's nearer caches, so
 * that no benchmark measures one hot batch.
 */
export class BenchWorkload implements Workload {
  /** In this workload the payload consists of the values alone, without keys and headers. */
  lastPayloadBytes = 0
  readonly #options: WorkloadOptions
  readonly #values: readonly Buffer[]
  readonly #pool: BatchPool
  readonly #key: Buffer
  #templates: readonly Template[] | undefined
  #next = 0

  /** Throws InvalidArgumentError if a batch would have more than 256 MiB. */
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

  /** Like {@link pooledBatch}, but returns a copy that the caller may keep. */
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

  /**
   * Returns the key with this number, such as `key-007`. Every key is written into the same buffer,
   * so that many keys cost no memory, and is valid until the next call.
   */
  #keyOf(number: number): Buffer {
    const key = this.#key
    for (let at = key.length - 1, rest = number; at >= KEY_PREFIX.length; at--) {
      key[at] = DIGIT_ZERO + (rest % 10)
      rest = Math.floor(rest / 10)
    }
    return key
  }

  /**
   * Returns the next ready batch, after undoing what its previous append has written into its
   * header.
   */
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

/** Returns the number of records after which the values of a workload repeat. */
export function valueCountOf({
  payload,
  recordSize,
}: Pick<WorkloadOptions, 'payload' | 'recordSize'>): number {
  return payload?.values.length ?? poolSize(recordSize)
}

type RecordShape = Pick<WorkloadOptions, 'recordSize' | 'recordsPerBatch' | 'keys' | 'headers'>

/** Returns how many of the different keys occur in the ready batches, whose memory is limited. */
export function readyKeyCountOf(shape: RecordShape): number {
  const { keys = 0, recordsPerBatch } = shape
  const batchBytes = TEMPLATE_BYTES + recordsPerBatch * dataBytesOf(shape)
  return Math.min(keys, Math.ceil(MAX_KEYED_BYTES / batchBytes) * recordsPerBatch)
}

/** Returns the total size of one record's key, value and headers. */
export function dataBytesOf({ recordSize, keys, headers }: RecordShape): number {
  return keyBytesOf(keys) + recordSize + headersSizeOf(headers)
}

/**
 * Returns the size of each key if there are `keys` different ones. All keys are padded to the
 * digits of the last one.
 */
export function keyBytesOf(keys: number | undefined): number {
  return keys === undefined ? 0 : `${KEY_PREFIX}${keys - 1}`.length
}

export function headersSizeOf(headers: Headers = []): number {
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

/**
 * Returns a generator of pseudo-random numbers from 0 up to but excluding 1 (mulberry32). The same
 * seed gives the same numbers.
 */
export function randomNumbers(seed: number): () => number {
  let state = seed
  return () => {
    state = (state + 0x6d2b79f5) | 0
    let mixed = Math.imul(state ^ (state >>> 15), state | 1)
    mixed ^= mixed + Math.imul(mixed ^ (mixed >>> 7), mixed | 61)
    return ((mixed ^ (mixed >>> 14)) >>> 0) / 2 ** 32
  }
}
