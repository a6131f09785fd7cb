import { nextTurn, performance } from '../platform/timers.ts'

/**
 * Returns a function to await inside a long synchronous loop. At most once in `intervalMs` it lets
 * the event loop handle signals, messages and stream events. Otherwise it returns undefined.
 */
export function yieldEvery(intervalMs: number): () => Promise<void> | undefined {
  let yieldedAt = performance.now()
  return () => {
    if (performance.now() - yieldedAt < intervalMs) return undefined
    return nextTurn().then(() => {
      yieldedAt = performance.now()
    })
  }
}

/**
 * Resolves when the signals that the process has received have reached their listeners. It waits
 * for two iterations of the event loop, because the first may not poll for signals.
 */
export async function pendingSignals(): Promise<void> {
  await nextTurn()
  await nextTurn()
}
