import { nextTurn } from '../platform/timers.ts'

/**
 * Returns a function that awaits one promise at a time, and uses the idle time. If the promise is
 * still pending at the next iteration of the event loop, the function runs `work`, and then waits
 * for both.
 */
export function whileWaiting(
  work: (() => Promise<void>) | undefined,
): <T>(promise: Promise<T>) => Promise<T> {
  if (work === undefined) return (promise) => promise
  let isWaiting = false
  let turn: Promise<void> | undefined
  let working: Promise<void> | undefined
  const onTurn = (): void => {
    turn = undefined
    working = isWaiting ? work() : undefined
    // A failure of the work is thrown when the wait ends. Until then it must not count as an
    // unhandled rejection.
    working?.catch(() => undefined)
  }
  return async (promise) => {
    isWaiting = true
    // Most promises settle before the event loop turns, so they share one callback.
    turn ??= nextTurn().then(onTurn)
    try {
      return await promise
    } finally {
      isWaiting = false
      if (working !== undefined) await working
    }
  }
}
