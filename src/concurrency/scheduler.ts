import { setImmediate } from 'node:timers'
import { Queue } from '../collections/queues.ts'
import { afterPromises } from './after-promises.ts'

/** How long work goes on before sockets and timers get a turn of the event loop. */
export const TIME_SLICE_MS = 2
/** A lane begins nothing while so many wait to go on: each keeps its memory until it is done. */
const MAX_BEGUN = 4
/** After a turn that was so much too long, the loop looks at its sockets before work goes on: the next step may be as long. */
const OVERRUN_MS = 10

/** It must not throw. */
export type Work = () => void

interface LaneOptions {
  /** In the place of {@link MAX_BEGUN}. */
  readonly maxBegun?: number
  /** Of the time that another lane gets, while both have work; 1 by default. */
  readonly share?: number
}

/** What {@link Scheduler} needs of the event loop. */
export interface EventLoop {
  /** In ms. */
  readonly now: () => number
  /** Calls back when the loop has looked at its sockets. */
  readonly nextTurn: (work: Work) => void
  /** Calls back in the same turn, when all promises that are settled have had their effects. */
  readonly afterPromises: (work: Work) => void
}

/**
 * Shares the event loop between kinds of work, each in a {@link Lane}. Work is done at once while the turn has time. After
 * {@link TIME_SLICE_MS} it waits, and lanes get equal times: so a crowd delays its own kind, and nobody else.
 */
export class Scheduler {
  readonly #loop: EventLoop
  readonly #lanes = new Map<string | number, Lane>()
  /** Lanes that have work to do. */
  readonly #ready = new Set<Lane>()
  /** Of this turn; undefined before its first work. */
  #endMs: number | undefined
  /** {@link Lane.usedMs} of the last lane that was chosen. */
  #levelMs = 0
  /** See {@link charge}. */
  #spentMs = 0
  #isScheduled = false
  #isAccepting = false
  #hasOverrun = false
  #isHandingOver = false

  constructor(loop: EventLoop) {
    this.#loop = loop
  }

  /**
   * A lane stays for ever, so there must be few kinds.
   * @param options the same for each call with this kind
   */
  lane(kind: string | number, options?: LaneOptions): Lane {
    let lane = this.#lanes.get(kind)
    if (lane === undefined) this.#lanes.set(kind, (lane = new Lane(this, options)))
    return lane
  }

  /** Whether this turn has time left. The first call begins it. */
  hasTime(): boolean {
    const now = this.#now()
    this.#endMs ??= now + TIME_SLICE_MS
    this.#schedule()
    return now < this.#endMs
  }

  /** Does work that finds requests of all kinds. They enter their own lanes: else a crowd of one kind would fill the lane of this work. */
  handOver(work: Work): void {
    this.#isHandingOver = true
    try {
      work()
    } finally {
      this.#isHandingOver = false
    }
  }

  /** Whether some lane may have work to do. */
  get hasWaiting(): boolean {
    return this.#ready.size > 0
  }

  get isHandingOver(): boolean {
    return this.#isHandingOver
  }

  /** Counts time that the current work will cause later, outside of any lane. */
  charge(ms: number): void {
    this.#spentMs += ms
  }

  /** Node accepts one connection each time that it looks at its sockets: waiting work lets it look again while the turn has time. */
  accepted(): void {
    this.#isAccepting = this.hasTime()
  }

  /** For lanes: one may have work to do. It has saved no time while it had none. */
  wake(lane: Lane): void {
    lane.usedMs = Math.max(lane.usedMs, this.#levelMs)
    this.#ready.add(lane)
    this.#schedule()
  }

  #now(): number {
    return this.#loop.now() + this.#spentMs
  }

  #schedule(): void {
    if (this.#isScheduled) return
    this.#isScheduled = true
    this.#loop.nextTurn(this.#begin)
  }

  readonly #begin = (): void => {
    this.#hasOverrun = !this.#hasOverrun && this.#now() > (this.#endMs ?? Infinity) + OVERRUN_MS
    if (this.#isAccepting || this.#hasOverrun) {
      this.#isAccepting = false
      this.#loop.nextTurn(this.#begin)
      return
    }
    this.#endMs = undefined
    this.#runNext()
  }

  #runNext(): void {
    const lane = this.#ready.size > 0 && this.hasTime() ? this.#leastServed() : undefined
    if (lane === undefined) {
      // The sockets that are looked at next have a turn of their own.
      this.#endMs = undefined
      this.#isScheduled = false
      if (this.#ready.size > 0) this.#schedule()
      return
    }
    const startMs = this.#now()
    this.#levelMs = lane.usedMs
    this.#loop.afterPromises(() => {
      lane.usedMs += (this.#now() - startMs) / lane.share
      this.#runNext()
    })
    lane.runNext()
  }

  #leastServed(): Lane | undefined {
    let least: Lane | undefined
    for (const lane of this.#ready) {
      if (!lane.isReady) this.#ready.delete(lane)
      else if (least === undefined || lane.usedMs < least.usedMs) least = lane
    }
    return least
  }
}

/** Work of one kind, in the order of its arrival. Only a few are under way at a time; who waits for anything but a turn does not count. */
export class Lane {
  /** For {@link Scheduler}: the time that it has had. */
  usedMs = 0
  readonly share: number
  readonly #scheduler: Scheduler
  readonly #maxBegun: number
  readonly #new = new Queue<Work>()
  readonly #again = new Queue<Work>()
  readonly #begun = new Queue<Work>()
  #lastWasNew = false
  #stops = 0
  #large: Lane | undefined

  constructor(scheduler: Scheduler, { maxBegun = MAX_BEGUN, share = 1 }: LaneOptions = {}) {
    this.share = share
    this.#scheduler = scheduler
    this.#maxBegun = maxBegun
  }

  /** For those of its requests that turn out to have many elements. What stops them leaves the others alone. */
  get large(): Lane {
    return (this.#large ??= new Lane(this.#scheduler))
  }

  /** Whether new work may be done now; otherwise it has to {@link admit}. */
  canStart(): boolean {
    return !this.isHeld && !this.#scheduler.isHandingOver && this.#scheduler.hasTime()
  }

  get isPaused(): boolean {
    return this.#stops > 0
  }

  /** Whether new work would wait for more than time. */
  get isHeld(): boolean {
    return this.#new.size > 0 || !this.#isOpen
  }

  /**
   * Begins new work when it is its turn.
   * @param signal its abort calls `work` at once, which then only cleans up: the lane may stand still for minutes
   */
  admit(work: Work, signal?: AbortSignal): void {
    if (signal?.aborted === true) return work()
    const begin = (): void => {
      signal?.removeEventListener('abort', leave)
      work()
    }
    const leave = (): void => {
      this.#new.remove(begin)
      begin()
    }
    signal?.addEventListener('abort', leave)
    this.#new.push(begin)
    this.#scheduler.wake(this)
  }

  /** {@link admit} for work that has begun, and so is not held by a {@link pause}: that may wait for its end. */
  readmit(work: Work): void {
    this.#again.push(work)
    this.#scheduler.wake(this)
  }

  /** Goes on with work that has begun when it is its turn. */
  defer(work: Work): void {
    this.#begun.push(work)
    this.#scheduler.wake(this)
  }

  /** Whether work that has begun may go on now; otherwise it has to {@link defer}. */
  canContinue(): boolean {
    return this.#begun.size === 0 && this.#scheduler.hasTime()
  }

  /** Goes on at once if it may, else as {@link defer}. */
  run(work: Work): void {
    if (this.canContinue()) work()
    else this.defer(work)
  }

  /** {@link run}, but it waits if other lanes do. For work that comes again in each turn: what is done at once does not count for this lane. */
  runFairly(work: Work): void {
    if (this.#scheduler.hasWaiting) this.defer(work)
    else this.run(work)
  }

  /** Nothing new begins until the returned function is called, once. */
  pause(): () => void {
    this.#stops++
    return () => {
      this.#stops--
      this.#scheduler.wake(this)
    }
  }

  /** For {@link Scheduler}: there is work for {@link runNext}. */
  get isReady(): boolean {
    return this.#begun.size > 0 || this.#entering !== undefined
  }

  /** For {@link Scheduler}. New work and begun work alternate. */
  runNext(): void {
    const isNewsTurn = !this.#lastWasNew || this.#begun.size === 0
    const entering = isNewsTurn ? this.#entering : undefined
    this.#lastWasNew = entering !== undefined
    const work = (entering ?? this.#begun).shift()
    work?.()
  }

  /** The queue whose first may enter now. */
  get #entering(): Queue<Work> | undefined {
    if (this.#again.size > 0 && this.#begun.size < this.#maxBegun) return this.#again
    return this.#new.size > 0 && this.#isOpen ? this.#new : undefined
  }

  get #isOpen(): boolean {
    return this.#stops === 0 && this.#begun.size < this.#maxBegun
  }
}

/** Those of this thread's event loop, which all listeners and brokers share. */
export const SCHEDULER = new Scheduler({
  now: () => performance.now(),
  nextTurn: (work) => void setImmediate(work),
  afterPromises,
})
