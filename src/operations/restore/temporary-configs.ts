/**
 * Lists the topic configs that can reject, change or delete restored records, the values that a
 * restore gives them while it sends the records, and the consequences if the cluster does not allow
 * those values.
 */
import { MAX_INT32, MAX_INT64 } from '../../base/bytes/limits.ts'
import {
  CLEANUP_POLICY,
  hasPolicy,
  listsPolicy,
  RETENTION_CONFIGS,
} from '../../kafka/internal-topics/placement/destination-configs.ts'
import type { ConfigProperties } from '../../storage/index.ts'
import { SIZE_LIMITS } from '../cluster/batch-size.ts'
import type { TopicNeeds } from './topic-needs.ts'
import type { TopicNote } from './topic-notes.ts'

/**
 * The compaction lag that keeps the cleaner away during a restore. Nobody else sets this value, so
 * it also marks an interrupted restore for a later run that lacks the restore journal.
 */
export const RESTORE_MARKER = {
  name: 'min.compaction.lag.ms',
  value: String(MAX_INT64 - 1n),
} as const
/**
 * The value to which Redpanda, which counts in nanoseconds, lowers any longer time. Such a value
 * therefore means no limit.
 */
export const CLAMPED_MS = 9_223_372_036_854
const AGE_LIMITS = ['message.timestamp.before.max.ms', 'message.timestamp.difference.max.ms']
const NO_LIMIT = String(MAX_INT64)
const CLOCK_SKEW_MS = 600_000

/**
 * A config's name, its value during the restore, and a test of whether a given value would obstruct
 * the restore.
 */
type Temporary = readonly [name: string, value: string, isInTheWay: (value: string) => boolean]

/**
 * Lists the configs, other than retention and the restore marker, that a restore overrides if their
 * values would obstruct these records.
 */
export function temporaryConfigs(needs: TopicNeeds): Temporary[] {
  const isLimit = (ms: string): boolean => Number(ms) < CLAMPED_MS
  // The size limit is rounded up, so that a source which has grown a little gives the same value in
  // the next run.
  const batchBytes = String(
    Math.min(2 ** Math.max(20, Math.ceil(Math.log2(needs.batchBytes))), MAX_INT32),
  )
  return [
    ['message.timestamp.type', 'CreateTime', (type) => type !== 'CreateTime'],
    ...AGE_LIMITS.map((name): Temporary => [name, NO_LIMIT, isLimit]),
    [
      'message.timestamp.after.max.ms',
      NO_LIMIT,
      (ms) => needs.aheadMs + CLOCK_SKEW_MS > Number(ms),
    ],
    // The maximum lag is lifted too, because Kafka accepts no `min.compaction.lag.ms` above it.
    ['max.compaction.lag.ms', NO_LIMIT, (ms) => ms !== NO_LIMIT],
    ['compression.type', 'producer', (type) => recompresses(type, needs)],
    ...SIZE_LIMITS.map((name): Temporary => [
      name,
      batchBytes,
      (limit) => Number(limit) < needs.batchBytes,
    ]),
    // A topic that was made compacted later may have records without a key, which it would not take now.
    ...(needs.hasNullKeys
      ? [[CLEANUP_POLICY, 'delete', (it) => listsPolicy(it, 'compact')] satisfies Temporary]
      : []),
  ]
}

export function mayCompact(values: ConfigProperties): boolean {
  return hasPolicy(values, 'compact') && Number(values[RESTORE_MARKER.name] ?? 0) < CLAMPED_MS
}

/**
 * Returns a config that would reject or change the records, with a description of that effect.
 * Returns undefined if there is none.
 */
export function obstacleIn(
  values: ConfigProperties,
  needs: TopicNeeds,
): readonly [name: string, effect: string] | undefined {
  if (values['message.timestamp.type'] === 'LogAppendTime')
    return ['message.timestamp.type', 'replaces the timestamps']
  if (needs.hasNullKeys && hasPolicy(values, 'compact'))
    return [CLEANUP_POLICY, 'rejects the records without a key']
  const limit = AGE_LIMITS.find((name) => Number(values[name]) < needs.ageMs)
  if (limit !== undefined) return [limit, 'rejects the oldest records']
  if (Number(values['message.timestamp.after.max.ms']) < needs.aheadMs)
    return [
      'message.timestamp.after.max.ms',
      'rejects the records whose timestamps lie in the future',
    ]
  return undefined
}

/** Returns the names of the known retention limits that the records exceed. */
export function exceededRetention(values: ConfigProperties, needs: TopicNeeds): string[] {
  const type = values['compression.type'] ?? 'producer'
  // The size limit is not checked if the broker recompresses the records, because their final size
  // is unknown.
  const bytes = type !== 'uncompressed' && recompresses(type, needs) ? 0 : needs.partitionBytes
  return (hasPolicy(values, 'delete') ? RETENTION_CONFIGS : []).filter((name) => {
    const limit = Number(values[name])
    return limit >= 0 && limit < (name === 'retention.ms' ? needs.ageMs : bytes)
  })
}

/**
 * Returns the warnings about sending the records under these configs, keyed by the name of the
 * config.
 */
export function risksIn(
  values: ConfigProperties,
  needs: TopicNeeds,
): Map<string, TopicNote['text']> {
  const risks = new Map<string, TopicNote['text']>()
  const configText = (name: string): string =>
    values[name] === undefined ? `the default ${name}` : `${name}=${values[name]}`
  for (const name of hasPolicy(values, 'delete') ? RETENTION_CONFIGS : []) {
    const limit = Number(values[name] ?? 0)
    if (limit < 0 || limit >= CLAMPED_MS) continue
    const effect =
      name === 'retention.bytes'
        ? 'deletes the oldest records of a larger partition'
        : limit < needs.ageMs
          ? 'may delete restored records at once'
          : 'deletes the restored records by their original timestamps'
    risks.set(
      name,
      (topics) =>
        `${configText(name)} ${effect} in ${topics}; give --config the highest value that the cluster allows. Retention cannot be turned off`,
    )
  }
  if (mayCompact(values))
    risks.set(
      RESTORE_MARKER.name,
      (topics) =>
        `the cleaner may remove older values of keys from ${topics} before they are compared. Compaction cannot be suspended`,
    )
  for (const name of SIZE_LIMITS.filter((each) => Number(values[each]) < needs.batchBytes))
    risks.set(
      name,
      (topics) =>
        `batches above ${configText(name)} are split for ${topics}, and a single larger record ends the restore. The limit cannot be lifted`,
    )
  if (recompresses(values['compression.type'] ?? 'producer', needs))
    risks.set(
      'compression.type',
      (topics) =>
        `the records of ${topics} are stored with ${configText('compression.type')}. Their own codec cannot be kept`,
    )
  return risks
}

function recompresses(type: string, { codecs }: TopicNeeds): boolean {
  return (
    type !== 'producer' &&
    [...codecs].some((codec) => codec !== type.replace('uncompressed', 'none'))
  )
}
