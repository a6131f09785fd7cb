import type { KafkatsError } from '../base/errors.ts'
import { isDataError } from '../base/machine-failure.ts'

/** What `work` returns; an error of the data is put into `errors` instead, and other work continues. */
export function attempt<T>(errors: KafkatsError[], work: () => T): T | undefined {
  try {
    return work()
  } catch (error) {
    if (!isDataError(error)) throw error
    errors.push(error)
    return undefined
  }
}
