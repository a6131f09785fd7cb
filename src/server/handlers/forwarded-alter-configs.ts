import type { MetadataImage } from '../../kafka/internal-topics/metadata/image.ts'
import { metadataLevel } from '../../kafka/internal-topics/metadata/releases.ts'
import { type Api, APIS } from '../../kafka/protocol/api-keys.ts'
import {
  FRAME_SIZE_BYTES,
  readResponseInSteps,
  writeRequestInSteps,
} from '../../kafka/protocol/frame.ts'
import type { Message } from '../../kafka/protocol/message.ts'
import { ALTER_CONFIGS_REQUEST } from '../../kafka/protocol/messages/alter-configs-request.ts'
import { ALTER_CONFIGS_RESPONSE } from '../../kafka/protocol/messages/alter-configs-response.ts'
import { INCREMENTAL_ALTER_CONFIGS_REQUEST } from '../../kafka/protocol/messages/incremental-alter-configs-request.ts'
import { INCREMENTAL_ALTER_CONFIGS_RESPONSE } from '../../kafka/protocol/messages/incremental-alter-configs-response.ts'
import { eachInSteps, mapInSteps, type Steps } from '../../base/concurrency/steps.ts'
import { brokerSettingsAt } from '../../kafka/internal-topics/configs/kafka-broker-settings.ts'
import { type ApiHandler, serveApi } from '../network/api-handler.ts'
import { CLOSE_CONNECTION } from '../network/reply.ts'
import type { RequestContext } from '../network/request-context.ts'
import type { ListenerSpec } from '../pending-listener.ts'
import { apiError, type ApiError } from '../replicas/api-error.ts'
import { unenforcedRefusal } from '../security/unenforced-configs.ts'
import { kafkaBrokerFault } from '../topics/config-checks.ts'
import {
  type AlteredResources,
  resourceKeyOf,
  type RequestedResource,
  targetsOf,
} from './alter-resources.ts'
import { CONFIG_OPERATIONS } from './incremental-alter-configs.ts'

interface Config {
  readonly name: string
  readonly value: string | null
  /**
   * The operation of IncrementalAlterConfigs. It is undefined for AlterConfigs, which always sets
   * the value.
   */
  readonly configOperation?: number
}

type Resources = readonly RequestedResource<Config>[]
type Refusals = ReadonlyMap<RequestedResource<Config>, ApiError>

/**
 * Sends a request to the controllers, and resolves to their response, or to undefined if the
 * client's connection must be closed. Neither frame includes its size prefix.
 */
export type Forward = (context: RequestContext, frame: Buffer) => Promise<Buffer | undefined>

const EMPTY_RESPONSE: AlteredResources = { throttleTimeMs: 0, responses: [] }

/**
 * Makes the handlers of AlterConfigs and IncrementalAlterConfigs for a broker in a Kafka cluster,
 * which forwards these requests to the controllers. Controllers do not validate broker configs, so
 * the broker does that first, and forwards only the resources that it has not refused.
 *
 * Kafka: core/server/ConfigAdminManager.scala, preprocess; KafkaApis.scala
 */
export function forwardedAlterationHandlers(
  image: () => MetadataImage,
  listeners: readonly ListenerSpec[],
  forward: Forward,
): ApiHandler[] {
  return [
    handlerOf(APIS.AlterConfigs, ALTER_CONFIGS_REQUEST, ALTER_CONFIGS_RESPONSE),
    handlerOf(
      APIS.IncrementalAlterConfigs,
      INCREMENTAL_ALTER_CONFIGS_REQUEST,
      INCREMENTAL_ALTER_CONFIGS_RESPONSE,
    ),
  ]

  function handlerOf<Request extends { readonly resources: Resources }>(
    api: Api,
    request: Message<Request>,
    response: Message<AlteredResources>,
  ): ApiHandler {
    const ask = async (
      body: Request,
      context: RequestContext,
    ): Promise<AlteredResources | undefined> => {
      if (body.resources.length === 0) return EMPTY_RESPONSE
      const { apiVersion, clientId, schedule } = context
      const header = { apiVersion, clientId, correlationId: 0 }
      const frame = await schedule.run(writeRequestInSteps(request, header, body))
      const answer = await forward(context, frame.subarray(FRAME_SIZE_BYTES))
      return answer && schedule.run(readResponseInSteps(response, answer, apiVersion))
    }
    return serveApi({
      api,
      request,
      response,
      cost: {
        // A reassignment sets the throttles of all its topics in one request, so the higher limit
        // on elements applies.
        namesPartitions: true,
      },
      handle: async (body, context) => {
        const refusals = await context.schedule.run(refusalsOf(body.resources, image(), listeners))
        const resources = body.resources.filter((resource) => !refusals.has(resource))
        const answer = await ask({ ...body, resources }, context)
        if (answer === undefined) return CLOSE_CONNECTION
        return context.schedule.run(mergeResults(body.resources, refusals, answer))
      },
    })
  }
}

function* refusalsOf(
  resources: Resources,
  { nodeId, features }: MetadataImage,
  listeners: readonly ListenerSpec[],
): Steps<Refusals> {
  const needsValue = ({ configOperation }: Config): boolean =>
    configOperation !== CONFIG_OPERATIONS.delete
  const find = yield* targetsOf(resources, nodeId, needsValue)
  const refusals = new Map<RequestedResource<Config>, ApiError>()
  for (const resource of resources) {
    const target = find(resource)
    yield
    if ('errorCode' in target) refusals.set(resource, target)
    else if (target.type === 'broker') {
      const refusal = yield* checkChanges(
        target.name,
        resource.configs,
        metadataLevel(features),
        listeners,
      )
      if (refusal !== undefined) refusals.set(resource, refusal)
    }
  }
  return refusals
}

/**
 * Validates the changes to a broker's configs, and returns the error if there is one. Existing
 * values are not checked, so that bad ones can be repaired one by one.
 * @param node the broker id, or the empty string for the defaults of all brokers
 * @param level the feature level of `metadata.version`
 */
function* checkChanges(
  node: string,
  configs: readonly Config[],
  level: number,
  listeners: readonly ListenerSpec[],
): Steps<ApiError | undefined> {
  const added = new Map<string, string>()
  for (const { name, value, configOperation = CONFIG_OPERATIONS.set } of configs) {
    yield
    switch (configOperation) {
      case CONFIG_OPERATIONS.set:
        added.set(name, value ?? '')
        break
      case CONFIG_OPERATIONS.delete:
        break
      case CONFIG_OPERATIONS.append:
      case CONFIG_OPERATIONS.subtract: {
        const isAppend = configOperation === CONFIG_OPERATIONS.append
        if (brokerSettingsAt(level).get(name)?.type !== 'LIST') {
          const operation = isAppend ? 'append' : 'subtract'
          return apiError(
            'INVALID_CONFIG',
            `Config value ${operation} is not allowed for config key: ${name}`,
          )
        }
        // Only the appended items are validated. A subtraction adds none, so only its name is
        // checked.
        added.set(name, isAppend ? (value ?? '') : '')
        break
      }
      default:
        return apiError('INVALID_REQUEST', `Unknown operations type ${configOperation}`)
    }
  }
  const fault = yield* kafkaBrokerFault(node, added, level)
  return fault === undefined
    ? unenforcedRefusal(listeners, added)
    : apiError('INVALID_REQUEST', fault)
}

/**
 * Merges the local refusals and the controllers' results into the order of the request. The
 * controllers answer in an order of their own.
 */
function* mergeResults(
  resources: Resources,
  refusals: Refusals,
  answer: AlteredResources,
): Steps<AlteredResources> {
  const decided = new Map<string, ApiError>()
  yield* eachInSteps(answer.responses, (response) => decided.set(resourceKeyOf(response), response))
  const responses = yield* mapInSteps(resources, (resource) => {
    const { resourceType, resourceName } = resource
    const { errorCode, errorMessage } =
      refusals.get(resource) ??
      decided.get(resourceKeyOf(resource)) ??
      apiError('UNKNOWN_SERVER_ERROR')
    return { errorCode, errorMessage, resourceType, resourceName }
  })
  return { ...answer, responses }
}
