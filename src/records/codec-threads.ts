import { usableThreads } from '../base/platform/cores.ts'
import { startOptionalWorker } from '../base/platform/optional-workers.ts'
import { workerEntry } from '../base/platform/worker-entry.ts'
import { BatchLookahead } from './batch-lookahead.ts'
import { CodecSlots, SLOT_BYTES } from './codec-slots.ts'
import { type CodecTask, compressFor } from './codec-tasks.ts'
import type { CompressionType } from './compression.ts'
import type { RecordBatch } from './record-batch.ts'
import { codecPool, type PoolThreads } from './codec-pool.ts'

/** More threads would only wait for the one that reads and writes. */
const MAX_THREADS = 4
/** By default the workers start only when the codecs have had so many bytes, so that a small job pays nothing. */
const THREADS_FROM_BYTES = 2 * 1024 * 1024
/** A worker's objects are small, but hold large buffers until they are collected. */
const WORKER_LIMITS = { maxYoungGenerationSizeMb: 1 }

interface Compression {
  readonly slot: number
  readonly task: CodecTask
  readonly take: (compressed: Buffer) => void
}

/**
 * Lets the codec pool use several cores. Close what it returns.
 * @param threads includes the caller's; if it is given, the workers start with the first job
 */
export function openCodecPool(threads?: number): Pick<typeof codecPool, 'close'> {
  codecPool.open(threads === undefined ? THREADS_FROM_BYTES : 0, () =>
    startThreads(usableThreads(threads)),
  )
  return codecPool
}

function startThreads(threads: number): CodecThreads | undefined {
  let slots: CodecSlots | undefined
  try {
    for (let count = 1; count < Math.min(threads, MAX_THREADS); count++) {
      slots ??= new CodecSlots()
      startOptionalWorker(workerEntry('codec'), 'codec', undefined, WORKER_LIMITS).postMessage(
        slots.shared,
      )
    }
  } catch {
    // The system may refuse the memory or a thread. The caller runs the jobs that no worker takes.
  }
  return slots && new CodecThreads(slots)
}

/** The part of the codec pool that exists once its workers are started. */
export class CodecThreads implements PoolThreads {
  readonly #slots: CodecSlots
  readonly #lookahead: BatchLookahead
  readonly #waiting: Compression[] = []

  constructor(slots: CodecSlots) {
    this.#slots = slots
    this.#lookahead = new BatchLookahead(slots)
  }

  get hasWaiting(): boolean {
    return this.#waiting.length > 0
  }

  compress(task: CodecTask, bytes: Buffer, take: Compression['take']): void {
    while (this.#waiting[0] && this.#slots.isDone(this.#waiting[0].slot)) this.#finishOldest()
    let slot = this.#slots.give(task, bytes)
    while (slot === undefined && this.#finishOldest()) slot = this.#slots.give(task, bytes)
    if (slot === undefined) take(compressFor(task, bytes))
    else this.#waiting.push({ slot, task, take })
  }

  finish(): void {
    while (this.#finishOldest());
  }

  recordsOf(batch: RecordBatch, codec: CompressionType, maxBytes = Infinity): Buffer | undefined {
    // A job may accept what a lower limit would refuse.
    return maxBytes < SLOT_BYTES ? undefined : this.#lookahead.recordsOf(batch, codec)
  }

  close(): void {
    this.#slots.close()
  }

  /** A job whose repetition throws stays the oldest, so no later result is taken in its place. */
  #finishOldest(): boolean {
    const [oldest] = this.#waiting
    if (oldest === undefined) return false
    const { slot, task, take } = oldest
    const result = this.#slots.resultOf(slot)
    take(result.length > 0 ? result : compressFor(task, this.#slots.inputOf(slot)))
    this.#waiting.shift()
    this.#slots.release(slot)
    return true
  }
}
