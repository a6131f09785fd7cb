import { clearTimeout, setTimeout } from '../../base/platform/timers.ts'

/**
 * Whether `next` is still pending after `ms` milliseconds. Rejects if `next` rejects before then.
 */
export async function isSlower(next: Promise<unknown>, ms: number): Promise<boolean> {
  let timer: NodeJS.Timeout | undefined
  const isLate = new Promise<boolean>((resolve) => (timer = setTimeout(() => resolve(true), ms)))
  try {
    return await Promise.race([next.then(() => false), isLate])
  } finally {
    clearTimeout(timer)
  }
}
