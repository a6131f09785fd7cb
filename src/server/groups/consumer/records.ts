import type { Assignment } from '../../../kafka/assignors/assignment.ts'
import {
  hashMapOrder,
  hashSetOrder,
  javaIntegerHash,
  javaUuidHash,
} from '../../../base/collections/java-order.ts'
import type { GroupRecord } from '../../../kafka/protocol/messages/group-records.ts'
import type { Steps } from '../../../base/concurrency/steps.ts'
import type { ConsumerMember } from './member.ts'

/**
 * Builds the records of consumer groups in `__consumer_offsets`, as Kafka 4.1 writes them. Topics
 * and partitions are listed in "Java order", the iteration order of the hash maps and sets in which
 * Kafka keeps them.
 *
 * Kafka: coordinator/group/GroupCoordinatorRecordHelpers.java
 */

/** Some partitions of one topic, as the records of a consumer group list them. */
export interface TopicIdPartitions {
  readonly topicId: string
  readonly partitions: readonly number[]
}

/**
 * The ordered assignment for each list in a record that was built here. It saves work when the
 * record is replayed after its write, which cannot pause.
 */
const assignments = new WeakMap<readonly TopicIdPartitions[], Assignment>()

/** Caches `ordered` as the result of {@link assignmentIn} for `topics`, and returns `topics`. */
function withCachedAssignment<Topics extends readonly TopicIdPartitions[]>(
  topics: Topics,
  ordered: Assignment,
): Topics {
  assignments.set(topics, ordered)
  return topics
}

/** The assignment in a record, in the order in which Java lists it. */
export function assignmentIn(topics: readonly TopicIdPartitions[]): Assignment {
  const known = assignments.get(topics)
  if (known !== undefined) return known
  const byTopic = new Map<string, readonly number[]>()
  for (const { topicId, partitions } of topics) byTopic.set(topicId, partitions)
  return inJavaOrder(byTopic)
}

export function inJavaOrder(assignment: Assignment): Assignment {
  const ordered = new Map<string, readonly number[]>()
  for (const topicId of hashMapOrder([...assignment.keys()], javaUuidHash)) {
    ordered.set(topicId, partitionsInJavaOrder(assignment.get(topicId) ?? []))
  }
  return ordered
}

/**
 * Orders the long partition lists of an assignment in separate steps and caches the results, so
 * that {@link inJavaOrder} is fast afterwards. One member may have all partitions of a cluster.
 */
export function* prepareJavaOrder(assignment: Assignment): Steps<void> {
  for (const partitions of assignment.values()) {
    if (partitions.length < MANY_PARTITIONS) continue
    partitionsInJavaOrder(partitions)
    yield
  }
}

const MANY_PARTITIONS = 500
/** A cache of the Java order of long partition lists. */
const orders = new WeakMap<readonly number[], readonly number[]>()

function partitionsInJavaOrder(all: readonly number[]): readonly number[] {
  if (all.length < 2) return all
  const ordered = orders.get(all) ?? hashSetOrder([...new Set(all)], javaIntegerHash)
  if (all.length >= MANY_PARTITIONS) orders.set(all, ordered).set(ordered, ordered)
  return ordered
}

export function topicPartitionsOf(assignment: Assignment): TopicIdPartitions[] {
  return Array.from(assignment, ([topicId, partitions]) => ({ topicId, partitions }))
}

export function memberRecord(groupId: string, member: ConsumerMember): GroupRecord {
  const { memberId, instanceId, rackId, clientId, clientHost, rebalanceTimeoutMs } = member
  return {
    type: 'ConsumerGroupMemberMetadata',
    key: { groupId, memberId },
    value: {
      instanceId,
      rackId,
      clientId,
      clientHost,
      subscribedTopicNames: [...member.topicNames].sort(),
      subscribedTopicRegex: member.topicPattern,
      rebalanceTimeoutMs,
      serverAssignor: member.serverAssignor,
      classicMemberMetadata: member.classic,
    },
  }
}

export function epochRecord(groupId: string, epoch: number, metadataHash: bigint): GroupRecord {
  return { type: 'ConsumerGroupMetadata', key: { groupId }, value: { epoch, metadataHash } }
}

export function targetRecord(groupId: string, memberId: string, target: Assignment): GroupRecord {
  const ordered = inJavaOrder(target)
  return {
    type: 'ConsumerGroupTargetAssignmentMember',
    key: { groupId, memberId },
    value: { topicPartitions: withCachedAssignment(topicPartitionsOf(ordered), ordered) },
  }
}

export function targetEpochRecord(groupId: string, assignmentEpoch: number): GroupRecord {
  return {
    type: 'ConsumerGroupTargetAssignmentMetadata',
    key: { groupId },
    // Only newer versions of Kafka write a timestamp, in a field that older ones ignore.
    value: { assignmentEpoch, assignmentTimestamp: 0n },
  }
}

/** Builds the record of a member's epoch, state and current assignment. */
export function currentAssignmentRecord(groupId: string, member: ConsumerMember): GroupRecord {
  const { memberId, epoch, previousEpoch, state, assigned, revoking } = member
  // Only newer versions of Kafka write the epochs of partitions, in a field that older ones ignore.
  const partitionsOf = (
    assignment: Assignment,
  ): (TopicIdPartitions & { readonly assignmentEpochs: readonly number[] })[] =>
    Array.from(assignment, ([topicId, partitions]) => ({
      topicId,
      partitions,
      assignmentEpochs: [],
    }))
  return {
    type: 'ConsumerGroupCurrentMemberAssignment',
    key: { groupId, memberId },
    value: {
      memberEpoch: epoch,
      previousMemberEpoch: previousEpoch,
      state,
      assignedPartitions: withCachedAssignment(partitionsOf(assigned), inJavaOrder(assigned)),
      partitionsPendingRevocation: partitionsOf(revoking),
    },
  }
}

/** The topics that a regular expression matches. */
export interface ResolvedPattern {
  readonly topics: readonly string[]
  /** The offset of the metadata log at which the expression was resolved. */
  readonly version: bigint
  /** The time at which the expression was resolved, in epoch milliseconds. */
  readonly timestamp: bigint
}

export function patternRecord(
  groupId: string,
  regularExpression: string,
  { topics, version, timestamp }: ResolvedPattern,
): GroupRecord {
  return {
    type: 'ConsumerGroupRegularExpression',
    key: { groupId, regularExpression },
    value: { topics: [...topics].sort(), version, timestamp },
  }
}

export function patternTombstone(groupId: string, regularExpression: string): GroupRecord {
  return {
    type: 'ConsumerGroupRegularExpression',
    key: { groupId, regularExpression },
    value: null,
  }
}

/**
 * Returns the tombstones that delete a member. Kafka fails to load a log that has them in another
 * order.
 */
export function memberTombstones(groupId: string, memberId: string): GroupRecord[] {
  const key = { groupId, memberId }
  return [
    { type: 'ConsumerGroupCurrentMemberAssignment', key, value: null },
    { type: 'ConsumerGroupTargetAssignmentMember', key, value: null },
    { type: 'ConsumerGroupMemberMetadata', key, value: null },
  ]
}

/**
 * Returns the tombstone of the record in which older versions of Kafka stored the metadata of the
 * subscribed topics.
 */
export function partitionMetadataTombstone(groupId: string): GroupRecord {
  return { type: 'ConsumerGroupPartitionMetadata', key: { groupId }, value: null }
}

/** Returns the tombstones that delete a whole group, without its offsets. */
export function consumerGroupTombstones(
  groupId: string,
  memberIds: readonly string[],
  patterns: readonly string[],
): GroupRecord[] {
  const keys = memberIds.map((memberId) => ({ groupId, memberId }))
  return [
    ...keys.map(
      (key) => ({ type: 'ConsumerGroupCurrentMemberAssignment', key, value: null }) as const,
    ),
    ...keys.map(
      (key) => ({ type: 'ConsumerGroupTargetAssignmentMember', key, value: null }) as const,
    ),
    { type: 'ConsumerGroupTargetAssignmentMetadata', key: { groupId }, value: null },
    ...keys.map((key) => ({ type: 'ConsumerGroupMemberMetadata', key, value: null }) as const),
    ...patterns.map((pattern) => patternTombstone(groupId, pattern)),
    partitionMetadataTombstone(groupId),
    { type: 'ConsumerGroupMetadata', key: { groupId }, value: null },
  ]
}
