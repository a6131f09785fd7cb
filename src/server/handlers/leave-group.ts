import { APIS } from '../../kafka/protocol/api-keys.ts'
import { ERROR_CODES } from '../../base/error-codes.ts'
import {
  LEAVE_GROUP_REQUEST,
  type LeaveGroupRequest,
} from '../../kafka/protocol/messages/leave-group-request.ts'
import {
  LEAVE_GROUP_RESPONSE,
  type LeaveGroupResponse,
} from '../../kafka/protocol/messages/leave-group-response.ts'
import type { Steps } from '../../base/concurrency/steps.ts'
import { serveApi, type ApiHandler } from '../network/api-handler.ts'
import type { BrokerServices } from '../services.ts'

/** First version in which several members leave with one request. */
const BATCH_VERSION = 3

/** Kafka: core/server/KafkaApis.scala, handleLeaveGroupRequest */
export function leaveGroupHandler({ groups }: BrokerServices): ApiHandler {
  return serveApi({
    api: APIS.LeaveGroup,
    request: LEAVE_GROUP_REQUEST,
    response: LEAVE_GROUP_RESPONSE,
    handle: (request, { apiVersion, rights }) =>
      rights.may('read', 'group', request.groupId)
        ? leaveGroup(groups, request, apiVersion)
        : { errorCode: ERROR_CODES.GROUP_AUTHORIZATION_FAILED, members: [] },
  })
}

function* leaveGroup(
  groups: BrokerServices['groups'],
  request: LeaveGroupRequest,
  apiVersion: number,
): Steps<LeaveGroupResponse> {
  const isBatch = apiVersion >= BATCH_VERSION
  const leaving = isBatch
    ? request.members
    : [{ memberId: request.memberId, groupInstanceId: null }]
  const { error, members } = yield* groups.leaveInSteps(request.groupId, leaving)
  if (isBatch) {
    return {
      errorCode: ERROR_CODES[error],
      members: members.map((member) => ({
        memberId: member.memberId,
        groupInstanceId: member.groupInstanceId,
        errorCode: ERROR_CODES[member.error],
      })),
    }
  }
  return {
    errorCode: ERROR_CODES[error === 'NONE' ? (members[0]?.error ?? error) : error],
    members: [],
  }
}
