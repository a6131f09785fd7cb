import { InvalidArgumentError, KafkatsError, type KafkatsErrorOptions } from '../../base/errors.ts'
import { throwIfMachineFailure } from '../../base/machine-failure.ts'

/** A schema registry stays away or refuses the login, so it is unknown whether records can be decoded. */
export class SchemaRegistryError extends KafkatsError {
  constructor(message: string, options: KafkatsErrorOptions = {}) {
    super('KAFKATS_SCHEMA_REGISTRY', message, options)
  }
}

/** A decoder has no place in which to look for schemas. */
export class NoSchemasError extends InvalidArgumentError {
  override readonly name = 'InvalidArgumentError'
}

/**
 * Undefined for a schema that is missing or invalid. That matters only to the records which name it, and their decoder tells it. A
 * registry that stays away is an error, because the result would then depend on the day.
 */
export async function ifUsable<T>(work: () => Promise<T>): Promise<T | undefined> {
  try {
    return await work()
  } catch (error) {
    if (error instanceof SchemaRegistryError) throw error
    throwIfMachineFailure(error)
    return undefined
  }
}
