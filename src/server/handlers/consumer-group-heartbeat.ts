/** The handlers of the heartbeats of consumer groups and share groups. */
import { APIS } from '../../kafka/protocol/api-keys.ts'
import { ERROR_CODES } from '../../base/error-codes.ts'
import { CONSUMER_GROUP_HEARTBEAT_REQUEST } from '../../kafka/protocol/messages/consumer-group-heartbeat-request.ts'
import {
  CONSUMER_GROUP_HEARTBEAT_RESPONSE,
  type ConsumerGroupHeartbeatResponse,
} from '../../kafka/protocol/messages/consumer-group-heartbeat-response.ts'
import {
  SHARE_GROUP_HEARTBEAT_REQUEST,
  type ShareGroupHeartbeatRequest,
} from '../../kafka/protocol/messages/share-group-heartbeat-request.ts'
import { SHARE_GROUP_HEARTBEAT_RESPONSE } from '../../kafka/protocol/messages/share-group-heartbeat-response.ts'
import { clientHost } from '../groups/client-host.ts'
import type { HeartbeatRequest } from '../groups/consumer/membership.ts'
import type { HeartbeatAnswer } from '../groups/consumer/modern-membership.ts'
import { topicPartitionsOf } from '../groups/consumer/records.ts'
import { GroupRefusal } from '../groups/consumer/refusal.ts'
import { type ApiHandler, serveApi } from '../network/api-handler.ts'
import type { RequestContext } from '../network/request-context.ts'
import { FEW_ELEMENTS, type RequestCost } from '../scheduling/request-cost.ts'
import { eachInSteps, type Steps } from '../../base/concurrency/steps.ts'
import type { Rights } from '../security/authorizer.ts'
import type { BrokerServices } from '../services.ts'

/**
 * The response size that the scheduler assumes for a join or leave. These write records, and the
 * size keeps them out of the lane for cheap requests, which the heartbeats of small groups use
 * (server/scheduling/lanes.ts).
 */
const CHANGE_BYTES = 4096

/** The fields that the heartbeats of consumer groups and share groups have in common. */
type Heartbeat = Pick<
  ShareGroupHeartbeatRequest,
  'groupId' | 'memberEpoch' | 'subscribedTopicNames'
>

/** Kafka: core/server/KafkaApis.scala, handleConsumerGroupHeartbeat */
export function consumerGroupHeartbeatHandler({ groups }: BrokerServices): ApiHandler {
  return serveApi({
    api: APIS.ConsumerGroupHeartbeat,
    request: CONSUMER_GROUP_HEARTBEAT_REQUEST,
    response: CONSUMER_GROUP_HEARTBEAT_RESPONSE,
    cost: heartbeatCost(groups),
    handle: (request, context) =>
      answer(request, context, (client) =>
        groups.consumerHeartbeat({ ...request, ...client }, context.apiVersion),
      ),
  })
}

/** Kafka: core/server/KafkaApis.scala, handleShareGroupHeartbeat */
export function shareGroupHeartbeatHandler({ groups }: BrokerServices): ApiHandler {
  return serveApi({
    api: APIS.ShareGroupHeartbeat,
    request: SHARE_GROUP_HEARTBEAT_REQUEST,
    response: SHARE_GROUP_HEARTBEAT_RESPONSE,
    cost: heartbeatCost(groups),
    writes: true,
    handle: (request, context) =>
      answer(request, context, (client) => groups.shareHeartbeat({ ...request, ...client })),
  })
}

function heartbeatCost(groups: BrokerServices['groups']): RequestCost<Heartbeat> {
  return {
    namesPartitions: true,
    responseBytes: ({ memberEpoch }) => (memberEpoch > 0 ? 0 : CHANGE_BYTES),
    takesLong: ({ groupId, subscribedTopicNames }) =>
      (subscribedTopicNames ?? []).length <= FEW_ELEMENTS &&
      groups.isLarge(groupId, subscribedTopicNames ?? []),
  }
}

/** Authorizes a heartbeat, passes it to the coordinator with `heartbeat`, and builds the response. */
function* answer(
  request: Heartbeat,
  { clientId, connection, rights }: RequestContext,
  heartbeat: (
    client: Pick<HeartbeatRequest, 'clientId' | 'clientHost' | 'maySee'>,
  ) => Steps<HeartbeatAnswer>,
): Steps<ConsumerGroupHeartbeatResponse> {
  const maySee = visibilityFor(rights)
  if (!rights.may('read', 'group', request.groupId)) {
    return refusalOf(new GroupRefusal('GROUP_AUTHORIZATION_FAILED', ''))
  }
  const client = {
    clientId: clientId ?? '',
    clientHost: clientHost(connection.socket.remoteAddress),
    maySee,
  }
  try {
    yield* eachInSteps(request.subscribedTopicNames ?? [], (topic) => {
      if (!maySee(topic)) throw new GroupRefusal('TOPIC_AUTHORIZATION_FAILED', '')
    })
    return responseOf(yield* heartbeat(client))
  } catch (error) {
    return refusalOf(error)
  }
}

/**
 * Returns a test of whether the client may describe a topic. The closure is created outside the
 * handler, because it would otherwise keep the request in memory while a regular expression is
 * resolved in the background.
 */
function visibilityFor(rights: Rights): (topic: string) => boolean {
  return (topic) => rights.may('describe', 'topic', topic)
}

function responseOf({ assignment, ...fields }: HeartbeatAnswer): ConsumerGroupHeartbeatResponse {
  return {
    ...fields,
    throttleTimeMs: 0,
    errorCode: ERROR_CODES.NONE,
    assignment: assignment && { topicPartitions: topicPartitionsOf(assignment) },
  }
}

function refusalOf(error: unknown): ConsumerGroupHeartbeatResponse {
  if (!(error instanceof GroupRefusal)) throw error
  return {
    throttleTimeMs: 0,
    errorCode: ERROR_CODES[error.code],
    errorMessage: error.message === '' ? null : error.message,
    memberEpoch: 0,
    heartbeatIntervalMs: 0,
  }
}
