/**
 * Identifies the member of a consumer group (KIP-848) that a heartbeat or a classic join comes
 * from. It creates new members, checks member epochs, and lets a returning static member replace
 * its predecessor.
 */
import type { Assignment } from '../../../kafka/assignors/assignment.ts'
import type { GroupRecord } from '../../../kafka/protocol/messages/group-records.ts'
import type { ModernGroup } from './modern-group.ts'
import { checkMemberEpoch } from './heartbeat-check.ts'
import { STATIC_LEAVE_EPOCH, newMember, patternOf, type ConsumerMember } from './member.ts'
import type { ReconciliationGoal } from './reconciliation.ts'
import { GroupRefusal } from './refusal.ts'
import {
  memberRecord,
  memberTombstones,
  patternTombstone,
  currentAssignmentRecord,
  targetRecord,
} from './records.ts'

/** The identity that a request claims for its member. */
export interface MemberClaim {
  readonly memberId: string
  /**
   * The member epoch in the request. It is undefined for a member of the classic protocol, whose
   * generation is checked elsewhere.
   */
  readonly epoch: number | undefined
  readonly instanceId: string | null
  /** The partitions that the member reports as its own. */
  readonly owned: ReconciliationGoal['owned']
  readonly isJoining: boolean
}

export interface Admitted {
  /** The member as it was before this request, or a new member. */
  readonly member: ConsumerMember
  /** The member id of the static member that is replaced, if any. */
  readonly replaced?: string
}

/**
 * Finds the member that a request is from, or creates it if the request is a join. The group itself
 * is not changed.
 *
 * Kafka: GroupMetadataManager.java, getOrMaybeSubscribe…ConsumerGroupMember
 * @param records receives the records that replace a static member
 * @throws GroupRefusal
 */
export function admit(group: ModernGroup, claim: MemberClaim, records: GroupRecord[]): Admitted {
  if (claim.instanceId !== null) return admitStatic(group, claim.instanceId, claim, records)
  const { memberId, epoch, isJoining } = claim
  const known = group.members.get(memberId)
  if (known === undefined && !isJoining) throw unknownMember(group, memberId)
  const member = known ?? newMember(memberId)
  if (epoch !== undefined) checkMemberEpoch(group.type, member, epoch, claim.owned)
  return { member }
}

function admitStatic(
  group: ModernGroup,
  instanceId: string,
  claim: MemberClaim,
  records: GroupRecord[],
): Admitted {
  const { memberId, epoch, isJoining } = claim
  const holder = group.staticMember(instanceId)
  if (!isJoining) {
    const member = staticMemberOf(group, instanceId, memberId)
    if (epoch !== undefined) checkMemberEpoch(group.type, member, epoch, claim.owned)
    return { member }
  }
  if (holder === undefined) return { member: group.members.get(memberId) ?? newMember(memberId) }
  // The instance id is free if its holder has left temporarily, or uses the classic protocol. A
  // classic join, which has no epoch, may always take it over.
  const isReleased = holder.epoch === STATIC_LEAVE_EPOCH || holder.classic !== null
  if (epoch !== undefined && !isReleased) {
    throw new GroupRefusal(
      'UNRELEASED_INSTANCE_ID',
      `Static member ${memberId} with instance id ${instanceId} cannot join the group because the instance id is owned by ${holder.memberId} member.`,
    )
  }
  // The new member inherits the subscription, the assignment and the target of the holder.
  const member = { ...holder, memberId, epoch: 0, previousEpoch: 0 }
  const { groupId } = group
  const target: Assignment = group.target(holder.memberId) ?? new Map()
  records.push(
    ...memberTombstones(groupId, holder.memberId),
    memberRecord(groupId, member),
    targetRecord(groupId, memberId, target),
    currentAssignmentRecord(groupId, member),
  )
  // Another member may already have the new id, and is then overwritten. If it is the last
  // subscriber of its regular expression, nothing else would delete that expression's record.
  const overwrittenPattern =
    memberId === holder.memberId ? undefined : patternOf(group.members.get(memberId))
  if (
    overwrittenPattern !== undefined &&
    group.subscribersOf(overwrittenPattern) === 1 + Number(patternOf(holder) === overwrittenPattern)
  ) {
    records.push(patternTombstone(groupId, overwrittenPattern))
  }
  return { member, replaced: holder.memberId }
}

/**
 * Returns the static member with an instance id.
 * @throws GroupRefusal if there is none, or if its member id is not `memberId`
 */
export function staticMemberOf(
  group: ModernGroup,
  instanceId: string,
  memberId: string,
): ConsumerMember {
  const member = group.staticMember(instanceId)
  if (member === undefined) {
    throw new GroupRefusal('UNKNOWN_MEMBER_ID', `Instance id ${instanceId} is unknown.`)
  }
  if (member.memberId !== memberId) {
    throw new GroupRefusal(
      'FENCED_INSTANCE_ID',
      `Static member ${memberId} with instance id ${instanceId} was fenced by member ${member.memberId}.`,
    )
  }
  return member
}

export function unknownMember({ groupId }: ModernGroup, memberId: string): GroupRefusal {
  return new GroupRefusal(
    'UNKNOWN_MEMBER_ID',
    `Member ${memberId} is not a member of group ${groupId}.`,
  )
}
