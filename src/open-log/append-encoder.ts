import { bufferIn } from '../base/bytes/views.ts'
import { BatchBuilder } from '../records/batch-builder.ts'
import type { CompressionType } from '../records/compression.ts'
import { compressionLevel, type LogConfig } from '../storage/index.ts'
import { inputOf, timeArgument } from './arguments.ts'
import type { RecordToAppend } from './record-log.ts'

const MEMORY_BYTES = 1024 * 1024
/** When less than this is left of the shared buffer, the next batch gets a new buffer. */
const LEAST_ROOM_BYTES = 16 * 1024

/** The batches of one `append` call. */
export interface EncodedAppend {
  readonly batches: readonly Buffer[]
  /**
   * Whether the log may skip validating the records, because they all have the current time and the
   * topic needs no keys.
   */
  readonly trustsRecords: boolean
}

/**
 * Encodes the records of each `append` call of `openLog` as batches. The batches lie one after the
 * other in a shared buffer, because an allocation costs more than encoding a small batch.
 */
export class AppendEncoder {
  readonly #compressionType: CompressionType
  readonly #compressionLevel: number | undefined
  readonly #maxBatchBytes: number
  readonly #needsKeys: boolean
  #memory = new ArrayBuffer(MEMORY_BYTES)
  #usedBytes = 0
  /**
   * The current time as a number and as a bigint, so that the calls of one millisecond share the
   * bigint.
   */
  #time = { ms: 0, now: 0n }

  constructor(config: LogConfig, compression: CompressionType) {
    const { compressionType } = config
    this.#compressionType = compressionType === 'producer' ? compression : compressionType
    this.#compressionLevel = compressionLevel(config, this.#compressionType)
    this.#needsKeys = config.compact
    this.#maxBatchBytes = Math.min(config.maxMessageBytes, config.segmentBytes)
  }

  /**
   * Encodes records into as few batches as the size limit allows. Throws InvalidArgumentError for
   * an invalid record. A record that is too large gets a batch of its own, which the log then
   * refuses.
   */
  encode(records: readonly RecordToAppend[]): EncodedAppend {
    const ms = Date.now()
    if (ms !== this.#time.ms) this.#time = { ms, now: BigInt(ms) }
    const { now } = this.#time
    const batches: Buffer[] = []
    let trustsRecords = !this.#needsKeys
    for (let start = 0, maxBytes = this.#maxBatchBytes; start < records.length;) {
      const builder = this.#newBuilder()
      for (let at = start; at < records.length; at++) {
        const record = records[at] as RecordToAppend
        const input = inputOf(record)
        const { timestamp } = record
        if (timestamp !== undefined) trustsRecords = false
        const time =
          timestamp === undefined ? now : timeArgument(timestamp, 'the timestamp of a record')
        if (!builder.appendWithin(maxBytes, time, input)) break
      }
      const batch = builder.build() as Buffer
      const excess = batch.length - this.#maxBatchBytes
      // A codec makes incompressible bytes a little longer, so the batch is built again with fewer
      // records.
      if (excess > 0 && builder.count > 1) {
        maxBytes = builder.uncompressedSize - excess
        continue
      }
      if (this.#compressionType === 'none') this.#usedBytes += batch.length
      // Most calls have one batch. The literal saves the spare room that `push` would allocate.
      if (builder.count === records.length) return { batches: [batch], trustsRecords }
      batches.push(batch)
      start += builder.count
    }
    return { batches, trustsRecords }
  }

  /**
   * Lets the next batches overwrite all earlier ones. Call it only when those have been written.
   */
  reuseMemory(): void {
    this.#usedBytes = 0
  }

  #newBuilder(): BatchBuilder {
    if (MEMORY_BYTES - this.#usedBytes < LEAST_ROOM_BYTES) {
      this.#memory = new ArrayBuffer(MEMORY_BYTES)
      this.#usedBytes = 0
    }
    return new BatchBuilder({
      compressionType: this.#compressionType,
      compressionLevel: this.#compressionLevel,
      allowsBefore1970: true,
      memory: bufferIn(this.#memory, this.#usedBytes, MEMORY_BYTES - this.#usedBytes),
    })
  }
}
