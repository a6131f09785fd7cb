/**
 * Finds out which topic configs a cluster accepts, by trying them. Hosted services and policies
 * forbid some configs. An objection is the error with which a cluster rejects configs.
 */
import type { TopicConfigChanges } from '../../kafka/client/topic-admin.ts'
import { BrokerRefusedError } from '../../base/errors.ts'
import type { ConfigProperties } from '../../storage/index.ts'

/** The error with which a cluster rejects some configs; undefined if it accepts them. */
export type Objection = BrokerRefusedError | undefined

export interface AcceptedConfigs {
  readonly configs: ConfigProperties
  /** The changes that were left out, by the names of their configs. */
  readonly refused: ReadonlyMap<string, BrokerRefusedError>
}

/**
 * The errors that count as an objection. Services differ in their error for a config that they
 * forbid, and some lack the request that changes configs.
 */
const OBJECTIONS = ['INVALID_CONFIG', 'POLICY_VIOLATION', 'INVALID_REQUEST', 'UNSUPPORTED_VERSION']

/**
 * Awaits a request, and returns the cluster's objection to its configs, if any. Throws any other
 * failure, because a time-out or a missing ACL says nothing about a config.
 */
export async function objectionTo(request: Promise<unknown>): Promise<Objection> {
  try {
    await request
    return undefined
  } catch (error) {
    if (error instanceof BrokerRefusedError && OBJECTIONS.includes(error.kafkaError ?? ''))
      return error
    throw error
  }
}

/**
 * Finds as many of the changes from `from` to `to` as a cluster accepts. The cluster's errors name
 * no config in a form that a program could read, so the changes are tried in turn with `ask`. If
 * the cluster rejects even `from`, no change is to blame, and the result has them all.
 */
export async function acceptedConfigs(
  from: ConfigProperties,
  to: ConfigProperties,
  ask: (configs: ConfigProperties) => Promise<Objection>,
): Promise<AcceptedConfigs> {
  const names = Object.keys(configChanges(from, to))
  const all = { configs: to, refused: new Map() }
  const objection = names.length === 0 ? undefined : await ask(to)
  if (objection === undefined) return all
  // First all changes but one are tried, because a policy may demand several configs, which it then
  // accepts only together.
  for (const name of names.toReversed()) {
    const configs = withValuesOf(to, from, [name])
    if ((await ask(configs)) === undefined)
      return { configs, refused: new Map([[name, objection]]) }
  }
  let configs = from
  const refused = new Map(names.map((name) => [name, objection]))
  // One config may be valid only after another, so the rest is tried again while any is accepted.
  for (let before = Infinity; refused.size < before;) {
    before = refused.size
    for (const name of refused.keys()) {
      const next = withValuesOf(configs, to, [name])
      const error = await ask(next)
      if (error === undefined) {
        configs = next
        refused.delete(name)
      } else refused.set(name, error)
    }
  }
  // If no change was accepted and the cluster rejects `from` too, the changes are not to blame.
  return configs === from && (await ask(from)) !== undefined ? all : { configs, refused }
}

export function configChanges(from: ConfigProperties, to: ConfigProperties): TopicConfigChanges {
  return Object.fromEntries(
    Object.keys({ ...from, ...to })
      .filter((name) => from[name] !== to[name])
      .map((name) => [name, to[name] ?? null]),
  )
}

/**
 * Returns `configs` with the named ones taken from `other`. A name that `other` lacks is removed.
 */
export function withValuesOf(
  configs: ConfigProperties,
  other: ConfigProperties,
  names: readonly string[],
): ConfigProperties {
  return Object.fromEntries([
    ...Object.entries(configs).filter(([name]) => !names.includes(name)),
    ...Object.entries(other).filter(([name]) => names.includes(name)),
  ])
}

export function withoutConfigs(
  configs: ConfigProperties,
  names: readonly string[],
): ConfigProperties {
  return withValuesOf(configs, {}, names)
}
