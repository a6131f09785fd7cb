import { APIS } from '../../kafka/protocol/api-keys.ts'
import { ERROR_CODES } from '../../base/error-codes.ts'
import { DESCRIBE_GROUPS_REQUEST } from '../../kafka/protocol/messages/describe-groups-request.ts'
import {
  DESCRIBE_GROUPS_RESPONSE,
  type DescribedGroup,
} from '../../kafka/protocol/messages/describe-groups-response.ts'
import { serveApi, type ApiHandler } from '../network/api-handler.ts'
import { withoutRepetitions } from '../network/repetitions.ts'
import { authorizedOperations } from '../security/authorizer.ts'
import { truncateLongName } from '../long-names.ts'
import type { BrokerServices } from '../services.ts'
import { mapStepByStep } from '../../base/concurrency/steps.ts'

/**
 * The first version in which an unknown group is an error. Earlier versions describe it as a group
 * in the state Dead.
 */
const NOT_FOUND_VERSION = 6
/** The first version that may ask for the authorized operations. */
const OPERATIONS_VERSION = 3

/** Kafka: core/server/KafkaApis.scala, handleDescribeGroupsRequest */
export function describeGroupsHandler({ groups }: BrokerServices): ApiHandler {
  const describe = (groupId: string, apiVersion: number): DescribedGroup => {
    const group = groups.describe(groupId)
    // A group of another type is answered like one that does not exist.
    if (group === undefined || group === 'consumer' || group === 'share') {
      const isError = apiVersion >= NOT_FOUND_VERSION
      return {
        ...EMPTY_DESCRIPTION,
        groupId,
        groupState: 'Dead',
        ...(isError && {
          errorCode: ERROR_CODES.GROUP_ID_NOT_FOUND,
          errorMessage: `Group ${truncateLongName(groupId)} ${group === undefined ? 'not found' : 'is not a classic group'}.`,
        }),
      }
    }
    if (typeof group === 'string')
      return { ...EMPTY_DESCRIPTION, groupId, errorCode: ERROR_CODES[group] }
    return {
      errorCode: ERROR_CODES.NONE,
      groupId,
      groupState: group.state,
      protocolType: group.protocolType,
      protocolData: group.protocolName,
      members: group.members.map((member) => ({
        memberId: member.memberId,
        groupInstanceId: member.groupInstanceId,
        clientId: member.clientId,
        clientHost: member.clientHost,
        memberMetadata: member.metadata,
        memberAssignment: member.assignment,
      })),
    }
  }
  return serveApi({
    api: APIS.DescribeGroups,
    request: DESCRIBE_GROUPS_REQUEST,
    response: DESCRIBE_GROUPS_RESPONSE,
    cost: {
      responseBytes: (request) =>
        request.groups.reduce((sum, id) => sum + groups.memberBytes(id), 0),
    },
    *handle(request, { apiVersion, rights }) {
      const one = (groupId: string): DescribedGroup => {
        if (!rights.may('describe', 'group', groupId)) {
          return {
            ...EMPTY_DESCRIPTION,
            groupId,
            errorCode: ERROR_CODES.GROUP_AUTHORIZATION_FAILED,
          }
        }
        const group = describe(groupId, apiVersion)
        const isAsked = apiVersion >= OPERATIONS_VERSION && request.includeAuthorizedOperations
        return isAsked && group.errorCode === ERROR_CODES.NONE
          ? { ...group, authorizedOperations: authorizedOperations(rights, 'group', groupId) }
          : group
      }
      return { groups: yield* mapStepByStep(request.groups.filter(withoutRepetitions()), one) }
    },
  })
}

const EMPTY_DESCRIPTION = {
  errorCode: ERROR_CODES.NONE as number,
  groupState: '',
  protocolType: '',
  protocolData: '',
  members: [],
}
