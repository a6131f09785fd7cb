import { ERROR_CODES } from '../../base/error-codes.ts'
import { APIS } from '../../kafka/protocol/api-keys.ts'
import {
  ALTER_PARTITION_REASSIGNMENTS_REQUEST,
  type ReassignablePartition,
} from '../../kafka/protocol/messages/alter-partition-reassignments-request.ts'
import { ALTER_PARTITION_REASSIGNMENTS_RESPONSE } from '../../kafka/protocol/messages/alter-partition-reassignments-response.ts'
import { ELECT_LEADERS_REQUEST } from '../../kafka/protocol/messages/elect-leaders-request.ts'
import { ELECT_LEADERS_RESPONSE } from '../../kafka/protocol/messages/elect-leaders-response.ts'
import { LIST_PARTITION_REASSIGNMENTS_REQUEST } from '../../kafka/protocol/messages/list-partition-reassignments-request.ts'
import { LIST_PARTITION_REASSIGNMENTS_RESPONSE } from '../../kafka/protocol/messages/list-partition-reassignments-response.ts'
import { type ApiHandler, serveApi } from '../network/api-handler.ts'
import {
  apiError,
  type ApiError,
  CLUSTER_REFUSED,
  isApiFailure,
  NO_ERROR,
} from '../replicas/api-error.ts'
import type { Controls } from './metadata-store.ts'
import { isReassigning } from './partition-change.ts'

/** The kinds of election, indexed by the `electionType` of a request. */
const ELECTIONS = ['preferred', 'unclean'] as const

/**
 * The admin APIs that move leaders and replicas. A single node has handlers of its own for them,
 * because it has nothing to move.
 *
 * Kafka: controller/ReplicationControlManager.java
 */
export function partitionApis(controls: Controls): ApiHandler[] {
  return [electLeaders(controls), alterReassignments(controls), listReassignments(controls)]
}

function electLeaders({ log, replication }: Controls): ApiHandler {
  return serveApi({
    api: APIS.ElectLeaders,
    request: ELECT_LEADERS_REQUEST,
    response: ELECT_LEADERS_RESPONSE,
    handle: ({ electionType, topicPartitions }, { rights }) => {
      const election = ELECTIONS[electionType]
      // `refusal` is the error in case the request is refused, which `isRefused` decides. A missing
      // ACL takes precedence over an unknown election type.
      const refusal = !rights.may('alter', 'cluster')
        ? CLUSTER_REFUSED
        : apiError('INVALID_REQUEST', `Unknown election type ${electionType}`)
      const isRefused = election === undefined || refusal === CLUSTER_REFUSED
      const elect = (topic: string, index: number): ApiError => {
        if (isRefused) return refusal
        const partition = replication.find(topic, index)
        return partition ? replication.elect(partition, election) : unknownPartition(topic, index)
      }
      const wanted =
        topicPartitions ??
        Array.from(isRefused ? [] : log.state.topics.values(), ({ name, partitions }) => {
          return { topic: name, partitions: [...partitions.keys()] }
        })
      const replicaElectionResults = wanted.map(({ topic, partitions }) => ({
        topic,
        partitionResult: partitions
          .map((partitionId) => ({ partitionId, ...elect(topic, partitionId) }))
          // The response to a request for all partitions omits those that had the right leader
          // already.
          .filter(
            ({ errorCode }) => topicPartitions ?? errorCode !== ERROR_CODES.ELECTION_NOT_NEEDED,
          ),
      }))
      const { errorCode } = isRefused ? refusal : NO_ERROR
      return { throttleTimeMs: 0, errorCode, replicaElectionResults }
    },
  })
}

function alterReassignments({ replication }: Controls): ApiHandler {
  return serveApi({
    api: APIS.AlterPartitionReassignments,
    request: ALTER_PARTITION_REASSIGNMENTS_REQUEST,
    response: ALTER_PARTITION_REASSIGNMENTS_RESPONSE,
    handle: ({ topics, allowReplicationFactorChange }, { apiVersion, rights }) => {
      const outcome = rights.may('alter', 'cluster') ? NO_ERROR : CLUSTER_REFUSED
      const alter = (
        topic: string,
        { partitionIndex, replicas }: ReassignablePartition,
      ): ApiError => {
        if (isApiFailure(outcome)) return outcome
        const partition = replication.find(topic, partitionIndex)
        if (partition === undefined) return unknownPartition(topic, partitionIndex)
        return replicas === null
          ? replication.cancelReassignment(partition)
          : replication.reassign(partition, replicas, allowReplicationFactorChange)
      }
      return {
        throttleTimeMs: 0,
        ...outcome,
        ...(apiVersion >= 1 && { allowReplicationFactorChange }),
        responses: topics.map(({ name, partitions }) => ({
          name,
          partitions: partitions.map((each) => {
            return { partitionIndex: each.partitionIndex, ...alter(name, each) }
          }),
        })),
      }
    },
  })
}

function listReassignments({ log }: Controls): ApiHandler {
  return serveApi({
    api: APIS.ListPartitionReassignments,
    request: LIST_PARTITION_REASSIGNMENTS_REQUEST,
    response: LIST_PARTITION_REASSIGNMENTS_RESPONSE,
    handle: ({ topics: wanted }, { rights }) => {
      if (!rights.may('describe', 'cluster')) {
        return { throttleTimeMs: 0, ...CLUSTER_REFUSED, topics: [] }
      }
      const isWanted = (topic: string, index: number): boolean =>
        wanted?.some((each) => each.name === topic && each.partitionIndexes.includes(index)) ?? true
      const topics = Array.from(log.state.topics.values(), ({ name, partitions }) => ({
        name,
        partitions: [...partitions]
          .filter(([index, state]) => isReassigning(state) && isWanted(name, index))
          .map(([partitionIndex, state]) => ({ partitionIndex, ...state })),
      })).filter(({ partitions }) => partitions.length > 0)
      return { throttleTimeMs: 0, ...NO_ERROR, topics }
    },
  })
}

function unknownPartition(topic: string, index: number): ApiError {
  return apiError('UNKNOWN_TOPIC_OR_PARTITION', `No such partition as ${topic}-${index}`)
}
