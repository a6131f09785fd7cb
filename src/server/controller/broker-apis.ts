import { ERROR_CODES } from '../../base/error-codes.ts'
import { METADATA_TOPIC_ID } from '../../kafka/internal-topics/metadata/metadata-log.ts'
import { APIS } from '../../kafka/protocol/api-keys.ts'
import { ALLOCATE_PRODUCER_IDS_REQUEST } from '../../kafka/protocol/messages/allocate-producer-ids-request.ts'
import { ALLOCATE_PRODUCER_IDS_RESPONSE } from '../../kafka/protocol/messages/allocate-producer-ids-response.ts'
import { ALTER_PARTITION_REQUEST } from '../../kafka/protocol/messages/alter-partition-request.ts'
import { ALTER_PARTITION_RESPONSE } from '../../kafka/protocol/messages/alter-partition-response.ts'
import { ASSIGN_REPLICAS_TO_DIRS_REQUEST } from '../../kafka/protocol/messages/assign-replicas-to-dirs-request.ts'
import { ASSIGN_REPLICAS_TO_DIRS_RESPONSE } from '../../kafka/protocol/messages/assign-replicas-to-dirs-response.ts'
import { BROKER_HEARTBEAT_REQUEST } from '../../kafka/protocol/messages/broker-heartbeat-request.ts'
import { BROKER_HEARTBEAT_RESPONSE } from '../../kafka/protocol/messages/broker-heartbeat-response.ts'
import { BROKER_REGISTRATION_REQUEST } from '../../kafka/protocol/messages/broker-registration-request.ts'
import { BROKER_REGISTRATION_RESPONSE } from '../../kafka/protocol/messages/broker-registration-response.ts'
import { DESCRIBE_CLUSTER_REQUEST } from '../../kafka/protocol/messages/describe-cluster-request.ts'
import { DESCRIBE_CLUSTER_RESPONSE } from '../../kafka/protocol/messages/describe-cluster-response.ts'
import { FETCH_REQUEST } from '../../kafka/protocol/messages/fetch-request.ts'
import { FETCH_RESPONSE, type PartitionData } from '../../kafka/protocol/messages/fetch-response.ts'
import { type ApiHandler, serveApi } from '../network/api-handler.ts'
import { NO_ERROR } from '../replicas/api-error.ts'
import { PRODUCER_ID_BLOCK } from './cluster-control.ts'
import { CONTROLLER_ID } from './controller-log.ts'
import type { Controls } from './metadata-store.ts'

/** The `endpointType` with which DescribeCluster lists controllers. */
const CONTROLLER_ENDPOINTS = 2
const STALE_BROKER_EPOCH = ERROR_CODES.STALE_BROKER_EPOCH

/**
 * The APIs with which brokers talk to the controller on their own behalf.
 *
 * Kafka: core/server/ControllerApis.scala
 */
export function brokerApis(controls: Controls, fetchWaitMs?: number): ApiHandler[] {
  return [
    ...lifecycleApis(controls),
    ...replicaApis(controls),
    ...metadataLogApis(controls, fetchWaitMs),
  ]
}

function lifecycleApis({ cluster }: Controls): ApiHandler[] {
  return [
    serveApi({
      api: APIS.BrokerRegistration,
      request: BROKER_REGISTRATION_REQUEST,
      response: BROKER_REGISTRATION_RESPONSE,
      handle: (request) => {
        // `register` returns the broker's epoch as a bigint, or the name of the error with which it
        // refuses the broker.
        const epochOrError = cluster.register(request)
        return typeof epochOrError === 'bigint'
          ? { throttleTimeMs: 0, errorCode: ERROR_CODES.NONE, brokerEpoch: epochOrError }
          : { throttleTimeMs: 0, errorCode: ERROR_CODES[epochOrError] }
      },
    }),
    serveApi({
      api: APIS.BrokerHeartbeat,
      request: BROKER_HEARTBEAT_REQUEST,
      response: BROKER_HEARTBEAT_RESPONSE,
      handle: (request) => {
        const broker = cluster.registrationOf(request)
        return broker === undefined
          ? { throttleTimeMs: 0, errorCode: STALE_BROKER_EPOCH, shouldShutDown: false }
          : {
              throttleTimeMs: 0,
              errorCode: ERROR_CODES.NONE,
              ...cluster.heartbeat(broker, request),
            }
      },
    }),
    serveApi({
      api: APIS.AllocateProducerIds,
      request: ALLOCATE_PRODUCER_IDS_REQUEST,
      response: ALLOCATE_PRODUCER_IDS_RESPONSE,
      handle: (request) => {
        const broker = cluster.registrationOf(request)
        return {
          throttleTimeMs: 0,
          errorCode: broker === undefined ? STALE_BROKER_EPOCH : ERROR_CODES.NONE,
          producerIdStart: broker === undefined ? 0n : cluster.allocateProducerIds(broker),
          producerIdLen: broker === undefined ? 0 : PRODUCER_ID_BLOCK,
        }
      },
    }),
  ]
}

function replicaApis({ cluster, replication }: Controls): ApiHandler[] {
  const alterPartition = serveApi({
    api: APIS.AlterPartition,
    request: ALTER_PARTITION_REQUEST,
    response: ALTER_PARTITION_RESPONSE,
    handle: (request) => {
      if (!cluster.registrationOf(request))
        return { throttleTimeMs: 0, errorCode: STALE_BROKER_EPOCH, topics: [] }
      const topics = request.topics.map(({ topicId, partitions }) => ({
        topicId,
        partitions: partitions.map((each) => replication.alterIsr(request.brokerId, topicId, each)),
      }))
      return { throttleTimeMs: 0, errorCode: ERROR_CODES.NONE, topics }
    },
  })
  const assignDirectories = serveApi({
    api: APIS.AssignReplicasToDirs,
    request: ASSIGN_REPLICAS_TO_DIRS_REQUEST,
    response: ASSIGN_REPLICAS_TO_DIRS_RESPONSE,
    handle: (request) => {
      if (!cluster.registrationOf(request)) {
        return { throttleTimeMs: 0, errorCode: STALE_BROKER_EPOCH, directories: [] }
      }
      const directories = request.directories.map(({ id, topics }) => ({
        id,
        topics: topics.map(({ topicId, partitions }) => ({
          topicId,
          partitions: partitions.map(({ partitionIndex }) => {
            const partition = replication.findById(topicId, partitionIndex)
            const error = partition && replication.assignDirectory(partition, request.brokerId, id)
            return { partitionIndex, errorCode: ERROR_CODES[error ?? 'UNKNOWN_TOPIC_ID'] }
          }),
        })),
      }))
      return { throttleTimeMs: 0, errorCode: ERROR_CODES.NONE, directories }
    },
  })
  // Version 2 of AlterPartition lists the ISR without broker epochs, and kafkats' brokers never send it.
  return [{ ...alterPartition, versions: [3, 3] }, assignDirectories]
}

function metadataLogApis({ log }: Controls, fetchWaitMs?: number): ApiHandler[] {
  return [
    serveApi({
      api: APIS.DescribeCluster,
      request: DESCRIBE_CLUSTER_REQUEST,
      response: DESCRIBE_CLUSTER_RESPONSE,
      handle: (_, { advertised }) => ({
        throttleTimeMs: 0,
        ...NO_ERROR,
        endpointType: CONTROLLER_ENDPOINTS,
        clusterId: log.clusterId,
        controllerId: CONTROLLER_ID,
        brokers: [{ brokerId: CONTROLLER_ID, ...advertised, rack: null, isFenced: false }],
      }),
    }),
    serveApi({
      api: APIS.Fetch,
      request: FETCH_REQUEST,
      response: FETCH_RESPONSE,
      cost: { waitsForOthers: true },
      handle: async ({ topics, maxWaitMs }, { advertised }) => {
        const { fetchOffset = 0n } = topics[0]?.partitions[0] ?? {}
        // A broker that has all the metadata waits for the next write, as in a long poll.
        if (fetchOffset === log.endOffset) await log.nextWrite(fetchWaitMs ?? maxWaitMs)
        const partition: PartitionData = {
          partitionIndex: 0,
          errorCode: ERROR_CODES[fetchOffset > log.endOffset ? 'OFFSET_OUT_OF_RANGE' : 'NONE'],
          highWatermark: log.endOffset,
          currentLeader: { leaderId: CONTROLLER_ID, leaderEpoch: log.epoch },
          records: log.read(fetchOffset),
        }
        return {
          responses: [{ topicId: METADATA_TOPIC_ID, partitions: [partition] }],
          nodeEndpoints: [{ nodeId: CONTROLLER_ID, ...advertised }],
        }
      },
    }),
  ]
}
