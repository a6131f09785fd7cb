import { MAX_INT32, MAX_INT64 } from '../../../bytes/limits.ts'
import type { TopicConfigs } from '../../../client/topic-admin.ts'
import type { ConfigProperties } from '../../../storage/index.ts'
import type { RestoredTopic } from './result.ts'
import type { TopicNeeds } from './topic-needs.ts'

const NO_LIMIT = String(MAX_INT64)
/**
 * This lag keeps the cleaner away. Nobody else sets it, so it also tells the next run that a restore was interrupted and has left
 * its temporary configs behind. A restore keeps no other state.
 */
const UNFINISHED = { name: 'min.compaction.lag.ms', value: String(MAX_INT64 - 1n) } as const
const RETENTION = ['retention.ms', 'retention.bytes']
const SIZE_LIMITS = ['max.message.bytes', 'segment.bytes', 'internal.segment.bytes']
/** The default of `max.message.bytes` before Kafka 2.5, which may not tell the configs of a new topic. */
const OLD_MAX_MESSAGE_BYTES = 1_000_012
const CLOCK_SKEW_MS = 600_000n

export interface ConfigFacts {
  readonly ofSource: ConfigProperties
  /** Those of the topic in the cluster, or of a new topic there. Its own configs go before those of the source. */
  readonly ofTarget: TopicConfigs
  /** What the user has given goes before both. */
  readonly given: ConfigProperties
  readonly needs: TopicNeeds
  readonly exists: boolean
  readonly hasRecordsToSend: boolean
  readonly now: bigint
}

/** The own configs of a topic while its records are sent, and afterwards. */
export interface ConfigPlan extends Pick<RestoredTopic, 'retention'> {
  readonly during: ConfigProperties
  readonly after: ConfigProperties
  /** The user has set a limit of retention for records that are to be sent. */
  readonly mayExpire: boolean
  /** The largest batch that the topic takes meanwhile. */
  readonly maxBatchBytes: number
}

/** A config that may keep records from arriving unchanged, its value during the restore, and whether another value is in the way. */
type Temporary = readonly [name: string, value: string, isInTheWay: (value: string) => boolean]

export function planConfigs(facts: ConfigFacts): ConfigPlan {
  const { ofSource, given, exists, hasRecordsToSend } = facts
  const { own, effective } = facts.ofTarget
  const candidates = temporaryConfigs(facts)
  const isUnfinished = own[UNFINISHED.name] === UNFINISHED.value
  const leftBehind = isUnfinished
    ? [
        UNFINISHED.name,
        ...candidates.filter(([name, value]) => own[name] === value).map(([name]) => name),
      ]
    : []
  const turnedOff = RETENTION.filter((name) => own[name] === '-1')
  const wanted = { ...ofSource, ...without(own, [...leftBehind, ...turnedOff]), ...given }
  const values = { ...effective, ...wanted }
  const policy = values['cleanup.policy'] ?? 'delete'

  const temporary = Object.fromEntries(
    candidates
      .filter(
        ([name, value, isInTheWay]) =>
          leftBehind.includes(name) ||
          ((values[name] ?? value) !== value && isInTheWay(values[name] ?? value)),
      )
      .map(([name, value]) => [name, value]),
  )
  const off = Object.fromEntries(
    RETENTION.filter(
      (name) => turnedOff.includes(name) || (hasRecordsToSend && values[name] !== '-1'),
    ).map((name) => [name, '-1']),
  )
  const staysOff = policy.includes('delete') ? without(off, Object.keys(given)) : {}
  const retention = Object.fromEntries(
    Object.keys(staysOff)
      .filter((name) => wanted[name] !== '-1')
      .map((name) => [name, wanted[name] ?? null]),
  )
  // Once a restore has finished, the configs are the operator's.
  const isFinished = exists && !hasRecordsToSend && !isUnfinished
  const after = isFinished ? { ...own, ...given } : { ...wanted, ...staysOff }
  const open = { ...after, ...off, ...temporary }
  const isMarked =
    hasRecordsToSend &&
    (policy.includes('compact') || Object.keys(configChanges(after, open)).length > 0)
  const during = isMarked ? { ...open, [UNFINISHED.name]: UNFINISHED.value } : after
  const limits = SIZE_LIMITS.map((name) =>
    Number(during[name] ?? effective[name] ?? OLD_MAX_MESSAGE_BYTES),
  )
  const mayExpire =
    hasRecordsToSend &&
    policy.includes('delete') &&
    RETENTION.some((name) => (given[name] ?? '-1') !== '-1')
  return { during, after, retention, mayExpire, maxBatchBytes: Math.min(...limits) }
}

function temporaryConfigs({ needs, now }: ConfigFacts): Temporary[] {
  const always = (): boolean => true
  // It is rounded so that a source which has grown a little gives the same value in the next run.
  const batchBytes = String(
    Math.min(2 ** Math.max(20, Math.ceil(Math.log2(needs.batchBytes))), MAX_INT32),
  )
  return [
    ['message.timestamp.type', 'CreateTime', always],
    ['message.timestamp.before.max.ms', NO_LIMIT, always],
    ['message.timestamp.difference.max.ms', NO_LIMIT, always],
    [
      'message.timestamp.after.max.ms',
      NO_LIMIT,
      (ms) => Number(needs.maxTimestamp - now + CLOCK_SKEW_MS) > Number(ms),
    ],
    ['max.compaction.lag.ms', NO_LIMIT, always],
    [
      'compression.type',
      'producer',
      (type) => [...needs.codecs].some((codec) => codec !== type.replace('uncompressed', 'none')),
    ],
    ...SIZE_LIMITS.map((name): Temporary => [
      name,
      batchBytes,
      (limit) => Number(limit) < needs.batchBytes,
    ]),
    // A topic that was made compacted later may have records without a key, which it would not take now.
    ...(needs.hasNullKeys
      ? [['cleanup.policy', 'delete', (policy) => policy.includes('compact')] satisfies Temporary]
      : []),
  ]
}

/** What has to be set, and with null removed. */
export function configChanges(
  from: ConfigProperties,
  to: ConfigProperties,
): Record<string, string | null> {
  return Object.fromEntries(
    Object.keys({ ...from, ...to })
      .filter((name) => from[name] !== to[name])
      .map((name) => [name, to[name] ?? null]),
  )
}

/** Whether a broker describes the planned configs. A change arrives as a whole, and each that matters has one of these numbers. */
export function hasArrived(planned: ConfigProperties, described: ConfigProperties): boolean {
  return [UNFINISHED.name, ...RETENTION].every((name) =>
    Object.is(Number(planned[name]), Number(described[name])),
  )
}

function without(configs: ConfigProperties, names: readonly string[]): ConfigProperties {
  return Object.fromEntries(Object.entries(configs).filter(([name]) => !names.includes(name)))
}
