import type { Assignment } from '../../../assignors/assignment.ts'
import type { GroupRecord } from '../../../protocol/messages/group-records.ts'
import type { ConsumerGroup } from './group.ts'
import { checkMemberEpoch } from './heartbeat-check.ts'
import { LEAVING_STATIC, newMember, patternOf, type ConsumerMember } from './member.ts'
import type { Goal } from './reconciliation.ts'
import { GroupRefusal } from './refusal.ts'
import {
  memberRecord,
  memberTombstones,
  patternTombstone,
  progressRecord,
  targetRecord,
} from './records.ts'

/** Who asks for something. */
export interface Claim {
  readonly memberId: string
  /** Undefined for a member of the classic protocol, whose generation is checked elsewhere. */
  readonly epoch: number | undefined
  readonly instanceId: string | null
  readonly owned: Goal['owned']
  readonly isJoining: boolean
}

export interface Admitted {
  /** As it was before this request, or a new one. */
  readonly member: ConsumerMember
  /** The id of the static member whose place it takes. */
  readonly replaced?: string
}

/**
 * Finds the member that a request is from, or lets it in.
 *
 * Kafka: GroupMetadataManager.java, getOrMaybeSubscribe…ConsumerGroupMember
 * @param records gets what it takes to replace a static member
 * @throws GroupRefusal
 */
export function admit(group: ConsumerGroup, claim: Claim, records: GroupRecord[]): Admitted {
  if (claim.instanceId !== null) return admitStatic(group, claim.instanceId, claim, records)
  const { memberId, epoch, isJoining } = claim
  const known = group.members.get(memberId)
  if (known === undefined && !isJoining) throw unknownMember(group, memberId)
  const member = known ?? newMember(memberId)
  if (epoch !== undefined) checkMemberEpoch(member, epoch, claim.owned)
  return { member }
}

function admitStatic(
  group: ConsumerGroup,
  instanceId: string,
  claim: Claim,
  records: GroupRecord[],
): Admitted {
  const { memberId, epoch, isJoining } = claim
  const holder = group.staticMember(instanceId)
  if (!isJoining) {
    const member = staticMemberOf(group, instanceId, memberId)
    if (epoch !== undefined) checkMemberEpoch(member, epoch, claim.owned)
    return { member }
  }
  if (holder === undefined) return { member: group.members.get(memberId) ?? newMember(memberId) }
  const isReleased = holder.epoch === LEAVING_STATIC || holder.classic !== null
  if (epoch !== undefined && !isReleased) {
    throw new GroupRefusal(
      'UNRELEASED_INSTANCE_ID',
      `Static member ${memberId} with instance id ${instanceId} cannot join the group because the instance id is owned by ${holder.memberId} member.`,
    )
  }
  const member = { ...holder, memberId, epoch: 0, previousEpoch: 0 }
  const { groupId } = group
  const target: Assignment = group.target(holder.memberId) ?? new Map()
  records.push(
    ...memberTombstones(groupId, holder.memberId),
    memberRecord(groupId, member),
    targetRecord(groupId, memberId, target),
    progressRecord(groupId, member),
  )
  // Another member may have the new id. It is overwritten, and nobody else would take its expression away.
  const lost = memberId === holder.memberId ? undefined : patternOf(group.members.get(memberId))
  if (lost !== undefined && group.subscribersOf(lost) === 1 + Number(patternOf(holder) === lost)) {
    records.push(patternTombstone(groupId, lost))
  }
  return { member, replaced: holder.memberId }
}

/** The static member with an instance id, if the request comes from it. @throws GroupRefusal */
export function staticMemberOf(
  group: ConsumerGroup,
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

export function unknownMember({ groupId }: ConsumerGroup, memberId: string): GroupRefusal {
  return new GroupRefusal(
    'UNKNOWN_MEMBER_ID',
    `Member ${memberId} is not a member of group ${groupId}.`,
  )
}
