import { isSameAssignment } from '../../../kafka/assignors/assignment.ts'
import { assignSimplyInSteps } from '../../../kafka/assignors/simple.ts'
import type { GroupRecord } from '../../../kafka/protocol/messages/group-records.ts'
import type { ShareGroupHeartbeatRequest } from '../../../kafka/protocol/messages/share-group-heartbeat-request.ts'
import type { MetadataImage } from '../../../kafka/internal-topics/metadata/image.ts'
import type { Steps } from '../../../base/concurrency/steps.ts'
import { admit, unknownMember, type Admitted } from '../consumer/admission.ts'
import { advance } from '../consumer/advance.ts'
import {
  isSameSet,
  isSameSubscription,
  JOIN_EPOCH,
  LEAVE_EPOCH,
  topicNamesOf,
  type ConsumerMember,
} from '../consumer/member.ts'
import {
  ModernMembership,
  type HeartbeatAnswer,
  type ModernMembershipOptions,
} from '../consumer/modern-membership.ts'
import { memberRecord, memberTombstones, targetEpochRecord } from '../consumer/records.ts'
import { membershipWith } from '../consumer/subscriptions.ts'
import type { ShareGroup } from './group.ts'
import { existingShareGroup, shareGroupFor, type ShareOffsets } from './offsets.ts'
import { asShareRecord } from './records.ts'

export interface ShareHeartbeatRequest extends ShareGroupHeartbeatRequest {
  readonly clientId: string
  readonly clientHost: string
}

export interface ShareMembershipOptions extends ModernMembershipOptions {
  readonly settings: ModernMembershipOptions['settings'] & {
    readonly heartbeatIntervalMs: (groupId: string) => number
  }
  readonly offsets: ShareOffsets
}

/**
 * The state machine of share groups (KIP-932). Members join and leave as in a consumer group, but
 * none revokes partitions, and only partitions that have state are assigned. A heartbeat writes the
 * missing state first. Kafka writes it after the response, and assigns a heartbeat later.
 *
 * Kafka: coordinator/group/GroupMetadataManager.java (shareGroup… methods)
 */
export class ShareMembership extends ModernMembership<ShareGroup, ShareMembershipOptions> {
  protected readonly type = 'share'

  protected override stored(records: readonly GroupRecord[]): readonly GroupRecord[] {
    return records.map(asShareRecord)
  }

  /** @throws GroupRefusal */
  heartbeat(request: ShareHeartbeatRequest): Steps<HeartbeatAnswer> {
    return this.options.queue.inOrder(request, this.#handle(request))
  }

  *#handle(request: ShareHeartbeatRequest): Steps<HeartbeatAnswer> {
    if (request.memberEpoch === LEAVE_EPOCH) return this.#leave(request)
    const { groupId, subscribedTopicNames: names } = request
    const { group } = this.#admit(request)
    const { topicsRevision } = this.options.image()
    const isChecked = names === null && group.checkedTopicsRevision === topicsRevision
    const hasAllState =
      isChecked ||
      (yield* this.options.offsets.initialize(groupId, [
        ...(names ?? []),
        ...group.topicNames.keys(),
      ]))
    return yield* this.retried(request, () =>
      this.#joinOrRenew(request, hasAllState ? topicsRevision : undefined),
    )
  }

  /**
   * Finds the group and the member of a heartbeat, or creates them for a join, without storing them.
   * @throws GroupRefusal
   */
  #admit(request: ShareHeartbeatRequest): { group: ShareGroup; admitted: Admitted } {
    const { groupId, memberId, memberEpoch: epoch } = request
    const isJoining = epoch === JOIN_EPOCH
    const missing = isJoining ? undefined : `Share group ${groupId} not found.`
    const group = shareGroupFor(this.options.table, groupId, missing)
    this.checkRoom(group, request)
    const claim = { memberId, epoch, instanceId: null, owned: [], isJoining }
    return { group, admitted: admit(group, claim, []) }
  }

  /** @param initializedFor the `topicsRevision` in which all subscribed partitions have state */
  *#joinOrRenew(
    request: ShareHeartbeatRequest,
    initializedFor: object | undefined,
  ): Steps<HeartbeatAnswer> {
    const { groupId, memberId, clientId, clientHost, subscribedTopicNames: names } = request
    const image = this.options.image()
    const { group, admitted } = this.#admit(request)
    const { member } = admitted
    const rackId = request.rackId ?? member.rackId
    const topicNames = names === null ? member.topicNames : topicNamesOf(names)
    const updated = { ...member, rackId, topicNames, clientId, clientHost }
    const records = isSameSubscription(updated, member) ? [] : [memberRecord(groupId, updated)]
    const isChanged =
      !isSameSet(topicNames, member.topicNames) || (yield* lacksPartitions(group, image))
    const { initialized } = group.statePartitions
    const next = yield* advance(
      {
        ...{ group, admitted, updated, isChanged, image },
        // A member that reports no partitions has none to revoke first.
        owned: [],
        assignor: (subscribed) => assignSimplyInSteps(subscribed, initialized),
      },
      records,
    )
    const batch = yield* this.encode(group, request, { before: member, next }, records)
    const written = this.write(group, records, { batch, image })
    written.checkedTopicsRevision = initializedFor
    this.restartSession(written, next)
    // A heartbeat with the subscription asks for the whole state, as clients do after an error.
    const sendsAssignment = names !== null || !isSameAssignment(member.assigned, next.assigned)
    return {
      memberId,
      memberEpoch: next.epoch,
      heartbeatIntervalMs: this.options.settings.heartbeatIntervalMs(groupId),
      assignment: sendsAssignment ? next.assigned : null,
    }
  }

  #leave({ groupId, memberId }: ShareHeartbeatRequest): HeartbeatAnswer {
    const group = existingShareGroup(this.options.table, groupId)
    const member = group.members.get(memberId)
    if (member === undefined) throw unknownMember(group, memberId)
    this.fence(group, [member])
    return { memberId, memberEpoch: LEAVE_EPOCH, heartbeatIntervalMs: 0, assignment: null }
  }

  /** Also removes the topics that a crash has left in a loaded group's record after their deletion. */
  override resume(group: ShareGroup): void {
    super.resume(group)
    const { clock, offsets } = this.options
    // The record is written later, because a load must not append to the log that it reads.
    clock.after(0, () => offsets.forgetDeletedTopics(group.groupId))
  }

  /** Kafka: shareGroupFenceMember */
  fence(group: ShareGroup, members: readonly ConsumerMember[]): void {
    if (members.length === 0) return
    const { groupId } = group
    const gone = new Set(members.map(({ memberId }) => memberId))
    const membership = membershipWith(group, { gone })
    const records = members.flatMap(({ memberId }) => memberTombstones(groupId, memberId))
    records.push(this.epochAfterRemoval(group, membership))
    if (membership.members.length === 0) records.push(targetEpochRecord(groupId, group.epoch + 1))
    this.options.table.write(groupId, this.stored(records))
  }
}

/**
 * Whether the target assignment, although it is of the present epoch, lacks subscribed partitions
 * that have got their state since.
 *
 * Kafka: initializedAssignmentPending
 */
function* lacksPartitions(group: ShareGroup, image: MetadataImage): Steps<boolean> {
  if (group.checkedTopicsRevision === image.topicsRevision) return false
  if (group.epoch > group.assignmentEpoch) return false
  const lacking = new Map<string, Set<number>>()
  for (const [topicId, partitions] of group.statePartitions.initialized) {
    const name = image.topicsById.get(topicId)?.name
    if (name !== undefined && group.isSubscribedTo(name)) lacking.set(topicId, new Set(partitions))
  }
  for (const memberId of group.members.keys()) {
    for (const [topicId, partitions] of group.target(memberId) ?? []) {
      for (const partition of partitions) lacking.get(topicId)?.delete(partition)
    }
    yield
  }
  return lacking.values().some(({ size }) => size > 0)
}
