import { APIS } from '../../kafka/protocol/api-keys.ts'
import { ERROR_CODES } from '../../base/error-codes.ts'
import { DELETE_GROUPS_REQUEST } from '../../kafka/protocol/messages/delete-groups-request.ts'
import {
  type DeletableGroupResult,
  DELETE_GROUPS_RESPONSE,
  type DeleteGroupsResponse,
} from '../../kafka/protocol/messages/delete-groups-response.ts'
import { type ApiHandler, serveApi } from '../network/api-handler.ts'
import { FEW_ELEMENTS } from '../scheduling/request-cost.ts'
import type { Steps } from '../../base/concurrency/steps.ts'
import type { Rights } from '../security/authorizer.ts'
import type { BrokerServices } from '../services.ts'
import { offsetCountOf } from './offset-fetch.ts'

/**
 * Deletes groups that have no members. A group that a mirror has copied from another cluster is
 * refused with POLICY_VIOLATION.
 *
 * Kafka: core/server/KafkaApis.scala, handleDeleteGroupsRequest
 */
export function deleteGroupsHandler({ groups, mirrored }: BrokerServices): ApiHandler {
  return serveApi({
    api: APIS.DeleteGroups,
    request: DELETE_GROUPS_REQUEST,
    response: DELETE_GROUPS_RESPONSE,
    cost: {
      listsAll: ({ groupsNames }) =>
        groupsNames.length > FEW_ELEMENTS || offsetCountOf(groups, groupsNames) > FEW_ELEMENTS,
    },
    handle: ({ groupsNames }, { rights }) => deleteAll(new Set(groupsNames), rights),
  })

  function* deleteAll(groupIds: Iterable<string>, rights: Rights): Steps<DeleteGroupsResponse> {
    const results: DeletableGroupResult[] = []
    for (const groupId of groupIds) {
      const isAllowed = rights.may('delete', 'group', groupId)
      const refusal = isAllowed ? 'POLICY_VIOLATION' : 'GROUP_AUTHORIZATION_FAILED'
      const isMirrored = mirrored?.hasGroup(groupId) === true
      const error = isAllowed && !isMirrored ? yield* groups.delete(groupId) : refusal
      results.push({ groupId, errorCode: ERROR_CODES[error] })
      yield
    }
    return { throttleTimeMs: 0, results }
  }
}
