import { byTopic } from '../../../kafka/internal-topics/internal-topics.ts'
import type {
  MetadataResponse,
  MetadataResponseTopic,
} from '../../../kafka/protocol/messages/metadata-response.ts'
import { readAllMetadata } from '../../../kafka/client/catalog.ts'
import type { Cluster } from '../../../kafka/client/cluster.ts'
import type { TopicPartition } from '../../../storage/index.ts'

export type NamedTopic = MetadataResponseTopic & { readonly name: string }

/**
 * Reads the brokers of a running cluster, and the topics that the user may see. Topics are sorted
 * by name, and their partitions by number.
 */
export async function readTopics(
  cluster: Cluster,
): Promise<Omit<MetadataResponse, 'topics'> & { readonly topics: readonly NamedTopic[] }> {
  const response = await cluster.retrying(() => readAllMetadata(cluster))
  const topics = response.topics
    .filter((topic): topic is NamedTopic => topic.name !== null && topic.partitions.length > 0)
    .map((topic) => ({
      ...topic,
      partitions: topic.partitions.toSorted((a, b) => a.partitionIndex - b.partitionIndex),
    }))
  return { ...response, topics: topics.sort((a, b) => byTopic(a.name, b.name)) }
}

export function partitionIdsOf({ name, partitions }: NamedTopic): TopicPartition[] {
  return partitions.map(({ partitionIndex }) => ({ topic: name, partition: partitionIndex }))
}
