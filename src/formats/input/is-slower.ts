import { clearTimeout, setTimeout } from '../../base/platform/timers.ts'

/** Whether a promise is still pending after a time. Rejects if the promise does before. */
export async function isSlower(next: Promise<unknown>, ms: number): Promise<boolean> {
  let timer: NodeJS.Timeout | undefined
  const isLate = new Promise<boolean>((resolve) => (timer = setTimeout(() => resolve(true), ms)))
  try {
    return await Promise.race([next.then(() => false), isLate])
  } finally {
    clearTimeout(timer)
  }
}
