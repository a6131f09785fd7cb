/**
 * Converts classic groups and committed offsets from and to their records in `__consumer_offsets`.
 */
import { lastingCopy } from '../../base/bytes/lasting-copy.ts'
import type { CoordinatorRecord } from '../../kafka/protocol/coordinator-record.ts'
import { writeGroupRecord } from '../../kafka/protocol/coordinator-record.ts'
import type { GroupRecord } from '../../kafka/protocol/messages/group-records.ts'
import type { GroupMetadataValue } from '../../kafka/protocol/messages/group-metadata-value.ts'
import type { LegacyOffsetCommitValue } from '../../kafka/protocol/messages/legacy-offset-commit-value.ts'
import type { OffsetCommitValue } from '../../kafka/protocol/messages/offset-commit-value.ts'
import { ZERO_UUID } from '../../kafka/protocol/reader.ts'
import { ClassicGroup } from './classic-group.ts'
import { NO_ASSIGNMENT, type GroupAssignments } from './answers.ts'
import type { Clock } from '../scheduling/clock.ts'
import { ClassicGroupMember } from './classic-member.ts'
import type { CommittedOffset } from '../../kafka/internal-topics/groups/offset-store.ts'
import { GROUP_VERSION } from '../../kafka/internal-topics/groups/renewal.ts'

/**
 * Converts the value of an offset record. The fields that the legacy record (type 0) lacks get
 * their defaults.
 * @param recordOffset the offset of the record itself in `__consumer_offsets`
 */
export function committedOffset(
  value: OffsetCommitValue | LegacyOffsetCommitValue,
  recordOffset: bigint,
): CommittedOffset {
  return { leaderEpoch: -1, expireTimestamp: -1n, topicId: ZERO_UUID, ...value, recordOffset }
}

export function groupRecord(group: ClassicGroup, assignments: GroupAssignments): CoordinatorRecord {
  const members = Array.from(group.members.values(), (member) => ({
    memberId: member.memberId,
    groupInstanceId: member.groupInstanceId,
    clientId: member.clientId,
    clientHost: member.clientHost,
    rebalanceTimeout: member.rebalanceTimeoutMs,
    sessionTimeout: member.sessionTimeoutMs,
    subscription: member.metadata(group.protocolName),
    assignment: assignments.get(member.memberId) ?? NO_ASSIGNMENT,
  }))
  return writeGroupRecord(
    {
      type: 'GroupMetadata',
      key: { group: group.groupId },
      value: {
        protocolType: group.protocolType ?? '',
        generation: group.generation,
        protocol: group.protocolName,
        leader: group.leader,
        currentStateTimestamp: group.stateTimestamp,
        members,
      },
    },
    GROUP_VERSION,
  )
}

export function groupTombstone(group: string): GroupRecord {
  return { type: 'GroupMetadata', key: { group }, value: null }
}

/** Returns the current assignments of a group's members. */
export function memberAssignmentsOf(group: ClassicGroup): GroupAssignments {
  return new Map(Array.from(group.members, ([id, { assignment }]) => [id, assignment]))
}

/** Creates a classic group from the value of its GroupMetadata record. */
export function loadGroup(groupId: string, value: GroupMetadataValue, clock: Clock): ClassicGroup {
  const { protocolType, protocol } = value
  const members = value.members.map((member) => {
    const { memberId, groupInstanceId, clientId, clientHost, sessionTimeout } = member
    return new ClassicGroupMember(
      { memberId, groupInstanceId, clientId, clientHost },
      {
        clock,
        protocolType,
        // The record keeps only the selected protocol among those that the member supported.
        protocols: [{ name: protocol ?? '', metadata: lastingCopy(member.subscription) }],
        rebalanceTimeoutMs:
          member.rebalanceTimeout === -1 ? sessionTimeout : member.rebalanceTimeout,
        sessionTimeoutMs: sessionTimeout,
        assignment: lastingCopy(member.assignment),
      },
    )
  })
  return ClassicGroup.load(
    groupId,
    clock,
    {
      generation: value.generation,
      protocolType: protocolType === '' ? null : protocolType,
      protocolName: protocol,
      leader: value.leader,
      stateTimestamp: value.currentStateTimestamp,
    },
    members,
  )
}
