import { ZERO_UUID } from '../../base/bytes/uuid.ts'
import type { MetadataResponseTopic } from '../protocol/messages/metadata-response.ts'

/** The broker id and epoch of a partition's leader. Both are −1 in {@link LEADERLESS}. */
export interface PartitionLeader {
  readonly leader: number
  readonly leaderEpoch: number
}

export interface TopicLeaders {
  /** The topic's id, or the zero id if the cluster has no topic ids. */
  readonly topicId: string
  /** The leader of each partition, indexed by partition number. */
  readonly partitions: readonly PartitionLeader[]
}

export const LEADERLESS: PartitionLeader = { leader: -1, leaderEpoch: -1 }

export function topicLeadersIn({
  topicId = ZERO_UUID,
  partitions,
}: Pick<MetadataResponseTopic, 'topicId' | 'partitions'>): TopicLeaders {
  const led = partitions.map(() => LEADERLESS)
  for (const { partitionIndex, leaderId: leader, leaderEpoch = -1 } of partitions) {
    led[partitionIndex] = { leader, leaderEpoch }
  }
  return { topicId, partitions: led }
}
