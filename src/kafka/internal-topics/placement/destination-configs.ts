/**
 * Rules for the configs of a topic that receives records from `append`, `import`, `copy`, `adopt`
 * or `restore`. They keep retention and compaction from removing records unexpectedly.
 */
import { InvalidArgumentError } from '../../../base/errors.ts'
import type { ConfigProperties } from '../../../storage/index.ts'
import type { TopicConfigs } from './topic-configs.ts'

export const CLEANUP_POLICY = 'cleanup.policy'
export const RETENTION_CONFIGS = ['retention.ms', 'retention.bytes']

/**
 * The configs that turn a topic's retention on again after it was turned off. Null stands for the
 * brokers' default.
 */
export type PreviousRetention = Readonly<Record<string, string | null>>

/**
 * Returns whether the topic's `cleanup.policy`, which is `delete` by default, includes `policy`.
 * @param values all known configs of the topic
 */
export function hasPolicy(values: ConfigProperties, policy: 'compact' | 'delete'): boolean {
  return listsPolicy(values[CLEANUP_POLICY], policy)
}

/** Like {@link hasPolicy}, for the value of `cleanup.policy` alone. */
export function listsPolicy(value: string | undefined, policy: 'compact' | 'delete'): boolean {
  return (value ?? 'delete').toLowerCase().includes(policy)
}

/**
 * Returns whether a given value equals the one that a broker describes. A broker has its own
 * spelling of numbers, lists and booleans.
 */
export function isSameConfig(given: string, described: string | undefined): boolean {
  const plain = (text: string): string =>
    text.replace(/\s/g, '').toLowerCase().split(',').sort().join()
  return (
    described !== undefined &&
    (plain(given) === plain(described) || parseFloat(described) === Number(given))
  )
}

/**
 * Returns the changes after which a topic deletes no records for their age or size.
 * @param values all known configs of the topic
 * @param given the configs that the user has set. A limit among them is not changed.
 */
export function retentionOff(values: ConfigProperties, given: ConfigProperties): ConfigProperties {
  const names = hasPolicy(values, 'delete') ? RETENTION_CONFIGS : []
  return Object.fromEntries(
    names
      .filter((name) => values[name] !== '-1' && given[name] === undefined)
      .map((name) => [name, '-1']),
  )
}

/**
 * Returns the configs that undo the changes of {@link retentionOff}.
 * @param own the configs that were set for the topic before those changes
 */
export function previousRetention(
  changes: ConfigProperties,
  own: ConfigProperties,
): PreviousRetention {
  return Object.fromEntries(Object.keys(changes).map((name) => [name, own[name] ?? null]))
}

/**
 * Returns an error if the changes could make a topic remove records that it has kept so far, or
 * undefined if they are harmless.
 * @param before all known configs of the topic
 */
export function findRemovingChange(
  topic: string,
  changes: ConfigProperties,
  before: ConfigProperties,
): InvalidArgumentError | undefined {
  const after = { ...before, ...changes }
  // The limit that applies is Infinity if the policy lacks `delete` or the value is negative. An
  // unknown limit is taken as none before the change and as 0 after it, which is the worst case.
  const limitOf = (values: ConfigProperties, name: string, unknown: number): number => {
    const limit = Number(values[name] ?? unknown)
    return hasPolicy(values, 'delete') && limit >= 0 ? limit : Infinity
  }
  const mayRemoveRecords = (name: string): boolean => {
    if (RETENTION_CONFIGS.includes(name)) return limitOf(after, name, 0) < limitOf(before, name, -1)
    if (name !== CLEANUP_POLICY) return false
    // A new policy removes records if it turns compaction on, or if it turns deletion on while a
    // retention limit applies.
    if (hasPolicy(after, 'compact') && !hasPolicy(before, 'compact')) return true
    return (
      !hasPolicy(before, 'delete') &&
      RETENTION_CONFIGS.some((each) => limitOf(after, each, 0) < Infinity)
    )
  }
  const name = Object.keys(changes).find(mayRemoveRecords)
  if (name === undefined) return undefined
  return new InvalidArgumentError(
    `nothing was changed, because --config ${name}=${changes[name]} could remove records that ${topic} has already`,
    { hint: 'leave it out, or set it with kafka-configs.sh first' },
  )
}

/**
 * The brokers' defaults that a copy of a topic must carry along. Without them the cleaner could
 * remove more, or a broker could reject or timestamp records differently.
 */
const DEFAULTS_TO_COPY =
  /^(min\.compaction\.lag\.ms|delete\.retention\.ms|max\.message\.bytes|message\.timestamp\..*)$/

/**
 * Returns the configs for a topic's copy in another cluster: the topic's own, and those defaults of
 * its brokers that the copy needs.
 */
export function configsOfCopy(source: TopicConfigs): ConfigProperties {
  const defaults = source
    .from('broker', 'cluster')
    .filter(({ name }) => DEFAULTS_TO_COPY.test(name))
  const configs = Object.fromEntries(
    [...defaults, ...source.from('topic')].map(({ name, value }) => [name, value]),
  )
  // A topic's own minimum lag must not exceed its maximum. The minimum wins, as it does in Kafka's
  // cleaner.
  const { 'min.compaction.lag.ms': min = '0', 'max.compaction.lag.ms': max } = configs
  return Number(min) > Number(max) ? { ...configs, 'max.compaction.lag.ms': min } : configs
}
