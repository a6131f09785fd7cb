import { ZERO_UUID } from '../../base/bytes/uuid.ts'
import { type ClusterOptions, withCluster } from '../../client/cluster.ts'
import { isMissing } from './configure-topic.ts'

/** The topic that is read. */
export interface SourceTopic {
  readonly topicId: string
  readonly partitions: number
}

/** How the destination of a copy between clusters stands to its source. */
export interface TopicComparison {
  readonly isDestination: boolean
  /** The destination is missing, and is to get so many partitions. */
  readonly newPartitions?: number | undefined
}

/** Throws BrokerUnreachableError, BrokerRefusedError. It changes nothing. */
export function compareTopics(
  source: SourceTopic,
  to: ClusterOptions & { readonly topic: string },
): Promise<TopicComparison> {
  const { partitions } = source
  return withCluster(to, async (cluster) => {
    if (await isMissing(cluster, to.topic)) {
      return { isDestination: false, newPartitions: partitions }
    }
    const { topicId } = await cluster.leadersOf(to.topic)
    return {
      // Two addresses may lead to one cluster, and clusters from one image share their id, so the topic's id decides.
      isDestination: topicId !== ZERO_UUID && topicId === source.topicId,
    }
  })
}
