import { sleep } from '../../base/platform/timers.ts'

/** Timers can be a millisecond late, which would count as latency, so the end of a wait polls the clock. */
const POLLED_MS = 2
/** Node's timers overflow after 24 days. */
const MAX_SLEEP_MS = 60_000

/** The schedule of a fixed rate, which begins with the first wait. A late batch does not postpone those after it. */
export class Pace {
  readonly #msPerRecord: number
  #startedAt: number | undefined

  constructor(recordsPerSecond: number) {
    this.#msPerRecord = 1000 / recordsPerSecond
  }

  /** Waits until so many records are due in all. Returns when they were due, as a time of `performance.now()`. */
  async waitFor(recordCount: number): Promise<number> {
    this.#startedAt ??= performance.now()
    const dueAt = this.#startedAt + recordCount * this.#msPerRecord
    for (let now = performance.now(); now < dueAt; now = performance.now()) {
      const sleepMs = dueAt - now - POLLED_MS
      if (sleepMs >= 1) await sleep(Math.min(sleepMs, MAX_SLEEP_MS))
    }
    return dueAt
  }
}
