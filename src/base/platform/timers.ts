/**
 * The timers and clocks that a broker runs on. A broker often shares its process with a test that installs fake
 * timers, and it has to go on as one in a container would. So the real functions are taken once, here, and no other
 * module of the broker uses the global ones.
 */
import { performance as realPerformance } from 'node:perf_hooks'

/** What a source of time has, under the names of the globals. */
export type TimerSource = Pick<
  typeof globalThis,
  'clearInterval' | 'clearTimeout' | 'queueMicrotask' | 'setInterval' | 'setTimeout'
> & {
  readonly Date: Pick<DateConstructor, 'now'>
  readonly performance: { now(): number }
}

/**
 * Fake timers may be installed before this module is loaded. Those of Vitest, Jest and Sinon all come from
 * `@sinonjs/fake-timers`, which keeps each replaced function on the fake's `clock`, with `_` before its name.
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
  // Most commands never ask, and so need not load the module.
  performance: { now: () => realPerformance.now() },
}

let source = REAL

/** For kafkats' own tests, which do want to fake the broker's time. Without an argument the real timers apply again. */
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

/** {@link wallClockMs} as a bigint. Each append asks, and converting takes V8 longer than reading the clock. */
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
 * Resolves after some time.
 * @param options.signal its abort rejects the promise at once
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
