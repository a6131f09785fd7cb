import { APIS } from '../../kafka/protocol/api-keys.ts'
import { ERROR_CODES } from '../../base/error-codes.ts'
import { LIST_GROUPS_REQUEST } from '../../kafka/protocol/messages/list-groups-request.ts'
import {
  LIST_GROUPS_RESPONSE,
  type ListedGroup as ListedGroupOfVersion,
} from '../../kafka/protocol/messages/list-groups-response.ts'
import { serveApi, type ApiHandler } from '../network/api-handler.ts'
import { filterInSteps, mapInSteps } from '../../base/concurrency/steps.ts'
import type { GroupOverview } from '../groups/description.ts'
import type { BrokerServices } from '../services.ts'

const STATE_VERSION = 4
const TYPE_VERSION = 5
/**
 * Filters are shortened to this length before they are lowercased. No valid name is longer, and
 * some Unicode text is slow to lowercase.
 */
const FILTER_LENGTH = 32

const lowered = (name: string): string => name.slice(0, FILTER_LENGTH).toLowerCase()

/** Kafka: core/server/KafkaApis.scala, handleListGroupsRequest */
export function listGroupsHandler({ groups }: BrokerServices): ApiHandler {
  return serveApi({
    api: APIS.ListGroups,
    request: LIST_GROUPS_REQUEST,
    response: LIST_GROUPS_RESPONSE,
    cost: { listsAll: () => true },
    *handle({ statesFilter, typesFilter }, { apiVersion, rights }) {
      const states = new Set(statesFilter.map((state) => lowered(state.trim())))
      const types = new Set(typesFilter.map(lowered))
      const seesAll = rights.may('describe', 'cluster')
      const isWanted = ({ groupId, state, type }: GroupOverview): boolean =>
        (seesAll || rights.may('describe', 'group', groupId)) &&
        (types.size === 0 || types.has(type)) &&
        (states.size === 0 || states.has(state.toLowerCase()))
      // The entries are built without a spread, which is slow, because there may be 200,000 groups.
      const one = ({
        groupId,
        protocolType,
        state,
        type,
      }: GroupOverview): ListedGroupOfVersion => ({
        groupId,
        protocolType,
        groupState: apiVersion >= STATE_VERSION ? state : undefined,
        groupType: apiVersion >= TYPE_VERSION ? type : undefined,
      })
      const listed = yield* groups.listInSteps()
      if (typeof listed === 'string') return { errorCode: ERROR_CODES[listed], groups: [] }
      const wanted = yield* filterInSteps(listed, isWanted)
      return { errorCode: ERROR_CODES.NONE, groups: yield* mapInSteps(wanted, one) }
    },
  })
}
