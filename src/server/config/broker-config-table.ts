import { InvalidConfigError } from '../../errors.ts'
import { BROKER_DEFAULTS } from './broker-config.ts'
import {
  atLeast,
  type ConfigCheck,
  parseConfigValue,
  type ConfigKey,
  type ConfigType,
} from './type.ts'
import { TOPIC_CONFIGS } from './topic-config-table.ts'

/** A setting of the broker. */
export interface BrokerConfigKey extends ConfigKey {
  /** May be altered while the broker runs. Kafka: core/server/DynamicBrokerConfig.scala */
  readonly isDynamic: boolean
}

type Entry = readonly [
  name: string,
  type: ConfigType,
  documentation: string,
  options?: {
    readonly isDynamic?: boolean
    readonly fallback?: string | null
    readonly check?: ConfigCheck
  },
]

const DYNAMIC = { isDynamic: true } as const
const LIMIT = { check: atLeast(1) } as const

/** Settings of the broker that are not defaults of topics. */
const OWN: readonly Entry[] = [
  ['auto.create.topics.enable', 'BOOLEAN', 'Whether a request for an unknown topic creates it.'],
  [
    'num.partitions',
    'INT',
    'Partitions of a topic that is created without a number of partitions.',
  ],
  [
    'default.replication.factor',
    'INT',
    'Replicas of a topic that is created without a replication factor.',
  ],
  ['delete.topic.enable', 'BOOLEAN', 'Whether topics can be deleted.'],
  ['socket.request.max.bytes', 'INT', 'Largest request.'],
  ['queued.max.request.bytes', 'LONG', 'Bytes of requests in hand above which reading stops.'],
  ['connections.max.idle.ms', 'LONG', 'Time after which a silent connection is closed.'],
  ['max.connections', 'INT', 'Connections at a time.', DYNAMIC],
  ['max.connections.per.ip', 'INT', 'Connections of one address at a time.', DYNAMIC],
  ['fetch.max.bytes', 'INT', 'Most bytes that a fetch is answered with.'],
  ['max.incremental.fetch.session.cache.slots', 'INT', 'Fetch sessions that are kept.'],
  ['max.request.partition.size.limit', 'INT', 'Partitions in one page of a description.'],
  ['offsets.topic.num.partitions', 'INT', 'Partitions of __consumer_offsets when it is created.'],
  ['offsets.topic.segment.bytes', 'INT', 'Size of segments of __consumer_offsets.'],
  ['offsets.topic.replication.factor', 'SHORT', 'Replicas of __consumer_offsets.'],
  ['offsets.retention.minutes', 'INT', 'Time for which offsets of an empty group are kept.'],
  ['offsets.retention.check.interval.ms', 'LONG', 'Time between two looks for old offsets.'],
  ['offset.metadata.max.bytes', 'INT', 'Largest text beside a committed offset.'],
  [
    'transaction.state.log.num.partitions',
    'INT',
    'Partitions of __transaction_state when it is created.',
  ],
  ['transaction.state.log.segment.bytes', 'INT', 'Size of segments of __transaction_state.'],
  ['transaction.state.log.replication.factor', 'SHORT', 'Replicas of __transaction_state.'],
  ['transaction.state.log.min.isr', 'INT', 'min.insync.replicas of __transaction_state.'],
  ['transaction.max.timeout.ms', 'INT', 'Longest transaction timeout that a producer may ask for.'],
  ['transactional.id.expiration.ms', 'INT', 'Time after which an unused transactional id expires.'],
  [
    'transaction.abort.timed.out.transaction.cleanup.interval.ms',
    'INT',
    'Time between two looks for transactions that have timed out.',
  ],
  [
    'transaction.remove.expired.transaction.cleanup.interval.ms',
    'INT',
    'Time between two looks for transactional ids that have expired.',
  ],
  [
    'transaction.partition.verification.enable',
    'BOOLEAN',
    'Whether a partition must be part of the transaction before records are appended to it.',
    DYNAMIC,
  ],
  [
    'add.partitions.to.txn.retry.backoff.ms',
    'INT',
    'Pause before Produce adds a partition again while a transaction is being completed.',
  ],
  [
    'add.partitions.to.txn.retry.backoff.max.ms',
    'INT',
    'Time after which Produce stops to do so and answers CONCURRENT_TRANSACTIONS.',
  ],
  ['group.initial.rebalance.delay.ms', 'INT', 'Wait for more members before a first rebalance.'],
  ['group.min.session.timeout.ms', 'INT', 'Shortest session timeout that a member may request.'],
  ['group.max.session.timeout.ms', 'INT', 'Longest session timeout that a member may request.'],
  ['group.max.size', 'INT', 'Members of a classic group.'],
  ['group.coordinator.rebalance.protocols', 'LIST', 'Protocols that groups may use.'],
  ['group.consumer.assignors', 'LIST', 'Assignors of consumer groups, the default first.'],
  ['group.consumer.max.size', 'INT', 'Members of a consumer group.'],
  [
    'group.consumer.migration.policy',
    'STRING',
    'Whether groups with members change to the consumer protocol, or back.',
  ],
  ['group.consumer.session.timeout.ms', 'INT', 'Silence after which a member is gone.'],
  ['group.consumer.min.session.timeout.ms', 'INT', 'Shortest session timeout of a group.'],
  ['group.consumer.max.session.timeout.ms', 'INT', 'Longest session timeout of a group.'],
  ['group.consumer.heartbeat.interval.ms', 'INT', 'Time between heartbeats of a member.'],
  ['group.consumer.min.heartbeat.interval.ms', 'INT', 'Shortest heartbeat interval of a group.'],
  ['group.consumer.max.heartbeat.interval.ms', 'INT', 'Longest heartbeat interval of a group.'],
  [
    'log.initial.task.delay.ms',
    'LONG',
    'Time until the first look for old segments.',
    { check: atLeast(0) },
  ],
  ['log.retention.check.interval.ms', 'LONG', 'Time between two looks for old segments.'],
  ['log.flush.offset.checkpoint.interval.ms', 'INT', 'Time between recovery point checkpoints.'],
  ['log.flush.scheduler.interval.ms', 'LONG', 'Time between two checks of flush.ms.'],
  ['replica.high.watermark.checkpoint.interval.ms', 'LONG', 'Time between two such checkpoints.'],
  ['log.cleaner.enable', 'BOOLEAN', 'Whether compacted topics are compacted.'],
  ['log.cleaner.backoff.ms', 'LONG', 'Pause of compaction when nothing is dirty.', DYNAMIC],
  ['log.cleaner.dedupe.buffer.size', 'LONG', 'Memory for the keys of one pass.', DYNAMIC],
  [
    'metadata.log.max.record.bytes.between.snapshots',
    'LONG',
    'Growth of the metadata log after which it gets a snapshot.',
    LIMIT,
  ],
  ['quota.window.num', 'INT', 'Windows over which client quotas count.', { check: atLeast(1) }],
  ['quota.window.size.seconds', 'INT', 'Length of such a window.', { check: atLeast(1) }],
  [
    'replica.lag.time.max.ms',
    'LONG',
    'Time after which a follower that lags behind is no longer in sync.',
  ],
  ['replica.selector.class', 'STRING', 'Which replica consumers read from.', { fallback: null }],
  ['broker.heartbeat.interval.ms', 'INT', 'Time between heartbeats to the controllers.'],
  ['initial.broker.registration.timeout.ms', 'INT', 'How long a start waits for the controllers.'],
  ['replica.fetch.wait.max.ms', 'INT', 'How long a follower lets its leader wait for records.'],
  [
    'replica.fetch.backoff.ms',
    'INT',
    'Longest pause of a follower after an error.',
    { check: atLeast(0) },
  ],
  ['authorizer.class.name', 'STRING', 'Decides what clients may do.'],
  ['super.users', 'STRING', 'Users who may do everything, such as User:admin;User:broker.'],
  ['allow.everyone.if.no.acl.found', 'BOOLEAN', 'Whether everybody may use what is in no list.'],
  [
    'producer.id.expiration.ms',
    'INT',
    'Time after which a silent producer is forgotten.',
    { ...DYNAMIC, check: atLeast(1) },
  ],
  ['log.retention.minutes', 'INT', 'log.retention.ms in minutes.', { fallback: null }],
  ['log.retention.hours', 'INT', 'log.retention.ms in hours.', { fallback: '168' }],
  ['log.roll.hours', 'INT', 'log.roll.ms in hours.', { fallback: '168' }],
  ['log.roll.jitter.hours', 'INT', 'log.roll.jitter.ms in hours.', { fallback: '0' }],
  ['kafkats.max.batch.bytes', 'INT', 'Of a batch, whatever its topic allows.', LIMIT],
  ['kafkats.max.request.partitions', 'INT', 'Topics and partitions that a request names.', LIMIT],
  [
    'kafkats.max.fetch.partitions',
    'INT',
    'Of all fetch sessions, and of all waiting fetches.',
    LIMIT,
  ],
  ['kafkats.max.queued.response.bytes', 'LONG', 'Of responses that wait for their readers.', LIMIT],
  ['kafkats.max.groups', 'INT', 'Groups with members or offsets.', LIMIT],
  ['kafkats.max.group.members', 'INT', 'Members of all groups together.', LIMIT],
  ['kafkats.max.committed.offsets', 'INT', 'Offsets of all groups together.', LIMIT],
  ['kafkats.max.transactional.ids', 'INT', 'Transactional ids that are kept.', LIMIT],
  // Set by other means than settings here.
  ['node.id', 'INT', 'Id of this broker.', { fallback: null }],
  ['broker.id', 'INT', 'Id of this broker.', { fallback: '-1' }],
  ['process.roles', 'LIST', 'What this process is.', { fallback: null }],
  ['log.dir', 'STRING', 'The log directory.', { fallback: null }],
  ['log.dirs', 'STRING', 'The log directory.', { fallback: null }],
  ['listeners', 'STRING', 'Address on which connections are accepted.', { fallback: null }],
  ['advertised.listeners', 'STRING', 'Address that is returned to clients.', { fallback: null }],
  ['broker.rack', 'STRING', 'Rack of this broker.', { fallback: null }],
]

/** Null in Kafka if the same setting in other units has the default. */
const WITHOUT_DEFAULT = new Set([
  'log.roll.ms',
  'log.roll.jitter.ms',
  'log.retention.ms',
  'log.flush.interval.ms',
])

/** Every setting of the broker that kafkats knows. */
export const BROKER_CONFIGS: ReadonlyMap<string, BrokerConfigKey> = new Map([
  ...topicDefaults(),
  ...OWN.map(([name, type, documentation, options = {}]): [string, BrokerConfigKey] => {
    const { fallback = fallbackOf(name), isDynamic = false, check } = options
    return [name, { type, fallback, documentation, isDynamic, check }]
  }),
])

function fallbackOf(name: string): string | null {
  return name in BROKER_DEFAULTS ? BROKER_DEFAULTS[name as keyof typeof BROKER_DEFAULTS] : null
}

function topicDefaults(): [string, BrokerConfigKey][] {
  return [...TOPIC_CONFIGS.values()].flatMap((key): [string, BrokerConfigKey][] => {
    const name = key.synonyms[0]
    if (name === undefined) return []
    const { type, documentation } = key
    const isWithout = WITHOUT_DEFAULT.has(name)
    const fallback = isWithout ? null : key.fallback
    // Kafka checks the sign of these only when it uses them.
    const check = isWithout ? (type === 'LONG' ? atLeast(-1) : undefined) : key.check
    return [[name, { type, fallback, documentation, isDynamic: true, check }]]
  })
}

const CHAINS: readonly (readonly string[])[] = [...TOPIC_CONFIGS.values()]
  .map(({ synonyms }) => synonyms)
  .filter(({ length }) => length > 1)

/** A setting's name and its names in other units, in order of precedence. */
export function brokerSynonyms(name: string): readonly string[] {
  const chain = CHAINS.find((names) => names.includes(name))
  return chain === undefined || name === 'log.flush.scheduler.interval.ms' ? [name] : chain
}

/** @throws InvalidConfigError for the first value that its setting does not take, in Kafka's words */
export function checkBrokerSettings(given: ReadonlyMap<string, string>): void {
  for (const [name, text] of given) {
    const key = BROKER_CONFIGS.get(name)
    const parsed = key === undefined ? undefined : parseConfigValue(name, key, text)
    if (parsed !== undefined && 'error' in parsed) throw new InvalidConfigError(parsed.error)
  }
}
