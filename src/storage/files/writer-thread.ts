import { Worker } from 'node:worker_threads'
import { performance, setImmediate, setTimeout } from '../../base/platform/timers.ts'
import { workerEntry } from '../../base/platform/worker-entry.ts'
import { writeInPieces } from './write-in-pieces.ts'
import type {
  PinnedDescriptor,
  WriteJob,
  WriteOutcome,
  BackgroundWriter,
} from './background-writer.ts'
import * as ring from './writer-ring.ts'

/**
 * The smallest write that is handed to the thread. Handing over less takes as long as writing it.
 */
const LEAST_BYTES = 4096
const RING_BYTES = 4 * 1024 * 1024
/** The largest piece of a write. A larger piece would keep all other writes out of the ring. */
const PIECE_BYTES = RING_BYTES / 2
/** The bytes per second from which the broker counts as busy, because the disk may fall behind. */
const BUSY_BYTES = 16 * 1024 * 1024
/**
 * The size of a large write. While the disk keeps up, handing over a smaller one costs the event
 * loop more than making it.
 */
const LARGE_BYTES = 128 * 1024
/**
 * The bytes in one turn of the event loop from which it counts as crowded with producers. Less
 * comes from a single producer, which would wait for each hand-over, and that halves its rate.
 */
const CROWDED_BYTES = 128 * 1024
/** How long writes are handed over after a short wait, or after several were under way at once. */
const CROWD_MS = 100
/**
 * A write or a sync that takes longer than this has had to wait, for the disk or only for a core.
 */
const WAITED_MS = 3
/** A write that takes longer than this shows that the disk is behind. */
const SLOW_MS = 20
/** How long the disk counts as behind after such a slow write. */
const BEHIND_MS = 5000
/** How long the broker counts as busy, and the interval at which an idle thread is ended. */
const IDLE_MS = 30_000

class Job implements WriteJob {
  readonly done: Promise<void>
  readonly bytes: Uint8Array
  readonly position: number
  readonly pin: () => PinnedDescriptor
  /** The job's slot in the ring, once it has one. */
  slot: Int32Array | undefined
  pinned: PinnedDescriptor | undefined
  /** The time at which the job got its slot. */
  begunMs = 0
  #outcome: WriteOutcome | undefined
  #resolve: (() => void) | undefined

  constructor(bytes: Uint8Array, position: number, pin: () => PinnedDescriptor) {
    this.bytes = bytes
    this.position = position
    this.pin = pin
    this.done = new Promise((resolve) => (this.#resolve = resolve))
  }

  get isOver(): boolean {
    return this.#outcome !== undefined
  }

  /** Whether the job has a slot that the thread has not finished. */
  get isInThread(): boolean {
    return this.slot !== undefined && Atomics.load(this.slot, ring.STATE) <= ring.BEGUN
  }

  stop(): WriteOutcome {
    if (this.#outcome !== undefined) return this.#outcome
    const { slot } = this
    this.#outcome = 'not begun'
    if (slot !== undefined) {
      // A write that still waits is cancelled. If the thread has begun it, this call blocks until
      // it has ended.
      Atomics.compareExchange(slot, ring.STATE, ring.WAITING, ring.CANCELLED)
      while (Atomics.wait(slot, ring.STATE, ring.BEGUN) !== 'not-equal');
      const state = Atomics.load(slot, ring.STATE)
      if (state === ring.WRITTEN) this.#outcome = 'written'
      if (state === ring.FAILED) this.#outcome = 'failed'
    }
    this.pinned?.release()
    this.#resolve?.()
    return this.#outcome
  }
}

/**
 * A thread that writes on behalf of a busy event loop. A write to the page cache blocks whenever
 * the disk is behind, for up to seconds. The thread starts when much is written or a write has had
 * to wait, and ends after a while without work. It keeps the process alive only while it has work.
 *
 * Writing on the event loop is faster, so a busy broker hands small writes over only while the disk
 * makes them wait. If it never did, other clients would wait more than twice as long (`npm run
 * attack -- --only full-speed`).
 */
export class WriterThread implements BackgroundWriter {
  readonly #slotCount: number
  #running: { readonly worker: Worker; readonly memory: ring.WriterRing } | undefined
  #isReady = false
  /** The jobs that wait for a slot, in order. */
  readonly #waiting = new Set<Job>()
  /** The jobs that have a slot, in order. */
  readonly #begun: Job[] = []
  #room: Promise<void> | undefined
  #onRoom: (() => void) | undefined
  /** How many waiting jobs must still get a slot before `#room` resolves. */
  #beforeRoom = 0
  #nextSlot = 0
  /** The position in the ring buffer at which the bytes of the last begun job end. */
  #end = 0
  /**
   * The timer that ends an idle thread. While it is set, no other attempt to start the thread is
   * made.
   */
  #idle: NodeJS.Timeout | undefined
  #secondEndMs = 0
  #bytesThisSecond = 0
  #bytesThisTurn = 0
  #busyUntilMs = 0
  /** The time until which every write of at least `LEAST_BYTES` is handed to the thread. */
  #takesAllUntilMs = 0
  /** The time until which writes are expected to wait for the disk. */
  #waitsUntilMs = 0
  /** The time at which the running background sync began, or Infinity if none runs. */
  #syncingSinceMs = Infinity

  /**
   * @param slotCount the most writes that are in the ring at a time, each of which pins a
   * descriptor
   */
  constructor(slotCount: number) {
    this.#slotCount = slotCount
  }

  shouldTake(length: number): boolean {
    if (length < LEAST_BYTES) return false
    const now = performance.now()
    const isCrowded = this.#isBusy(now, length) && this.#isCrowded(length)
    if (isCrowded && length >= LARGE_BYTES) this.#expectWaitsFor(CROWD_MS)
    const mayWait = this.#mayWait(now)
    // Several writes are under way at once, so none is slowed by the hand-over.
    if (mayWait && this.#begun.length > 0) this.#takeAllFor(CROWD_MS)
    const isWanted = now < this.#takesAllUntilMs || (isCrowded && mayWait)
    // The thread also starts for a crowded event loop, so that it is ready when the disk falls
    // behind.
    if ((isWanted || isCrowded) && this.#idle === undefined) this.#tryToStart()
    if (!isWanted) return false
    // A write of several pieces is accepted even while the thread starts, because the thread may be
    // ready for the later pieces.
    return this.#isReady || length > PIECE_BYTES
  }

  /**
   * Whether a write may have to wait: another one has waited lately or still does, or the disk is
   * working on a sync.
   */
  #mayWait(now: number): boolean {
    if (now < this.#waitsUntilMs || now - this.#syncingSinceMs > WAITED_MS) return true
    const oldest = this.#begun[0]
    return oldest !== undefined && now - oldest.begunMs > SLOW_MS && oldest.isInThread
  }

  /**
   * Counts a write, and returns whether `BUSY_BYTES` were written in one second within the last
   * `IDLE_MS`.
   */
  #isBusy(now: number, length: number): boolean {
    if (now >= this.#secondEndMs) [this.#secondEndMs, this.#bytesThisSecond] = [now + 1000, 0]
    this.#bytesThisSecond += length
    if (this.#bytesThisSecond >= BUSY_BYTES) this.#busyUntilMs = now + IDLE_MS
    return now < this.#busyUntilMs
  }

  /**
   * Counts a write, and returns whether this turn of the event loop has reached `CROWDED_BYTES`.
   */
  #isCrowded(length: number): boolean {
    if (this.#bytesThisTurn === 0) setImmediate(() => (this.#bytesThisTurn = 0))
    this.#bytesThisTurn += length
    return this.#bytesThisTurn >= CROWDED_BYTES
  }

  noteWrite(ms: number): void {
    if (ms > SLOW_MS) this.#takeAllFor(BEHIND_MS)
    this.#noteWait(ms)
  }

  noteSync(ended: Promise<void>): void {
    this.#syncingSinceMs = performance.now()
    void ended.then(() => (this.#syncingSinceMs = Infinity))
  }

  #noteWait(ms: number): void {
    if (ms > WAITED_MS) this.#expectWaitsFor(ms > SLOW_MS ? BEHIND_MS : CROWD_MS)
  }

  #expectWaitsFor(ms: number): void {
    this.#waitsUntilMs = Math.max(this.#waitsUntilMs, performance.now() + ms)
  }

  #takeAllFor(ms: number): void {
    this.#takesAllUntilMs = Math.max(this.#takesAllUntilMs, performance.now() + ms)
  }

  write(bytes: Uint8Array, position: number, pin: () => PinnedDescriptor): WriteJob {
    if (bytes.length > PIECE_BYTES) {
      return writeInPieces(bytes, PIECE_BYTES, (piece, at) => this.write(piece, position + at, pin))
    }
    const job = new Job(bytes, position, pin)
    this.#waiting.add(job)
    this.#fill()
    return job
  }

  get room(): Promise<void> | undefined {
    if (this.#waiting.size === 0) return undefined
    if (this.#room === undefined) this.#beforeRoom = this.#waiting.size
    return (this.#room ??= new Promise((resolve) => (this.#onRoom = resolve)))
  }

  /**
   * Starts the thread. If that fails, the event loop makes the writes itself until the next
   * attempt.
   */
  #tryToStart(): void {
    this.#idle = setTimeout(() => this.#endIfIdle(), IDLE_MS).unref()
    try {
      this.#running = this.#start()
    } catch {
      // The system has no thread or no memory left.
    }
  }

  #start(): { readonly worker: Worker; readonly memory: ring.WriterRing } {
    const memory = ring.writerRing(this.#slotCount, RING_BYTES)
    const entry = workerEntry('writer')
    const worker = new Worker(entry, { name: 'writer', workerData: memory })
    worker.on('message', () => {
      if (this.#running?.worker !== worker) return
      this.#isReady = true
      Atomics.store(memory.isNotified, 0, 0)
      this.#collect()
    })
    worker.on('error', () => undefined).unref()
    worker.on('exit', () => {
      if (this.#running?.worker === worker) this.#abandon()
    })
    this.#nextSlot = 0
    return { worker, memory }
  }

  /**
   * Handles the death of the thread. The event loop makes the remaining writes itself, and all
   * further ones until the next attempt to start it.
   */
  #abandon(): void {
    this.#running = undefined
    this.#isReady = false
    for (const job of this.#begun.splice(0)) {
      if (job.slot !== undefined)
        Atomics.compareExchange(job.slot, ring.STATE, ring.BEGUN, ring.FAILED)
      job.stop()
    }
    this.#fill()
  }

  #endIfIdle(): void {
    if (this.#begun.length > 0 || (this.#isReady && performance.now() < this.#busyUntilMs)) {
      this.#idle?.refresh()
      return
    }
    void this.#running?.worker.terminate()
    this.#running = this.#idle = undefined
    this.#isReady = false
  }

  /** Ends the jobs that the thread has finished, and gives their slots to waiting jobs. */
  #collect(): void {
    for (let job = this.#begun[0]; job?.slot !== undefined; job = this.#begun[0]) {
      if (job.isInThread) break
      this.#noteWait(job.slot[ring.TOOK_MS] ?? 0)
      job.stop()
      this.#begun.shift()
    }
    this.#fill()
    if (this.#begun.length === 0) this.#running?.worker.unref()
  }

  /** Moves waiting jobs into the ring while it has room. */
  #fill(): void {
    for (const job of this.#waiting) {
      const start = this.#placeFor(job.bytes.length)
      if (start === undefined) break
      this.#beforeRoom--
      this.#waiting.delete(job)
      if (!job.isOver) this.#begin(job, start)
    }
    // `#room` does not wait for jobs that came after it, because the pieces of large batches can
    // follow each other for a long time.
    if (this.#beforeRoom > 0) return
    this.#onRoom?.()
    this.#room = this.#onRoom = undefined
  }

  /**
   * Returns the position in the ring buffer for a write of this length, or undefined if the ring is
   * full.
   */
  #placeFor(length: number): number | undefined {
    const first = this.#begun[0]?.slot?.[ring.START]
    if (first === undefined) return 0
    if (this.#begun.length === this.#slotCount) return undefined
    // The bytes in use lie from `first` to `#end`, and have wrapped around unless `#end` is
    // greater. A write is never split at the end of the buffer, but goes to its start.
    const limit = this.#end > first ? RING_BYTES : first
    if (this.#end + length <= limit) return this.#end
    return this.#end > first && length <= first ? 0 : undefined
  }

  #begin(job: Job, start: number): void {
    try {
      if (this.#isReady) job.pinned = job.pin()
    } catch {
      // The caller then makes the write itself, and gets the same failure.
    }
    if (this.#running === undefined || job.pinned === undefined) {
      job.stop()
      return
    }
    const { worker, memory } = this.#running
    const at = this.#nextSlot * ring.SLOT_FIELDS
    const slot = (job.slot = memory.slots.subarray(at, at + ring.SLOT_FIELDS))
    // `fill` is used because `set` copies into shared memory byte by byte.
    Buffer.from(memory.bytes.buffer, start, job.bytes.length).fill(job.bytes)
    job.begunMs = performance.now()
    slot[ring.TOOK_MS] = 0
    slot[ring.FD] = job.pinned.fd
    slot[ring.POSITION] = job.position
    slot[ring.START] = start
    slot[ring.LENGTH] = job.bytes.length
    Atomics.store(slot, ring.STATE, ring.WAITING)
    Atomics.notify(slot, ring.STATE)
    if (this.#begun.push(job) === 1) worker.ref()
    this.#nextSlot = (this.#nextSlot + 1) % this.#slotCount
    this.#end = start + job.bytes.length
  }
}
