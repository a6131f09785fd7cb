import {
  InvalidArgumentError,
  KafkatsError,
  type KafkatsErrorOptions,
} from '../../../base/errors.ts'
import { throwIfMachineFailure } from '../../../base/machine-failure.ts'

/**
 * A schema registry is unreachable, fails, or rejects the login, so it is unknown whether records
 * can be decoded.
 */
export class SchemaRegistryError extends KafkatsError {
  constructor(message: string, options: KafkatsErrorOptions = {}) {
    super('KAFKATS_SCHEMA_REGISTRY', message, options)
  }
}

/**
 * A decoder needs schemas, but there is no file, registry or `_schemas` topic in which to look for
 * them.
 */
export class NoSchemasError extends InvalidArgumentError {
  override readonly name = 'InvalidArgumentError'
}

/**
 * Runs `work`, and returns undefined if it fails, such as for a missing or invalid schema. That
 * matters only to the records that name the schema, and their decoder reports it. A
 * SchemaRegistryError or a failure of the machine is still thrown, because the result would
 * otherwise differ from run to run.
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
