import { unpooledBuffer } from '../../base/platform/allocation.ts'
import type { Log } from '../../storage/index.ts'

const GATHERED_BYTES = 256 * 1024

/**
 * The buffer of the previous instance. It is reused, because a command may copy thousands of small
 * partitions.
 */
let spare: Buffer | undefined

/**
 * Buffers batches, and appends them to a log as a follower does, but with one write for many,
 * because the write is most of an append's cost. The caller must call {@link write} before anything
 * else uses the log, and {@link close} at the end.
 */
export class GatheredBatches {
  readonly #log: Log
  readonly #buffer = spare ?? unpooledBuffer(GATHERED_BYTES)
  #length = 0

  constructor(log: Log) {
    this.#log = log
    spare = undefined
  }

  /** Buffers a batch. If the log rejects it, the error may be thrown by a later call. */
  add(batch: Buffer): void {
    if (this.#length + batch.length > GATHERED_BYTES) this.write()
    if (batch.length > GATHERED_BYTES) this.#log.appendAsFollower(Buffer.from(batch))
    else this.#length += batch.copy(this.#buffer, this.#length)
  }

  write(): void {
    const batches = this.#buffer.subarray(0, this.#length)
    this.#length = 0
    if (batches.length > 0) this.#log.appendEachAsFollower(batches)
  }

  close(): void {
    spare = this.#buffer
  }
}
