import { linuxCalls } from '../../base/platform/linux.ts'
import { residentBytes } from '../../base/platform/system.ts'

const CHECK_INTERVAL_MS = 2000
/**
 * Memory is returned only while the process's resident size is at most this. malloc_trim does all
 * its work in one call, which would stall a larger process: 19,500 free ranges in 550 MB took 81
 * ms.
 */
const SMALL_BYTES = 200e6
/**
 * The largest share of the elapsed time that is spent in malloc_trim. Every call pays again for all
 * free ranges, even for those that it has returned before.
 */
const MAX_SHARE = 1 / 500

/**
 * Periodically returns the broker's freed memory to the operating system with malloc_trim(3), as
 * long as the process is small. glibc would otherwise keep as much memory as the process ever
 * needed at once.
 * @returns a function that stops it
 */
export function returnFreePages(trim = (): unknown => linuxCalls()?.mallocTrim()): () => void {
  let dueMs = 0
  const timer = setInterval(() => {
    const startMs = performance.now()
    if (startMs < dueMs || (residentBytes() ?? Infinity) > SMALL_BYTES) return
    trim()
    dueMs = startMs + (performance.now() - startMs) / MAX_SHARE
  }, CHECK_INTERVAL_MS).unref()
  return () => clearInterval(timer)
}
