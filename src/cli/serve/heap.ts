import { getHeapStatistics, setFlagsFromString } from 'node:v8'
import type { Worker } from 'node:worker_threads'
import { returnFreePages } from './free-pages.ts'

/** With little room the buffers of producers cause collections of the whole heap. */
const ROOM_BYTES = 48 * 1024 * 1024
const LEAST_PERCENT = 25
/** V8's own. */
const MAX_PERCENT = 300
/** A start may fill the heap in one go, while no timer runs. */
const START_PERCENT = 50
const LOOK_MS = 250
/** Work that V8 shares with other threads while the event loop stands still. */
const SHARED_WORK = ['scavenge', 'compaction', 'pointer-update']

/**
 * Sets V8's collector up for a broker.
 *
 * The space for new objects stays as small as it begins. What a broker receives lies in buffers outside of the heap, which are freed when
 * this space is collected. A large one is full so seldom that the buffers reach V8's limit of 64 MiB first, and then the whole heap is
 * collected, several times a second: that took a third of the broker's CPU time.
 *
 * The space for old objects grows by about {@link ROOM_BYTES} between two collections. V8 would let it reach four times what is alive.
 *
 * The event loop collects without help. On a busy machine it waited up to 180 ms for threads that had no core.
 *
 * @param hasStarted whether the broker listens
 * @returns what gives the process V8's own settings back
 */
export function keepHeapSmall(hasStarted: () => boolean): () => void {
  let percent = 0
  const look = (): void => {
    const wanted = hasStarted() ? growingPercent() : START_PERCENT
    if (wanted !== percent) setFlagsFromString(`--heap-growing-percent=${(percent = wanted)}`)
  }
  const timer = setInterval(look, LOOK_MS).unref()
  const stopReturning = returnFreePages()
  look()
  process.on('worker', stopGrowthDuringStart)
  stopGrowth()
  for (const work of SHARED_WORK) setFlagsFromString(`--no-parallel-${work}`)
  return () => {
    clearInterval(timer)
    stopReturning()
    process.off('worker', stopGrowthDuringStart)
    setFlagsFromString('--heap-growing-percent=0 --semi-space-growth-factor=2')
    for (const work of SHARED_WORK) setFlagsFromString(`--parallel-${work}`)
  }
}

/** 0 leaves it to V8. */
function growingPercent(): number {
  const percent = Math.round((100 * ROOM_BYTES) / getHeapStatistics().used_heap_size)
  return percent > MAX_PERCENT ? 0 : Math.max(LEAST_PERCENT, percent)
}

/** A thread that starts sets the flag back, long before it is online. The space doubles if it is collected in between. */
function stopGrowthDuringStart(worker: Worker): void {
  const timer = setInterval(stopGrowth, 1).unref()
  const end = (): void => {
    clearInterval(timer)
    stopGrowth()
  }
  worker.once('online', end).once('exit', () => clearInterval(timer))
}

function stopGrowth(): void {
  setFlagsFromString('--semi-space-growth-factor=1')
}
