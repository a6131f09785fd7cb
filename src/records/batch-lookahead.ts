/**
 * Read-ahead for the codec pool (records/codec-pool.ts). While a reader works through a buffer of
 * batches, worker threads already decompress or recompress the batches that follow.
 */
import type { CodecSlots } from './codec-slots.ts'
import { RESULT_SIZE_BYTES } from './codec-tasks.ts'
import type { CompressionType } from './compression.ts'
import {
  LOG_OVERHEAD_BYTES,
  MAGIC_POSITION,
  MAGIC_VALUE_V2,
  RECORD_BATCH_OVERHEAD,
  SIZE_POSITION,
} from './layout.ts'
import type { RecordBatch } from './record-batch.ts'

/**
 * Batches are added to a job until it has this many bytes, because handing a job to a worker costs
 * as much as a small batch.
 */
const JOB_BYTES = 32 * 1024
const MAX_JOBS = 12
/**
 * A reader that skips more bytes than this has left out records, and not only transaction markers.
 * That counts as a jump.
 */
const MAX_GAP_BYTES = 1024

/** A run of consecutive batches that was copied into one slot of the pool's shared memory. */
interface Job {
  readonly slot: number
  readonly input: Buffer
  /** The position in the reader's buffer from which `input` was copied. */
  readonly start: number
  result?: Buffer
  /**
   * The position in `input` of the batch that was requested last. `resultAt` is the position of its
   * entry in `result`.
   */
  at: number
  resultAt: number
}

/**
 * Submits the batches that follow the current one in a reader's buffer to the codec pool.
 *
 * Those batches have not been validated, and the reader may refill the buffer at any time, so a
 * result is used only for a batch whose bytes equal the job's input. The read-ahead goes no further
 * than the distance that the reader has covered without a jump, so little work is wasted on a merge
 * of logs, or on a reader that skips batches.
 */
export class BatchLookahead {
  readonly #slots: CodecSlots
  readonly #jobs: Job[] = []
  #source: Buffer | undefined
  #codec: CompressionType = 'none'
  #lastStart = 0
  #lastEnd = 0
  /** The position in the reader's buffer up to which batches have been submitted. */
  #submittedEnd = 0
  /** The bytes that the reader has read since its last jump, which limit the read-ahead. */
  #sequentialBytes = 0

  constructor(slots: CodecSlots) {
    this.#slots = slots
  }

  /**
   * Returns the records of `batch` encoded with `codec` (decompressed, for `none`), and submits
   * later batches. The result is valid until the next call. Returns undefined if no job has
   * produced it, and the caller must then do the work itself.
   */
  recordsOf(batch: RecordBatch, codec: CompressionType): Buffer | undefined {
    const { source, start, end } = batch
    const isOtherSource = source !== this.#source || codec !== this.#codec
    // All jobs are dropped if the buffer or the codec has changed, or the reader has gone back.
    // Otherwise only those that end before this batch are.
    if (isOtherSource || start < this.#lastStart) this.#releaseBelow(Infinity)
    else this.#releaseBelow(start)
    const hasJumped = isOtherSource || start > this.#lastEnd + MAX_GAP_BYTES
    this.#sequentialBytes = hasJumped ? 0 : this.#sequentialBytes + end - start
    this.#source = source
    this.#codec = codec
    this.#lastStart = start
    this.#lastEnd = end
    if (this.#jobs.length === 0) this.#submittedEnd = end
    while (
      // Submit jobs while one more stays within the distance that was read without a jump.
      this.#submittedEnd + JOB_BYTES <= end + this.#sequentialBytes &&
      this.#submitNext(source)
    );
    const [job] = this.#jobs
    return job === undefined || start < job.start ? undefined : this.#resultFor(batch, job)
  }

  #releaseBelow(position: number): void {
    const jobs = this.#jobs
    for (let job = jobs[0]; job && job.start + job.input.length <= position; job = jobs[0]) {
      this.#slots.release(job.slot)
      jobs.shift()
    }
  }

  /**
   * Submits the next run of whole batches as one job. Returns false if there is no such batch, or
   * no room for another job.
   */
  #submitNext(source: Buffer): boolean {
    if (this.#jobs.length === MAX_JOBS) return false
    const start = this.#submittedEnd
    let end = start
    for (let size = -1; size !== 0 && end - start < JOB_BYTES; end += size)
      size = sizeAt(source, end)
    if (end === start) return false
    const task = { codec: this.#codec, isBatches: true }
    const slot = this.#slots.submit(task, source.subarray(start, end))
    if (slot === undefined) return false
    this.#jobs.push({ slot, input: this.#slots.inputOf(slot), start, at: 0, resultAt: 0 })
    this.#submittedEnd = end
    return true
  }

  /**
   * Finds the batch's entry in the job's result. Returns undefined if the entry is missing or the
   * bytes have changed, and also for a batch without records, which has no compressed stream.
   */
  #resultFor({ source, start, end }: RecordBatch, job: Job): Buffer | undefined {
    const { input } = job
    const result = (job.result ??= this.#slots.resultOf(job.slot))
    while (job.resultAt < result.length) {
      const from = job.resultAt + RESULT_SIZE_BYTES
      const to = from + result.readInt32BE(job.resultAt)
      const next = job.at + sizeAt(input, job.at)
      if (job.start + job.at >= start)
        return to > from && source.compare(input, job.at, next, start, end) === 0
          ? result.subarray(from, to)
          : undefined
      job.at = next
      job.resultAt = to
    }
    return undefined
  }
}

/** Returns the size of the batch at `at` if it looks like a whole v2 batch, and otherwise 0. */
function sizeAt(bytes: Buffer, at: number): number {
  if (bytes[at + MAGIC_POSITION] !== MAGIC_VALUE_V2) return 0
  const size = LOG_OVERHEAD_BYTES + bytes.readInt32BE(at + SIZE_POSITION)
  return size >= RECORD_BATCH_OVERHEAD && at + size <= bytes.length ? size : 0
}
