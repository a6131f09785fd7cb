import { bufferIn } from '../../base/bytes/views.ts'
import { BatchBuilder } from '../../records/batch-builder.ts'
import type { CompressionType } from '../../records/compression.ts'
import { compressionLevel, type LogConfig } from '../../storage/index.ts'
import { inputOf, timeOf } from './arguments.ts'
import type { RecordToAppend } from './record-log.ts'

const MEMORY_BYTES = 1024 * 1024
/** With less room than this, the next batch gets new memory. */
const LEAST_ROOM_BYTES = 16 * 1024

export interface EncodedCall {
  readonly batches: readonly Buffer[]
  /** The records have the present time and need no keys, so the log need not check them. */
  readonly trustsRecords: boolean
}

/**
 * Turns the records of each call into batches. They lie one after the other in shared memory,
 * because an allocation costs more than a small batch.
 */
export class CallEncoder {
  readonly #compressionType: CompressionType
  readonly #compressionLevel: number | undefined
  readonly #maxBatchBytes: number
  readonly #needsKeys: boolean
  #memory = new ArrayBuffer(MEMORY_BYTES)
  #usedBytes = 0
  /** The calls of one millisecond share its bigint. */
  #time = { ms: 0, now: 0n }

  constructor(config: LogConfig, compression: CompressionType) {
    const { compressionType } = config
    this.#compressionType = compressionType === 'producer' ? compression : compressionType
    this.#compressionLevel = compressionLevel(config, this.#compressionType)
    this.#needsKeys = config.compact
    this.#maxBatchBytes = Math.min(config.maxMessageBytes, config.segmentBytes)
  }

  /** Throws InvalidArgumentError. A record that is too large gets a batch, which the log refuses. */
  encode(records: readonly RecordToAppend[]): EncodedCall {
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
        const time = timestamp === undefined ? now : timeOf(timestamp, 'the timestamp of a record')
        if (!builder.appendWithin(maxBytes, time, input)) break
      }
      const batch = builder.build() as Buffer
      const excess = batch.length - this.#maxBatchBytes
      // A codec makes random bytes a little longer, so that fewer records may fit.
      if (excess > 0 && builder.count > 1) {
        maxBytes = builder.uncompressedSize - excess
        continue
      }
      if (this.#compressionType === 'none') this.#usedBytes += batch.length
      // Most calls have one batch, and a list that grows would set aside room for many.
      if (builder.count === records.length) return { batches: [batch], trustsRecords }
      batches.push(batch)
      start += builder.count
    }
    return { batches, trustsRecords }
  }

  /** Lets the next batches overwrite all earlier ones. */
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
