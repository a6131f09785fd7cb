/**
 * Builds the PartitionChangeRecords with which the only node of a cluster resigns as the leader of
 * its partitions, and is elected again. In such a record, a null field leaves the partition's value
 * unchanged.
 *
 * Kafka: controller/ReplicationControlManager.java, PartitionChangeBuilder.java
 */
import { UUID_BYTES, ZERO_UUID } from '../../base/bytes/uuid.ts'
import type { MetadataImage } from '../../kafka/internal-topics/metadata/image.ts'
import {
  mergePartition,
  type PartitionState,
} from '../../kafka/internal-topics/metadata/partition-state.ts'
import {
  encodeMetadataRecord,
  hasDirectories,
} from '../../kafka/internal-topics/metadata/record-version.ts'
import { ELR_FEATURE, metadataLevel } from '../../kafka/internal-topics/metadata/releases.ts'
import type { MetadataState } from '../../kafka/internal-topics/metadata/metadata-state.ts'
import type { PartitionChangeRecord } from '../../kafka/protocol/messages/partition-change-record.ts'
import { type OwnNode, PARTITION_ID_POSITION } from './change-records.ts'

const NO_LEADER = -1
const NO_RECOVERY_CHANGE = -1
const TOPIC_ID_POSITION = PARTITION_ID_POSITION + 4

/** Yields the encoded records that leave every partition without a leader at a clean shutdown. */
export function* shutdownResignations(image: MetadataImage): Generator<Buffer, void, void> {
  const { nodeId, features } = image
  // The records differ only in their ids, and copying takes a fraction of the time of encoding.
  const template = encoded(resignation(ZERO_UUID, 0, nodeId, features), metadataLevel(features))
  for (const { topicId, partitions } of image.topics.values()) {
    template.write(topicId, TOPIC_ID_POSITION, UUID_BYTES, 'base64url')
    for (let partitionId = 0; partitionId < partitions.length; partitionId++) {
      const bytes = Buffer.from(template)
      bytes.writeInt32BE(partitionId, PARTITION_ID_POSITION)
      yield bytes
    }
  }
}

/**
 * Yields the encoded resignations that are missing because the node stopped without writing them.
 */
export function* lateResignations(
  state: MetadataState,
  { nodeId, level }: OwnNode,
): Generator<Buffer, void, void> {
  for (const { topicId, partitions } of state.topics.values()) {
    for (const [id, { leader }] of partitions) {
      if (leader === nodeId) yield encoded(resignation(topicId, id, nodeId, state.features), level)
    }
  }
}

/**
 * Yields the encoded records that make the node the leader of every partition.
 * @param state the metadata before the {@link lateResignations} are applied
 */
export function* elections(state: MetadataState, node: OwnNode): Generator<Buffer, void, void> {
  for (const { topicId, partitions } of state.topics.values()) {
    for (const [id, found] of partitions) {
      // A partition that the node still leads gets a late resignation first, so the election must
      // start from the state after that.
      const partition =
        found.leader === node.nodeId
          ? mergePartition(found, resignation(topicId, id, node.nodeId, state.features))
          : found
      yield encoded(election(topicId, id, partition, node), node.level)
    }
  }
}

/**
 * Builds the record that leaves a partition without a leader. Without eligible leader replicas the
 * node stays in the ISR, because nothing else records that it may lead again.
 */
function resignation(
  topicId: string,
  partitionId: number,
  nodeId: number,
  features: ReadonlyMap<string, number>,
): PartitionChangeRecord {
  const hasElr = features.has(ELR_FEATURE)
  return {
    partitionId,
    topicId,
    isr: hasElr ? [] : null,
    leader: NO_LEADER,
    replicas: null,
    removingReplicas: null,
    addingReplicas: null,
    leaderRecoveryState: NO_RECOVERY_CHANGE,
    directories: null,
    eligibleLeaderReplicas: hasElr ? [nodeId] : null,
    lastKnownElr: hasElr ? [nodeId] : null,
  }
}

function election(
  topicId: string,
  partitionId: number,
  partition: PartitionState,
  { nodeId, directoryId, level }: OwnNode,
): PartitionChangeRecord {
  const { isr, directories } = partition
  const isInIsr = isr.length === 1 && isr[0] === nodeId
  const isInOwnDirectory = directories.length === 1 && directories[0] === directoryId
  return {
    partitionId,
    topicId,
    isr: isInIsr ? null : [nodeId],
    leader: nodeId,
    replicas: null,
    removingReplicas: null,
    addingReplicas: null,
    leaderRecoveryState: partition.leaderRecoveryState === 0 ? NO_RECOVERY_CHANGE : 0,
    directories: isInOwnDirectory || !hasDirectories(level) ? null : [directoryId],
    eligibleLeaderReplicas: partition.eligibleLeaderReplicas.length > 0 ? [] : null,
    lastKnownElr: partition.lastKnownElr.length > 0 ? [] : null,
  }
}

function encoded(value: PartitionChangeRecord, level: number): Buffer {
  return encodeMetadataRecord({ type: 'PartitionChangeRecord', value }, level)
}
