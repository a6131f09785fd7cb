import { APIS } from '../../kafka/protocol/api-keys.ts'
import { ERROR_CODES } from '../../base/error-codes.ts'
import { HEARTBEAT_REQUEST } from '../../kafka/protocol/messages/heartbeat-request.ts'
import { HEARTBEAT_RESPONSE } from '../../kafka/protocol/messages/heartbeat-response.ts'
import { serveApi, type ApiHandler } from '../network/api-handler.ts'
import { FEW_ELEMENTS } from '../scheduling/request-cost.ts'
import type { BrokerServices } from '../services.ts'

/** Kafka: core/server/KafkaApis.scala, handleHeartbeatRequest */
export function heartbeatHandler({ groups }: BrokerServices): ApiHandler {
  return serveApi({
    api: APIS.Heartbeat,
    request: HEARTBEAT_REQUEST,
    response: HEARTBEAT_RESPONSE,
    cost: { maxElements: FEW_ELEMENTS },
    handle: (request, { rights }) => {
      const { groupId, memberId, groupInstanceId, generationId: generation } = request
      const error = rights.may('read', 'group', groupId)
        ? groups.heartbeat(groupId, { memberId, groupInstanceId, generation })
        : 'GROUP_AUTHORIZATION_FAILED'
      return { errorCode: ERROR_CODES[error] }
    },
  })
}
