/**
 * Compares the source and destination topics of a `copy` from a running cluster. The two may be in
 * different clusters.
 */
import { ZERO_UUID } from '../../base/bytes/uuid.ts'
import { MAX_INT64 } from '../../base/bytes/limits.ts'
import type { Cluster } from '../../kafka/client/cluster.ts'
import { unlessRefused } from '../../kafka/client/refusal.ts'
import { createTopic, describeTopicConfigs } from '../../kafka/client/topic-admin.ts'
import { hasPolicy } from '../../kafka/internal-topics/placement/destination-configs.ts'
import type { ConfigProperties } from '../../storage/index.ts'
import { retentionIn } from '../append/retention-limits.ts'
import { maxBatchBytes } from './batch-size.ts'
import { isTopicMissing } from './configure-topic.ts'

/** The config that limits how far a record's timestamp may lie in the future. */
const AHEAD = 'message.timestamp.after.max.ms'

/** The topic that is copied. */
export interface CopySourceTopic {
  readonly topicId: string
  readonly partitions: number
  /** The topic's effective configs; undefined if the user may not see them. */
  readonly configs: ConfigProperties | undefined
}

/** How the destination topic of a copy relates to the source topic. */
export interface TopicComparison {
  /** Whether the source topic is the destination topic itself. */
  readonly isDestination: boolean
  /** The partition count with which the destination is to be created, if it is missing. */
  readonly newPartitions?: number | undefined
  /**
   * Whether the destination accepts and keeps every record that the source does, so that the
   * records need no check beforehand.
   */
  readonly isLikeSource?: boolean | undefined
}

/**
 * Compares a source topic with the destination topic `name`, and changes nothing. Throws
 * BrokerUnreachableError, BrokerRefusedError.
 * @param cluster the cluster of the destination, which may be the source's too
 */
export async function compareTopics(
  source: CopySourceTopic,
  cluster: Cluster,
  name: string,
): Promise<TopicComparison> {
  const { partitions, configs } = source
  if (await isTopicMissing(cluster, name)) {
    const topic = { name, partitions, configs: retentionIn(configs) }
    const planned = await unlessRefused(createTopic(cluster, topic, { validateOnly: true }))
    // A new topic gets the compaction of its source only if all records have keys.
    const isLikeSource =
      takesAllOf(configs, planned?.effective) && !hasPolicy(configs ?? {}, 'compact')
    return { isDestination: false, newPartitions: partitions, isLikeSource }
  }
  const { topicId } = await cluster.leadersOf(name)
  const described = await unlessRefused(describeTopicConfigs(cluster, name))
  return {
    // Two addresses may lead to one cluster, and clusters from one image share their id, so the topic's id decides.
    isDestination: topicId !== ZERO_UUID && topicId === source.topicId,
    isLikeSource: takesAllOf(configs, described?.effective),
  }
}

/** Whether a topic accepts and keeps every record that the source would. A config that is not known may be a limit. */
function takesAllOf(
  source: ConfigProperties | undefined,
  to: ConfigProperties | undefined,
): boolean {
  if (source === undefined || to === undefined) return false
  const limitOf = (configs: ConfigProperties, name: string): number =>
    ['-1', String(MAX_INT64)].includes(configs[name] ?? '-1') ? Infinity : Number(configs[name])
  return (
    to['compression.type'] === 'producer' &&
    // A topic that was made compacted later may have records without a key.
    !hasPolicy(to, 'compact') &&
    maxBatchBytes(to) >= maxBatchBytes(source) &&
    limitOf(to, 'retention.ms') >= limitOf(retentionIn(source), 'retention.ms') &&
    limitOf(to, AHEAD) >= limitOf(source, AHEAD) &&
    // Records have aged since the source accepted them, and they grow when they are decompressed.
    [
      'message.timestamp.before.max.ms',
      'message.timestamp.difference.max.ms',
      'retention.bytes',
    ].every((name) => limitOf(to, name) === Infinity)
  )
}
