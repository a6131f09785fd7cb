/**
 * The shared memory of the codec pool (records/codec-pool.ts). It begins with a control area of
 * int32 words, `SLOT_WORDS` for each slot and two for the whole pool. One data area for each slot
 * follows, which holds a job's input and then its result.
 */
import { type CodecTask, copyShared, runTask } from './codec-tasks.ts'
import { compressionTypeForId, compressionTypeId } from './compression.ts'

const SLOT_COUNT = 24
/**
 * The size of a slot's data area. It holds both the input and the result of a job, which may be a
 * batch of Kafka's default maximum size. Pages that are never touched cost no memory.
 */
export const CODEC_SLOT_BYTES = 2.5 * 1024 * 1024
/**
 * How long the calling thread waits for a worker before it does the job itself. It blocks while it
 * waits, so it would not get the event that the worker has died.
 */
const WORKER_TIMEOUT_MS = 1000

/** The indexes of a slot's control words. `JOB_NUMBER` orders the jobs by age. */
const STATE = 0
const JOB_NUMBER = 1
const CODEC = 2
const LEVEL = 3
const IS_BATCHES = 4
const INPUT_BYTES = 5
const RESULT_BYTES = 6
const IS_GZIP_PART = 7
const SLOT_WORDS = 16
/** The index of the word that counts the submitted jobs. Idle workers wait for it to change. */
const SUBMITTED_COUNT = SLOT_COUNT * SLOT_WORDS
const IS_CLOSED = SUBMITTED_COUNT + 1
const CONTROL_BYTES = 4096

/**
 * The values of a slot's `STATE` word. An `IDLE` slot is unused, or its job is finished. Only the
 * thread that has changed the state to `RUNNING` may write the result.
 */
const IDLE = 0
const WAITING = 1
const RUNNING = 2

/** The value of the `LEVEL` word for a task without a compression level. */
const NO_LEVEL = 2 ** 31 - 1

/**
 * The job queue of the codec pool, in shared memory. One thread submits jobs, and all threads run
 * them, the oldest first.
 */
export class CodecSlots {
  readonly shared: SharedArrayBuffer
  readonly #words: Int32Array
  /** The slots that have a job, and that the submitting thread has not released yet. */
  readonly #slotsInUse = new Set<number>()

  constructor(shared = new SharedArrayBuffer(CONTROL_BYTES + SLOT_COUNT * CODEC_SLOT_BYTES)) {
    this.shared = shared
    this.#words = new Int32Array(shared, 0, CONTROL_BYTES / 4)
  }

  /**
   * Copies a job into a free slot, and returns that slot, which the caller must release. Returns
   * undefined if no slot is free, or the input is too large.
   */
  submit(task: CodecTask, input: Buffer): number | undefined {
    if (input.length > CODEC_SLOT_BYTES / 2) return undefined
    const words = this.#words
    for (let slot = 0; slot < SLOT_COUNT; slot++) {
      // A released slot is not free while a worker still runs its job.
      if (this.#slotsInUse.has(slot) || !this.isDone(slot)) continue
      this.#slotsInUse.add(slot)
      const at = slot * SLOT_WORDS
      words[at + JOB_NUMBER] = Atomics.load(words, SUBMITTED_COUNT)
      words[at + CODEC] = compressionTypeId(task.codec)
      words[at + LEVEL] = task.level ?? NO_LEVEL
      words[at + IS_BATCHES] = task.isBatches === true ? 1 : 0
      words[at + IS_GZIP_PART] = task.isGzipPart === true ? 1 : 0
      words[at + INPUT_BYTES] = input.length
      copyShared(input, this.inputOf(slot), 0)
      Atomics.store(words, at + STATE, WAITING)
      Atomics.add(words, SUBMITTED_COUNT, 1)
      Atomics.notify(words, SUBMITTED_COUNT, 1)
      return slot
    }
    return undefined
  }

  isDone(slot: number): boolean {
    return this.#word(slot, STATE) === IDLE
  }

  inputOf(slot: number): Buffer {
    return this.#part(slot, 0, this.#word(slot, INPUT_BYTES))
  }

  /**
   * Returns the result of the job in `slot`, and runs waiting jobs until it is done. The result is
   * valid until the slot is released. It is empty if the job failed or the wait for a worker timed
   * out.
   */
  resultOf(slot: number): Buffer {
    while (!this.isDone(slot)) {
      if (this.#run(slot) || this.#runOldest()) continue
      const waited = Atomics.wait(
        this.#words,
        slot * SLOT_WORDS + STATE,
        RUNNING,
        WORKER_TIMEOUT_MS,
      )
      if (waited === 'timed-out') return Buffer.alloc(0)
    }
    return this.#part(slot, this.#word(slot, INPUT_BYTES), this.#word(slot, RESULT_BYTES))
  }

  /**
   * Frees a slot, and cancels its job if that is still waiting. If a worker is running the job, the
   * slot becomes free when it finishes.
   */
  release(slot: number): void {
    Atomics.compareExchange(this.#words, slot * SLOT_WORDS + STATE, WAITING, IDLE)
    this.#slotsInUse.delete(slot)
  }

  /** Runs jobs until {@link close} is called. This is the main loop of a worker. */
  work(afterJob: () => void): void {
    for (;;) {
      const submittedCount = Atomics.load(this.#words, SUBMITTED_COUNT)
      if (Atomics.load(this.#words, IS_CLOSED) === 1) return
      if (this.#runOldest()) afterJob()
      else Atomics.wait(this.#words, SUBMITTED_COUNT, submittedCount)
    }
  }

  close(): void {
    Atomics.store(this.#words, IS_CLOSED, 1)
    Atomics.add(this.#words, SUBMITTED_COUNT, 1)
    Atomics.notify(this.#words, SUBMITTED_COUNT)
  }

  /**
   * Runs the oldest waiting job, unless another thread takes it first. Returns false if no job is
   * waiting.
   */
  #runOldest(): boolean {
    let oldest = -1
    for (let slot = 0; slot < SLOT_COUNT; slot++) {
      if (this.#word(slot, STATE) !== WAITING) continue
      if (oldest < 0 || this.#word(slot, JOB_NUMBER) < this.#word(oldest, JOB_NUMBER)) oldest = slot
    }
    if (oldest >= 0) this.#run(oldest)
    return oldest >= 0
  }

  /**
   * Runs the job in `slot`. Returns false if it is not waiting, because another thread has taken
   * it.
   */
  #run(slot: number): boolean {
    const words = this.#words
    const at = slot * SLOT_WORDS
    if (Atomics.compareExchange(words, at + STATE, WAITING, RUNNING) !== WAITING) return false
    const level = this.#word(slot, LEVEL)
    const task = {
      codec: compressionTypeForId(this.#word(slot, CODEC)),
      level: level === NO_LEVEL ? undefined : level,
      isBatches: this.#word(slot, IS_BATCHES) === 1,
      isGzipPart: this.#word(slot, IS_GZIP_PART) === 1,
    }
    const input = this.inputOf(slot)
    const output = this.#part(slot, input.length, CODEC_SLOT_BYTES - input.length)
    words[at + RESULT_BYTES] = runTask(task, input, output)
    Atomics.store(words, at + STATE, IDLE)
    Atomics.notify(words, at + STATE)
    return true
  }

  #word(slot: number, word: number): number {
    return Atomics.load(this.#words, slot * SLOT_WORDS + word)
  }

  #part(slot: number, start: number, length: number): Buffer {
    return Buffer.from(this.shared, CONTROL_BYTES + slot * CODEC_SLOT_BYTES + start, length)
  }
}
