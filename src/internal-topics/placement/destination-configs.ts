/** The configs with which a topic keeps the records that `append`, `import`, `copy`, `adopt` and `restore` bring to it. */
import { InvalidArgumentError } from '../../base/errors.ts'
import type { ConfigProperties } from '../../storage/index.ts'
import type { TopicConfigs } from './topic-configs.ts'

export const POLICY = 'cleanup.policy'
export const RETENTION = ['retention.ms', 'retention.bytes']

/** The configs that turn retention on again. Null stands for the brokers' default. */
export type FormerRetention = Readonly<Record<string, string | null>>

/** @param values all configs of the topic, as far as they are known */
export function hasPolicy(values: ConfigProperties, policy: 'compact' | 'delete'): boolean {
  return (values[POLICY] ?? 'delete').toLowerCase().includes(policy)
}

/** A broker describes numbers, lists and booleans in its own spelling. */
export function isSameConfig(given: string, described: string | undefined): boolean {
  const plain = (text: string): string =>
    text.replace(/\s/g, '').toLowerCase().split(',').sort().join()
  return (
    described !== undefined &&
    (plain(given) === plain(described) || parseFloat(described) === Number(given))
  )
}

/**
 * The changes after which a topic deletes no records for their age or size.
 * @param values all configs of the topic, as far as they are known
 * @param given the limits that the user has chosen stay
 */
export function retentionOff(values: ConfigProperties, given: ConfigProperties): ConfigProperties {
  const names = hasPolicy(values, 'delete') ? RETENTION : []
  return Object.fromEntries(
    names
      .filter((name) => values[name] !== '-1' && given[name] === undefined)
      .map((name) => [name, '-1']),
  )
}

/** @param own the topic's own configs before the changes of {@link retentionOff} */
export function formerRetention(changes: ConfigProperties, own: ConfigProperties): FormerRetention {
  return Object.fromEntries(Object.keys(changes).map((name) => [name, own[name] ?? null]))
}

/**
 * The error for changes under which a topic could remove records that it has kept so far; undefined for harmless ones.
 * @param before all configs of the topic, as far as they are known
 */
export function findRemovingChange(
  topic: string,
  changes: ConfigProperties,
  before: ConfigProperties,
): InvalidArgumentError | undefined {
  const after = { ...before, ...changes }
  const limitOf = (values: ConfigProperties, name: string, unknown: number): number => {
    const limit = Number(values[name] ?? unknown)
    return hasPolicy(values, 'delete') && limit >= 0 ? limit : Infinity
  }
  const removes = (name: string): boolean => {
    if (RETENTION.includes(name)) return limitOf(after, name, 0) < limitOf(before, name, -1)
    if (name !== POLICY) return false
    if (hasPolicy(after, 'compact') && !hasPolicy(before, 'compact')) return true
    return (
      !hasPolicy(before, 'delete') && RETENTION.some((each) => limitOf(after, each, 0) < Infinity)
    )
  }
  const name = Object.keys(changes).find(removes)
  if (name === undefined) return undefined
  return new InvalidArgumentError(
    `nothing was changed, because --config ${name}=${changes[name]} could remove records that ${topic} has already`,
    { hint: 'leave it out, or set it with kafka-configs.sh first' },
  )
}

/** The defaults whose absence lets the cleaner remove more, or makes a broker refuse or stamp records differently. */
const MISSED_IN_A_COPY =
  /^(min\.compaction\.lag\.ms|delete\.retention\.ms|max\.message\.bytes|message\.timestamp\..*)$/

/** The configs of a topic's copy in another cluster: its own, and those defaults of its brokers that it would miss. */
export function configsOfCopy(source: TopicConfigs): ConfigProperties {
  const defaults = source
    .from('broker', 'cluster')
    .filter(({ name }) => MISSED_IN_A_COPY.test(name))
  const configs = Object.fromEntries(
    [...defaults, ...source.from('topic')].map(({ name, value }) => [name, value]),
  )
  // A topic's own configs must agree with each other. As in Kafka, records stay for the minimum.
  const { 'min.compaction.lag.ms': min = '0', 'max.compaction.lag.ms': max } = configs
  return Number(min) > Number(max) ? { ...configs, 'max.compaction.lag.ms': min } : configs
}
