/**
 * Starts the worker threads of the codec pool (records/codec-pool.ts), and passes jobs to them
 * through shared memory (records/codec-slots.ts). Only commands load this file.
 */
import { OptionalWorkers } from '../base/platform/optional-workers.ts'
import { allowedThreads, THREAD_JOBS } from '../base/platform/thread-budget.ts'
import { BatchLookahead } from './batch-lookahead.ts'
import { CodecSlots, CODEC_SLOT_BYTES } from './codec-slots.ts'
import { type CodecTask, compressFor } from './codec-tasks.ts'
import type { CompressionType } from './compression.ts'
import type { RecordBatch } from './record-batch.ts'
import { codecPool, type PoolThreads } from './codec-pool.ts'

/**
 * By default the workers start only after this many bytes have passed through the codecs, so that a
 * small run does not pay for their start.
 */
const THREADS_FROM_BYTES = 2 * 1024 * 1024

/** A submitted job whose result has yet to be passed to its callback. */
interface PendingJob {
  readonly slot: number
  readonly task: CodecTask
  readonly onResult: (compressed: Buffer) => void
}

/**
 * Lets the codec pool use several cores. The caller must close the returned pool.
 * @param threads the number of threads, including the caller's; if it is given, the workers start
 * with the first job
 */
export function openCodecPool(threads?: number): Pick<typeof codecPool, 'close'> {
  codecPool.open(threads === undefined ? THREADS_FROM_BYTES : 0, () =>
    startThreads(allowedThreads('codec', threads)),
  )
  return codecPool
}

function startThreads(threads: number): CodecThreads | undefined {
  const count = Math.min(threads - 1, THREAD_JOBS.codec.maxWorkers)
  if (count === 0) return undefined
  let slots: CodecSlots
  try {
    slots = new CodecSlots()
  } catch {
    // The system may refuse the memory. The caller then runs all jobs.
    return undefined
  }
  const workers = new OptionalWorkers('codec')
  for (const worker of workers.start(count)) {
    // A worker ends by itself when the slots are closed.
    worker.unref()
    worker.postMessage(slots.shared)
  }
  return workers.running.length === 0 ? undefined : new CodecThreads(slots, workers)
}

/** The part of the codec pool that exists once its workers are started. */
export class CodecThreads implements PoolThreads {
  readonly #slots: CodecSlots
  readonly #workers: OptionalWorkers | undefined
  readonly #lookahead: BatchLookahead
  readonly #pendingJobs: PendingJob[] = []

  constructor(slots: CodecSlots, workers?: OptionalWorkers) {
    this.#slots = slots
    this.#workers = workers
    this.#lookahead = new BatchLookahead(slots)
  }

  get hasPendingJobs(): boolean {
    return this.#pendingJobs.length > 0
  }

  compress(task: CodecTask, bytes: Buffer, onResult: PendingJob['onResult']): void {
    while (this.#pendingJobs[0] && this.#slots.isDone(this.#pendingJobs[0].slot))
      this.#finishOldest()
    let slot = this.#slots.submit(task, bytes)
    while (slot === undefined && this.#finishOldest()) slot = this.#slots.submit(task, bytes)
    if (slot === undefined) onResult(compressFor(task, bytes))
    else this.#pendingJobs.push({ slot, task, onResult })
  }

  finish(): void {
    while (this.#finishOldest());
  }

  recordsOf(batch: RecordBatch, codec: CompressionType, maxBytes = Infinity): Buffer | undefined {
    // A job decompresses up to the size of its slot, so it could accept a batch that a lower limit
    // must refuse.
    return maxBytes < CODEC_SLOT_BYTES ? undefined : this.#lookahead.recordsOf(batch, codec)
  }

  close(): void {
    this.#slots.close()
    this.#workers?.release()
  }

  /**
   * Delivers the result of the oldest job, and returns false if there is no job. A job without a
   * result is repeated on this thread. If that throws, the job stays the oldest, so no later result
   * is delivered in its place.
   */
  #finishOldest(): boolean {
    const [oldest] = this.#pendingJobs
    if (oldest === undefined) return false
    const { slot, task, onResult } = oldest
    const result = this.#slots.resultOf(slot)
    onResult(result.length > 0 ? result : compressFor(task, this.#slots.inputOf(slot)))
    this.#pendingJobs.shift()
    this.#slots.release(slot)
    return true
  }
}
