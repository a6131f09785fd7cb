import { APIS } from '../../kafka/protocol/api-keys.ts'
import {
  UPDATE_FEATURES_REQUEST,
  type UpdateFeaturesRequest,
} from '../../kafka/protocol/messages/update-features-request.ts'
import {
  UPDATE_FEATURES_RESPONSE,
  type UpdateFeaturesResponse,
} from '../../kafka/protocol/messages/update-features-response.ts'
import { featureChanges } from '../metadata/feature-update.ts'
import { serveApi, type ApiHandler } from '../network/api-handler.ts'
import {
  apiError,
  type ApiError,
  attemptedInSteps,
  CLUSTER_REFUSED,
  isApiFailure,
} from '../replicas/api-error.ts'
import type { MetadataChange } from '../../kafka/internal-topics/metadata/image.ts'
import type { Steps } from '../../base/concurrency/steps.ts'
import type { AdminServices } from '../services.ts'

/** The result of a successful update. Kafka sends the message "NONE" with it. */
const DONE = apiError('NONE', 'NONE')
/** The last version with a result for each feature. */
const RESULTS_VERSION = 1

/** Kafka: controller/QuorumController.java, updateFeatures; controller/FeatureControlManager.java */
export function updateFeaturesHandler({ metadata, config }: AdminServices): ApiHandler {
  return serveApi({
    api: APIS.UpdateFeatures,
    request: UPDATE_FEATURES_REQUEST,
    response: UPDATE_FEATURES_RESPONSE,
    writes: true,
    handle: (request, { apiVersion, rights }) =>
      rights.may('alter', 'cluster')
        ? updateFeatures(request, apiVersion)
        : { throttleTimeMs: 0, ...CLUSTER_REFUSED, results: [] },
  })

  function* updateFeatures(
    { featureUpdates, validateOnly }: UpdateFeaturesRequest,
    apiVersion: number,
  ): Steps<UpdateFeaturesResponse> {
    const updates = featureUpdates.map(
      // The `allowDowngrade` of version 0 is not looked at, as in Kafka.
      ({ feature, maxVersionLevel: level, upgradeType }) => ({ feature, level, upgradeType }),
    )
    let refusal: ApiError | undefined
    const decide = (): readonly MetadataChange[] => {
      const minInsyncReplicas = config.topicDefaults['min.insync.replicas'] ?? '1'
      const changes = featureChanges(updates, metadata.image, minInsyncReplicas)
      // `featureChanges` returns the changes, or a string with the reason why an update is invalid.
      if (typeof changes !== 'string') return validateOnly ? [] : changes
      const message = `The update failed for all features since the following feature had an error: ${changes}`
      refusal = apiError('INVALID_UPDATE_VERSION', message)
      return []
    }
    const written = yield* attemptedInSteps(metadata.change(decide))
    const outcome = refusal ?? written
    const hasResults = apiVersion <= RESULTS_VERSION && !isApiFailure(outcome)
    return {
      throttleTimeMs: 0,
      ...outcome,
      results: hasResults ? updates.map(({ feature }) => ({ feature, ...DONE })) : [],
    }
  }
}
