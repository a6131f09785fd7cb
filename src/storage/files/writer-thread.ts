import { Worker } from 'node:worker_threads'
import { performance, setImmediate, setTimeout } from '../../base/platform/timers.ts'
import { workerEntry } from '../../base/platform/worker-entry.ts'
import { writeInPieces } from './write-in-pieces.ts'
import type { HeldDescriptor, WriteJob, WriteOutcome, Writer } from './writer.ts'
import * as ring from './writer-ring.ts'

/** To hand over less takes as long as to write it. */
const LEAST_BYTES = 4096
const RING_BYTES = 4 * 1024 * 1024
/** More would keep the ring to itself. */
const PIECE_BYTES = RING_BYTES / 2
/** From so many bytes a second on, the disk may fall behind. */
const BUSY_BYTES = 16 * 1024 * 1024
/** While the disk keeps up, handing over a smaller write costs the event loop more than making it. */
const LARGE_BYTES = 128 * 1024
/** Less in one turn comes from one producer, which would wait for each hand-over: that halves its rate. */
const CROWDED_BYTES = 128 * 1024
const CROWD_MS = 100
/** A write or a sync that takes longer has had to wait, for the disk or only for a core. */
const WAITED_MS = 3
/** After a write of the event loop that took so long, the disk counts as behind */
const SLOW_MS = 20
/** for this time. */
const BEHIND_MS = 5000
const IDLE_MS = 30_000

class Job implements WriteJob {
  readonly done: Promise<void>
  readonly bytes: Uint8Array
  readonly position: number
  readonly hold: () => HeldDescriptor
  /** Its fields while it is in the ring. */
  slot: Int32Array | undefined
  held: HeldDescriptor | undefined
  /** When it got its slot. */
  begunMs = 0
  #outcome: WriteOutcome | undefined
  #resolve: (() => void) | undefined

  constructor(bytes: Uint8Array, position: number, hold: () => HeldDescriptor) {
    this.bytes = bytes
    this.position = position
    this.hold = hold
    this.done = new Promise((resolve) => (this.#resolve = resolve))
  }

  get isOver(): boolean {
    return this.#outcome !== undefined
  }

  /** Whether it has a slot that the thread has not finished. */
  get isInThread(): boolean {
    return this.slot !== undefined && Atomics.load(this.slot, ring.STATE) <= ring.BEGUN
  }

  stop(): WriteOutcome {
    if (this.#outcome !== undefined) return this.#outcome
    const { slot } = this
    this.#outcome = 'not begun'
    if (slot !== undefined) {
      Atomics.compareExchange(slot, ring.STATE, ring.WAITING, ring.CANCELLED)
      while (Atomics.wait(slot, ring.STATE, ring.BEGUN) !== 'not-equal');
      const state = Atomics.load(slot, ring.STATE)
      if (state === ring.WRITTEN) this.#outcome = 'written'
      if (state === ring.FAILED) this.#outcome = 'failed'
    }
    this.held?.release()
    this.#resolve?.()
    return this.#outcome
  }
}

/**
 * A thread that writes for a busy event loop. A write to the page cache waits whenever the disk is behind, up to seconds. The thread
 * starts when much is written or a write has waited, and ends after a while without work; it keeps the process alive only while it has some.
 *
 * Writing on the event loop is faster, so a busy broker hands small writes over only while the disk shows that it makes them wait.
 * If it never did, other clients would wait more than twice as long (`npm run attack -- --only full-speed`).
 */
export class WriterThread implements Writer {
  readonly #slotCount: number
  #running: { readonly worker: Worker; readonly memory: ring.WriterRing } | undefined
  #isReady = false
  /** Those without a slot, in their order. */
  readonly #waiting = new Set<Job>()
  /** Those with one, in their order. */
  readonly #begun: Job[] = []
  #room: Promise<void> | undefined
  #onRoom: (() => void) | undefined
  /** How many of those that wait it is for. */
  #beforeRoom = 0
  #nextSlot = 0
  /** Where the bytes of the last of them end. */
  #end = 0
  #idle: NodeJS.Timeout | undefined
  #secondEndMs = 0
  #bytesThisSecond = 0
  #bytesThisTurn = 0
  #busyUntilMs = 0
  #takesAllUntilMs = 0
  /** Until then writes are expected to wait for the disk. */
  #waitsUntilMs = 0
  /** When the sync in the background began, while there is one. */
  #syncingSinceMs = Infinity

  /** @param slotCount writes that hold a descriptor at a time */
  constructor(slotCount: number) {
    this.#slotCount = slotCount
  }

  takes(length: number): boolean {
    if (length < LEAST_BYTES) return false
    const now = performance.now()
    const isCrowded = this.#isBusy(now, length) && this.#isCrowded(length)
    if (isCrowded && length >= LARGE_BYTES) this.#expectWaitsFor(CROWD_MS)
    const mayWait = this.#mayWait(now)
    // Several write at the same time, so none loses by the hand-over.
    if (mayWait && this.#begun.length > 0) this.#takeAllFor(CROWD_MS)
    const isWanted = now < this.#takesAllUntilMs || (isCrowded && mayWait)
    // A crowd's thread must be ready when the disk falls behind.
    if ((isWanted || isCrowded) && this.#idle === undefined) this.#tryToStart()
    if (!isWanted) return false
    // It may be ready by the time that a large one has its turn.
    return this.#isReady || length > PIECE_BYTES
  }

  /** Whether a write may have to wait: another one has or still does, or the disk is working on a sync. */
  #mayWait(now: number): boolean {
    if (now < this.#waitsUntilMs || now - this.#syncingSinceMs > WAITED_MS) return true
    const oldest = this.#begun[0]
    return oldest !== undefined && now - oldest.begunMs > SLOW_MS && oldest.isInThread
  }

  #isBusy(now: number, length: number): boolean {
    if (now >= this.#secondEndMs) [this.#secondEndMs, this.#bytesThisSecond] = [now + 1000, 0]
    this.#bytesThisSecond += length
    if (this.#bytesThisSecond >= BUSY_BYTES) this.#busyUntilMs = now + IDLE_MS
    return now < this.#busyUntilMs
  }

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

  write(bytes: Uint8Array, position: number, hold: () => HeldDescriptor): WriteJob {
    if (bytes.length > PIECE_BYTES) {
      return writeInPieces(bytes, PIECE_BYTES, (piece, at) =>
        this.write(piece, position + at, hold),
      )
    }
    const job = new Job(bytes, position, hold)
    this.#waiting.add(job)
    this.#fill()
    return job
  }

  get room(): Promise<void> | undefined {
    if (this.#waiting.size === 0) return undefined
    if (this.#room === undefined) this.#beforeRoom = this.#waiting.size
    return (this.#room ??= new Promise((resolve) => (this.#onRoom = resolve)))
  }

  /** If the thread cannot start, the event loop writes itself until the next attempt. */
  #tryToStart(): void {
    this.#idle = setTimeout(() => this.#endIfIdle(), IDLE_MS).unref()
    try {
      this.#running = this.#start()
    } catch {
      // The system has no thread, or no memory.
    }
  }

  #start(): { readonly worker: Worker; readonly memory: ring.WriterRing } {
    const memory = ring.writerRing(this.#slotCount, RING_BYTES)
    const entry = workerEntry('writer')
    const worker = new Worker(entry, { name: 'writer', workerData: memory })
    worker.on('message', () => {
      if (this.#running?.worker !== worker) return
      this.#isReady = true
      Atomics.store(memory.isTold, 0, 0)
      this.#collect()
    })
    worker.on('error', () => undefined).unref()
    worker.on('exit', () => {
      if (this.#running?.worker === worker) this.#abandon()
    })
    this.#nextSlot = 0
    return { worker, memory }
  }

  /** The thread has died. The event loop writes what is left, and all that comes until the next attempt. */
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

  #fill(): void {
    for (const job of this.#waiting) {
      const start = this.#placeFor(job.bytes.length)
      if (start === undefined) break
      this.#beforeRoom--
      this.#waiting.delete(job)
      if (!job.isOver) this.#begin(job, start)
    }
    // Not for later ones: the pieces of large batches follow each other for long.
    if (this.#beforeRoom > 0) return
    this.#onRoom?.()
    this.#room = this.#onRoom = undefined
  }

  /** Undefined if the ring is full. */
  #placeFor(length: number): number | undefined {
    const first = this.#begun[0]?.slot?.[ring.START]
    if (first === undefined) return 0
    if (this.#begun.length === this.#slotCount) return undefined
    const limit = this.#end > first ? RING_BYTES : first
    if (this.#end + length <= limit) return this.#end
    return this.#end > first && length <= first ? 0 : undefined
  }

  #begin(job: Job, start: number): void {
    try {
      if (this.#isReady) job.held = job.hold()
    } catch {
      // Who makes the write itself then meets the same failure.
    }
    if (this.#running === undefined || job.held === undefined) {
      job.stop()
      return
    }
    const { worker, memory } = this.#running
    const at = this.#nextSlot * ring.SLOT_FIELDS
    const slot = (job.slot = memory.slots.subarray(at, at + ring.SLOT_FIELDS))
    // `set` copies into shared memory byte by byte.
    Buffer.from(memory.bytes.buffer, start, job.bytes.length).fill(job.bytes)
    job.begunMs = performance.now()
    slot[ring.TOOK_MS] = 0
    slot[ring.FD] = job.held.fd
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
