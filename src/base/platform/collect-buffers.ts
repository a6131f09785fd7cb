import { getHeapStatistics, setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'

/**
 * The bytes of memory outside V8's heap after the last collection. This is the baseline, because
 * the codecs' memory is never freed.
 */
let baselineBytes = 0
let gc: (() => void) | undefined

/**
 * Forces a garbage collection in a worker thread if its buffers have grown by more than `bytes`
 * since the last one. V8 would wait much longer, and collecting a worker's small heap takes only
 * milliseconds.
 */
export function collectBuffersAbove(bytes: number): void {
  if (getHeapStatistics().external_memory <= baselineBytes + bytes) return
  if (gc === undefined) {
    setFlagsFromString('--expose-gc')
    // Another thread may have cleared the flag in the meantime. The next call then tries again.
    gc = runInNewContext('globalThis.gc') as (() => void) | undefined
    setFlagsFromString('--no-expose-gc')
  }
  if (gc === undefined) return
  // The second collection waits until the buffers that the first has found are freed.
  gc()
  gc()
  baselineBytes = getHeapStatistics().external_memory
}
