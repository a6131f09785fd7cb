/**
 * The limits on the schemas that kafkats parses and compares. They keep a huge or deeply nested
 * schema from exhausting the stack, the heap or the time.
 */
import { InvalidInputError } from '../../base/errors.ts'

/** The deepest nesting of types. */
export const MAX_LEVELS = 256
/**
 * The longest full name. It is limited because a full name is repeated wherever its type is used.
 */
const MAX_NAME_CHARS = 4096
const MAX_STEPS = 1_000_000

/** The error for a schema that may be valid, but exceeds a limit. */
export class SchemaLimitError extends InvalidInputError {}

export function checkNestingLevel(level: number): void {
  if (level > MAX_LEVELS)
    throw new SchemaLimitError(`the schema has more than ${MAX_LEVELS} levels`)
}

export function checkedName(name: string): string {
  if (name.length <= MAX_NAME_CHARS) return name
  throw new SchemaLimitError(`a full name has more than ${MAX_NAME_CHARS} characters`)
}

/**
 * Limits work that can grow faster than the size of the schemas. `spend` throws SchemaLimitError
 * once the budget is used up.
 */
export class StepBudget {
  #steps = 0

  spend(steps = 1): void {
    this.#steps += steps
    if (this.#steps > MAX_STEPS)
      throw new SchemaLimitError('checking the schema takes more than a million steps')
  }
}
