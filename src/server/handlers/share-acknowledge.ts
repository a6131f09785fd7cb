import type { Steps } from '../../base/concurrency/steps.ts'
import type { ErrorName } from '../../base/error-codes.ts'
import { APIS } from '../../kafka/protocol/api-keys.ts'
import {
  SHARE_ACKNOWLEDGE_REQUEST,
  type ShareAcknowledgeRequest,
} from '../../kafka/protocol/messages/share-acknowledge-request.ts'
import {
  SHARE_ACKNOWLEDGE_RESPONSE,
  type ShareAcknowledgeResponse,
} from '../../kafka/protocol/messages/share-acknowledge-response.ts'
import { type ApiHandler, serveApi } from '../network/api-handler.ts'
import type { RequestContext } from '../network/request-context.ts'
import { CLOSING_EPOCH, OPENING_EPOCH } from '../share/sessions.ts'
import {
  acknowledgeAll,
  byTopicId,
  memberOf,
  NO_LEADER,
  refusedShareRequest,
  type ShareServices,
} from './share-requests.ts'

/**
 * Accepts, releases or rejects the records that a member of a share group holds, or renews their
 * locks. The new state is in `__share_group_state` before the response.
 *
 * Kafka: core/server/KafkaApis.scala, handleShareAcknowledgeRequest
 */
export function shareAcknowledgeHandler(services: ShareServices): ApiHandler {
  return serveApi({
    api: APIS.ShareAcknowledge,
    request: SHARE_ACKNOWLEDGE_REQUEST,
    response: SHARE_ACKNOWLEDGE_RESPONSE,
    writes: true,
    cost: { namesPartitions: true },
    handle: (request, context) => handleShareAcknowledge(services, request, context),
  })
}

/** @param injected the error with which a test's interceptor fails every partition, while the session continues */
export function* handleShareAcknowledge(
  services: ShareServices,
  request: ShareAcknowledgeRequest,
  context: RequestContext,
  injected?: ErrorName,
): Steps<ShareAcknowledgeResponse> {
  const { shares } = services
  const epoch = request.shareSessionEpoch
  const member = memberOf(services, request, context)
  if (typeof member === 'string') return refusedShareRequest(member)
  if (epoch === OPENING_EPOCH) return refusedShareRequest('INVALID_SHARE_SESSION_EPOCH')
  const session = shares.sessions.resume(member, epoch)
  if (typeof session === 'string') return refusedShareRequest(session)
  const outcomes = yield* acknowledgeAll(services, member, request, context, injected)
  if (epoch === CLOSING_EPOCH) shares.sessions.close(session)
  return {
    throttleTimeMs: 0,
    errorCode: 0,
    acquisitionLockTimeoutMs: shares.settingsOf(member.groupId).recordLockDurationMs,
    responses: byTopicId(
      outcomes.map(({ key, ...error }) => [
        key,
        { ...error, partitionIndex: key.partition, currentLeader: NO_LEADER },
      ]),
    ),
    nodeEndpoints: [],
  }
}
