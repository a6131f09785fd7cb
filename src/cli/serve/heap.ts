import { setFlagsFromString } from 'node:v8'
import type { Worker } from 'node:worker_threads'

/**
 * Keeps V8's space for new objects as small as it begins. What a broker receives lies in buffers outside of the heap, which are freed when
 * this space is collected. A large one is full so seldom that the buffers reach V8's limit of 64 MiB first, and then the whole heap is
 * collected, several times a second: that took a third of the broker's CPU time.
 *
 * The space for old objects grows by half between two collections. V8 would let it reach four times what is alive.
 */
export function keepHeapSmall(): void {
  setFlagsFromString('--heap-growing-percent=50')
  stopGrowth()
  // The start of a thread sets the flag back.
  process.off('worker', afterStart).on('worker', afterStart)
}

function stopGrowth(): void {
  setFlagsFromString('--semi-space-growth-factor=1')
}

function afterStart(worker: Worker): void {
  worker.once('online', stopGrowth)
}
