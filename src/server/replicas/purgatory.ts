import { type Lane, TIME_SLICE_MS } from '../../concurrency/scheduler.ts'
import { LANES } from '../scheduling/lanes.ts'

/** A request that waits for an event, or for its time to pass. */
export interface DelayedOperation {
  /** What it waits for, such as `orders-0`. */
  readonly keys: readonly string[]
  /**
   * Completes the operation if possible, and then returns true; it is not called again.
   * @param key whose event it is; undefined for the first attempt
   */
  tryComplete(key?: string): boolean
  /** Its time has passed: answers with what is available. */
  expire(): void
  /** One of the two above has thrown: answers with that error, and must not throw. */
  fail(error: unknown): void
}

/** The lanes in which a delayed operation runs. One event or timer can make thousands of operations due. */
export interface WaitLanes {
  /** The lane of the attempt after the first event. It is also the default of the other two. */
  readonly lane?: Pick<Lane, 'run'>
  /** The lane of later attempts. An operation that failed to complete once is likely to fail again. */
  readonly laterLane?: Pick<Lane, 'run'>
  /** The lane in which the operation expires. */
  readonly expiryLane?: Pick<Lane, 'run'>
}

interface Waiting {
  readonly operation: DelayedOperation
  readonly timer: NodeJS.Timeout
  /** Of its next event. */
  lane: Pick<Lane, 'run'>
  readonly laterLane: Pick<Lane, 'run'>
  /** The keys of events that it was not tried for yet. */
  events: Set<string> | undefined
  /** Stops listening to the signals. */
  readonly forget: () => void
}

/**
 * Requests that cannot be answered yet, by what they wait for. {@link check} reports an event; the operations that it
 * completes run after the caller has returned, never inside an append.
 *
 * Kafka: server/purgatory/DelayedOperationPurgatory.java (there with locks and a wheel; here one thread and its timers)
 */
export class Purgatory {
  /** Without those that have not been tried for the key's last event: a run of appends looks at a crowd once. */
  readonly #byKey = new Map<string, Set<Waiting>>()
  readonly #waiting = new Set<Waiting>()
  #checks: Set<string> | undefined
  #keyCount = 0
  #isStopped = false
  readonly #lane: Pick<Lane, 'run'>

  /** @param lane thousands may wait for the same event, or until the same moment */
  constructor(lane: Pick<Lane, 'run'> = LANES.purgatory) {
    this.#lane = lane
  }

  /** Of all operations together, which is what their memory depends on. */
  get keyCount(): number {
    return this.#keyCount
  }

  get size(): number {
    return this.#waiting.size
  }

  /**
   * Completes the operation now if it can be, else keeps it until an event completes it or `delayMs` have passed.
   * @param options.signal its abort drops the operation
   * @param options.hurry its abort ends the delay
   */
  tryCompleteElseWatch(
    operation: DelayedOperation,
    delayMs: number,
    options: WaitLanes & {
      readonly signal?: AbortSignal | undefined
      readonly hurry?: AbortSignal | undefined
    } = {},
  ): void {
    const { signal, hurry, lane = this.#lane, laterLane = lane, expiryLane = lane } = options
    if (signal?.aborted === true || attempt(operation, () => operation.tryComplete())) return
    if (this.#isStopped) {
      attempt(operation, () => operation.expire())
      return
    }
    const drop = (): void => this.#remove(waiting)
    const expire = (): void => expiryLane.run(() => this.#try(waiting, () => this.#expire(waiting)))
    const waiting: Waiting = {
      operation,
      lane,
      laterLane,
      events: undefined,
      timer: setTimeout(expire, hurry?.aborted === true ? 0 : delayMs),
      forget: () => {
        signal?.removeEventListener('abort', drop)
        hurry?.removeEventListener('abort', expire)
      },
    }
    signal?.addEventListener('abort', drop, { once: true })
    hurry?.addEventListener('abort', expire, { once: true })
    this.#waiting.add(waiting)
    this.#keyCount += operation.keys.length
    for (const key of operation.keys) this.#watch(key, waiting)
  }

  #watch(key: string, waiting: Waiting): void {
    const watchers = this.#byKey.get(key)
    if (watchers === undefined) this.#byKey.set(key, new Set([waiting]))
    else watchers.add(waiting)
  }

  /** Reports an event of `key`: operations that wait for it are tried as soon as the caller has returned. */
  check(key: string): void {
    if (!this.#byKey.has(key)) return
    if (this.#checks === undefined) {
      this.#checks = new Set()
      queueMicrotask(() => this.#runChecks())
    }
    this.#checks.add(key)
  }

  /** Expires all operations at once, also those that come later; for a stop. */
  expireAll(): void {
    this.#isStopped = true
    for (const waiting of [...this.#waiting]) this.#try(waiting, () => this.#expire(waiting))
  }

  #expire(waiting: Waiting): void {
    if (!this.#waiting.has(waiting)) return
    this.#remove(waiting)
    attempt(waiting.operation, () => waiting.operation.expire())
  }

  #runChecks(): void {
    const due: Waiting[] = []
    for (const key of this.#checks ?? []) {
      for (const waiting of this.#byKey.get(key) ?? []) {
        if (waiting.events === undefined) due.push(waiting)
        waiting.events = (waiting.events ?? new Set<string>()).add(key)
      }
      this.#byKey.delete(key)
    }
    this.#checks = undefined
    for (const waiting of due) waiting.lane.run(() => this.#try(waiting))
  }

  /**
   * Tries it for the events so far, in several turns if that takes long.
   * @param then called after `left` events at the latest, however many come meanwhile
   */
  #try(waiting: Waiting, then?: () => void, left = waiting.events?.size ?? 0): void {
    const { operation, events, lane } = waiting
    waiting.lane = waiting.laterLane
    const endMs = performance.now() + TIME_SLICE_MS
    for (const key of events ?? []) {
      // The completion of another may have completed this one, too.
      if (!this.#waiting.has(waiting)) return
      if (then !== undefined && left-- === 0) break
      events?.delete(key)
      this.#watch(key, waiting)
      if (attempt(operation, () => operation.tryComplete(key))) return this.#remove(waiting)
      if (performance.now() >= endMs && events?.size !== 0 && !this.#isStopped)
        return lane.run(() => this.#try(waiting, then, left))
    }
    if (waiting.events?.size === 0) waiting.events = undefined
    then?.()
  }

  #remove(waiting: Waiting): void {
    if (!this.#waiting.delete(waiting)) return
    this.#keyCount -= waiting.operation.keys.length
    clearTimeout(waiting.timer)
    waiting.forget()
    for (const key of waiting.operation.keys) {
      const watchers = this.#byKey.get(key)
      watchers?.delete(waiting)
      if (watchers?.size === 0) this.#byKey.delete(key)
    }
  }
}

/** @returns whether the operation has ended; a failure ends the operation, never the process */
function attempt(operation: DelayedOperation, step: () => unknown): boolean {
  try {
    return step() !== false
  } catch (error) {
    operation.fail(error)
    return true
  }
}
