import type { ErrorName } from '../../../base/error-codes.ts'

/** It may repeat any name of the request, and an answer holds 32,767 bytes of it. */
const MAX_MESSAGE_LENGTH = 10_000

/**
 * A request that a group refuses, thrown from where that is found out to where the request is answered. Nothing has
 * changed then: a group changes when its records are written, which is the last step.
 */
export class GroupRefusal extends Error {
  readonly code: ErrorName

  /** @param message Kafka's own, because clients print it */
  constructor(code: ErrorName, message: string) {
    super(message.slice(0, MAX_MESSAGE_LENGTH))
    this.name = 'GroupRefusal'
    this.code = code
  }
}

/** Gives up a plan that changes of its group have disturbed again and again. Without pauses it could take seconds; the client asks again. */
export function refuseChangingGroup(): never {
  throw new GroupRefusal('COORDINATOR_LOAD_IN_PROGRESS', 'The group is changing.')
}

/** What an operation answers. @param refused makes the answer to a refused one */
export function unlessRefused<Answer>(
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
