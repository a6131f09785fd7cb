import { linuxCalls } from '../../base/platform/linux.ts'
import { residentBytes } from '../../base/platform/system.ts'

const LOOK_MS = 2000
/** It takes one call, which would stall a larger process: 19,500 holes in 550 MB took 81 ms. */
const SMALL_BYTES = 200e6
/** Of all time. Holes cost time again with each call. */
const MAX_SHARE = 1 / 500

/**
 * Returns freed memory to the system from time to time, while the process is small. glibc would keep as much as it ever needed at once.
 * @returns what ends it
 */
export function returnFreePages(trim = (): unknown => linuxCalls()?.mallocTrim()): () => void {
  let dueMs = 0
  const timer = setInterval(() => {
    const startMs = performance.now()
    if (startMs < dueMs || (residentBytes() ?? Infinity) > SMALL_BYTES) return
    trim()
    dueMs = startMs + (performance.now() - startMs) / MAX_SHARE
  }, LOOK_MS).unref()
  return () => clearInterval(timer)
}
