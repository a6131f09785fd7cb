import { sleep } from '../../base/platform/timers.ts'

/**
 * The last milliseconds of a wait are spent polling the clock. A timer can be a millisecond late,
 * and that would count as latency.
 */
const POLLED_MS = 2
/** The longest single sleep. Node's timers overflow after 24 days. */
const MAX_SLEEP_MS = 60_000

/**
 * The schedule of `bench write --throughput`, which makes records due at a fixed rate from the
 * first wait on. A late batch does not postpone the later ones, so a stall shows in the latency of
 * every batch that it delays.
 */
export class RateSchedule {
  readonly #msPerRecord: number
  #startedAt: number | undefined

  constructor(recordsPerSecond: number) {
    this.#msPerRecord = 1000 / recordsPerSecond
  }

  /**
   * Waits until `recordCount` records are due, counted from the start. Returns the time at which
   * they were due, on the clock of `performance.now()`.
   */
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
