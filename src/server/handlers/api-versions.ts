import { APIS } from '../../kafka/protocol/api-keys.ts'
import { ERROR_CODES } from '../../base/error-codes.ts'
import {
  API_VERSIONS_REQUEST,
  type ApiVersionsRequest,
} from '../../kafka/protocol/messages/api-versions-request.ts'
import {
  API_VERSIONS_RESPONSE,
  type ApiVersionsResponse,
} from '../../kafka/protocol/messages/api-versions-response.ts'
import { serveApi, type ApiHandler } from '../network/api-handler.ts'
import { FEW_ELEMENTS } from '../scheduling/request-cost.ts'
import type { MetadataImage, MetadataStore } from '../../kafka/internal-topics/metadata/image.ts'
import { SUPPORTED_FEATURES } from '../../kafka/internal-topics/metadata/releases.ts'

const SOFTWARE_NAME = /^[a-zA-Z0-9](?:[a-zA-Z0-9\-.]*[a-zA-Z0-9])?$/
/** First version of the request that names the client's software, and of the response that lists features. */
const FEATURES_VERSION = 3
/** First version whose readers accept a supported feature that begins at level 0. */
const LEVEL_ZERO_VERSION = 4
/** First version in which a client names the node that it expects. */
const NODE_VERSION = 5

/**
 * Lists the served versions of each api, the supported features, and those that the metadata log has finalized.
 *
 * Kafka: core/server/ApiVersionManager.scala, common/requests/ApiVersionsResponse.java
 */
export function apiVersionsHandler(
  served: () => Iterable<ApiHandler>,
  metadata: () => Pick<MetadataStore, 'image' | 'lastOffset'>,
): ApiHandler {
  return serveApi({
    api: APIS.ApiVersions,
    request: API_VERSIONS_REQUEST,
    response: API_VERSIONS_RESPONSE,
    cost: { maxElements: FEW_ELEMENTS },
    handle: (request, { apiVersion }): ApiVersionsResponse => {
      if (apiVersion >= FEATURES_VERSION) {
        const { clientSoftwareName, clientSoftwareVersion } = request
        if (!SOFTWARE_NAME.test(clientSoftwareName) || !SOFTWARE_NAME.test(clientSoftwareVersion)) {
          return { errorCode: ERROR_CODES.INVALID_REQUEST, apiKeys: [] }
        }
      }
      if (apiVersion >= NODE_VERSION && expectsOtherNode(request, metadata().image)) {
        return { errorCode: ERROR_CODES.REBOOTSTRAP_REQUIRED, apiKeys: [] }
      }
      const apiKeys = Array.from(served(), ({ api, versions }) => ({
        apiKey: api.key,
        minVersion: versions[0],
        maxVersion: versions[1],
      })).sort((a, b) => a.apiKey - b.apiKey)
      return {
        errorCode: ERROR_CODES.NONE,
        apiKeys,
        throttleTimeMs: 0,
        ...(apiVersion >= FEATURES_VERSION && featuresOf(metadata(), apiVersion)),
      }
    },
  })
}

/** Whether the client expects another node or cluster, such as one that had this address before. */
function expectsOtherNode(
  request: ApiVersionsRequest,
  { clusterId, nodeId }: MetadataImage,
): boolean {
  if (request.clusterId === null) return false
  return request.clusterId !== clusterId || request.nodeId !== nodeId
}

function featuresOf(
  { image: { features }, lastOffset = 0n }: Pick<MetadataStore, 'image' | 'lastOffset'>,
  apiVersion: number,
): Partial<ApiVersionsResponse> {
  const supported = SUPPORTED_FEATURES.filter(
    ({ min }) => min > 0 || apiVersion >= LEVEL_ZERO_VERSION,
  )
  return {
    supportedFeatures: supported.map(({ name, min, max }) => ({
      name,
      minVersion: min,
      maxVersion: max,
    })),
    ...(features.size > 0 && {
      // Clients keep the features of the greatest epoch that they have seen.
      finalizedFeaturesEpoch: lastOffset,
      finalizedFeatures: Array.from(features, ([name, level]) => ({
        name,
        maxVersionLevel: level,
        minVersionLevel: level,
      })),
    }),
  }
}
