import type { Lane } from '../../base/concurrency/scheduler.ts'
import { clearTimeout, performance, setTimeout, wallClockMs } from '../../base/platform/timers.ts'
import { LANES } from './lanes.ts'

/** The time that coordinators go by: a parameter, so that tests need not wait. */
export interface Clock {
  /** Milliseconds since 1970. */
  now(): number
  /**
   * Runs once, after so many milliseconds; the function that is returned takes it back.
   * @param lane where it waits for its turn, if not with all other timers
   */
  after(delayMs: number, run: () => void, lane?: Lane): () => void
}

const MAX_DELAY_MS = 0x7fffffff

/** The machine's time. It keeps no process alive. */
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
      // Node has a list for each delay. That of a timer without a reference would stay until it is due.
      clearTimeout(timer.ref())
    }
  },
}

/** The same, but a clock that is set anew does not change it: for rates and waits. */
export const STEADY_CLOCK: Clock = {
  now: () => Math.floor(performance.timeOrigin + performance.now()),
  after: (...timer) => SYSTEM_CLOCK.after(...timer),
}

/** A clock whose timers report what they throw: nobody else catches it, and it must not end the process. */
export function guarded(clock: Clock, onFailure: (error: unknown) => void): Clock {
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

  /** Runs `step` in one later turn after the other, until it returns false or the timer is stopped. */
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
