import type { Steps } from '../../base/concurrency/steps.ts'

/**
 * A mounted partition directory has turned out to have other segments than it listed. What was read so far is right, and the reader
 * opens the directory again. Only a reader that has asked for such a listing gets this.
 */
export class SegmentsChanged extends Error {}

/** Ends an attempt of {@link withoutBlocking}. It is no KafkatsError, so that nothing takes it for a failure of the log. */
export class WouldBlock extends Error {
  /** Resolves when the response is there, and never rejects. */
  readonly arrival: Promise<void>

  constructor(arrival: Promise<void>) {
    super('the bytes have not arrived yet')
    this.arrival = arrival
  }
}

/** A read needs about ten responses. If the cache is so busy that they are gone again by the next attempt, the last one blocks. */
const MAX_ATTEMPTS = 200

let isBlockingAllowed = true

/** Whether a store may block the thread until a response arrives. If not, it throws {@link WouldBlock}. */
export function mayBlock(): boolean {
  return isBlockingAllowed
}

/**
 * Takes steps that do not block the event loop for the network. Where one would, they are broken off, and begun again when the bytes
 * are in the cache. They must therefore be safe to repeat.
 */
export function* withoutBlocking<T>(begin: () => Steps<T>): Steps<T> {
  for (let attempt = 1; ; attempt++) {
    const steps = begin()
    try {
      for (;;) {
        const step = takeStep(steps, attempt >= MAX_ATTEMPTS)
        if (step.done === true) return step.value
        yield step.value
      }
    } catch (error) {
      if (!(error instanceof WouldBlock)) throw error
      yield error.arrival
    } finally {
      steps.return(undefined as T)
    }
  }
}

function takeStep<T>(steps: Steps<T>, mayBlockNow: boolean): ReturnType<Steps<T>['next']> {
  const before = isBlockingAllowed
  isBlockingAllowed = mayBlockNow
  try {
    return steps.next()
  } finally {
    isBlockingAllowed = before
  }
}
