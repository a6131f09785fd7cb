import { InvalidInputError } from '../base/errors.ts'

export const MAX_LEVELS = 256
/** A full name is repeated wherever its type is used. */
const MAX_NAME_CHARS = 4096
const MAX_STEPS = 1_000_000

/** A schema may be valid, but it is beyond a limit. */
export class SchemaLimitError extends InvalidInputError {}

export function checkLevel(level: number): void {
  if (level > MAX_LEVELS)
    throw new SchemaLimitError(`the schema has more than ${MAX_LEVELS} levels`)
}

export function checkedName(name: string): string {
  if (name.length <= MAX_NAME_CHARS) return name
  throw new SchemaLimitError(`a full name has more than ${MAX_NAME_CHARS} characters`)
}

/** Counts work that can grow faster than the schemas. */
export class StepBudget {
  #steps = 0

  spend(steps = 1): void {
    this.#steps += steps
    if (this.#steps > MAX_STEPS)
      throw new SchemaLimitError('checking the schema takes more than a million steps')
  }
}
