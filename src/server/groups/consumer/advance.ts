/**
 * The part of the consumer protocol (KIP-848) that a heartbeat and a classic member's join share:
 * updating the group epoch and the target assignment, and reconciling the member with its target.
 */
import { type Assignment, NOTHING_ASSIGNED } from '../../../kafka/assignors/assignment.ts'
import type { GroupRecord } from '../../../kafka/protocol/messages/group-records.ts'
import type { MetadataImage } from '../../../kafka/internal-topics/metadata/image.ts'
import type { Steps } from '../../../base/concurrency/steps.ts'
import type { Admitted } from './admission.ts'
import type { ModernGroup } from './modern-group.ts'
import { isSameCurrentAssignment, type ConsumerMember } from './member.ts'
import { reconcile, type ReconciliationGoal } from './reconciliation.ts'
import { epochRecord, partitionMetadataTombstone, currentAssignmentRecord } from './records.ts'
import { membershipWith, metadataHashInSteps, type MembershipView } from './subscriptions.ts'
import { computeTargets, type AssignorChoice } from './target-assignment.ts'

/** A member's request, as the input of {@link advance}. */
export interface MemberUpdate {
  readonly group: ModernGroup
  readonly admitted: Admitted
  /** The member with the fields of this request applied. */
  readonly updated: ConsumerMember
  /**
   * Whether the member's subscription has changed, so that the group needs a new target assignment.
   */
  readonly isChanged: boolean
  /** The partitions that the member reports as its own. */
  readonly owned: ReconciliationGoal['owned']
  readonly image: MetadataImage
  readonly assignor: AssignorChoice
}

/**
 * Raises the group epoch if the subscriptions or the metadata of the subscribed topics have
 * changed, computes a new target assignment for a raised epoch, and moves the member towards its
 * target. The group changes only when the caller writes the records.
 *
 * Kafka: GroupMetadataManager.java, consumerGroupHeartbeat and classicGroupJoinToConsumerGroup
 * @param records receives the records that describe these changes
 * @returns the member as it will be after the records are written
 */
export function* advance(change: MemberUpdate, records: GroupRecord[]): Steps<ConsumerMember> {
  const { group, admitted, updated, image } = change
  const { groupId } = group
  const { replaced } = admitted
  const removedMemberIds = new Set(
    replaced === undefined || replaced === updated.memberId ? [] : [replaced],
  )
  let { epoch } = group
  let membership: MembershipView | undefined
  if (change.isChanged || group.checkedTopicsRevision !== image.topicsRevision) {
    yield
    membership = membershipWith(group, { gone: removedMemberIds, updated })
    yield
    const hash = yield* metadataHashInSteps(membership, image)
    if (change.isChanged || hash !== group.metadataHash) {
      epoch++
      records.push(epochRecord(groupId, epoch, hash))
    }
    if (group.hasPartitionMetadata) records.push(partitionMetadataTombstone(groupId))
  }
  let target: Assignment
  if (epoch > group.assignmentEpoch) {
    membership ??= membershipWith(group, { gone: removedMemberIds, updated })
    const targets = yield* computeTargets(group, membership, { ...change, replaced, epoch })
    records.push(...targets.records)
    target = targets.targetOf(updated.memberId)
  } else {
    // The target is still valid. That of a returning static member is stored under its old member
    // id.
    const targetMemberId =
      updated.instanceId === null
        ? updated.memberId
        : group.staticMember(updated.instanceId)?.memberId
    target = group.target(targetMemberId ?? '') ?? NOTHING_ASSIGNED
  }
  const next = yield* reconcile(updated, {
    target,
    epoch: Math.max(epoch, group.assignmentEpoch),
    isOwned: (topicId, partition) => group.isOwned(topicId, partition),
    owned: change.owned,
  })
  if (isSameCurrentAssignment(next, updated)) return next
  yield
  records.push(currentAssignmentRecord(groupId, next))
  return next
}
