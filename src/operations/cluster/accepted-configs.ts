import type { ConfigChanges } from '../../client/topic-admin.ts'
import { BrokerRefusedError } from '../../base/errors.ts'
import type { ConfigProperties } from '../../storage/index.ts'

/** Why a cluster does not take some configs; undefined if it does. */
export type Objection = BrokerRefusedError | undefined

export interface AcceptedConfigs {
  readonly configs: ConfigProperties
  /** The changes that were left out, by the names of their configs. */
  readonly refused: ReadonlyMap<string, BrokerRefusedError>
}

/** Services differ in their error for a config that they forbid, and some lack the request that changes configs. */
const OBJECTIONS = ['INVALID_CONFIG', 'POLICY_VIOLATION', 'INVALID_REQUEST', 'UNSUPPORTED_VERSION']

/** Throws any other failure of the request, because a time-out or a missing ACL says nothing about a config. */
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
 * Finds as many of the changes between two sets of configs as a cluster accepts. Its errors name no config in a form that a program
 * could read, so they are tried in turn. If it accepts nothing at all, no change is to blame, and the result has them all.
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
  // A policy may demand several configs, which it then accepts only together.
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
  return configs === from && (await ask(from)) !== undefined ? all : { configs, refused }
}

export function configChanges(from: ConfigProperties, to: ConfigProperties): ConfigChanges {
  return Object.fromEntries(
    Object.keys({ ...from, ...to })
      .filter((name) => from[name] !== to[name])
      .map((name) => [name, to[name] ?? null]),
  )
}

/** The configs, of which the named ones are set, or absent, as in `other`. */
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

export function without(configs: ConfigProperties, names: readonly string[]): ConfigProperties {
  return withValuesOf(configs, {}, names)
}
