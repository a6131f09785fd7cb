import { linuxCalls } from '../../linux.ts'

const LOOK_MS = 2000
/** A larger process waits for a quiet moment: 250 MB took 18 ms, and 15,000 holes 60 ms. */
const SMALL_BYTES = 200e6
const QUIET_UTILIZATION = 0.1
/** Of all time. Holes cost time again with each call. */
const MOST_SHARE = 1 / 500

/**
 * Returns freed memory to the system from time to time. glibc would keep as much as each thread ever had at once.
 * @returns what ends it
 */
export function returnFreePages(trim = (): unknown => linuxCalls()?.mallocTrim()): () => void {
  let before = performance.eventLoopUtilization()
  let dueMs = 0
  const timer = setInterval(() => {
    const isBusy = performance.eventLoopUtilization(before).utilization > QUIET_UTILIZATION
    before = performance.eventLoopUtilization()
    const startMs = performance.now()
    if (startMs < dueMs || (isBusy && !isSmall())) return
    trim()
    dueMs = startMs + (performance.now() - startMs) / MOST_SHARE
  }, LOOK_MS).unref()
  return () => clearInterval(timer)
}

function isSmall(): boolean {
  try {
    return process.memoryUsage.rss() <= SMALL_BYTES
  } catch {
    return false // It needs a descriptor.
  }
}
