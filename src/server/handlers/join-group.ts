import { lastingCopy } from '../../base/bytes/lasting-copy.ts'
import { APIS } from '../../kafka/protocol/api-keys.ts'
import { ERROR_CODES } from '../../base/error-codes.ts'
import { JOIN_GROUP_REQUEST } from '../../kafka/protocol/messages/join-group-request.ts'
import {
  JOIN_GROUP_RESPONSE,
  type JoinGroupResponse,
} from '../../kafka/protocol/messages/join-group-response.ts'
import { serveApi, type ApiHandler } from '../network/api-handler.ts'
import { FEW_ELEMENTS } from '../scheduling/request-cost.ts'
import type { BrokerServices } from '../services.ts'
import { clientHost } from '../groups/client-host.ts'
import { type JoinAnswer, refusedJoin } from '../groups/answers.ts'
import type { Steps } from '../../base/concurrency/steps.ts'
import type { Connection } from '../network/connection.ts'
import { MAX_METADATA_BYTES } from '../groups/joins.ts'
import { sizeOfProtocols } from '../groups/classic-member.ts'
import type { RequestSchedule } from '../scheduling/request-schedule.ts'

/** The first version with a rebalance timeout. Before it, the session timeout is used. */
const REBALANCE_TIMEOUT_VERSION = 1
/** The first version whose response may have null as its protocol name. */
const NULL_PROTOCOL_VERSION = 7
const SKIP_ASSIGNMENT_VERSION = 9

/**
 * Handles JoinGroup. The response is sent when the group's join phase ends.
 *
 * Kafka: core/server/KafkaApis.scala, handleJoinGroupRequest
 */
export function joinGroupHandler({ groups }: BrokerServices): ApiHandler {
  return serveApi({
    api: APIS.JoinGroup,
    request: JOIN_GROUP_REQUEST,
    response: JOIN_GROUP_RESPONSE,
    cost: {
      maxElements: FEW_ELEMENTS,
      // The leader gets the metadata of all members.
      responseBytes: ({ groupId }) => groups.memberBytes(groupId),
    },
    handle: (request, context) => {
      const { apiVersion, clientId, connection, schedule, rights } = context
      const { groupId, memberId, groupInstanceId, protocolType, sessionTimeoutMs } = request
      if (!rights.may('read', 'group', groupId)) {
        return responseOf(refusedJoin('GROUP_AUTHORIZATION_FAILED', ''), apiVersion)
      }
      const isRefused = sizeOfProtocols(request.protocols) > MAX_METADATA_BYTES
      return new Promise((resolve, reject) => {
        const steps = groups.join(
          {
            groupId,
            memberId,
            groupInstanceId,
            protocolType,
            // The metadata is copied because the group keeps it after the request's buffer is
            // reused. Metadata that is too large will be refused, and needs no copy.
            protocols: request.protocols.map(({ name, metadata }) => ({
              name,
              metadata: isRefused ? metadata : lastingCopy(metadata),
            })),
            sessionTimeoutMs,
            rebalanceTimeoutMs:
              apiVersion < REBALANCE_TIMEOUT_VERSION
                ? sessionTimeoutMs
                : request.rebalanceTimeoutMs,
            apiVersion,
            clientId: clientId ?? '',
            clientHost: clientHost(connection.socket.remoteAddress),
          },
          answerCallback(resolve, apiVersion, schedule),
        )
        const joined = schedule.run(thenReleased(steps, connection))
        if (joined instanceof Promise) joined.catch(reject)
      })
    },
  })
}

/**
 * Runs the join, and releases the request's buffer (its frame) in the same step in which the join
 * finishes. After that step the request may wait for minutes, or be answered and followed by
 * another one.
 */
function* thenReleased(steps: Steps<void>, connection: Connection): Steps<void> {
  yield* steps
  connection.releaseFrame()
}

/**
 * Returns the callback that sends the answer. It is created outside the handler so that it does not
 * keep the request and its buffer in memory, since a member may wait for minutes.
 *
 * The end of a join phase produces thousands of answers at once. `runSoon` spreads their delivery
 * over turns of the event loop.
 */
function answerCallback(
  resolve: (response: JoinGroupResponse) => void,
  apiVersion: number,
  schedule: RequestSchedule,
): (answer: JoinAnswer) => void {
  return (answer) => schedule.runSoon(() => resolve(responseOf(answer, apiVersion)))
}

function responseOf(answer: JoinAnswer, apiVersion: number): JoinGroupResponse {
  const { error, generation, protocolType, protocolName, leader, memberId, members } = answer
  return {
    errorCode: ERROR_CODES[error],
    generationId: generation,
    protocolType,
    protocolName: apiVersion < NULL_PROTOCOL_VERSION ? (protocolName ?? '') : protocolName,
    leader,
    memberId,
    members,
    ...(apiVersion >= SKIP_ASSIGNMENT_VERSION && { skipAssignment: answer.skipAssignment }),
  }
}
