import {
  type CoordinatorRecord,
  writeGroupRecord,
} from '../../../src/protocol/coordinator-record.ts'
import type { GroupRecord } from '../../../src/protocol/messages/group-records.ts'

/** What Kafka writes for a share group, in its order. One without members has no target. */
export function shareGroupRecords(groupId: string, memberCount: number): CoordinatorRecord[] {
  const group = { groupId }
  const epoch: GroupRecord = {
    type: 'ShareGroupMetadata',
    key: group,
    value: { epoch: 1, metadataHash: 0n },
  }
  const joins = Array.from({ length: memberCount }, (_, i): GroupRecord[] => {
    const key = { groupId, memberId: `m${i}` }
    const member = { rackId: null, clientId: 'c', clientHost: '/::1', subscribedTopicNames: [] }
    const target = { assignmentEpoch: 1, assignmentTimestamp: 0n }
    const current = { memberEpoch: 1, previousMemberEpoch: 0, state: 0, assignedPartitions: [] }
    return [
      { type: 'ShareGroupMemberMetadata', key, value: member },
      { type: 'ShareGroupTargetAssignmentMember', key, value: { topicPartitions: [] } },
      { type: 'ShareGroupTargetAssignmentMetadata', key: group, value: target },
      { type: 'ShareGroupCurrentMemberAssignment', key, value: current },
    ]
  })
  return [epoch, ...joins.flat()].map((record) => writeGroupRecord(record, 0))
}
