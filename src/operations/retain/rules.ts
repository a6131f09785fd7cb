/**
 * Decides which partitions the `retain` command protects from the limits that the user gave, such
 * as compacted topics and Kafka's own. docs/reference/repairs.md has the same rules as a table.
 */
import { isKafkaInternalTopic } from '../../kafka/internal-topics/internal-topics.ts'
import { type ConfigProperties, parseLogConfig } from '../../storage/index.ts'

/** ksqlDB keeps its streams, tables and queries in this topic, which is not compacted. */
const KSQL_COMMAND_TOPIC = /^_confluent-ksql-.*_command_topic$/

export interface RetentionFacts {
  readonly topic: string
  /**
   * How the user chose the partition: as part of the only named topic (`topic`), by its directory
   * among those of other topics (`directory`), or only through its log directory (`no`).
   */
  readonly named: 'topic' | 'directory' | 'no'
  /**
   * Whether the partition is a stray or is moving between disks, and the user did not name its
   * directory.
   */
  readonly isRetired: boolean
  readonly isTiered: boolean
  /**
   * The topic's `cleanup.policy` if that is known or assumed to include `compact`, and otherwise
   * undefined.
   */
  readonly compaction: string | undefined
  /** The topic's own configs. */
  readonly own: ConfigProperties
  /** The topic's own configs, overridden by those that the user gave. */
  readonly wanted: ConfigProperties
}

/**
 * The reasons for protecting a partition. `set-aside` is a stray partition, or one that is moving
 * between disks.
 */
export type RetentionProtection = 'compacted' | 'internal' | 'tiered' | 'set-aside'

export interface RetentionRule {
  /**
   * The reason why the user's configs may not remove more than the topic's own would, or undefined
   * if they may.
   */
  readonly protection: RetentionProtection | undefined
  /** Whether the log is opened at all. If not, the partition stays untouched. */
  readonly isOpened: boolean
  /** The `cleanup.policy`, `retention.ms` and `retention.bytes` that apply. */
  readonly settings: ConfigProperties
}

/**
 * Returns the rule for one partition. Of the tests at the end, the first that applies decides. An
 * unknown limit is treated as unlimited, because Kafka's default of seven days would delete records
 * that the user did not mean to delete.
 */
export function retentionRule(facts: RetentionFacts): RetentionRule {
  const { topic, named, compaction, own, wanted } = facts
  // Not all of Kafka's own topics are compacted, but a broker needs their old records just as much.
  const policy = compaction ?? (isKafkaInternalTopic(topic) ? 'compact' : 'delete')
  const settings = {
    'cleanup.policy': wanted['cleanup.policy'] ?? policy,
    'retention.ms': wanted['retention.ms'] ?? '-1',
    'retention.bytes': wanted['retention.bytes'] ?? '-1',
  }
  const unprotected = { protection: undefined, isOpened: true, settings }
  /**
   * Returns a rule under which neither limit applies. If the log is opened, it still loses the
   * segments below its log start offset.
   */
  const noLimits = (protection: RetentionProtection, isOpened = false): RetentionRule => ({
    protection,
    isOpened,
    settings: { ...settings, 'cleanup.policy': 'compact' },
  })
  /**
   * Returns a rule under which the user's limits may keep more than the topic's own, but not less.
   */
  const ownLimits = (protection: RetentionProtection): RetentionRule => ({
    protection,
    isOpened: true,
    settings: {
      ...settings,
      'retention.ms': higherLimit(settings['retention.ms'], own['retention.ms']),
      'retention.bytes': higherLimit(settings['retention.bytes'], own['retention.bytes']),
    },
  })

  if (facts.isRetired) return noLimits('set-aside')
  if (named === 'topic') return unprotected
  if (isKafkaInternalTopic(topic)) return noLimits('internal', named === 'directory')
  if (facts.isTiered) return noLimits('tiered')
  // A topic that is only compacted gets no limits. One with `compact,delete` keeps its own, in the
  // next test.
  if (!parseLogConfig({ 'cleanup.policy': policy }).delete)
    return noLimits('compacted', named === 'directory')
  if (compaction !== undefined) return ownLimits('compacted')
  return KSQL_COMMAND_TOPIC.test(topic) ? ownLimits('internal') : unprotected
}

/**
 * Returns the reason why the limits do not apply under a `cleanup.policy`, or undefined if they do.
 */
export function keepingPolicyOf(
  settings: ConfigProperties,
): 'compacted' | 'empty-policy' | undefined {
  const config = parseLogConfig(settings)
  if (config.delete) return undefined
  return config.compact ? 'compacted' : 'empty-policy'
}

/** Returns the limit that keeps more. A negative value means unlimited. */
function higherLimit(wanted: string, own = '-1'): string {
  if (Number(wanted) < 0) return wanted
  return Number(own) < 0 || Number(own) > Number(wanted) ? own : wanted
}
