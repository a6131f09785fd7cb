/**
 * The parts that ShareFetch and ShareAcknowledge requests have in common. Both come from a member
 * with a share session, and both may acknowledge records.
 *
 * Kafka: core/server/KafkaApis.scala, handleShareFetchRequest and handleAcknowledgements
 */
import type { Steps } from '../../base/concurrency/steps.ts'
import { ERROR_CODES, type ErrorName } from '../../base/error-codes.ts'
import type { ShareAcknowledgeRequest } from '../../kafka/protocol/messages/share-acknowledge-request.ts'
import type { ShareAcknowledgeResponse } from '../../kafka/protocol/messages/share-acknowledge-response.ts'
import { isShareMemberId } from '../groups/consumer/heartbeat-check.ts'
import { allowsShareGroups } from '../groups/share/settings.ts'
import type { RequestContext } from '../network/request-context.ts'
import { type ApiError, apiError, NO_ERROR } from '../replicas/api-error.ts'
import type { BrokerServices } from '../services.ts'
import { areWellFormed } from '../share/acknowledgement.ts'
import type { SessionPartition, ShareMember } from '../share/sessions.ts'
import type { ShareGroups } from '../share/share-groups.ts'
import { coordinatorKeyOf } from '../share/state-log.ts'

/** The services of a single node, which has share groups. */
export type ShareServices = BrokerServices & { readonly shares: ShareGroups }

/**
 * The leader that a response names for every partition. Clients take −1 for none, and a single node
 * has no other leader to send them to.
 */
export const NO_LEADER = { leaderId: -1, leaderEpoch: -1 } as const

/** Returns the member that has sent a request, or the error for the whole request. */
export function memberOf(
  { metadata }: BrokerServices,
  { groupId, memberId }: ShareAcknowledgeRequest,
  { rights }: RequestContext,
): ShareMember | ErrorName {
  if (!allowsShareGroups(metadata.image)) return 'UNSUPPORTED_VERSION'
  if (groupId === null) return 'INVALID_REQUEST'
  if (!rights.may('read', 'group', groupId)) return 'GROUP_AUTHORIZATION_FAILED'
  if (memberId === null || !isShareMemberId(memberId)) return 'INVALID_REQUEST'
  return { groupId, memberId }
}

/** Returns the response with which either request fails as a whole. */
export function refusedShareRequest(
  error: ErrorName,
): ShareAcknowledgeResponse & { acquisitionLockTimeoutMs: number; responses: never[] } {
  const errorCode = ERROR_CODES[error]
  return {
    throttleTimeMs: 0,
    errorCode,
    acquisitionLockTimeoutMs: 0,
    responses: [],
    nodeEndpoints: [],
  }
}

export function sessionPartition(
  groupId: string,
  topicId: string,
  partition: number,
): SessionPartition {
  const name = coordinatorKeyOf({ groupId, topicId, partition })
  return { groupId, topicId, partition, name, mustRespond: true }
}

/** Returns the name of a partition's topic, or the error if the client cannot read that partition. */
export function readableTopic(
  { metadata }: BrokerServices,
  { topicId, partition }: SessionPartition,
  { rights }: RequestContext,
): { readonly topic: string } | ErrorName {
  const topic = metadata.image.topicsById.get(topicId)
  if (topic === undefined) return 'UNKNOWN_TOPIC_ID'
  if (!rights.may('read', 'topic', topic.name)) return 'TOPIC_AUTHORIZATION_FAILED'
  return topic.partitions[partition] === undefined
    ? 'UNKNOWN_TOPIC_OR_PARTITION'
    : { topic: topic.name }
}

/** The outcome of the acknowledgements for one partition. */
export interface Acknowledged extends ApiError {
  readonly key: SessionPartition
}

/**
 * Applies the acknowledgements of a request, and returns the outcome for each partition that it names.
 * @param injected the error with which a test's interceptor fails every partition instead
 */
export function* acknowledgeAll(
  services: ShareServices,
  { groupId, memberId }: ShareMember,
  { topics, isRenewAck }: ShareAcknowledgeRequest,
  context: RequestContext,
  injected: ErrorName | undefined,
): Steps<Acknowledged[]> {
  const { shares } = services
  const outcomes: Acknowledged[] = []
  for (const { topicId, partitions } of topics) {
    for (const { partitionIndex, acknowledgementBatches: batches } of partitions) {
      if (outcomes.length > 0) yield
      const key = sessionPartition(groupId, topicId, partitionIndex)
      const found = injected ?? readableTopic(services, key, context)
      let outcome = NO_ERROR
      if (found !== 'UNKNOWN_TOPIC_ID' && !areWellFormed(batches, isRenewAck))
        outcome = apiError('INVALID_REQUEST')
      else if (typeof found === 'string') outcome = apiError(found)
      else if (batches.length > 0) {
        yield* shares.awaitWritable(key)
        outcome =
          shares.find(key)?.acknowledge(memberId, batches) ?? apiError('UNKNOWN_TOPIC_OR_PARTITION')
      }
      outcomes.push({ ...outcome, key })
    }
  }
  return outcomes
}

/** Groups the partitions of a response by their topics. */
export function byTopicId<Data>(
  answers: Iterable<readonly [SessionPartition, Data]>,
): { topicId: string; partitions: Data[] }[] {
  return Array.from(
    Map.groupBy(answers, ([{ topicId }]) => topicId),
    ([topicId, group]) => ({ topicId, partitions: group.map(([, data]) => data) }),
  )
}
