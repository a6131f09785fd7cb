import { lookupIn, type Assignment } from '../../../kafka/assignors/assignment.ts'
import type { ConsumerGroupHeartbeatRequest } from '../../../kafka/protocol/messages/consumer-group-heartbeat-request.ts'
import type { ShareGroupHeartbeatRequest } from '../../../kafka/protocol/messages/share-group-heartbeat-request.ts'
import {
  isLongName,
  isLongSubscription,
  MAX_NAME_LENGTH,
  MAX_SUBSCRIPTION_LENGTH,
} from '../../long-names.ts'
import { JOIN_EPOCH, LEAVE_EPOCH, STATIC_LEAVE_EPOCH, type ConsumerMember } from './member.ts'
import type { ReconciliationGoal } from './reconciliation.ts'
import { GroupRefusal } from './refusal.ts'

/** The first version of ConsumerGroupHeartbeat in which members generate their own ids. */
const OWN_ID_VERSION = 1

/**
 * Validates the fields of a ConsumerGroupHeartbeat request, as far as that is possible without
 * looking at its group.
 *
 * Kafka: GroupCoordinatorService.java, throwIfConsumerGroupHeartbeatRequestIsInvalid
 * @throws GroupRefusal
 */
export function checkHeartbeat(
  request: ConsumerGroupHeartbeatRequest & { readonly clientId: string },
  apiVersion: number,
  assignors: readonly string[],
): void {
  const { memberEpoch, serverAssignor } = request
  if (apiVersion >= OWN_ID_VERSION || memberEpoch > JOIN_EPOCH || memberEpoch === LEAVE_EPOCH) {
    checkNotBlank(request.memberId, 'MemberId')
  }
  checkNotBlank(request.groupId, 'GroupId')
  checkNotBlank(request.instanceId, 'InstanceId')
  checkNotBlank(request.rackId, 'RackId')
  // Only a joining member's id is limited. An id that the broker has generated for a classic member
  // is longer than its client id, and may exceed the limit.
  const newId = memberEpoch === JOIN_EPOCH ? request.memberId : null
  const { clientId, instanceId, rackId, subscribedTopicNames: topics } = request
  checkLengths([newId, clientId, instanceId, rackId], topics)
  if (memberEpoch === JOIN_EPOCH) {
    if (request.rebalanceTimeoutMs === -1) {
      throw invalid('RebalanceTimeoutMs must be provided in first request.')
    }
    if (request.topicPartitions?.length !== 0) {
      throw invalid('TopicPartitions must be empty when (re-)joining.')
    }
    if (request.subscribedTopicNames === null && request.subscribedTopicRegex === null) {
      throw invalid(
        'Either SubscribedTopicNames or SubscribedTopicRegex must be non-null when (re-)joining.',
      )
    }
  } else if (memberEpoch === STATIC_LEAVE_EPOCH) {
    if (request.instanceId === null) throw invalid("InstanceId can't be null.")
  } else if (memberEpoch < STATIC_LEAVE_EPOCH) {
    throw invalid('MemberEpoch is invalid.')
  }
  if (serverAssignor !== null && !assignors.includes(serverAssignor)) {
    throw new GroupRefusal(
      'UNSUPPORTED_ASSIGNOR',
      `ServerAssignor ${serverAssignor} is not supported. Supported assignors: ${assignors.join(', ')}.`,
    )
  }
}

/**
 * Validates the fields of a ShareGroupHeartbeat request in the same way.
 *
 * Kafka: KafkaApis.scala; GroupCoordinatorService.java, throwIfShareGroupHeartbeatRequestIsInvalid
 * @throws GroupRefusal
 */
export function checkShareHeartbeat(
  request: ShareGroupHeartbeatRequest & { readonly clientId: string },
): void {
  const { memberId, memberEpoch, clientId, rackId, subscribedTopicNames: topics } = request
  if (!isShareMemberId(memberId)) throw invalid('Invalid member id in the request.')
  checkNotBlank(memberId, 'MemberId')
  checkNotBlank(request.groupId, 'GroupId')
  checkNotBlank(rackId, 'RackId')
  checkLengths([clientId, rackId], topics)
  if (memberEpoch === JOIN_EPOCH && (topics ?? []).length === 0) {
    throw invalid('SubscribedTopicNames must be set in first request.')
  }
  if (memberEpoch < LEAVE_EPOCH) throw invalid('MemberEpoch is invalid.')
}

/** Whether a member of a share group may have this id, which is at most as long as a UUID. */
export function isShareMemberId({ length }: string): boolean {
  return length > 0 && length <= 36
}

function checkLengths(ids: readonly (string | null)[], topics: readonly string[] | null): void {
  if (ids.some(isLongName) || topics?.some(isLongName) === true) {
    throw invalid(`An id or a name has more than ${MAX_NAME_LENGTH} characters.`)
  }
  if (isLongSubscription(topics ?? [])) {
    throw invalid(`The subscribed topics have more than ${MAX_SUBSCRIPTION_LENGTH} characters.`)
  }
}

/**
 * Checks the epoch in a member's heartbeat. A member may still be at its previous epoch if the last
 * response did not reach it. A member that joins again has given up all its partitions, and is
 * always accepted, as in Kafka 4.2. Kafka 4.1 refuses it until its session has expired.
 * @throws GroupRefusal with FENCED_MEMBER_EPOCH
 */
export function checkMemberEpoch(
  groupType: 'consumer' | 'share',
  member: ConsumerMember,
  epoch: number,
  owned: ReconciliationGoal['owned'],
): void {
  if (epoch === JOIN_EPOCH || epoch === member.epoch) return
  const isLate = epoch < member.epoch
  if (isLate && epoch === member.previousEpoch && isPartOf(owned, member.assigned)) return
  const previous =
    isLate && groupType === 'share'
      ? `, and it does not match the previous member epoch (${member.previousEpoch})`
      : ''
  throw new GroupRefusal(
    'FENCED_MEMBER_EPOCH',
    `The ${groupType} group member has a ${isLate ? 'smaller' : 'greater'} member epoch (${epoch}) than the one known by the group coordinator (${member.epoch})${previous}. The member must abandon all its partitions and rejoin.`,
  )
}

function isPartOf(owned: ReconciliationGoal['owned'], assigned: Assignment): boolean {
  if (owned === null) return false
  const has = lookupIn(assigned)
  return owned.every(
    ({ topicId, partitions }) =>
      assigned.has(topicId) && partitions.every((each) => has(topicId, each)),
  )
}

/** Refuses a string that is empty or only whitespace. Null is accepted. */
function checkNotBlank(value: string | null, name: string): void {
  if (value?.trim() === '') throw invalid(`${name} can't be empty.`)
}

function invalid(message: string): GroupRefusal {
  return new GroupRefusal('INVALID_REQUEST', message)
}
