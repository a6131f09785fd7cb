import { setTimeout as sleep } from 'node:timers/promises'

/** Whether a promise is still pending after a time. Rejects if the promise does before. */
export async function isSlower(next: Promise<unknown>, ms: number): Promise<boolean> {
  const timer = new AbortController()
  const isLate = sleep(ms, true, { signal: timer.signal }).catch(() => false)
  try {
    return await Promise.race([next.then(() => false), isLate])
  } finally {
    timer.abort()
  }
}
