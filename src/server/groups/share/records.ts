/**
 * The records of share groups in `__consumer_offsets`. Five of their six types are those of a
 * consumer group with fewer fields, so they are built and replayed as those, and converted here.
 *
 * Kafka: coordinator/group/GroupCoordinatorRecordHelpers.java
 */
import type { GroupRecord } from '../../../kafka/protocol/messages/group-records.ts'

const SHARE_TYPES: Partial<Record<GroupRecord['type'], GroupRecord['type']>> = {
  ConsumerGroupMetadata: 'ShareGroupMetadata',
  ConsumerGroupMemberMetadata: 'ShareGroupMemberMetadata',
  ConsumerGroupTargetAssignmentMetadata: 'ShareGroupTargetAssignmentMetadata',
  ConsumerGroupTargetAssignmentMember: 'ShareGroupTargetAssignmentMember',
  ConsumerGroupCurrentMemberAssignment: 'ShareGroupCurrentMemberAssignment',
  // The values of these two types are unrelated, but their tombstones have the same place.
  ConsumerGroupPartitionMetadata: 'ShareGroupStatePartitionMetadata',
}

/** Converts a record of a consumer group. The encoder ignores the fields that the new type lacks. */
export function asShareRecord(record: GroupRecord): GroupRecord {
  return { ...record, type: SHARE_TYPES[record.type] ?? record.type } as GroupRecord
}

/** The values that a share group's member has in the fields of a consumer that it lacks. */
const CONSUMER_FIELDS = {
  instanceId: null,
  subscribedTopicRegex: '',
  rebalanceTimeoutMs: -1,
  serverAssignor: null,
  classicMemberMetadata: null,
}

/** Converts a record of a share group, if a consumer group has one like it. */
export function asConsumerRecord(record: GroupRecord): GroupRecord {
  switch (record.type) {
    case 'ShareGroupMetadata':
      return { ...record, type: 'ConsumerGroupMetadata' }
    case 'ShareGroupMemberMetadata': {
      const value = record.value && { ...CONSUMER_FIELDS, ...record.value }
      return { type: 'ConsumerGroupMemberMetadata', key: record.key, value }
    }
    case 'ShareGroupTargetAssignmentMetadata':
      return { ...record, type: 'ConsumerGroupTargetAssignmentMetadata' }
    case 'ShareGroupTargetAssignmentMember':
      return { ...record, type: 'ConsumerGroupTargetAssignmentMember' }
    case 'ShareGroupCurrentMemberAssignment': {
      const value = record.value && { ...record.value, partitionsPendingRevocation: [] }
      return { type: 'ConsumerGroupCurrentMemberAssignment', key: record.key, value } as GroupRecord
    }
    default:
      return record
  }
}
