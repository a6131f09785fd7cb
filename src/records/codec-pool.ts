import { type CodecTask, compressFor } from './codec-tasks.ts'
import type { CompressionType } from './compression.ts'
import type { RecordBatch } from './record-batch.ts'

/**
 * The smallest input that is handed to a worker. A smaller one is compressed in less time than a
 * worker takes to wake up.
 */
const MIN_JOB_BYTES = 2048

/**
 * Whether a codec is worth running on other threads. lz4 and snappy are so fast that a second
 * thread gains less than 15%.
 */
export function isSlowCodec(codec: CompressionType): boolean {
  return codec === 'gzip' || codec === 'zstd'
}

/**
 * The part of the pool to which it delegates once it has workers. It is implemented in
 * records/codec-threads.ts, which the library does not load.
 */
export type PoolThreads = Omit<CodecPool, 'open'>

/**
 * Runs compression and decompression on several cores, for callers that stay synchronous.
 *
 * The pool only turns bytes into bytes, and makes no decisions. The calling thread repeats any job
 * that fails, is too large or times out, so results, errors and limits do not depend on the number
 * of threads. The jobs are in shared memory (records/codec-slots.ts), so the calling thread can run
 * one itself instead of waiting. A caller that submits jobs must call {@link finish} before it
 * relies on their results.
 */
class CodecPool {
  #threads: PoolThreads | undefined
  #start: (() => PoolThreads | undefined) | undefined
  /** The bytes that must still pass through the codecs before the workers are started. */
  #bytesUntilStart = 0

  /**
   * Allows workers until {@link close}. `start` is called to start them once `bytes` bytes have
   * passed through the codecs, and returns undefined if there are to be none.
   */
  open(bytes: number, start: () => PoolThreads | undefined): void {
    this.#bytesUntilStart = bytes
    this.#start = start
  }

  /** Ends the workers, and drops the jobs that were not finished. */
  close(): void {
    this.#threads?.close()
    this.#threads = this.#start = undefined
  }

  /**
   * Compresses `bytes`, and passes the result to `onResult`, either at once or during a later call,
   * and in {@link finish} at the latest. Results are delivered in the order of the jobs. The caller
   * may change `bytes` at once, and `onResult` must copy any bytes that it keeps.
   */
  compress(task: CodecTask, bytes: Buffer, onResult: (compressed: Buffer) => void): void {
    const isSlow = bytes.length >= MIN_JOB_BYTES && isSlowCodec(task.codec)
    if (isSlow) this.#countTowardsStart(bytes.length)
    const threads = this.#threads
    if (threads && (isSlow || threads.hasPendingJobs)) threads.compress(task, bytes, onResult)
    else onResult(compressFor(task, bytes))
  }

  /** Whether a result of {@link compress} has yet to be delivered. */
  get hasPendingJobs(): boolean {
    return this.#threads?.hasPendingJobs === true
  }

  /** Waits for all jobs of {@link compress}, and delivers their results. */
  finish(): void {
    this.#threads?.finish()
  }

  /**
   * Returns the records of `batch` encoded with `codec` (decompressed, for `none`), if the
   * read-ahead (records/batch-lookahead.ts) has prepared them, and otherwise undefined. They are
   * valid until the next call.
   * @param maxBytes the caller's limit for the size of the decompressed records
   */
  recordsOf(batch: RecordBatch, codec: CompressionType, maxBytes?: number): Buffer | undefined {
    // Decompressing gzip ahead gains nothing.
    if (batch.compressionType !== 'zstd' && !isSlowCodec(codec)) return undefined
    this.#countTowardsStart(batch.sizeInBytes)
    return this.#threads?.recordsOf(batch, codec, maxBytes)
  }

  #countTowardsStart(bytes: number): void {
    if (this.#start === undefined || (this.#bytesUntilStart -= bytes) > 0) return
    this.#threads = this.#start()
    this.#start = undefined
  }
}

/**
 * The process's only pool, because all its work shares the same cores. Only commands open it, so it
 * starts no threads in a program that uses the library.
 */
export const codecPool: CodecPool = new CodecPool()
