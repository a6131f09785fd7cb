import type { Assignment } from '../../../assignors/assignment.ts'
import {
  hashMapOrder,
  hashSetOrder,
  javaIntegerHash,
  javaUuidHash,
} from '../../../base/collections/java-order.ts'
import type { GroupRecord } from '../../../protocol/messages/group-records.ts'
import type { Steps } from '../../../base/concurrency/steps.ts'
import type { ConsumerMember } from './member.ts'

/**
 * The records of consumer groups, as Kafka 4.1 writes them.
 *
 * Kafka: coordinator/group/GroupCoordinatorRecordHelpers.java
 */

interface TopicPartitions {
  readonly topicId: string
  readonly partitions: readonly number[]
}

/** By the lists in records that were made here: the step that writes them has less to do. */
const assignments = new WeakMap<readonly TopicPartitions[], Assignment>()

/** @param ordered what {@link assignmentIn} finds in them */
function remembered<Topics extends readonly TopicPartitions[]>(
  topics: Topics,
  ordered: Assignment,
): Topics {
  assignments.set(topics, ordered)
  return topics
}

/** The assignment in a record, in the order in which Java lists it. */
export function assignmentIn(topics: readonly TopicPartitions[]): Assignment {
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

/** Does in steps what takes {@link inJavaOrder} long: one member may have all partitions of a cluster. */
export function* prepareJavaOrder(assignment: Assignment): Steps<void> {
  for (const partitions of assignment.values()) {
    if (partitions.length < MANY_PARTITIONS) continue
    partitionsInJavaOrder(partitions)
    yield
  }
}

const MANY_PARTITIONS = 500
/** Of long lists. */
const orders = new WeakMap<readonly number[], readonly number[]>()

function partitionsInJavaOrder(all: readonly number[]): readonly number[] {
  if (all.length < 2) return all
  const ordered = orders.get(all) ?? hashSetOrder([...new Set(all)], javaIntegerHash)
  if (all.length >= MANY_PARTITIONS) orders.set(all, ordered).set(ordered, ordered)
  return ordered
}

export function topicPartitionsOf(assignment: Assignment): TopicPartitions[] {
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
    value: { topicPartitions: remembered(topicPartitionsOf(ordered), ordered) },
  }
}

export function targetEpochRecord(groupId: string, assignmentEpoch: number): GroupRecord {
  return {
    type: 'ConsumerGroupTargetAssignmentMetadata',
    key: { groupId },
    // Only newer versions of Kafka write a time, in a field that others pass over.
    value: { assignmentEpoch, assignmentTimestamp: 0n },
  }
}

/** How far a member is. */
export function progressRecord(groupId: string, member: ConsumerMember): GroupRecord {
  const { memberId, epoch, previousEpoch, state, assigned, revoking } = member
  // Only newer versions of Kafka write epochs of partitions, in a field that others pass over.
  const partitionsOf = (
    assignment: Assignment,
  ): (TopicPartitions & { readonly assignmentEpochs: readonly number[] })[] =>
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
      assignedPartitions: remembered(partitionsOf(assigned), inJavaOrder(assigned)),
      partitionsPendingRevocation: partitionsOf(revoking),
    },
  }
}

/** The topics that a regular expression matches. */
export interface ResolvedPattern {
  readonly topics: readonly string[]
  /** Offset of the metadata that was searched. */
  readonly version: bigint
  /** When it was searched. */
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

/** Takes a member away; Kafka stops to load a log that has these in another order. */
export function memberTombstones(groupId: string, memberId: string): GroupRecord[] {
  const key = { groupId, memberId }
  return [
    { type: 'ConsumerGroupCurrentMemberAssignment', key, value: null },
    { type: 'ConsumerGroupTargetAssignmentMember', key, value: null },
    { type: 'ConsumerGroupMemberMetadata', key, value: null },
  ]
}

/** What older versions of Kafka wrote of the subscribed topics. */
export function partitionMetadataTombstone(groupId: string): GroupRecord {
  return { type: 'ConsumerGroupPartitionMetadata', key: { groupId }, value: null }
}

/** Takes a whole group away. */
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
