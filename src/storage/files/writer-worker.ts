import { writeSync } from 'node:fs'
import { parentPort, workerData } from 'node:worker_threads'
import { performance } from '../../base/platform/timers.ts'
import * as ring from './writer-ring.ts'

// The entry of the thread of `WriterThread` (storage/files/writer-thread.ts). It waits for each
// slot of the shared ring in turn, makes the slot's write unless that was cancelled, and notifies
// the event loop. It never returns to its own event loop.
const { slots, bytes, isNotified } = workerData as ring.WriterRing
parentPort?.postMessage('ready')
for (let slot = 0; ; slot = (slot + ring.SLOT_FIELDS) % slots.length) {
  const state = slot + ring.STATE
  for (let seen; (seen = Atomics.load(slots, state)) > ring.BEGUN;) Atomics.wait(slots, state, seen)
  const isWanted = Atomics.compareExchange(slots, state, ring.WAITING, ring.BEGUN) === ring.WAITING
  Atomics.store(slots, state, isWanted ? write(slot) : ring.SKIPPED)
  Atomics.notify(slots, state)
  if (Atomics.exchange(isNotified, 0, 1) === 0) parentPort?.postMessage('ended')
}

/**
 * Makes the write of a slot, and returns the slot's new state. The reason for a failure is not
 * passed on, because the event loop repeats a failed write itself.
 */
function write(slot: number): number {
  const field = (index: number): number => slots[slot + index] ?? -1
  const length = field(ring.LENGTH)
  const startMs = performance.now()
  try {
    const count = writeSync(field(ring.FD), bytes, field(ring.START), length, field(ring.POSITION))
    slots[slot + ring.TOOK_MS] = performance.now() - startMs
    return count === length ? ring.WRITTEN : ring.FAILED
  } catch {
    return ring.FAILED
  }
}
