import { ZERO_UUID } from '../../../src/base/bytes/uuid.ts'
import {
  type CoordinatorRecord,
  writeGroupRecord,
} from '../../../src/kafka/protocol/coordinator-record.ts'
import type { GroupRecord } from '../../../src/kafka/protocol/messages/group-records.ts'
import type { CommitRequest } from '../../../src/server/groups/offset-manager.ts'
import { runToCompletion } from '../../../src/base/concurrency/steps.ts'
import type { GroupHarness } from './group-harness.ts'

/** The streams group `g` in epoch 1. */
export const STREAMS_GROUP: readonly CoordinatorRecord[] = [
  {
    key: Buffer.from('0011000167', 'hex'),
    value: Buffer.from('000000000001000000000000000000', 'hex'),
  },
]

/** Of a tool, to `g`. */
export const ANY_COMMIT: CommitRequest = {
  ...{ groupId: 'g', memberId: '', groupInstanceId: null, generation: -1 },
  ...{ retentionMs: -1n, apiVersion: 9 },
  offsets: [
    { topic: 'orde', partition: 0, offset: 1n, leaderEpoch: -1, metadata: '', topicId: ZERO_UUID },
  ],
}

/** The coordinator finds these records of `g` at a start. */
export function leaveBehind(groups: GroupHarness, records: readonly CoordinatorRecord[]): void {
  const log = groups.groupLog()
  log.append(log.partitionFor('g'), records)
  groups.restart()
  while (runToCompletion(groups.coordinator.listIds()) === 'COORDINATOR_LOAD_IN_PROGRESS');
}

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
