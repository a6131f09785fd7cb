import type { Lane } from '../../base/concurrency/scheduler.ts'
import { clearTimeout, performance, setTimeout, wallClockMs } from '../../base/platform/timers.ts'
import { LANES } from './lanes.ts'

/**
 * A source of time and timers. The coordinators and quotas take it as a parameter, so that tests
 * need not wait.
 */
export interface Clock {
  /** Returns the time in milliseconds since 1970. */
  now(): number
  /**
   * Calls `run` once after `delayMs`, and returns a function that cancels the call.
   * @param lane the scheduler's queue in which the due call waits (server/scheduling/lanes.ts); by
   * default that of all timers
   */
  after(delayMs: number, run: () => void, lane?: Lane): () => void
}

const MAX_DELAY_MS = 0x7fffffff

/** The system's wall clock. Its timers do not keep the process alive. */
export const SYSTEM_CLOCK: Clock = {
  now: () => wallClockMs(),
  after: (delayMs, run, lane = LANES.timers) => {
    let isWanted = true
    const due = (): void => {
      if (isWanted) run()
    }
    const timer = setTimeout(() => lane.runFairly(due), Math.min(delayMs, MAX_DELAY_MS))
    timer.unref()
    return () => {
      isWanted = false
      // Node keeps a list of timers for each delay. Without `ref`, the list of an unreferenced
      // timer would stay until it is due.
      clearTimeout(timer.ref())
    }
  },
}

/** A monotonic clock for rates and waits, which does not jump when the system's time is set. */
export const STEADY_CLOCK: Clock = {
  now: () => Math.floor(performance.timeOrigin + performance.now()),
  after: (...timer) => SYSTEM_CLOCK.after(...timer),
}

/**
 * Wraps a clock so that errors thrown by its timers go to `onFailure`. Nothing else would catch
 * them, and they must not end the process.
 */
export function withGuardedTimers(clock: Clock, onFailure: (error: unknown) => void): Clock {
  return {
    now: () => clock.now(),
    after: (delayMs, run, lane) =>
      clock.after(
        delayMs,
        () => {
          try {
            run()
          } catch (error) {
            onFailure(error)
          }
        },
        lane,
      ),
  }
}

/** One timer that can be restarted. */
export class RestartableTimer {
  readonly #clock: Clock
  #cancel: (() => void) | undefined

  constructor(clock: Clock) {
    this.#clock = clock
  }

  get isRunning(): boolean {
    return this.#cancel !== undefined
  }

  start(delayMs: number, run: () => void, lane?: Lane): void {
    this.stop()
    this.#cancel = this.#clock.after(
      delayMs,
      () => {
        this.#cancel = undefined
        run()
      },
      lane,
    )
  }

  /** Runs a task periodically until the timer is stopped, even if the task throws. */
  every(intervalMs: number, run: () => void): void {
    this.start(intervalMs, () => {
      this.every(intervalMs, run)
      run()
    })
  }

  /**
   * Calls `step` once in each later turn of the event loop, until it returns false or the timer is
   * stopped.
   */
  repeat(step: () => boolean): void {
    this.start(0, () => {
      if (step()) this.repeat(step)
    })
  }

  stop(): void {
    this.#cancel?.()
    this.#cancel = undefined
  }
}
