import { type CodecTask, compressFor } from './codec-tasks.ts'
import type { CompressionType } from './compression.ts'
import type { RecordBatch } from './record-batch.ts'

/** Fewer bytes are compressed sooner than a worker wakes up. */
const MIN_JOB_BYTES = 2048

/** lz4 and snappy are so fast that a second thread gains less than 15%. */
export function isSlowCodec(codec: CompressionType): boolean {
  return codec === 'gzip' || codec === 'zstd'
}

/** What the pool passes its calls to once it has workers. The library does not load that code. */
export type PoolThreads = Omit<CodecPool, 'open'>

/**
 * Runs codecs on several cores, for callers that stay synchronous. It turns bytes into bytes and decides nothing: the caller repeats
 * a job that fails, is too large or is not answered, so results, errors and limits do not depend on the number of threads.
 *
 * The jobs lie in shared memory, so the caller can run one itself instead of waiting. Whoever gives jobs calls {@link finish}
 * before using their results.
 */
class CodecPool {
  #threads: PoolThreads | undefined
  #start: (() => PoolThreads | undefined) | undefined
  #bytesLeft = 0

  /** Allows workers until {@link close}. @param start is called when the codecs have had so many bytes */
  open(bytes: number, start: () => PoolThreads | undefined): void {
    this.#bytesLeft = bytes
    this.#start = start
  }

  /** Ends the workers, and drops the jobs that were not finished. */
  close(): void {
    this.#threads?.close()
    this.#threads = this.#start = undefined
  }

  /**
   * Calls `take` now or in a later call, in the order of the jobs, and in {@link finish} at the latest. The caller may change `bytes`
   * at once, and `take` has to copy what it keeps.
   */
  compress(task: CodecTask, bytes: Buffer, take: (compressed: Buffer) => void): void {
    const isSlow = bytes.length >= MIN_JOB_BYTES && isSlowCodec(task.codec)
    if (isSlow) this.#count(bytes.length)
    const threads = this.#threads
    if (threads && (isSlow || threads.hasWaiting)) threads.compress(task, bytes, take)
    else take(compressFor(task, bytes))
  }

  get hasWaiting(): boolean {
    return this.#threads?.hasWaiting === true
  }

  finish(): void {
    this.#threads?.finish()
  }

  /**
   * The records of a batch in another codec, if they were made ahead. They are valid until the next call.
   * @param maxBytes the caller's limit for the decompressed records
   */
  recordsOf(batch: RecordBatch, codec: CompressionType, maxBytes?: number): Buffer | undefined {
    // Decompressing gzip ahead gains nothing.
    if (batch.compressionType !== 'zstd' && !isSlowCodec(codec)) return undefined
    this.#count(batch.sizeInBytes)
    return this.#threads?.recordsOf(batch, codec, maxBytes)
  }

  #count(bytes: number): void {
    if (this.#start === undefined || (this.#bytesLeft -= bytes) > 0) return
    this.#threads = this.#start()
    this.#start = undefined
  }
}

/** There is one pool, because the cores belong to the process. Only commands open it, so a program gets no threads from it. */
export const codecPool: CodecPool = new CodecPool()
