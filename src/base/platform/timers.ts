/**
 * The timers and clocks that the broker runs on. A broker often shares its process with a test that
 * installs fake timers, and must keep running in real time, as one in a container would. This
 * module therefore captures the real functions once, and no other module of the broker uses the
 * global ones.
 */
import { performance as realPerformance } from 'node:perf_hooks'

/** The timer functions and clocks that can be replaced, under the names of the globals. */
export type TimerSource = Pick<
  typeof globalThis,
  'clearInterval' | 'clearTimeout' | 'queueMicrotask' | 'setInterval' | 'setTimeout'
> & {
  readonly Date: Pick<DateConstructor, 'now'>
  readonly performance: { now(): number }
}

/**
 * Returns the real version of a global, even if fake timers were installed before this module was
 * loaded. The fakes of Vitest, Jest and Sinon all come from `@sinonjs/fake-timers`, which keeps
 * each replaced function on the fake's `clock`, with `_` before its name.
 */
function unfaked<Owner, Name extends string & keyof Owner>(owner: Owner, name: Name): Owner[Name] {
  const { clock } = owner[name] as { readonly clock?: Partial<Record<string, Owner[Name]>> }
  return clock?.[`_${name}`] ?? owner[name]
}

const RealDate = unfaked(globalThis, 'Date')
const realNow = RealDate.now
const REAL: TimerSource = {
  clearInterval: unfaked(globalThis, 'clearInterval'),
  clearTimeout: unfaked(globalThis, 'clearTimeout'),
  queueMicrotask: unfaked(globalThis, 'queueMicrotask'),
  setInterval: unfaked(globalThis, 'setInterval'),
  setTimeout: unfaked(globalThis, 'setTimeout'),
  Date: { now: realNow.bind(RealDate) },
  // The wrapper defers loading `node:perf_hooks`, which most commands never need.
  performance: { now: () => realPerformance.now() },
}

let source = REAL

/**
 * Replaces the timers, for kafkats' own tests that do want to fake the broker's time. Without an
 * argument it restores the real timers.
 */
export function setTimerSource(next: TimerSource = REAL): void {
  source = next
}

export const setImmediate = unfaked(globalThis, 'setImmediate')
export const nextTick = unfaked(process, 'nextTick')

export const setTimeout = (run: () => void, ms: number): NodeJS.Timeout =>
  source.setTimeout(run, ms)
export const setInterval = (run: () => void, ms: number): NodeJS.Timeout =>
  source.setInterval(run, ms)
export const clearTimeout = (timer: NodeJS.Timeout | undefined): void => source.clearTimeout(timer)
export const clearInterval = (timer: NodeJS.Timeout | undefined): void =>
  source.clearInterval(timer)
export const queueMicrotask = (run: () => void): void => source.queueMicrotask(run)

/** `now()` counts milliseconds from `timeOrigin`, and never goes back. */
export const performance = {
  now: (): number => source.performance.now(),
  get timeOrigin(): number {
    return realPerformance.timeOrigin
  },
}

/** Milliseconds since 1970. */
export function wallClockMs(): number {
  return source.Date.now()
}

let lastMs = 0
let lastTimestamp = 0n

/**
 * Returns {@link wallClockMs} as a bigint. The value is cached, because each append needs it, and
 * converting takes V8 longer than reading the clock.
 */
export function wallClockTimestamp(): bigint {
  const ms = wallClockMs()
  if (ms !== lastMs) lastTimestamp = BigInt((lastMs = ms))
  return lastTimestamp
}

/** The time of the global `Date` if a test has faked it, and undefined otherwise. */
export function fakedDateMs(): number | undefined {
  return Date.now === realNow ? undefined : Date.now()
}

/** Resolves in a later iteration of the event loop. */
export function nextTurn(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve))
}

/**
 * Resolves after `ms` milliseconds of real time.
 *
 * @param options.signal aborting it rejects the promise at once
 *
 * @param options.ref false lets the process end meanwhile
 */
export function sleep(
  ms: number,
  {
    signal,
    ref = true,
  }: { readonly signal?: AbortSignal | undefined; readonly ref?: boolean } = {},
): Promise<void> {
  return new Promise((resolve, reject) => {
    signal?.throwIfAborted()
    const abort = (): void => {
      REAL.clearTimeout(timer)
      reject(signal?.reason as Error)
    }
    const timer = REAL.setTimeout(() => {
      signal?.removeEventListener('abort', abort)
      resolve()
    }, ms)
    if (!ref) timer.unref()
    signal?.addEventListener('abort', abort, { once: true })
  })
}
