import { InvalidArgumentError } from '../../base/errors.ts'

export const COMPATIBILITY_LEVELS = [
  'NONE',
  'BACKWARD',
  'BACKWARD_TRANSITIVE',
  'FORWARD',
  'FORWARD_TRANSITIVE',
  'FULL',
  'FULL_TRANSITIVE',
] as const

export type CompatibilityLevel = (typeof COMPATIBILITY_LEVELS)[number]

/** A Schema Registry that listens on the broker's host. */
export interface SchemaRegistryOptions {
  /** The port to listen on; a free one by default. */
  readonly port?: number | undefined
  /** The compatibility level until a client sets one; BACKWARD by default. */
  readonly compatibility?: CompatibilityLevel | undefined
}

/**
 * Returns the registry's options with their defaults, or undefined if the registry is off.
 * @throws InvalidArgumentError
 */
export function registryOptionsOf({
  schemaRegistry,
  sasl,
  tls,
}: {
  readonly schemaRegistry?: SchemaRegistryOptions | boolean | undefined
  readonly sasl?: { readonly allowCleartextPasswords?: boolean | undefined } | undefined
  readonly tls?: unknown
}): { readonly port: number; readonly compatibility: CompatibilityLevel } | undefined {
  if (schemaRegistry === undefined || schemaRegistry === false) return undefined
  const { port = 0, compatibility: given = 'BACKWARD' } =
    schemaRegistry === true ? {} : schemaRegistry
  const compatibility = COMPATIBILITY_LEVELS.find((level) => level === given.toUpperCase())
  if (compatibility === undefined)
    throw new InvalidArgumentError(`${given} is not a compatibility level`, {
      hint: `choose one of ${COMPATIBILITY_LEVELS.join(', ')}`,
    })
  if (sasl !== undefined && tls === undefined && sasl.allowCleartextPasswords !== true) {
    throw new InvalidArgumentError(
      "the schema registry's clients would send their passwords without TLS",
      {
        hint: 'give --tls-cert and --tls-key, or --allow-cleartext-passwords if that is intended',
      },
    )
  }
  return { port, compatibility }
}

/**
 * Returns the registry's share of `all`, the number of connections for which the process has file
 * descriptors.
 */
export function registryConnections(all: number): number {
  return Math.min(1024, Math.ceil(all / 4))
}
