import type { KafkatsError } from '../base/errors.ts'
import { isDataError } from '../base/machine-failure.ts'

/**
 * Runs `work` and returns its result. If it throws a data error, such as a corrupt batch, the error
 * is added to `errors` and undefined is returned, so that the caller can continue with other work.
 * Any other error is rethrown.
 */
export function collectDataError<T>(errors: KafkatsError[], work: () => T): T | undefined {
  try {
    return work()
  } catch (error) {
    if (!isDataError(error)) throw error
    errors.push(error)
    return undefined
  }
}
