import { nextTurn } from '../platform/timers.ts'

/**
 * Returns a function that awaits one promise at a time. It does `work` meanwhile if the promise is still pending when the event
 * loop turns, and then waits for both.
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
    // A failure is thrown when the wait ends.
    working?.catch(() => undefined)
  }
  return async (promise) => {
    isWaiting = true
    // Most promises settle without a turn, so they share one.
    turn ??= nextTurn().then(onTurn)
    try {
      return await promise
    } finally {
      isWaiting = false
      if (working !== undefined) await working
    }
  }
}
