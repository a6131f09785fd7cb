/** Decides what `retain` spares. docs/reference/repairs.md has the same rules as a table. */
import { isKafkasOwn } from '../../internal-topics/internal-topics.ts'
import { type ConfigProperties, parseLogConfig } from '../../storage/index.ts'

/** ksqlDB keeps its streams, tables and queries in this topic, which is not compacted. */
const KSQL_COMMAND_TOPIC = /^_confluent-ksql-.*_command_topic$/

export interface RetentionFacts {
  readonly topic: string
  /** The user has named this one topic, this directory among those of other topics, or neither. */
  readonly named: 'topic' | 'directory' | 'no'
  /** The partition is a stray or moves between disks, and its directory was not named. */
  readonly isSetAside: boolean
  readonly isTiered: boolean
  /** The `cleanup.policy` with `compact` that the topic is known or guessed to have. */
  readonly compaction: string | undefined
  /** The topic's own configs. */
  readonly own: ConfigProperties
  /** Its own configs, overridden by those that the user gave. */
  readonly wanted: ConfigProperties
}

export type Protection = 'compacted' | 'internal' | 'tiered' | 'set-aside'

export interface RetentionRule {
  /** Why the configs that the user gave may not remove more than the topic's own. */
  readonly protection: Protection | undefined
  /** False if the log is not even opened. */
  readonly isOpened: boolean
  /** The policy and the two limits that apply. */
  readonly settings: ConfigProperties
}

/**
 * The first row that applies decides. A limit that is not known does not apply, because Kafka's
 * default of seven days would delete records that the user did not mean to delete.
 */
export function retentionRule(facts: RetentionFacts): RetentionRule {
  const { topic, named, compaction, own, wanted } = facts
  // Not all of Kafka's topics are compacted, but a broker needs their old records just as much.
  const policy = compaction ?? (isKafkasOwn(topic) ? 'compact' : 'delete')
  const settings = {
    'cleanup.policy': wanted['cleanup.policy'] ?? policy,
    'retention.ms': wanted['retention.ms'] ?? '-1',
    'retention.bytes': wanted['retention.bytes'] ?? '-1',
  }
  const unprotected = { protection: undefined, isOpened: true, settings }
  /** A log that is opened still loses the segments below its log start offset. */
  const noLimits = (protection: Protection, isOpened = false): RetentionRule => ({
    protection,
    isOpened,
    settings: { ...settings, 'cleanup.policy': 'compact' },
  })
  const ownLimits = (protection: Protection): RetentionRule => ({
    protection,
    isOpened: true,
    settings: {
      ...settings,
      'retention.ms': higherLimit(settings['retention.ms'], own['retention.ms']),
      'retention.bytes': higherLimit(settings['retention.bytes'], own['retention.bytes']),
    },
  })

  if (facts.isSetAside) return noLimits('set-aside')
  if (named === 'topic') return unprotected
  if (isKafkasOwn(topic)) return noLimits('internal', named === 'directory')
  if (facts.isTiered) return noLimits('tiered')
  if (!parseLogConfig({ 'cleanup.policy': policy }).delete)
    return noLimits('compacted', named === 'directory')
  if (compaction !== undefined) return ownLimits('compacted')
  return KSQL_COMMAND_TOPIC.test(topic) ? ownLimits('internal') : unprotected
}

/** Why the limits do not apply under a `cleanup.policy`; undefined if they do. */
export function keepingPolicyOf(
  settings: ConfigProperties,
): 'compacted' | 'empty-policy' | undefined {
  const config = parseLogConfig(settings)
  if (config.delete) return undefined
  return config.compact ? 'compacted' : 'empty-policy'
}

/** A negative limit is none. */
function higherLimit(wanted: string, own = '-1'): string {
  if (Number(wanted) < 0) return wanted
  return Number(own) < 0 || Number(own) > Number(wanted) ? own : wanted
}
