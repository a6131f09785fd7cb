import { type Assignment, NOTHING_ASSIGNED } from '../../../assignors/assignment.ts'
import type { GroupRecord } from '../../../protocol/messages/group-records.ts'
import type { MetadataImage } from '../../../internal-topics/metadata/image.ts'
import type { Steps } from '../../../base/concurrency/steps.ts'
import type { Admitted } from './admission.ts'
import type { ConsumerGroup } from './group.ts'
import { isSameProgress, type ConsumerMember } from './member.ts'
import { reconcile, type Goal } from './reconciliation.ts'
import { epochRecord, partitionMetadataTombstone, progressRecord } from './records.ts'
import { membershipWith, metadataHashInSteps, type Membership } from './subscriptions.ts'
import { computeTargets } from './target.ts'

/** What a member has said, and what follows from it for the group. */
export interface Advance {
  readonly group: ConsumerGroup
  readonly admitted: Admitted
  /** The member after this heartbeat. */
  readonly updated: ConsumerMember
  /** Its subscription asks for new targets. */
  readonly isChanged: boolean
  readonly owned: Goal['owned']
  readonly image: MetadataImage
  readonly fallbackAssignor: string
}

/**
 * Raises the group's epoch if subscriptions or subscribed topics have changed, computes new targets for a raised epoch,
 * and takes the member nearer to its own.
 *
 * Kafka: GroupMetadataManager.java, consumerGroupHeartbeat and classicGroupJoinToConsumerGroup
 * @param records gets what makes it so
 * @returns the member as it will be
 */
export function* advance(change: Advance, records: GroupRecord[]): Steps<ConsumerMember> {
  const { group, admitted, updated, image } = change
  const { groupId } = group
  const { replaced } = admitted
  const gone = new Set(replaced === undefined || replaced === updated.memberId ? [] : [replaced])
  let { epoch } = group
  let membership: Membership | undefined
  if (change.isChanged || group.comparedRevision !== image.topicsRevision) {
    yield
    membership = membershipWith(group, { gone, updated })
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
    membership ??= membershipWith(group, { gone, updated })
    const targets = yield* computeTargets(group, membership, { ...change, replaced, epoch })
    records.push(...targets.records)
    target = targets.targetOf(updated.memberId)
  } else {
    const owner =
      updated.instanceId === null
        ? updated.memberId
        : group.staticMember(updated.instanceId)?.memberId
    target = group.target(owner ?? '') ?? NOTHING_ASSIGNED
  }
  const next = yield* reconcile(updated, {
    target,
    epoch: Math.max(epoch, group.assignmentEpoch),
    isHeld: (topicId, partition) => group.isHeld(topicId, partition),
    owned: change.owned,
  })
  if (isSameProgress(next, updated)) return next
  yield
  records.push(progressRecord(groupId, next))
  return next
}
