import { type Lane, TIME_SLICE_MS } from '../../base/concurrency/scheduler.ts'
import {
  clearTimeout,
  performance,
  queueMicrotask,
  setTimeout,
} from '../../base/platform/timers.ts'
import { LANES } from '../scheduling/lanes.ts'

/** A request that waits until an event completes it or its time has passed. */
export interface DelayedOperation {
  /** The keys of the events that it waits for, such as `orders-0`. */
  readonly keys: readonly string[]
  /**
   * Completes the operation if it can. Once it has returned true, it is not called again.
   * @param key the key of the event, or undefined for the attempt before the wait
   */
  tryComplete(key?: string): boolean
  /** Completes the operation with whatever is available, because its time has passed. */
  expire(): void
  /** Ends the operation with the error that one of the methods above has thrown. It must not throw. */
  fail(error: unknown): void
}

/**
 * The lanes in which a delayed operation runs. A lane is the scheduler's queue for one kind of work
 * (base/concurrency/scheduler.ts). Lanes are needed because one event or timer can make thousands
 * of operations due.
 */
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
  /** The lane of its next attempt. */
  lane: Pick<Lane, 'run'>
  readonly laterLane: Pick<Lane, 'run'>
  /** The keys that have had an event since the operation was last tried for them. */
  events: Set<string> | undefined
  /** Removes its listeners from the abort signals. */
  readonly forget: () => void
}

/**
 * Holds the requests that cannot be answered yet, by the keys that they wait for. {@link check}
 * reports an event. The operations that it may complete are tried after its caller has returned, so
 * never in the middle of an append.
 *
 * Kafka: server/purgatory/DelayedOperationPurgatory.java. That has locks and a timing wheel, where
 * one thread and Node's timers suffice here.
 */
export class Purgatory {
  /**
   * The operations that watch each key. An event removes them until they have been tried, so that a
   * burst of appends wakes each only once.
   */
  readonly #byKey = new Map<string, Set<Waiting>>()
  readonly #waiting = new Set<Waiting>()
  #checks: Set<string> | undefined
  #keyCount = 0
  #isStopped = false
  readonly #lane: Pick<Lane, 'run'>

  /** @param lane the lane of the operations that name none of their own */
  constructor(lane: Pick<Lane, 'run'> = LANES.purgatory) {
    this.#lane = lane
  }

  /** The number of keys of all operations together, which is what their memory depends on. */
  get keyCount(): number {
    return this.#keyCount
  }

  get size(): number {
    return this.#waiting.size
  }

  /**
   * Completes the operation now if it can. Otherwise it keeps the operation until an event
   * completes it or `delayMs` have passed.
   * @param options.signal if it aborts, the operation is dropped without being completed
   * @param options.hurry if it aborts, the operation expires early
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

  /** Reports an event. The operations that wait for `key` are tried once the caller has returned. */
  check(key: string): void {
    if (!this.#byKey.has(key)) return
    if (this.#checks === undefined) {
      this.#checks = new Set()
      queueMicrotask(() => this.#runChecks())
    }
    this.#checks.add(key)
  }

  /** Expires every operation, and from now on every new one. The broker calls this when it shuts down. */
  expireAll(): void {
    this.#isStopped = true
    this.expireIf(() => true)
  }

  /**
   * The operations that are waiting.
   * @internal
   */
  get operations(): DelayedOperation[] {
    return Array.from(this.#waiting, ({ operation }) => operation)
  }

  /** Expires some operations before their time has passed. */
  expireIf(isChosen: (operation: DelayedOperation) => boolean): void {
    for (const waiting of [...this.#waiting]) {
      if (isChosen(waiting.operation)) this.#try(waiting, () => this.#expire(waiting))
    }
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
   * Tries an operation for each of its pending events, in several turns if that takes long.
   * @param then called after at most `left` events, however many more arrive meanwhile
   */
  #try(waiting: Waiting, then?: () => void, left = waiting.events?.size ?? 0): void {
    const { operation, events, lane } = waiting
    waiting.lane = waiting.laterLane
    const endMs = performance.now() + TIME_SLICE_MS
    for (const key of events ?? []) {
      // Completing another operation may have completed this one too.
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

/**
 * Runs one of an operation's methods. An error fails the operation, not the process.
 * @returns whether the operation has ended
 */
function attempt(operation: DelayedOperation, step: () => unknown): boolean {
  try {
    return step() !== false
  } catch (error) {
    operation.fail(error)
    return true
  }
}
