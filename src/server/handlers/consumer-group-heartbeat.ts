import { APIS } from '../../kafka/protocol/api-keys.ts'
import { ERROR_CODES } from '../../base/error-codes.ts'
import { CONSUMER_GROUP_HEARTBEAT_REQUEST } from '../../kafka/protocol/messages/consumer-group-heartbeat-request.ts'
import {
  CONSUMER_GROUP_HEARTBEAT_RESPONSE,
  type ConsumerGroupHeartbeatResponse,
} from '../../kafka/protocol/messages/consumer-group-heartbeat-response.ts'
import { clientHost } from '../groups/client-host.ts'
import type { HeartbeatAnswer } from '../groups/consumer/modern-membership.ts'
import { topicPartitionsOf } from '../groups/consumer/records.ts'
import { GroupRefusal } from '../groups/consumer/refusal.ts'
import { type ApiHandler, serveApi } from '../network/api-handler.ts'
import { FEW_ELEMENTS } from '../scheduling/request-cost.ts'
import { eachInSteps } from '../../base/concurrency/steps.ts'
import type { Rights } from '../security/authorizer.ts'
import type { BrokerServices } from '../services.ts'

/**
 * The response size that the scheduler assumes for a join or leave. These write records, and the
 * size keeps them out of the lane for cheap requests, which the heartbeats of small groups use
 * (server/scheduling/lanes.ts).
 */
const CHANGE_BYTES = 4096

/** Kafka: core/server/KafkaApis.scala, handleConsumerGroupHeartbeat */
export function consumerGroupHeartbeatHandler({ groups }: BrokerServices): ApiHandler {
  return serveApi({
    api: APIS.ConsumerGroupHeartbeat,
    request: CONSUMER_GROUP_HEARTBEAT_REQUEST,
    response: CONSUMER_GROUP_HEARTBEAT_RESPONSE,
    cost: {
      namesPartitions: true,
      responseBytes: ({ memberEpoch }) => (memberEpoch > 0 ? 0 : CHANGE_BYTES),
      takesLong: ({ groupId, subscribedTopicNames }) =>
        (subscribedTopicNames ?? []).length <= FEW_ELEMENTS &&
        groups.isLarge(groupId, subscribedTopicNames ?? []),
    },
    *handle(request, { apiVersion, clientId, connection, rights }) {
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
        return responseOf(yield* groups.consumerHeartbeat({ ...request, ...client }, apiVersion))
      } catch (error) {
        return refusalOf(error)
      }
    },
  })
}

/**
 * Returns a test of whether the client may describe a topic. The closure is created outside the
 * handler, because it would otherwise keep the request in memory while a regular expression is
 * resolved in the background.
 */
function visibilityFor(rights: Rights): (topic: string) => boolean {
  return (topic) => rights.may('describe', 'topic', topic)
}

function responseOf({ assignment, ...answer }: HeartbeatAnswer): ConsumerGroupHeartbeatResponse {
  return {
    ...answer,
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
