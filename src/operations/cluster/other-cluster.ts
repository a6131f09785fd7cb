import { ZERO_UUID } from '../../base/bytes/uuid.ts'
import { MAX_INT64 } from '../../base/bytes/limits.ts'
import { type Cluster, type ClusterOptions, withCluster } from '../../client/cluster.ts'
import { unlessRefused } from '../../client/refusal.ts'
import { createTopic, describeTopicConfigs } from '../../client/topic-admin.ts'
import { hasPolicy } from '../../internal-topics/placement/destination-configs.ts'
import type { ConfigProperties } from '../../storage/index.ts'
import { retentionIn } from '../append/retention-limits.ts'
import { maxBatchBytes } from './batch-size.ts'
import { hasRecords, isMissing } from './configure-topic.ts'

/** The topic that is read. */
export interface SourceTopic {
  readonly topicId: string
  readonly partitions: number
  /** Undefined if the user may not see them. */
  readonly configs: ConfigProperties | undefined
}

/** How the destination of a copy between clusters stands to its source. */
export interface TopicComparison {
  readonly isDestination: boolean
  /** The destination is missing, and is to get so many partitions. */
  readonly newPartitions?: number | undefined
  /** The destination is new or empty, and takes what the source takes, so the records need no check beforehand. */
  readonly isLikeSource?: boolean | undefined
}

/** Throws BrokerUnreachableError, BrokerRefusedError. It changes nothing. */
export function compareTopics(
  source: SourceTopic,
  to: ClusterOptions & { readonly topic: string },
): Promise<TopicComparison> {
  const { partitions } = source
  return withCluster(to, async (cluster) => {
    if (await isMissing(cluster, to.topic)) {
      const topic = { name: to.topic, partitions, configs: retentionIn(source.configs) }
      const planned = await unlessRefused(createTopic(cluster, topic, { validateOnly: true }))
      const isLikeSource = takesAllOf(source.configs, planned?.effective)
      return { isDestination: false, newPartitions: partitions, isLikeSource }
    }
    const { topicId, partitions: own } = await cluster.leadersOf(to.topic)
    return {
      // Two addresses may lead to one cluster, and clusters from one image share their id, so the topic's id decides.
      isDestination: topicId !== ZERO_UUID && topicId === source.topicId,
      isLikeSource: own.length === partitions && (await isEmptyAndTakesAll(cluster, to, source)),
    }
  })
}

async function isEmptyAndTakesAll(
  cluster: Cluster,
  { topic }: { readonly topic: string },
  source: SourceTopic,
): Promise<boolean> {
  const described = await unlessRefused(describeTopicConfigs(cluster, topic))
  return takesAllOf(source.configs, described?.effective) && !(await hasRecords(cluster, topic))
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
    ![source, to].some((configs) => hasPolicy(configs, 'compact')) &&
    maxBatchBytes(to) >= maxBatchBytes(source) &&
    ['retention.ms', 'message.timestamp.after.max.ms'].every(
      (name) => limitOf(to, name) >= limitOf(source, name),
    ) &&
    // Records have aged since the source accepted them, and they grow when they are decompressed.
    [
      'message.timestamp.before.max.ms',
      'message.timestamp.difference.max.ms',
      'retention.bytes',
    ].every((name) => limitOf(to, name) === Infinity)
  )
}
