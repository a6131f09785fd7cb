/**
 * Applies the records of `__consumer_offsets` to the groups and offsets in memory. The coordinator
 * does so when it loads a partition, and after it has written the records of a consumer or share group.
 */
import type {
  OffsetStore,
  OffsetTransaction,
} from '../../kafka/internal-topics/groups/offset-store.ts'
import type { GroupRecord } from '../../kafka/protocol/messages/group-records.ts'
import type { Clock } from '../scheduling/clock.ts'
import type { Group } from './any-group.ts'
import { ClassicGroup } from './classic-group.ts'
import { ConsumerGroup } from './consumer/group.ts'
import type { GroupEvent } from './log.ts'
import { ShareGroup } from './share/group.ts'
import type { UnsupportedGroups } from './unsupported-groups.ts'
import { committedOffset, loadGroup } from './records.ts'

/**
 * The state in memory that the records change.
 *
 * Kafka: GroupMetadataManager.replay, OffsetMetadataManager.replay
 */
export interface ReplayTarget {
  readonly offsets: OffsetStore
  readonly unsupportedGroups: UnsupportedGroups
  readonly hasShareGroups: boolean
  readonly clock: Clock
  readonly get: (groupId: string) => Group | undefined
  /** Adds a group, in place of any that has its id. */
  readonly add: (group: Group) => void
  readonly remove: (groupId: string) => void
  readonly endTransaction: (transaction: OffsetTransaction, outcome: 'COMMIT' | 'ABORT') => void
}

/**
 * Applies one event of a partition of `__consumer_offsets`.
 * @param groupsToResume the ids of the share groups and of the groups that have members, which this
 * function keeps up to date
 */
export function replayEvent(
  state: ReplayTarget,
  coordinatorPartition: number,
  event: GroupEvent,
  groupsToResume: Set<string>,
): void {
  if (event.kind === 'empty batch') return
  if (event.kind === 'marker') {
    const { producerId, outcome } = event
    state.endTransaction({ producerId, coordinatorPartition }, outcome)
    return
  }
  const { record, offset, producerId } = event
  if (record.type !== 'LegacyOffsetCommit' && record.type !== 'OffsetCommit') {
    const groupId = replayGroup(state, record)
    const group = state.get(groupId)
    if (group?.type === 'share' || (group?.members.size ?? 0) > 0) groupsToResume.add(groupId)
    else groupsToResume.delete(groupId)
    return
  }
  const { key, value } = record
  if (value === null) {
    state.offsets.remove(key)
    return
  }
  const known = state.get(key.group)
  // A group that only commits offsets has no record of its own.
  if (known === undefined) state.add(new ClassicGroup(key.group, state.clock))
  const committed = committedOffset(value, offset)
  if (producerId === undefined) state.offsets.commit(key, committed)
  else {
    // Use the group's own id string. Otherwise each transaction would keep the copy from its record
    // in memory.
    const shared = { ...key, group: known?.groupId ?? key.group }
    state.offsets.commitInTransaction({ producerId, coordinatorPartition }, shared, committed)
  }
}

/**
 * Applies a record that describes a group, and returns the group's id. An offset record is ignored.
 */
export function replayGroup(state: ReplayTarget, record: GroupRecord): string {
  switch (record.type) {
    case 'LegacyOffsetCommit':
    case 'OffsetCommit':
      return record.key.group
    case 'GroupMetadata': {
      const { group: groupId } = record.key
      if (record.value === null) state.remove(groupId)
      else state.add(loadGroup(groupId, record.value, state.clock))
      return groupId
    }
    case 'ConsumerGroupMetadata':
    case 'ConsumerGroupPartitionMetadata':
    case 'ConsumerGroupMemberMetadata':
    case 'ConsumerGroupTargetAssignmentMetadata':
    case 'ConsumerGroupTargetAssignmentMember':
    case 'ConsumerGroupCurrentMemberAssignment':
    case 'ConsumerGroupRegularExpression':
      replayModernGroup(state, record, 'consumer')
      return record.key.groupId
    default:
      if (state.hasShareGroups && record.type.startsWith('Share'))
        replayModernGroup(state, record, 'share')
      else replayUnsupportedGroup(state, record)
      return record.key.groupId
  }
}

function replayModernGroup(
  state: ReplayTarget,
  record: Extract<GroupRecord, { key: { groupId: string } }>,
  type: 'consumer' | 'share',
): void {
  const { groupId } = record.key
  let group = state.get(groupId)
  // The first record of a group replaces a group of another type with its id.
  if (group === undefined || group.type === 'classic' || group.type !== type) {
    if (record.value === null) return
    state.remove(groupId)
    group = type === 'share' ? new ShareGroup(groupId) : new ConsumerGroup(groupId)
    state.add(group)
  }
  // `replay` returns false for the group's own tombstone.
  if (!group.replay(record)) state.remove(groupId)
}

/**
 * Applies a record of a group whose type this broker does not implement. Such a group is
 * represented by an empty classic group, which is removed with the last record unless it has
 * offsets or has had members.
 */
function replayUnsupportedGroup(
  state: ReplayTarget,
  record: Extract<GroupRecord, { key: { groupId: string } }>,
): void {
  const { groupId } = record.key
  const group = state.get(groupId)
  // `replay` returns true if the record deleted the group's last live record.
  if (state.unsupportedGroups.replay(record)) {
    const isBare = group?.type === 'classic' && group.protocolType === null
    if (isBare && state.offsets.eachOf(groupId).next().done === true) state.remove(groupId)
  } else if (group === undefined && record.value !== null) {
    state.add(new ClassicGroup(groupId, state.clock))
  }
}
