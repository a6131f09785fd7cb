import type { ErrorName } from '../../../base/error-codes.ts'

/**
 * The length at which a message is cut. It may quote any name from the request, and a response
 * holds at most 32,767 bytes of it.
 */
const MAX_MESSAGE_LENGTH = 10_000

/**
 * The error with which a group refuses a request. It is thrown where the fault is found, and caught
 * where the response is built. The group is then unchanged, because it changes only when its
 * records are written, which is the last step.
 */
export class GroupRefusal extends Error {
  readonly code: ErrorName

  /** @param message the text that Kafka uses for this error, because clients print it */
  constructor(code: ErrorName, message: string) {
    super(message.slice(0, MAX_MESSAGE_LENGTH))
    this.name = 'GroupRefusal'
    this.code = code
  }
}

/**
 * Abandons work that has been restarted repeatedly because its group kept changing. Running it
 * without pauses could block the broker for seconds, so the client is told to retry.
 */
export function refuseChangingGroup(): never {
  throw new GroupRefusal('COORDINATOR_LOAD_IN_PROGRESS', 'The group is changing.')
}

/** Returns the result of `run`, or that of `refused` if `run` throws a {@link GroupRefusal}. */
export function catchGroupRefusal<Answer>(
  run: () => Answer,
  refused: (error: ErrorName) => Answer,
): Answer {
  try {
    return run()
  } catch (error) {
    if (error instanceof GroupRefusal) return refused(error.code)
    throw error
  }
}
