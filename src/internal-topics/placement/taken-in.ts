/** Which logs that its metadata lacks a single node of kafkats makes topics of. Kafka renames all of them as strays. */
import { isValidTopicName, type TopicPartition } from '../../storage/index.ts'
import { isKafkasOwn } from '../internal-topics.ts'
import type { MetadataState } from '../metadata/state.ts'

/** A partition number beyond it is taken for the name of a directory that is not a partition. */
export const MAX_PARTITION = 99_999

/** A log with a topic id belongs to a topic of another cluster, or to a deleted one. */
export function isTakenIn(
  { topic, partition }: TopicPartition,
  topicId: string | undefined,
): boolean {
  return (
    topicId === undefined &&
    partition <= MAX_PARTITION &&
    isValidTopicName(topic) &&
    !isKafkasOwn(topic)
  )
}

/** Whether the last broker on a directory was Kafka. A single node of kafkats registers without listeners. */
export function wasRunByKafka(state: MetadataState | undefined, nodeId: number): boolean {
  return (state?.brokers.get(nodeId)?.endPoints.length ?? 0) > 0
}
