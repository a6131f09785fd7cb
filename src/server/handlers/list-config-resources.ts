import { APIS } from '../../kafka/protocol/api-keys.ts'
import { ERROR_CODES } from '../../base/error-codes.ts'
import {
  LIST_CONFIG_RESOURCES_REQUEST,
  type ListConfigResourcesRequest,
} from '../../kafka/protocol/messages/list-config-resources-request.ts'
import {
  LIST_CONFIG_RESOURCES_RESPONSE,
  type ConfigResource,
  type ListConfigResourcesResponse,
} from '../../kafka/protocol/messages/list-config-resources-response.ts'
import { serveApi, type ApiHandler } from '../network/api-handler.ts'
import type { RequestContext } from '../network/request-context.ts'
import { eachInSteps, type Steps } from '../../base/concurrency/steps.ts'
import type { BrokerServices } from '../services.ts'
import { RESOURCE_TYPES } from '../../kafka/internal-topics/metadata/metadata-state.ts'

/** Before this version a request asks only for client metrics subscriptions. */
const TYPES_VERSION = 1

/** Kafka: core/server/KafkaApis.scala, handleListConfigResources */
export function listConfigResourcesHandler({ metadata }: BrokerServices): ApiHandler {
  const supported: readonly number[] = Object.values(RESOURCE_TYPES)
  return serveApi({
    api: APIS.ListConfigResources,
    request: LIST_CONFIG_RESOURCES_REQUEST,
    response: LIST_CONFIG_RESOURCES_RESPONSE,
    cost: { listsAll: () => true },
    handle: answer,
  })

  function* answer(
    { resourceTypes }: ListConfigResourcesRequest,
    { apiVersion, rights }: RequestContext,
  ): Steps<ListConfigResourcesResponse> {
    if (!rights.may('describeConfigs', 'cluster')) {
      const errorCode = ERROR_CODES.CLUSTER_AUTHORIZATION_FAILED
      return { throttleTimeMs: 0, errorCode, configResources: [] }
    }
    const types = apiVersion < TYPES_VERSION ? [RESOURCE_TYPES['client-metrics']] : resourceTypes
    if (types.some((type) => !supported.includes(type))) {
      return {
        throttleTimeMs: 0,
        errorCode: ERROR_CODES.UNSUPPORTED_VERSION,
        configResources: [],
      }
    }
    const { nodeId, topics, groupConfigs, clientMetricsConfigs } = metadata.image
    const configResources: ConfigResource[] = []
    const namesByType = new Map<number, Iterable<string>>([
      [RESOURCE_TYPES.group, groupConfigs.keys()],
      [RESOURCE_TYPES['client-metrics'], clientMetricsConfigs.keys()],
      [RESOURCE_TYPES.brokerLogger, [String(nodeId)]],
      [RESOURCE_TYPES.broker, [String(nodeId)]],
      [RESOURCE_TYPES.topic, topics.keys()],
    ])
    for (const [resourceType, names] of namesByType) {
      if (types.length > 0 && !types.includes(resourceType)) continue
      yield* eachInSteps(names, (resourceName) =>
        configResources.push({ resourceName, resourceType }),
      )
    }
    return { throttleTimeMs: 0, errorCode: ERROR_CODES.NONE, configResources }
  }
}
