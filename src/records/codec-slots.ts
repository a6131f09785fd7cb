import { type CodecTask, copyShared, runTask } from './codec-tasks.ts'
import { compressionTypeForId, compressionTypeId } from './compression.ts'

const SLOTS = 24
/** A slot holds the input and the result of a job, which may be a batch of Kafka's default limit. Untouched pages cost nothing. */
export const SLOT_BYTES = 2.5 * 1024 * 1024
/** After this time the caller does a job itself. It is synchronous, so it cannot hear that a worker has died. */
const PATIENCE_MS = 1000

/** The words of a slot. */
const STATE = 0
const NUMBER = 1
const CODEC = 2
const LEVEL = 3
const IS_BATCHES = 4
const INPUT_BYTES = 5
const RESULT_BYTES = 6
const IS_GZIP_PART = 7
const SLOT_WORDS = 16
/** This word counts the jobs, and idle workers wait on it. */
const GIVEN = SLOTS * SLOT_WORDS
const IS_CLOSED = GIVEN + 1
const CONTROL_BYTES = 4096

/** The states of a slot. Only the thread that has made it `RUNNING` writes the result. */
const IDLE = 0
const WAITING = 1
const RUNNING = 2

const NO_LEVEL = 2 ** 31 - 1

/** The jobs of the codec pool in shared memory. One thread gives them, and all threads run them, the oldest first. */
export class CodecSlots {
  readonly shared: SharedArrayBuffer
  readonly #words: Int32Array
  /** The slots that were given a job, and not released yet. */
  readonly #held = new Set<number>()

  constructor(shared = new SharedArrayBuffer(CONTROL_BYTES + SLOTS * SLOT_BYTES)) {
    this.shared = shared
    this.#words = new Int32Array(shared, 0, CONTROL_BYTES / 4)
  }

  /** Copies a job into a slot, which the caller has to release. Returns undefined if none is free, or the input is too large. */
  give(task: CodecTask, input: Buffer): number | undefined {
    if (input.length > SLOT_BYTES / 2) return undefined
    const words = this.#words
    for (let slot = 0; slot < SLOTS; slot++) {
      if (this.#held.has(slot) || !this.isDone(slot)) continue
      this.#held.add(slot)
      const at = slot * SLOT_WORDS
      words[at + NUMBER] = Atomics.load(words, GIVEN)
      words[at + CODEC] = compressionTypeId(task.codec)
      words[at + LEVEL] = task.level ?? NO_LEVEL
      words[at + IS_BATCHES] = task.isBatches === true ? 1 : 0
      words[at + IS_GZIP_PART] = task.isGzipPart === true ? 1 : 0
      words[at + INPUT_BYTES] = input.length
      copyShared(input, this.inputOf(slot), 0)
      Atomics.store(words, at + STATE, WAITING)
      Atomics.add(words, GIVEN, 1)
      Atomics.notify(words, GIVEN, 1)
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

  /** Runs waiting jobs until this one is done. The result is valid until the slot is released, and empty if there is none. */
  resultOf(slot: number): Buffer {
    while (!this.isDone(slot)) {
      if (this.#run(slot) || this.#runOldest()) continue
      const waited = Atomics.wait(this.#words, slot * SLOT_WORDS + STATE, RUNNING, PATIENCE_MS)
      if (waited === 'timed-out') return Buffer.alloc(0)
    }
    return this.#part(slot, this.#word(slot, INPUT_BYTES), this.#word(slot, RESULT_BYTES))
  }

  /** Cancels a job that still waits. If a worker runs it, the slot is free once that is done. */
  release(slot: number): void {
    Atomics.compareExchange(this.#words, slot * SLOT_WORDS + STATE, WAITING, IDLE)
    this.#held.delete(slot)
  }

  /** The loop of a worker, which ends after {@link close}. */
  work(afterJob: () => void): void {
    for (;;) {
      const given = Atomics.load(this.#words, GIVEN)
      if (Atomics.load(this.#words, IS_CLOSED) === 1) return
      if (this.#runOldest()) afterJob()
      else Atomics.wait(this.#words, GIVEN, given)
    }
  }

  close(): void {
    Atomics.store(this.#words, IS_CLOSED, 1)
    Atomics.add(this.#words, GIVEN, 1)
    Atomics.notify(this.#words, GIVEN)
  }

  /** Returns false if no job waits. */
  #runOldest(): boolean {
    let oldest = -1
    for (let slot = 0; slot < SLOTS; slot++) {
      if (this.#word(slot, STATE) !== WAITING) continue
      if (oldest < 0 || this.#word(slot, NUMBER) < this.#word(oldest, NUMBER)) oldest = slot
    }
    if (oldest >= 0) this.#run(oldest)
    return oldest >= 0
  }

  /** Returns false if another thread has taken the job. */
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
    const output = this.#part(slot, input.length, SLOT_BYTES - input.length)
    words[at + RESULT_BYTES] = runTask(task, input, output)
    Atomics.store(words, at + STATE, IDLE)
    Atomics.notify(words, at + STATE)
    return true
  }

  #word(slot: number, word: number): number {
    return Atomics.load(this.#words, slot * SLOT_WORDS + word)
  }

  #part(slot: number, start: number, length: number): Buffer {
    return Buffer.from(this.shared, CONTROL_BYTES + slot * SLOT_BYTES + start, length)
  }
}
