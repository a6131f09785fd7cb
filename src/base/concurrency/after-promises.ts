import { nextTick } from '../platform/timers.ts'

// `nextTick` is imported and not taken from the global `process`, because a test that runs the
// broker in its own process may replace the global one.

/** Calls back in the same turn of the event loop, once all pending promise callbacks have run. */
export function afterPromises(work: () => void): void {
  // A tick that is requested from a promise callback runs only when no promise callback is left.
  void Promise.resolve(work).then(nextTick)
}
