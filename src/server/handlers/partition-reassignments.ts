import { APIS } from '../../kafka/protocol/api-keys.ts'
import {
  ALTER_PARTITION_REASSIGNMENTS_REQUEST,
  type ReassignablePartition,
} from '../../kafka/protocol/messages/alter-partition-reassignments-request.ts'
import { ALTER_PARTITION_REASSIGNMENTS_RESPONSE } from '../../kafka/protocol/messages/alter-partition-reassignments-response.ts'
import { LIST_PARTITION_REASSIGNMENTS_REQUEST } from '../../kafka/protocol/messages/list-partition-reassignments-request.ts'
import { LIST_PARTITION_REASSIGNMENTS_RESPONSE } from '../../kafka/protocol/messages/list-partition-reassignments-response.ts'
import {
  apiError,
  type ApiError,
  CLUSTER_REFUSED,
  isApiFailure,
  NO_ERROR,
} from '../replicas/api-error.ts'
import { serveApi, type ApiHandler } from '../network/api-handler.ts'
import type { BrokerServices } from '../services.ts'
import { assignmentFault } from '../topics/replica-assignment.ts'
import { shortenedName } from '../topics/names.ts'
import { mapStepByStep } from '../../base/concurrency/steps.ts'

/** No reassignment is ever in progress on a single broker. */
export function listPartitionReassignmentsHandler(): ApiHandler {
  return serveApi({
    api: APIS.ListPartitionReassignments,
    request: LIST_PARTITION_REASSIGNMENTS_REQUEST,
    response: LIST_PARTITION_REASSIGNMENTS_RESPONSE,
    handle: (_, { rights }) => ({
      throttleTimeMs: 0,
      ...(rights.may('describe', 'cluster') ? NO_ERROR : CLUSTER_REFUSED),
      topics: [],
    }),
  })
}

/**
 * Handles AlterPartitionReassignments on a single broker. It refuses every assignment except the
 * one that a partition already has.
 *
 * Kafka: controller/ReplicationControlManager.java, alterPartitionReassignments
 */
export function alterPartitionReassignmentsHandler({ metadata }: BrokerServices): ApiHandler {
  const answer = (topic: string, { partitionIndex, replicas }: ReassignablePartition): ApiError => {
    const { topics, nodeId } = metadata.image
    const known = topics.get(topic)
    if (known === undefined) {
      return apiError(
        'UNKNOWN_TOPIC_OR_PARTITION',
        `Unable to find a topic named ${shortenedName(topic)}.`,
      )
    }
    if (known.partitions[partitionIndex] === undefined) {
      const text = `Unable to find partition ${topic}:${partitionIndex}.`
      return apiError('UNKNOWN_TOPIC_OR_PARTITION', text)
    }
    if (replicas === null) return apiError('NO_REASSIGNMENT_IN_PROGRESS')
    const fault = assignmentFault(replicas, [nodeId])
    return fault === undefined ? NO_ERROR : apiError('INVALID_REPLICA_ASSIGNMENT', fault)
  }
  return serveApi({
    api: APIS.AlterPartitionReassignments,
    request: ALTER_PARTITION_REASSIGNMENTS_REQUEST,
    response: ALTER_PARTITION_REASSIGNMENTS_RESPONSE,
    writes: true,
    cost: { namesPartitions: true },
    *handle({ topics, allowReplicationFactorChange }, { apiVersion, rights }) {
      const outcome = rights.may('alter', 'cluster') ? NO_ERROR : CLUSTER_REFUSED
      const responses = []
      for (const { name, partitions } of topics) {
        const results = yield* mapStepByStep(partitions, (partition) => {
          const { errorCode, errorMessage } = isApiFailure(outcome)
            ? outcome
            : answer(name, partition)
          return { partitionIndex: partition.partitionIndex, errorCode, errorMessage }
        })
        responses.push({ name, partitions: results })
        yield
      }
      return {
        throttleTimeMs: 0,
        ...(apiVersion >= 1 && { allowReplicationFactorChange }),
        ...outcome,
        responses,
      }
    },
  })
}
