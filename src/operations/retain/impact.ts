/**
 * Collects what the user of the `retain` command must know about its plans, beyond the segments
 * that they remove: risky limits, protected topics, and the reasons why no space is freed.
 * render/repair/retention-notes.ts turns it into text.
 */
import { LossNotAcceptedError } from '../../base/errors.ts'
import { isKafkaInternalTopic } from '../../kafka/internal-topics/internal-topics.ts'
import { namesText } from '../../kafka/internal-topics/placement/notes.ts'
import type { PartitionPath } from '../../sources/locate/resolve-path.ts'
import { usedBytesOf } from '../../sources/locate/partition/used-sizes.ts'
import { type ConfigProperties, parseLogConfig } from '../../storage/index.ts'
import { backupBytesOf, deletedBytesOf, oldestSegmentOf } from './used-space.ts'
import type { RetentionOutcome, RetentionTarget } from './run.ts'
import { keepingPolicyOf, type RetentionProtection } from './rules.ts'

const MAX_LARGEST_LOGS = 3
const LIMITS = ['retention.ms', 'retention.bytes']

/**
 * A partition and the plan of its pass. A plan with a `spared` field leaves the partition
 * untouched, and that field gives the reason. `isUnchosen` means that the user named only the
 * partition's log directory.
 */
export interface PlannedRetention {
  readonly target: PartitionPath & Partial<Pick<RetentionTarget, 'rule' | 'isUnchosen'>>
  readonly plan: RetentionOutcome
}

/** A log from which nothing is removed, and the reason. */
export interface KeptLog {
  readonly partition: string
  readonly bytes: number
  readonly oldestSegmentBytes: number
  /**
   * The reason: a protection of the topic, an empty `cleanup.policy`, an oldest segment that is not
   * wholly below the high watermark (`uncommitted`), or limits that remove nothing (`limits`).
   */
  readonly why: RetentionProtection | 'empty-policy' | 'uncommitted' | 'limits'
}

export interface RetentionImpact {
  /** The error message of each damaged metadata log. */
  readonly metadataErrors: readonly string[]
  /** The topics that lose segments although their configs are unknown. */
  readonly unknownTopics: readonly string[]
  /** The topics that lose segments although their own retention is unlimited. */
  readonly unlimitedTopics: readonly string[]
  /** The topics that keep their own limits instead of those that the user gave. */
  readonly protectedTopics: readonly string[]
  /** The partitions that have a wrong time index. */
  readonly misdated: readonly string[]
  /** The size of the `.deleted` files that stay, by partition. */
  readonly deletedBytes: ReadonlyMap<string, number>
  /**
   * The size of the backups of earlier repairs, by partition. It is empty if any partition loses
   * segments.
   */
  readonly backupBytes: ReadonlyMap<string, number>
  /**
   * The largest logs, with the reason why each is kept. It is empty if any partition loses
   * segments.
   */
  readonly largestLogs: readonly KeptLog[]
}

/**
 * Summarizes the plans of all partitions.
 * @param given the configs that the user gave
 */
export function retentionImpact(
  all: readonly PlannedRetention[],
  given: ConfigProperties,
): RetentionImpact {
  const losingSegments = all.filter(({ plan }) => plan.segmentsRemoved > 0)
  const idle = losingSegments.length === 0 ? all : []
  return {
    metadataErrors: [
      ...new Set(all.flatMap(({ target }) => target.node?.metadata.error?.message ?? [])),
    ],
    unknownTopics: topicsOf(losingSegments.filter(lacksConfigs)),
    unlimitedTopics: topicsOf(losingSegments.filter(overridesUnlimited)),
    protectedTopics: topicsOf(
      all.filter(({ target: { rule } }) =>
        LIMITS.some(
          (name) => rule !== undefined && name in given && rule.settings[name] !== given[name],
        ),
      ),
    ),
    misdated: all
      .filter(({ plan }) => plan.hasWrongTimeIndex)
      .map(({ target }) => target.displayPath),
    deletedBytes: sizesOf(
      all.filter(({ plan }) => 'spared' in plan),
      deletedBytesOf,
    ),
    backupBytes: sizesOf(idle, backupBytesOf),
    largestLogs: idle
      .map((each) => ({ each, bytes: usedBytesOf(each.target) }))
      .filter(({ bytes }) => bytes > 0)
      .sort((a, b) => b.bytes - a.bytes)
      .slice(0, MAX_LARGEST_LOGS)
      .map(({ each, bytes }) => keptLog(each, bytes)),
  }
}

/**
 * Throws LossNotAcceptedError if the user named a whole log directory, and topics whose configs are
 * unknown would lose records. The limits were not meant for compacted topics, and without the
 * configs nothing shows which topics those are.
 */
export function refuseUnknownTopics(all: readonly PlannedRetention[]): void {
  const offsetsOf = ({ plan }: PlannedRetention): bigint =>
    'spared' in plan || plan.removed === undefined
      ? 0n
      : plan.removed.lastOffset - plan.removed.firstOffset + 1n
  const unknown = all.filter(
    (each) => each.target.isUnchosen === true && offsetsOf(each) > 0n && lacksConfigs(each),
  )
  if (unknown.length === 0) return
  const count = unknown.reduce((sum, each) => sum + offsetsOf(each), 0n)
  throw new LossNotAcceptedError(
    `the limits would remove up to ${count} ${count === 1n ? 'record' : 'records'} of ${namesText(topicsOf(unknown))}, which may be compacted, because no readable metadata log has the configs; nothing was changed`,
    {
      hint: 'if another directory of the node has the metadata log, name it too, so that compacted topics are spared; otherwise choose a topic with --topic; --accept-loss applies the limits to all of them',
    },
  )
}

function lacksConfigs({ target: { node, topic } }: PlannedRetention): boolean {
  return node?.despiteDamage().configsOf(topic) === undefined
}

function topicsOf(some: readonly PlannedRetention[]): string[] {
  return [...new Set(some.map(({ target }) => target.topic))]
}

function sizesOf(
  some: readonly PlannedRetention[],
  bytesOf: (partition: PartitionPath) => number,
): Map<string, number> {
  return new Map(
    some
      .map(({ target }) => [target.displayPath, bytesOf(target)] as const)
      .filter(([, bytes]) => bytes > 0),
  )
}

/**
 * Whether the plan applies a limit to a topic that is configured to keep everything. An unlimited
 * size is Kafka's default, so only an unlimited `retention.ms` shows that intent.
 */
function overridesUnlimited({ target: { node, topic }, plan }: PlannedRetention): boolean {
  if ('spared' in plan || !parseLogConfig(plan.settings).delete) return false
  const own = node?.despiteDamage().effectiveConfigsOf(topic)
  return (
    Number(own?.get('retention.ms').value) < 0 &&
    LIMITS.some(
      (name) => Number(own?.get(name).value ?? -1) < 0 && Number(plan.settings[name]) >= 0,
    )
  )
}

function keptLog({ target, plan }: PlannedRetention, bytes: number): KeptLog {
  const oldest = oldestSegmentOf(target)
  const reason = 'spared' in plan ? plan.spared : keepingPolicyOf(plan.settings)
  const isKeptByPolicy = reason === 'compacted' || reason === 'empty-policy'
  const why = isKeptByPolicy ? reason : oldest.isCommitted ? 'limits' : 'uncommitted'
  return {
    partition: target.displayPath,
    bytes,
    oldestSegmentBytes: oldest.bytes,
    why: target.rule?.protection ?? (isKafkaInternalTopic(target.topic) ? 'internal' : why),
  }
}
