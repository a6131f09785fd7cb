import { APIS } from '../../kafka/protocol/api-keys.ts'
import { ERROR_CODES, type ErrorName } from '../../base/error-codes.ts'
import { DESCRIBE_CLUSTER_REQUEST } from '../../kafka/protocol/messages/describe-cluster-request.ts'
import {
  DESCRIBE_CLUSTER_RESPONSE,
  type DescribeClusterResponse,
} from '../../kafka/protocol/messages/describe-cluster-response.ts'
import { serveApi, type ApiHandler } from '../network/api-handler.ts'
import { FEW_ELEMENTS } from '../scheduling/request-cost.ts'
import { clusterOperations } from '../security/authorizer.ts'
import type { BrokerServices } from '../services.ts'

/** The two values of a request's endpoint type. */
const BROKER_ENDPOINT = 1
const CONTROLLER_ENDPOINT = 2
const ENDPOINT_TYPE_VERSION = 1

/** Kafka: core/server/KafkaApis.scala, handleDescribeCluster; AuthHelper.scala, computeDescribeClusterResponse */
export function describeClusterHandler({ metadata, nodes }: BrokerServices): ApiHandler {
  return serveApi({
    api: APIS.DescribeCluster,
    request: DESCRIBE_CLUSTER_REQUEST,
    response: DESCRIBE_CLUSTER_RESPONSE,
    cost: { maxElements: FEW_ELEMENTS },
    handle: (request, { apiVersion, advertised, rights }) => {
      const endpointType =
        apiVersion < ENDPOINT_TYPE_VERSION ? BROKER_ENDPOINT : request.endpointType
      if (endpointType === CONTROLLER_ENDPOINT) {
        return refused(
          'MISMATCHED_ENDPOINT_TYPE',
          'The request was sent to an endpoint of type BROKER, but we wanted an endpoint of type CONTROLLER',
        )
      }
      if (endpointType !== BROKER_ENDPOINT) {
        return refused('UNSUPPORTED_ENDPOINT_TYPE', `Unsupported endpoint type ${endpointType}`)
      }
      const { clusterId, nodeId } = metadata.image
      const brokers = nodes
        .all(advertised)
        .filter(({ isFenced }) => !isFenced || request.includeFencedBrokers)
      return {
        throttleTimeMs: 0,
        errorCode: ERROR_CODES.NONE,
        clusterId,
        controllerId: nodeId,
        brokers: brokers.map((broker) => ({ ...broker, brokerId: broker.nodeId })),
        ...(request.includeClusterAuthorizedOperations && {
          clusterAuthorizedOperations: clusterOperations(rights),
        }),
      }
    },
  })
}

function refused(error: ErrorName, errorMessage: string): DescribeClusterResponse {
  return {
    throttleTimeMs: 0,
    errorCode: ERROR_CODES[error],
    errorMessage,
    clusterId: '',
    brokers: [],
  }
}
