/** Adapts the broker to tests that control time, with the `clock` option or with a faked `Date`. */
import { fakedDateMs, wallClockMs } from '../../base/platform/timers.ts'
import type { ClockSkew } from '../../storage/index.ts'
import { type Clock, SYSTEM_CLOCK } from './clock.ts'

/** Wraps a test's clock so that a timer without a delay also runs if the test never advances it. */
export function withPromptTimers(clock: Clock): Clock {
  return {
    now: () => clock.now(),
    after: (delayMs, run, lane) => {
      if (delayMs > 0) return clock.after(delayMs, run, lane)
      let isWanted = true
      const cancels: (() => void)[] = []
      const cancel = (): void => {
        isWanted = false
        for (const each of cancels.splice(0)) each()
      }
      const runOnce = (): void => {
        if (!isWanted) return
        cancel()
        run()
      }
      // A test that does advance its clock expects the timer to have run by then.
      for (const each of [SYSTEM_CLOCK, clock]) cancels.push(each.after(0, runOnce, lane))
      return cancel
    },
  }
}

/**
 * Returns how far a test has moved the time of record timestamps away from the real time. Clients
 * in the test's process use a faked `Date`, and the coordinators use the test's clock. Returns
 * undefined if the test has neither.
 */
export function clockSkewOf(clock: Clock | undefined): ClockSkew | undefined {
  const faked = fakedDateMs()
  if (faked === undefined && clock === undefined) return undefined
  const now = wallClockMs()
  const distances = [faked, clock?.now()]
    .map((ms = now) => Math.round(ms - now))
    .filter(Number.isFinite)
  return {
    behindMs: BigInt(-Math.min(0, ...distances)),
    aheadMs: BigInt(Math.max(0, ...distances)),
  }
}
