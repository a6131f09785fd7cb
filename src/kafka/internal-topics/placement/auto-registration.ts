/**
 * Decides what a single kafkats broker does with a partition directory that its metadata does not
 * list. It registers some as topics, whereas Kafka renames all of them to `-stray`.
 */
import { isValidTopicName, type TopicPartition } from '../../../storage/index.ts'
import { isKafkaInternalTopic } from '../internal-topics.ts'
import type { MetadataState } from '../metadata/metadata-state.ts'

/**
 * The highest partition number that is registered. A directory with a higher number is assumed not
 * to be a partition.
 */
export const MAX_PARTITION = 99_999

/**
 * Returns whether the broker registers an unlisted log as a partition of a topic. A log with a
 * topic id is never registered, because it belongs to another cluster's topic or to a deleted one.
 */
export function isAutoRegistered(
  { topic, partition }: TopicPartition,
  topicId: string | undefined,
): boolean {
  return (
    topicId === undefined &&
    partition <= MAX_PARTITION &&
    isValidTopicName(topic) &&
    !isKafkaInternalTopic(topic)
  )
}

/**
 * Returns whether the last broker on a log directory was Kafka. A single kafkats broker registers
 * without listeners.
 */
export function wasRunByKafka(state: MetadataState | undefined, nodeId: number): boolean {
  return (state?.brokers.get(nodeId)?.endPoints.length ?? 0) > 0
}
