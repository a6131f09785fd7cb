import type { Assignment } from '../../kafka/assignors/assignment.ts'
import { NOTHING_ASSIGNED } from '../../kafka/assignors/assignment.ts'
import type { Group } from './any-group.ts'
import { CONSUMER_PROTOCOL_TYPE, type ClassicGroup, type GroupState } from './classic-group.ts'
import type { ConsumerGroup, ConsumerGroupState } from './consumer/group.ts'
import type { ConsumerMember } from './consumer/member.ts'
import { preferredAssignor } from './consumer/target-assignment.ts'
import { SHARE_PROTOCOL_TYPE, type ShareGroup } from './share/group.ts'

/** A classic group as DescribeGroups returns it. */
export interface DescribedGroup {
  readonly state: GroupState
  readonly protocolType: string
  /**
   * The selected protocol. It is empty unless the group is Stable, and so is each member's
   * `metadata`.
   */
  readonly protocolName: string
  readonly members: readonly {
    readonly memberId: string
    readonly groupInstanceId: string | null
    readonly clientId: string
    readonly clientHost: string
    readonly metadata: Buffer
    readonly assignment: Buffer
  }[]
}

/** A group of any type as ListGroups returns it. */
export interface GroupOverview {
  readonly groupId: string
  readonly protocolType: string
  readonly state: GroupState | ConsumerGroupState
  readonly type: Group['type']
}

/** A consumer or share group as ConsumerGroupDescribe and ShareGroupDescribe return it. */
export interface DescribedConsumerGroup {
  readonly state: ConsumerGroupState
  readonly epoch: number
  readonly assignmentEpoch: number
  readonly assignorName: string
  readonly members: readonly (ConsumerMember & { readonly target: Assignment })[]
}

const NO_BYTES = Buffer.alloc(0)

export function overviewOf(group: Group): GroupOverview {
  const modernType = group.type === 'share' ? SHARE_PROTOCOL_TYPE : CONSUMER_PROTOCOL_TYPE
  return {
    groupId: group.groupId,
    protocolType: group.type === 'classic' ? (group.protocolType ?? '') : modernType,
    state: group.state,
    type: group.type,
  }
}

export function describeClassic(group: ClassicGroup): DescribedGroup {
  const isStable = group.state === 'Stable'
  return {
    state: group.state,
    protocolType: group.protocolType ?? '',
    protocolName: isStable ? (group.protocolName ?? '') : '',
    members: Array.from(group.members.values(), (member) => ({
      memberId: member.memberId,
      groupInstanceId: member.groupInstanceId,
      clientId: member.clientId,
      clientHost: member.clientHost,
      metadata: isStable ? member.metadata(group.protocolName) : NO_BYTES,
      assignment: member.assignment,
    })),
  }
}

/**
 * Describes a consumer or share group, with the target assignment of each member.
 * @param defaultAssignor the assignor that is in use if no member prefers another
 */
export function describeConsumer(
  group: ConsumerGroup | ShareGroup,
  defaultAssignor: string,
): DescribedConsumerGroup {
  const members = group.members.values()
  return {
    state: group.state,
    epoch: group.epoch,
    assignmentEpoch: group.assignmentEpoch,
    assignorName: preferredAssignor(members, defaultAssignor),
    members: members.map((member) => ({
      ...member,
      target: group.target(member.memberId) ?? NOTHING_ASSIGNED,
    })),
  }
}
