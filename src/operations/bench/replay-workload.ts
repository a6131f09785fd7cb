import { compress } from '../../records/compression.ts'
import { OFFSET_POSITION, RECORD_BATCH_OVERHEAD } from '../../records/layout.ts'
import { RecordBatch } from '../../records/record-batch.ts'
import type { LogRecord } from '../../records/record.ts'
import { BatchList } from './batch-list.ts'
import { BatchPool, type BenchCodec } from './batch-pool.ts'
import type { LogSample } from './log-sample.ts'
import type { BenchWatch } from './result.ts'
import type { Workload } from './workload.ts'

/**
 * The workload of `bench write LOG`, which gives the batches of a log's sample
 * (operations/bench/log-sample.ts) in order, and then starts over. `Workload` in
 * operations/bench/workload.ts describes the methods. The payload of a batch is its encoded records
 * before compression.
 */
export class ReplayWorkload implements Workload {
  lastPayloadBytes = 0
  readonly #sample: LogSample
  readonly #codec: BenchCodec
  readonly #pool: BatchPool
  readonly #ready = new BatchList()
  #storedBytes: number | undefined
  /** The index of the next batch in the sample. */
  #next = 0
  #decoded: readonly LogRecord[] | undefined

  constructor(sample: LogSample, codec: BenchCodec) {
    this.#sample = sample
    this.#codec = codec
    this.#pool = new BatchPool(codec)
  }

  /**
   * Returns the size that the sample would have with this workload's codec. As in `kafkats copy`,
   * each batch keeps its encoded records, and only their compression changes.
   */
  async storedBytes(watch: BenchWatch): Promise<number> {
    if (this.#storedBytes !== undefined) return this.#storedBytes
    const { compression, compressionLevel: level } = this.#codec
    let bytes = this.#sample.fixedBytes
    await this.#eachBatch(`Compressing with ${compression}`, watch, (batch) => {
      const records = compress(compression, batch.subarray(RECORD_BATCH_OVERHEAD), { level })
      bytes += RECORD_BATCH_OVERHEAD + records.length
    })
    return (this.#storedBytes = bytes)
  }

  /** Encodes and compresses all batches in advance. Call it before {@link readyBatch}. */
  async makeReadyBatches(watch: BenchWatch): Promise<void> {
    if (this.#ready.length > 0) return
    const now = BigInt(Date.now())
    this.seekBatchOf(0)
    await this.#eachBatch('Preparing', watch, () => this.#ready.push(this.pooledBatch(now)))
  }

  async #eachBatch(text: string, watch: BenchWatch, visit: (batch: Buffer) => void): Promise<void> {
    const { batches } = this.#sample
    const progress = await watch.start(text, batches.sizeInBytes)
    let doneBytes = 0
    try {
      for (const batch of batches) {
        visit(batch)
        progress.update((doneBytes += batch.length))
        await watch.yieldToEventLoop()
      }
    } finally {
      progress.stop()
    }
  }

  get nextCount(): number {
    return this.#sample.counts[this.#next] ?? 0
  }

  seekBatchOf(record: number): number {
    let rest = record % this.#sample.recordCount
    for (this.#next = 0; rest >= this.nextCount; this.#next++) rest -= this.nextCount
    this.#decoded = undefined
    return rest
  }

  decodeNext(): readonly LogRecord[] {
    return (this.#decoded ??= [...new RecordBatch(this.#sample.batches.at(this.#next)).records()])
  }

  /**
   * Encodes the next batch, or its first `count` records. The timestamps keep their distances, but
   * are shifted so that the latest is `timestamp`. Otherwise their age could make the log roll a
   * segment.
   */
  pooledBatch(timestamp: bigint, count = this.nextCount): Buffer {
    const records = this.decodeNext()
    let latest = -1n
    for (const record of records) if (record.timestamp > latest) latest = record.timestamp
    const shift = timestamp - latest
    const builder = this.#pool.begin()
    for (const record of records) {
      if (builder.count === count) break
      const shifted = record.timestamp + shift
      builder.append(shifted < 0n ? 0n : shifted, record)
    }
    this.#advance(builder.uncompressedSize)
    return this.#pool.finish(builder)
  }

  readyBatch(): Buffer {
    const batch = this.#ready.at(this.#next)
    // Reset the base offset, which the previous append of this buffer has overwritten.
    batch.writeBigInt64BE(0n, OFFSET_POSITION)
    this.#advance(this.#sample.batches.at(this.#next).length)
    return batch
  }

  #advance(uncompressedSize: number): void {
    this.lastPayloadBytes = uncompressedSize - RECORD_BATCH_OVERHEAD
    this.#next = (this.#next + 1) % this.#sample.counts.length
    this.#decoded = undefined
  }
}
