import { getHeapStatistics, setFlagsFromString } from 'node:v8'
import type { Worker } from 'node:worker_threads'

/** With less room the buffers of producers cause collections of the whole heap, which doubled the CPU time. */
const ROOM_BYTES = 80 * 1024 * 1024
const LEAST_PERCENT = 25
/** V8's own. */
const MOST_PERCENT = 300
const LOOK_MS = 250

let timer: NodeJS.Timeout | undefined

/**
 * Keeps V8's space for new objects as small as it begins. What a broker receives lies in buffers outside of the heap, which are freed when
 * this space is collected. A large one is full so seldom that the buffers reach V8's limit of 64 MiB first, and then the whole heap is
 * collected, several times a second: that took a third of the broker's CPU time.
 *
 * The space for old objects grows by about {@link ROOM_BYTES} between two collections. V8 would let it reach four times what is alive.
 */
export function keepHeapSmall(): void {
  timer ??= setInterval(limitOldSpace, LOOK_MS).unref()
  stopGrowth()
  // The start of a thread sets the flag back.
  process.off('worker', afterStart).on('worker', afterStart)
}

function limitOldSpace(): void {
  const percent = Math.round((100 * ROOM_BYTES) / getHeapStatistics().used_heap_size)
  // 0 leaves it to V8.
  setFlagsFromString(
    `--heap-growing-percent=${percent > MOST_PERCENT ? 0 : Math.max(LEAST_PERCENT, percent)}`,
  )
}

function stopGrowth(): void {
  setFlagsFromString('--semi-space-growth-factor=1')
}

function afterStart(worker: Worker): void {
  worker.once('online', stopGrowth)
}
