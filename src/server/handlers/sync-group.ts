import { APIS } from '../../kafka/protocol/api-keys.ts'
import { ERROR_CODES } from '../../base/error-codes.ts'
import { SYNC_GROUP_REQUEST } from '../../kafka/protocol/messages/sync-group-request.ts'
import {
  SYNC_GROUP_RESPONSE,
  type SyncGroupResponse,
} from '../../kafka/protocol/messages/sync-group-response.ts'
import { serveApi, type ApiHandler } from '../network/api-handler.ts'
import type { BrokerServices } from '../services.ts'
import { NO_ASSIGNMENT, type SyncAnswer } from '../groups/answers.ts'

/** The first version in which a request must name the protocol type and the protocol. */
const PROTOCOL_VERSION = 5

/**
 * Handles SyncGroup. The response is sent once the leader has provided the assignment.
 *
 * Kafka: core/server/KafkaApis.scala, handleSyncGroupRequest
 */
export function syncGroupHandler({ groups }: BrokerServices): ApiHandler {
  return serveApi({
    api: APIS.SyncGroup,
    request: SYNC_GROUP_REQUEST,
    response: SYNC_GROUP_RESPONSE,
    cost: { waitsForOthers: true, responseBytes: ({ groupId }) => groups.memberBytes(groupId) },
    handle: (request, { apiVersion, connection, rights }) => {
      const { groupId, memberId, groupInstanceId, protocolType, protocolName } = request
      if (apiVersion >= PROTOCOL_VERSION && (protocolType === null || protocolName === null)) {
        return {
          errorCode: ERROR_CODES.INCONSISTENT_GROUP_PROTOCOL,
          assignment: NO_ASSIGNMENT,
        }
      }
      if (!rights.may('read', 'group', groupId)) {
        return { errorCode: ERROR_CODES.GROUP_AUTHORIZATION_FAILED, assignment: NO_ASSIGNMENT }
      }
      return new Promise((resolve) => {
        groups.sync(
          groupId,
          {
            memberId,
            groupInstanceId,
            generation: request.generationId,
            protocolType,
            protocolName,
            assignments: new Map(
              request.assignments.map((each) => [each.memberId, each.assignment]),
            ),
          },
          answerCallback(resolve),
        )
        connection.releaseFrame()
      })
    },
  })
}

/**
 * Returns the callback that sends the answer. It is created outside the handler so that it does not
 * keep the request and its buffer in memory, since a member may wait for minutes.
 */
function answerCallback(
  resolve: (response: SyncGroupResponse) => void,
): (answer: SyncAnswer) => void {
  return ({ error, protocolType, protocolName, assignment }) =>
    resolve({ errorCode: ERROR_CODES[error], protocolType, protocolName, assignment })
}
