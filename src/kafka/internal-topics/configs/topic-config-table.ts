import { InvalidConfigError } from '../../../base/errors.ts'
import { type ConfigProperties, parseLogConfig } from '../../../storage/index.ts'
import { settingsAt } from './settings-by-level.ts'
import {
  atLeast,
  between,
  levelOrDefault,
  oneOf,
  parseConfigValue,
  throttledReplicas,
  type ConfigKey,
  type ConfigValue,
} from './config-def.ts'

/** The definition of a topic setting. */
export interface TopicConfigKey extends ConfigKey {
  /**
   * The broker settings that supply its default: first the one in the same unit, then those in
   * other units.
   */
  readonly synonyms: readonly string[]
}

const MIB = 1024 * 1024
const LONG_MAX = '9223372036854775807'

/**
 * The name of a setting that only tests use, and that is not described to clients unless it is set.
 */
const INTERNAL_SEGMENT_BYTES = 'internal.segment.bytes'

/**
 * Every topic setting of Kafka up to 4.4, with its type, default and limits. The order is the one
 * in which Kafka checks them, so that an error names the same setting as Kafka's if several are
 * invalid.
 *
 * Kafka: storage/internals/log/LogConfig.java, server/config/ServerTopicConfigSynonyms.java
 */
export const TOPIC_CONFIGS: ReadonlyMap<string, TopicConfigKey> = new Map<string, TopicConfigKey>([
  [
    'segment.bytes',
    {
      type: 'INT',
      defaultValue: '1073741824',
      check: atLeast(MIB),
      earlier: { before: '4.1', check: atLeast(14) },
      synonyms: ['log.segment.bytes'],
      documentation: 'Size at which a segment is closed and the next one begins.',
    },
  ],
  [
    'segment.ms',
    {
      type: 'LONG',
      defaultValue: '604800000',
      check: atLeast(1),
      synonyms: ['log.roll.ms', 'log.roll.hours'],
      documentation: 'Age at which a segment is closed though it is not full.',
    },
  ],
  [
    'segment.jitter.ms',
    {
      type: 'LONG',
      defaultValue: '0',
      check: atLeast(0),
      synonyms: ['log.roll.jitter.ms', 'log.roll.jitter.hours'],
      documentation: 'Upper end of the random time by which segment.ms is shortened.',
    },
  ],
  [
    'segment.index.bytes',
    {
      type: 'INT',
      defaultValue: '10485760',
      check: atLeast(4),
      synonyms: ['log.index.size.max.bytes'],
      documentation: 'Largest size of an index; the open one has it from the start.',
    },
  ],
  [
    'flush.messages',
    {
      type: 'LONG',
      defaultValue: LONG_MAX,
      check: atLeast(1),
      synonyms: ['log.flush.interval.messages'],
      documentation: 'Number of records after which the log is flushed to disk.',
    },
  ],
  [
    'flush.ms',
    {
      type: 'LONG',
      defaultValue: LONG_MAX,
      check: atLeast(0),
      synonyms: ['log.flush.interval.ms', 'log.flush.scheduler.interval.ms'],
      documentation: 'Time after which the log is flushed to disk.',
    },
  ],
  [
    'retention.bytes',
    {
      type: 'LONG',
      defaultValue: '-1',
      synonyms: ['log.retention.bytes'],
      documentation: 'Size of a partition above which its oldest segments go; -1 for any size.',
    },
  ],
  [
    'retention.ms',
    {
      type: 'LONG',
      defaultValue: '604800000',
      check: atLeast(-1),
      synonyms: ['log.retention.ms', 'log.retention.minutes', 'log.retention.hours'],
      documentation: 'Age above which segments go; -1 for any age.',
    },
  ],
  [
    'max.message.bytes',
    {
      type: 'INT',
      defaultValue: '1048588',
      check: atLeast(0),
      synonyms: ['message.max.bytes'],
      documentation: 'Largest batch that is taken, after compression.',
    },
  ],
  [
    'max.decompressed.message.bytes',
    {
      type: 'INT',
      defaultValue: '2147483639',
      check: between(1, 2_147_483_639),
      synonyms: ['max.decompressed.message.bytes'],
      since: '4.4',
      documentation:
        'Largest record after decompression. Has no effect; serve has a limit for batches.',
    },
  ],
  [
    'index.interval.bytes',
    {
      type: 'INT',
      defaultValue: '4096',
      check: atLeast(0),
      synonyms: ['log.index.interval.bytes'],
      documentation: 'Bytes of a segment between two entries of its offset index.',
    },
  ],
  [
    'delete.retention.ms',
    {
      type: 'LONG',
      defaultValue: '86400000',
      check: atLeast(0),
      synonyms: ['log.cleaner.delete.retention.ms'],
      documentation: 'Time for which tombstones stay in a compacted topic.',
    },
  ],
  [
    'min.compaction.lag.ms',
    {
      type: 'LONG',
      defaultValue: '0',
      check: atLeast(0),
      synonyms: ['log.cleaner.min.compaction.lag.ms'],
      documentation: 'Age below which a record is not compacted away.',
    },
  ],
  [
    'max.compaction.lag.ms',
    {
      type: 'LONG',
      defaultValue: LONG_MAX,
      check: atLeast(1),
      synonyms: ['log.cleaner.max.compaction.lag.ms'],
      documentation: 'Age at which a record must be eligible for compaction.',
    },
  ],
  [
    'file.delete.delay.ms',
    {
      type: 'LONG',
      defaultValue: '60000',
      check: atLeast(0),
      synonyms: ['log.segment.delete.delay.ms'],
      documentation: 'Time between the renaming of files to be deleted and their removal.',
    },
  ],
  [
    'min.cleanable.dirty.ratio',
    {
      type: 'DOUBLE',
      defaultValue: '0.5',
      check: between(0, 1),
      synonyms: ['log.cleaner.min.cleanable.ratio'],
      documentation: 'Share of a log not compacted yet above which it is worth compacting.',
    },
  ],
  [
    'cleanup.policy',
    {
      type: 'LIST',
      defaultValue: 'delete',
      check: oneOf('compact', 'delete'),
      synonyms: ['log.cleanup.policy'],
      documentation:
        'What becomes of old records: deleted by age and size, compacted by key, or both.',
    },
  ],
  [
    'unclean.leader.election.enable',
    {
      type: 'BOOLEAN',
      defaultValue: 'false',
      synonyms: ['unclean.leader.election.enable'],
      documentation: 'Whether an out-of-sync replica may lead. Has no effect on a single node.',
    },
  ],
  [
    'min.insync.replicas',
    {
      type: 'INT',
      defaultValue: '1',
      check: atLeast(1),
      synonyms: ['min.insync.replicas'],
      documentation:
        'Replicas that must have a record that is sent with acks=all. There is one replica.',
    },
  ],
  [
    'compression.type',
    {
      type: 'STRING',
      defaultValue: 'producer',
      check: oneOf('uncompressed', 'zstd', 'lz4', 'snappy', 'gzip', 'producer'),
      synonyms: ['compression.type'],
      documentation: 'Codec that batches are stored with; producer keeps the one they came with.',
    },
  ],
  [
    'compression.gzip.level',
    {
      type: 'INT',
      defaultValue: '-1',
      check: levelOrDefault(1, 9, -1),
      synonyms: ['compression.gzip.level'],
      documentation: 'Level if compression.type is gzip.',
    },
  ],
  [
    'compression.lz4.level',
    {
      type: 'INT',
      defaultValue: '9',
      check: between(1, 17),
      synonyms: ['compression.lz4.level'],
      documentation: 'Level if compression.type is lz4.',
    },
  ],
  [
    'compression.zstd.level',
    {
      type: 'INT',
      defaultValue: '3',
      check: between(-131_072, 22),
      synonyms: ['compression.zstd.level'],
      documentation: 'Level if compression.type is zstd.',
    },
  ],
  [
    'preallocate',
    {
      type: 'BOOLEAN',
      defaultValue: 'false',
      synonyms: ['log.preallocate'],
      documentation: 'Whether the file of a new segment has its full size from the start.',
    },
  ],
  [
    'message.timestamp.type',
    {
      type: 'STRING',
      defaultValue: 'CreateTime',
      check: oneOf('CreateTime', 'LogAppendTime'),
      synonyms: ['log.message.timestamp.type'],
      documentation:
        'Whether records keep the timestamp of their producer or get that of the append.',
    },
  ],
  [
    'message.timestamp.before.max.ms',
    {
      type: 'LONG',
      defaultValue: LONG_MAX,
      check: atLeast(0),
      synonyms: ['log.message.timestamp.before.max.ms'],
      documentation: 'How much older than the clock a record may be.',
    },
  ],
  [
    'message.timestamp.after.max.ms',
    {
      type: 'LONG',
      defaultValue: '3600000',
      check: atLeast(0),
      synonyms: ['log.message.timestamp.after.max.ms'],
      documentation: 'How far ahead of the clock a record may be.',
    },
  ],
  [
    'leader.replication.throttled.replicas',
    {
      type: 'LIST',
      defaultValue: '',
      check: throttledReplicas,
      synonyms: [],
      documentation:
        'Replicas whose reading from the leader is slowed. Without effect on one node.',
    },
  ],
  [
    'follower.replication.throttled.replicas',
    {
      type: 'LIST',
      defaultValue: '',
      check: throttledReplicas,
      synonyms: [],
      documentation: 'Replicas whose following is slowed. Without effect on one node.',
    },
  ],
  [
    'remote.storage.enable',
    {
      type: 'BOOLEAN',
      defaultValue: 'false',
      synonyms: [],
      documentation: 'Tiered storage is not supported.',
    },
  ],
  [
    'local.retention.ms',
    {
      type: 'LONG',
      defaultValue: '-2',
      check: atLeast(-2),
      synonyms: ['log.local.retention.ms'],
      documentation: 'Part of tiered storage, which is not supported.',
    },
  ],
  [
    'local.retention.bytes',
    {
      type: 'LONG',
      defaultValue: '-2',
      check: atLeast(-2),
      synonyms: ['log.local.retention.bytes'],
      documentation: 'Part of tiered storage, which is not supported.',
    },
  ],
  [
    'remote.log.copy.disable',
    {
      type: 'BOOLEAN',
      defaultValue: 'false',
      synonyms: [],
      documentation: 'Part of tiered storage, which is not supported.',
    },
  ],
  [
    'remote.copy.lag.ms',
    {
      type: 'LONG',
      defaultValue: '0',
      check: atLeast(-1),
      synonyms: ['log.remote.copy.lag.ms'],
      since: '4.4',
      documentation: 'Part of tiered storage, which is not supported.',
    },
  ],
  [
    'remote.copy.lag.bytes',
    {
      type: 'LONG',
      defaultValue: '-1',
      check: atLeast(-1),
      synonyms: ['log.remote.copy.lag.bytes'],
      since: '4.4',
      documentation: 'Part of tiered storage, which is not supported.',
    },
  ],
  [
    'remote.log.delete.on.disable',
    {
      type: 'BOOLEAN',
      defaultValue: 'false',
      synonyms: [],
      documentation: 'Part of tiered storage, which is not supported.',
    },
  ],
  [
    'errors.deadletterqueue.group.enable',
    {
      type: 'BOOLEAN',
      defaultValue: 'false',
      synonyms: [],
      since: '4.4',
      documentation: 'Whether share groups, which are not supported, may leave records there.',
    },
  ],
  [
    INTERNAL_SEGMENT_BYTES,
    {
      type: 'INT',
      defaultValue: null,
      synonyms: [],
      documentation: 'segment.bytes without its lower limit, for tests.',
    },
  ],
])

/** Returns the settings that topics have at a level of metadata.version. */
export const topicConfigsAt = settingsAt(TOPIC_CONFIGS)

/**
 * Returns whether a setting is described to clients even if it is not set. That holds for all but
 * the setting for tests.
 */
export const isDescribedWhenUnset = (name: string): boolean => name !== INTERNAL_SEGMENT_BYTES

/**
 * Validates a topic's settings, and rejects unknown names and invalid values with Kafka's messages.
 * @param overrides the settings that are set for the topic
 * @param defaults the broker's defaults, under the names of the topic settings
 * @param level the level of metadata.version, which decides which settings exist and what their
 * limits are
 * @throws InvalidConfigError
 */
export function checkTopicConfigs(
  overrides: ReadonlyMap<string, string>,
  defaults: ConfigProperties,
  level: number,
): void {
  const known = topicConfigsAt(level)
  for (const name of overrides.keys()) {
    if (!known.has(name)) {
      throw new InvalidConfigError(`Unknown topic config name: ${name}`)
    }
  }
  const values = new Map<string, ConfigValue>()
  for (const [name, key] of known) {
    const text = overrides.get(name) ?? defaults[name] ?? key.defaultValue
    if (text === null) continue
    // The broker's defaults are not checked again. They were checked at startup, by rules that
    // allow more for the sake of tests.
    const isOverride = overrides.has(name)
    const parsed = parseConfigValue(name, isOverride ? key : { ...key, check: undefined }, text)
    if ('error' in parsed) throw new InvalidConfigError(parsed.error)
    values.set(name, parsed.value)
  }
  const [min = 0n, max = 0n] = ['min.compaction.lag.ms', 'max.compaction.lag.ms'].map((name) =>
    values.get(name),
  )
  if (min > max) {
    throw new InvalidConfigError(
      `conflict topic config setting min.compaction.lag.ms (${String(min)}) > max.compaction.lag.ms (${String(max)})`,
    )
  }
  if (values.get('remote.storage.enable') === true) {
    throw new InvalidConfigError(
      'Tiered Storage functionality is disabled in the broker. Topic cannot be configured with remote log storage.',
    )
  }
  // The result is not needed. The call throws if the log engine rejects the settings.
  parseLogConfig({ ...defaults, ...Object.fromEntries(overrides) })
}
