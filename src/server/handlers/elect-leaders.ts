import { APIS } from '../../kafka/protocol/api-keys.ts'
import { ERROR_CODES } from '../../base/error-codes.ts'
import { ELECT_LEADERS_REQUEST } from '../../kafka/protocol/messages/elect-leaders-request.ts'
import {
  ELECT_LEADERS_RESPONSE,
  type ElectLeadersResponse,
} from '../../kafka/protocol/messages/elect-leaders-response.ts'
import {
  apiError,
  type ApiError,
  CLUSTER_REFUSED,
  DEFAULT_MESSAGES,
} from '../replicas/api-error.ts'
import { serveApi, type ApiHandler } from '../network/api-handler.ts'
import { mapInSteps, mapStepByStep } from '../../base/concurrency/steps.ts'
import { shortenedName } from '../topics/names.ts'
import type { BrokerServices } from '../services.ts'

const ELECTION_TYPE_VERSION = 1
/** The code of an unclean election. The only other type is the preferred election, with code 0. */
const UNCLEAN = 1

type Results = ElectLeadersResponse['replicaElectionResults']

/**
 * Handles ElectLeaders on a single broker. It already leads every partition, so no election is ever
 * needed.
 *
 * Kafka: controller/ReplicationControlManager.java, electLeaders
 */
export function electLeadersHandler({ metadata }: BrokerServices): ApiHandler {
  const elect = (topic: string, partition: number): ApiError => {
    const known = metadata.image.topics.get(topic)
    if (known === undefined) {
      return apiError('UNKNOWN_TOPIC_OR_PARTITION', `No such topic as ${shortenedName(topic)}`)
    }
    return known.partitions[partition] === undefined
      ? apiError('UNKNOWN_TOPIC_OR_PARTITION', `No such partition as ${topic}-${partition}`)
      : apiError('ELECTION_NOT_NEEDED', DEFAULT_MESSAGES.ELECTION_NOT_NEEDED)
  }
  return serveApi({
    api: APIS.ElectLeaders,
    request: ELECT_LEADERS_REQUEST,
    response: ELECT_LEADERS_RESPONSE,
    writes: true,
    cost: { namesPartitions: true, listsAll: ({ topicPartitions }) => topicPartitions === null },
    *handle({ topicPartitions, electionType }, { apiVersion, rights }) {
      const hasType = apiVersion >= ELECTION_TYPE_VERSION
      const isUnknown = hasType && (electionType < 0 || electionType > UNCLEAN)
      const isAllowed = rights.may('alter', 'cluster')
      const isRefused = isUnknown || !isAllowed
      const refusal = !isAllowed
        ? CLUSTER_REFUSED
        : apiError('INVALID_REQUEST', `Unknown election type ${electionType}`)
      const answer = (replicaElectionResults: Results): ElectLeadersResponse => ({
        throttleTimeMs: 0,
        errorCode: isRefused ? refusal.errorCode : ERROR_CODES.NONE,
        replicaElectionResults,
      })
      // If all partitions are asked for, the response holds only those whose leader changed.
      if (topicPartitions === null) {
        const names = isAllowed ? metadata.image.topics.keys() : []
        return answer(yield* mapInSteps(names, (topic) => ({ topic, partitionResult: [] })))
      }
      const results = []
      for (const { topic, partitions } of topicPartitions) {
        const partitionResult = yield* mapStepByStep(partitions, (partitionId) => {
          const { errorCode, errorMessage } = isRefused ? refusal : elect(topic, partitionId)
          return { partitionId, errorCode, errorMessage }
        })
        results.push({ topic, partitionResult })
        yield
      }
      return answer(results)
    },
  })
}
