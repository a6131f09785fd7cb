import { MAX_NEW_PARTITIONS } from '../../base/partition-limit.ts'
import { KAFKA_BASE_SETTINGS } from '../../kafka/internal-topics/configs/kafka-broker-settings.ts'
import {
  atLeast,
  between,
  type ConfigCheck,
  type ConfigType,
} from '../../kafka/internal-topics/configs/config-def.ts'

/** One setting of the broker. Its type and default are those of Kafka's table unless the row gives them. */
export interface SettingRow {
  /**
   * The text that DescribeConfigs returns. It is absent for a topic default, which the topic's
   * config describes, and for an internal setting, which is not described.
   */
  readonly documentation?: string
  readonly type?: ConfigType
  readonly defaultValue?: string | null
  /** Whether the setting may be altered while the broker runs. */
  readonly isDynamic?: boolean
  readonly check?: ConfigCheck
}

const PARTITION_COUNT = between(1, MAX_NEW_PARTITIONS)

/** The settings that the broker reads through `BrokerConfig`. A new one needs a row here and a line in docs/serve-settings.md. */
// prettier-ignore
export const BROKER_SETTINGS = {
  'auto.create.topics.enable': { documentation: 'Whether a request for an unknown topic creates it.' },
  'num.partitions': { documentation: 'Partitions of a topic that is created without a number of partitions.', check: PARTITION_COUNT },
  'default.replication.factor': { documentation: 'Replicas of a topic that is created without a replication factor.' },
  'min.insync.replicas': {},
  'delete.topic.enable': { documentation: 'Whether topics can be deleted.' },
  'socket.request.max.bytes': { documentation: 'Largest request.' },
  'queued.max.request.bytes': { documentation: 'Bytes of requests in hand above which reading stops.', defaultValue: '268435456' },
  'connections.max.idle.ms': { documentation: 'Time after which a silent connection is closed.' },
  'max.connections': { documentation: 'Connections at a time.', defaultValue: '10000', isDynamic: true },
  'max.connections.per.ip': { documentation: 'Connections of one address at a time.', isDynamic: true },
  'fetch.max.bytes': { documentation: 'Most bytes that a fetch is answered with.' },
  'max.incremental.fetch.session.cache.slots': { documentation: 'Fetch sessions that are kept.' },
  'max.request.partition.size.limit': { documentation: 'Partitions in one page of a description.' },
  'offsets.topic.num.partitions': { documentation: 'Partitions of __consumer_offsets when it is created.', check: PARTITION_COUNT },
  'offsets.topic.segment.bytes': { documentation: 'Size of segments of __consumer_offsets.' },
  'offsets.topic.replication.factor': { documentation: 'Replicas of __consumer_offsets.' },
  'offsets.retention.minutes': { documentation: 'Time for which offsets of an empty group are kept.' },
  'offsets.retention.check.interval.ms': { documentation: 'Time between two looks for old offsets.' },
  'offset.metadata.max.bytes': { documentation: 'Largest text beside a committed offset.' },
  'transaction.state.log.num.partitions': { documentation: 'Partitions of __transaction_state when it is created.', check: PARTITION_COUNT },
  'transaction.state.log.segment.bytes': { documentation: 'Size of segments of __transaction_state.' },
  'transaction.state.log.replication.factor': { documentation: 'Replicas of __transaction_state.' },
  'transaction.state.log.min.isr': { documentation: 'min.insync.replicas of __transaction_state.' },
  'transaction.max.timeout.ms': { documentation: 'Longest transaction timeout that a producer may ask for.' },
  'transactional.id.expiration.ms': { documentation: 'Time after which an unused transactional id expires.' },
  'transaction.abort.timed.out.transaction.cleanup.interval.ms': { documentation: 'Time between two looks for transactions that have timed out.' },
  'transaction.remove.expired.transaction.cleanup.interval.ms': { documentation: 'Time between two looks for transactional ids that have expired.' },
  'transaction.partition.verification.enable': { documentation: 'Whether a partition must be part of the transaction before records are appended to it.', isDynamic: true },
  'add.partitions.to.txn.retry.backoff.ms': { documentation: 'Pause before Produce adds a partition again while a transaction is being completed.' },
  'add.partitions.to.txn.retry.backoff.max.ms': { documentation: 'Time after which Produce stops to do so and answers CONCURRENT_TRANSACTIONS.' },
  'group.initial.rebalance.delay.ms': { documentation: 'Wait for more members before a first rebalance.', defaultValue: '0' },
  'group.min.session.timeout.ms': { documentation: 'Shortest session timeout that a member may request.' },
  'group.max.session.timeout.ms': { documentation: 'Longest session timeout that a member may request.' },
  'group.max.size': { documentation: 'Members of a classic group.' },
  'group.coordinator.rebalance.protocols': { documentation: 'Protocols that groups may use.' },
  'group.consumer.assignors': { documentation: 'Assignors of consumer groups, the default first.' },
  'group.consumer.max.size': { documentation: 'Members of a consumer group.' },
  'group.consumer.migration.policy': { documentation: 'Whether groups with members change to the consumer protocol, or back.' },
  'group.consumer.session.timeout.ms': { documentation: 'Silence after which a member is gone.' },
  'group.consumer.min.session.timeout.ms': { documentation: 'Shortest session timeout of a group.' },
  'group.consumer.max.session.timeout.ms': { documentation: 'Longest session timeout of a group.' },
  'group.consumer.heartbeat.interval.ms': { documentation: 'Time between heartbeats of a member.' },
  'group.consumer.min.heartbeat.interval.ms': { documentation: 'Shortest heartbeat interval of a group.' },
  'group.consumer.max.heartbeat.interval.ms': { documentation: 'Longest heartbeat interval of a group.' },
  'group.share.max.size': { documentation: 'Members of a share group.', check: between(1, 1000) },
  'group.share.max.share.sessions': { documentation: 'Share sessions at a time.', check: atLeast(1) },
  'group.share.session.timeout.ms': { documentation: 'Silence after which a member of a share group is gone.', check: atLeast(1) },
  'group.share.min.session.timeout.ms': { documentation: 'Shortest session timeout of a share group.', check: atLeast(1) },
  'group.share.max.session.timeout.ms': { documentation: 'Longest session timeout of a share group.', check: atLeast(1) },
  'group.share.heartbeat.interval.ms': { documentation: 'Time between heartbeats of a member of a share group.', check: atLeast(1) },
  'group.share.min.heartbeat.interval.ms': { documentation: 'Shortest heartbeat interval of a share group.', check: atLeast(1) },
  'group.share.max.heartbeat.interval.ms': { documentation: 'Longest heartbeat interval of a share group.', check: atLeast(1) },
  'group.share.record.lock.duration.ms': { documentation: 'Time for which a member holds a record that it has acquired.', check: between(1000, 3_600_000) },
  'group.share.min.record.lock.duration.ms': { documentation: 'Shortest lock duration of a share group.', check: between(1000, 30_000) },
  'group.share.max.record.lock.duration.ms': { documentation: 'Longest lock duration of a share group.', check: between(30_000, 3_600_000) },
  'group.share.delivery.count.limit': { documentation: 'Deliveries of a record before a share group gives it up.', check: between(2, 10) },
  'group.share.min.delivery.count.limit': { documentation: 'Lowest delivery limit of a share group.', type: 'INT', defaultValue: '2', check: between(2, 5) },
  'group.share.max.delivery.count.limit': { documentation: 'Highest delivery limit of a share group.', type: 'INT', defaultValue: '10', check: between(5, 25) },
  'group.share.partition.max.record.locks': { documentation: 'Records of a partition that a share group has in flight.', check: between(100, 10_000) },
  'group.share.min.partition.max.record.locks': { documentation: 'Lowest limit of records in flight of a share group.', type: 'INT', defaultValue: '100', check: between(100, 2000) },
  'group.share.max.partition.max.record.locks': { documentation: 'Highest limit of records in flight of a share group.', type: 'INT', defaultValue: '4000', check: between(2000, 10_000) },
  'share.coordinator.state.topic.num.partitions': { documentation: 'Partitions of __share_group_state when it is created.', check: PARTITION_COUNT },
  'share.coordinator.state.topic.segment.bytes': { documentation: 'Size of segments of __share_group_state.', check: atLeast(1) },
  'share.coordinator.snapshot.update.records.per.snapshot': { documentation: 'Updates of a share partition between two of its snapshots.', check: between(0, 500) },
  'share.coordinator.state.topic.prune.interval.ms': { defaultValue: '300000' },
  'share.coordinator.cold.partition.snapshot.interval.ms': { defaultValue: '300000' },
  'log.retention.check.interval.ms': { documentation: 'Time between two looks for old segments.' },
  // Kafka has 30 seconds. Here the first retention check comes after one interval unless this is set.
  'log.initial.task.delay.ms': { documentation: 'Time until the first look for old segments.', type: 'LONG', defaultValue: '-1', check: atLeast(0) },
  'log.flush.offset.checkpoint.interval.ms': { documentation: 'Time between recovery point checkpoints.' },
  'log.flush.scheduler.interval.ms': { documentation: 'Time between two checks of flush.ms.' },
  'replica.high.watermark.checkpoint.interval.ms': { documentation: 'Time between two such checkpoints.' },
  'log.cleaner.enable': { documentation: 'Whether compacted topics are compacted.' },
  'log.cleaner.backoff.ms': { documentation: 'Pause of compaction when nothing is dirty.', isDynamic: true },
  'log.cleaner.dedupe.buffer.size': { documentation: 'Memory for the keys of one pass.', isDynamic: true },
  'metadata.log.max.record.bytes.between.snapshots': { documentation: 'Growth of the metadata log after which it gets a snapshot.', check: atLeast(1) },
  'quota.window.num': { documentation: 'Windows over which client quotas count.', check: atLeast(1) },
  'quota.window.size.seconds': { documentation: 'Length of such a window.', check: atLeast(1) },
  'replica.lag.time.max.ms': { documentation: 'Time after which a follower that lags behind is no longer in sync.' },
  'replica.selector.class': { documentation: 'Which replica consumers read from.' },
  'replica.fetch.wait.max.ms': { documentation: 'How long a follower lets its leader wait for records.' },
  'replica.fetch.backoff.ms': { documentation: 'Longest pause of a follower after an error.', check: atLeast(0) },
  'broker.heartbeat.interval.ms': { documentation: 'Time between heartbeats to the controllers.' },
  'initial.broker.registration.timeout.ms': { documentation: 'How long a start waits for the controllers.' },
  'authorizer.class.name': { documentation: 'Decides what clients may do.' },
  'super.users': { documentation: 'Users who may do everything, such as User:admin;User:broker.', type: 'STRING', defaultValue: '' },
  'allow.everyone.if.no.acl.found': { documentation: 'Whether everybody may use what is in no list.', type: 'BOOLEAN', defaultValue: 'false' },
  'producer.id.expiration.ms': { documentation: 'Time after which a silent producer is forgotten.', isDynamic: true, check: atLeast(1) },
  'producer.id.expiration.check.interval.ms': { defaultValue: '600000' },
  // Limits that Kafka does not have.
  'kafkats.max.batch.bytes': { documentation: 'Of a batch, whatever its topic allows.', type: 'INT', defaultValue: '20971520', check: atLeast(1) },
  'kafkats.max.request.partitions': { documentation: 'Topics and partitions that a request names.', type: 'INT', defaultValue: '25000', check: atLeast(1) },
  'kafkats.max.fetch.partitions': { documentation: 'Of all fetch sessions, and of all waiting fetches.', type: 'INT', defaultValue: '200000', check: atLeast(1) },
  'kafkats.max.queued.response.bytes': { documentation: 'Of responses that wait for their readers.', type: 'LONG', defaultValue: '67108864', check: atLeast(1) },
  'kafkats.max.groups': { documentation: 'Groups with members or offsets.', type: 'INT', defaultValue: '200000', check: atLeast(1) },
  'kafkats.max.group.members': { documentation: 'Members of all groups together.', type: 'INT', defaultValue: '10000', check: atLeast(1) },
  'kafkats.max.committed.offsets': { documentation: 'Offsets of all groups together.', type: 'INT', defaultValue: '1000000', check: atLeast(1) },
  'kafkats.max.transactional.ids': { documentation: 'Transactional ids that are kept.', type: 'INT', defaultValue: '200000', check: atLeast(1) },
} as const satisfies Record<string, SettingRow>

/**
 * The settings that DescribeConfigs lists but `BrokerConfig` does not read by these names, because
 * they are converted to other units or set by other means.
 */
// prettier-ignore
export const DESCRIBED_SETTINGS: Readonly<Record<string, SettingRow>> = {
  'log.retention.minutes': { documentation: 'log.retention.ms in minutes.' },
  'log.retention.hours': { documentation: 'log.retention.ms in hours.' },
  'log.roll.hours': { documentation: 'log.roll.ms in hours.' },
  'log.roll.jitter.hours': { documentation: 'log.roll.jitter.ms in hours.' },
  'node.id': { documentation: 'Id of this broker.' },
  'broker.id': { documentation: 'Id of this broker.' },
  'process.roles': { documentation: 'What this process is.' },
  'log.dir': { documentation: 'The log directory.', defaultValue: null },
  'log.dirs': { documentation: 'The log directory.' },
  'listeners': { documentation: 'Address on which connections are accepted.', defaultValue: null },
  'advertised.listeners': { documentation: 'Address that is returned to clients.' },
  'broker.rack': { documentation: 'Rack of this broker.' },
}

export type BrokerSetting = keyof typeof BROKER_SETTINGS

export function isBrokerSetting(name: string): name is BrokerSetting {
  return Object.hasOwn(BROKER_SETTINGS, name)
}

/** Returns the default in a setting's row, or else Kafka's default, or null if neither has one. */
export function defaultOf(name: string, { defaultValue }: SettingRow): string | null {
  return defaultValue === undefined
    ? (KAFKA_BASE_SETTINGS.get(name)?.defaultValue ?? null)
    : defaultValue
}
