import { nextTick } from '../platform/timers.ts'

// Not the global one, which a test beside the broker may replace.

/** Calls back in the same turn of the event loop, once all pending promise callbacks have run. */
export function afterPromises(work: () => void): void {
  // A tick that is requested from a promise callback runs only when no promise callback is left.
  void Promise.resolve(work).then(nextTick)
}
