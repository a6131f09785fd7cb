/**
 * The work that the handlers of AlterConfigs and IncrementalAlterConfigs share. A resource is a
 * topic, broker, group or client-metrics subscription whose configs are altered.
 */
import {
  apiError,
  type ApiError,
  CLUSTER_REFUSED,
  DEFAULT_MESSAGES,
  isApiFailure,
  TOPIC_REFUSED,
} from '../replicas/api-error.ts'
import type { Rights } from '../security/authorizer.ts'
import type { AdminServices } from '../services.ts'
import type {
  AlterableResource,
  Alteration,
  ResourceConfigChanges,
} from '../topics/config-manager.ts'
import { RESOURCE_TYPES } from '../../kafka/internal-topics/metadata/metadata-state.ts'
import { eachInSteps, type Steps } from '../../base/concurrency/steps.ts'

/**
 * The maximum number of resources that are altered in one change of the metadata. They are combined
 * because each change copies the configs of all resources.
 */
const ALTERED_AT_ONCE = 100
/**
 * The total length of config names and values after which no further resource is added to a change.
 */
const CHARS_AT_ONCE = 32_768
/**
 * The limit for the total length of the config names of one resource, which are checked without a
 * pause. No valid request reaches it.
 */
const MAX_NAME_CHARS = 1024 * 1024

export interface RequestedResource<Config> {
  readonly resourceType: number
  readonly resourceName: string
  readonly configs: readonly Config[]
}

interface ResourceResponse extends ApiError {
  readonly resourceType: number
  readonly resourceName: string
}

export interface AlteredResources {
  readonly throttleTimeMs: number
  readonly responses: readonly ResourceResponse[]
}

/**
 * Alters the configs of a request's resources. Each resource is decided on its own, and is altered
 * as a whole or not at all.
 *
 * Kafka: core/server/ConfigAdminManager.scala, preprocess
 * @param changesOf returns the changes that the request asks for in one resource
 * @param needsValue whether a null value is invalid for a config of the request
 */
export function* alterResources<
  Config extends { readonly name: string; readonly value: string | null },
>(
  services: AdminServices,
  {
    resources,
    validateOnly,
  }: { readonly resources: readonly RequestedResource<Config>[]; readonly validateOnly: boolean },
  rights: Rights,
  changesOf: (
    target: AlterableResource,
    resource: RequestedResource<Config>,
  ) => ResourceConfigChanges | ApiError,
  needsValue: (config: Config) => boolean = () => true,
): Steps<AlteredResources> {
  const findTarget = yield* targetsOf(resources, services.metadata.image.nodeId, needsValue)
  const responses: ResourceResponse[] = []
  while (responses.length < resources.length) {
    // The next chunk is chosen and decided inside the change, so it sees the current configs. A
    // decision with `changes` gets the outcome of the write, and any other is already the answer.
    let chunk: { resource: RequestedResource<Config>; decision: Alteration | ApiError }[] = []
    const written = yield* services.configs.alter(() => {
      chunk = nextChunkOf(services, resources, responses.length).map((resource) => {
        return { resource, decision: decide(resource, findTarget(resource)) }
      })
      return chunk.flatMap(({ decision }) => ('changes' in decision ? [decision] : []))
    })
    for (const { resource, decision } of chunk) {
      const { resourceType, resourceName } = resource
      const answer = 'changes' in decision ? written : decision
      responses.push({ ...answer, resourceType, resourceName })
    }
    yield
  }
  return { throttleTimeMs: 0, responses }

  function decide(
    resource: RequestedResource<Config>,
    target: AlterableResource | ApiError,
  ): Alteration | ApiError {
    if ('errorCode' in target) return target
    const refusal = authorizationFault(rights, target)
    if (refusal !== undefined) return refusal
    const changes = changesOf(target, resource)
    if ('errorCode' in changes) return changes
    const checked = services.configs.check(target, changes)
    if (isApiFailure(checked) || validateOnly) return checked
    // As in Kafka, a record for an unchanged value is written only for a broker.
    const own = services.configs.own(target)
    const written = new Map(
      [...changes].filter(([name, value]) => target.type === 'broker' || own.get(name) !== value),
    )
    return written.size === 0 ? checked : { resource: target, changes: written }
  }
}

/** Kafka: core/server/ControllerApis.scala, authorizeAlterResource */
function authorizationFault(
  rights: Rights,
  { type, name }: AlterableResource,
): ApiError | undefined {
  if (type === 'topic') return rights.may('alterConfigs', type, name) ? undefined : TOPIC_REFUSED
  if (type !== 'group') return rights.may('alterConfigs', 'cluster') ? undefined : CLUSTER_REFUSED
  if (rights.may('alterConfigs', type, name)) return undefined
  return apiError('GROUP_AUTHORIZATION_FAILED', DEFAULT_MESSAGES.GROUP_AUTHORIZATION_FAILED)
}

export function resourceKeyOf({
  resourceType,
  resourceName,
}: Omit<RequestedResource<never>, 'configs'>): string {
  return `${resourceType} ${resourceName}`
}

/**
 * Returns a function that validates the form of one of the request's resources, and returns the
 * topic, broker or other target that it names, or the error.
 */
export function* targetsOf<Config extends { readonly name: string; readonly value: string | null }>(
  resources: readonly RequestedResource<Config>[],
  nodeId: number,
  needsValue: (config: Config) => boolean,
): Steps<(resource: RequestedResource<Config>) => AlterableResource | ApiError> {
  const counts = new Map<string, number>()
  yield* eachInSteps(resources, (resource) => {
    const key = resourceKeyOf(resource)
    counts.set(key, (counts.get(key) ?? 0) + 1)
  })
  return (resource) => {
    if ((counts.get(resourceKeyOf(resource)) ?? 0) > 1) {
      return apiError('INVALID_REQUEST', 'Each resource must appear at most once.')
    }
    const { configs } = resource
    if (configs.reduce((sum, { name }) => sum + name.length, 0) > MAX_NAME_CHARS) {
      const message = `the names of the settings have more than ${MAX_NAME_CHARS} characters together`
      return apiError('POLICY_VIOLATION', message)
    }
    if (new Set(configs.map(({ name }) => name)).size < configs.length) {
      return apiError('INVALID_REQUEST', 'Error due to duplicate config keys')
    }
    const missing = configs.filter((config) => config.value === null && needsValue(config))
    if (missing.length > 0) {
      const names = missing.map(({ name }) => name).join(', ')
      return apiError('INVALID_REQUEST', `Null value not supported for : ${names}`)
    }
    return targetOf(resource, nodeId)
  }
}

/**
 * Returns the next resources, starting at the index `from`, that are altered in one change. A
 * broker resource ends the chunk, because its new configs may affect the checks of later resources.
 */
function nextChunkOf<
  Each extends RequestedResource<{ readonly name: string; readonly value: string | null }>,
>(
  { configs: stored, metadata }: AdminServices,
  resources: readonly Each[],
  from: number,
): readonly Each[] {
  const chunk = resources.slice(from, from + ALTERED_AT_ONCE)
  let chars = 0
  const last = chunk.findIndex((resource) => {
    const target = targetOf(resource, metadata.image.nodeId)
    // The resource's existing configs count too, because they are validated again.
    for (const value of 'type' in target ? stored.own(target).values() : []) chars += value.length
    for (const { name, value } of resource.configs) chars += name.length + (value?.length ?? 0)
    return resource.resourceType === RESOURCE_TYPES.broker || chars > CHARS_AT_ONCE
  })
  return last < 0 ? chunk : chunk.slice(0, last + 1)
}

function targetOf(
  { resourceType, resourceName: name, configs }: RequestedResource<{ readonly name: string }>,
  nodeId: number,
): AlterableResource | ApiError {
  if (resourceType === RESOURCE_TYPES.topic) return { type: 'topic', name }
  if (resourceType === RESOURCE_TYPES.group) return { type: 'group', name }
  if (resourceType === RESOURCE_TYPES['client-metrics']) return { type: 'client-metrics', name }
  if (resourceType !== RESOURCE_TYPES.broker && resourceType !== RESOURCE_TYPES.brokerLogger) {
    return apiError('INVALID_REQUEST', `Unknown resource type ${resourceType}`)
  }
  if (name !== '' && !/^[+-]?\d+$/.test(name)) {
    return apiError('INVALID_REQUEST', `Node id must be an integer, but it is: ${name}`)
  }
  if (name !== '' && Number(name) !== nodeId) {
    return apiError(
      'INVALID_REQUEST',
      `Unexpected broker id, expected ${nodeId}, but received ${name}`,
    )
  }
  if (resourceType === RESOURCE_TYPES.brokerLogger) {
    const [first] = configs
    return apiError('INVALID_CONFIG', `Logger ${first?.name ?? ''} does not exist!`)
  }
  return { type: 'broker', name: name === '' ? '' : String(nodeId) }
}
