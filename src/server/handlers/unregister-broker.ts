import { APIS } from '../../kafka/protocol/api-keys.ts'
import { UNREGISTER_BROKER_REQUEST } from '../../kafka/protocol/messages/unregister-broker-request.ts'
import {
  UNREGISTER_BROKER_RESPONSE,
  type UnregisterBrokerResponse,
} from '../../kafka/protocol/messages/unregister-broker-response.ts'
import { serveApi, type ApiHandler } from '../network/api-handler.ts'
import {
  apiError,
  type ApiError,
  attemptedInSteps,
  CLUSTER_REFUSED,
} from '../replicas/api-error.ts'
import type { Steps } from '../../base/concurrency/steps.ts'
import type { AdminServices } from '../services.ts'

/**
 * Removes the registration of another broker from the metadata log. This node cannot be
 * unregistered while it runs, whereas a Kafka broker would stop serving.
 *
 * Kafka: controller/ReplicationControlManager.java, unregisterBroker
 */
export function unregisterBrokerHandler({ metadata }: AdminServices): ApiHandler {
  return serveApi({
    api: APIS.UnregisterBroker,
    request: UNREGISTER_BROKER_REQUEST,
    response: UNREGISTER_BROKER_RESPONSE,
    writes: true,
    handle: ({ brokerId }, { rights }) =>
      rights.may('alter', 'cluster')
        ? respond(brokerId)
        : { throttleTimeMs: 0, ...CLUSTER_REFUSED },
  })

  function* respond(brokerId: number): Steps<UnregisterBrokerResponse> {
    return { throttleTimeMs: 0, ...(yield* unregister(brokerId)) }
  }

  function* unregister(brokerId: number): Steps<ApiError> {
    const { nodeId, otherBrokers } = metadata.image
    if (brokerId === nodeId) {
      return apiError('INVALID_REQUEST', `Broker ID ${brokerId} is this broker, which is running`)
    }
    const brokerEpoch = otherBrokers.get(brokerId)
    return brokerEpoch === undefined
      ? apiError('BROKER_ID_NOT_REGISTERED', `Broker ID ${brokerId} is not currently registered`)
      : yield* attemptedInSteps(
          metadata.change(() =>
            // Another request may have unregistered the broker meanwhile.
            metadata.image.otherBrokers.has(brokerId)
              ? [{ kind: 'unregister-broker', brokerId, brokerEpoch }]
              : [],
          ),
        )
  }
}
