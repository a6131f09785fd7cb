// Not the global one, which a test beside the broker may replace.
import { nextTick } from 'node:process'

/** Calls back in the same turn of the event loop, when all promises that are settled have had their effects. */
export function afterPromises(work: () => void): void {
  // Node runs a tick that a promise has asked for when no promise is left.
  void Promise.resolve(work).then(nextTick)
}
