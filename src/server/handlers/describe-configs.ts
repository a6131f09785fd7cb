import { APIS } from '../../kafka/protocol/api-keys.ts'
import {
  DESCRIBE_CONFIGS_REQUEST,
  type DescribeConfigsResource,
} from '../../kafka/protocol/messages/describe-configs-request.ts'
import {
  DESCRIBE_CONFIGS_RESPONSE,
  type DescribeConfigsResourceResult,
  type DescribeConfigsResult,
} from '../../kafka/protocol/messages/describe-configs-response.ts'
import {
  apiError,
  DEFAULT_MESSAGES,
  isApiFailure,
  NO_ERROR,
  type ApiError,
} from '../replicas/api-error.ts'
import { type ApiHandler, serveApi } from '../network/api-handler.ts'
import { FEW_ELEMENTS } from '../scheduling/request-cost.ts'
import type { BrokerServices } from '../services.ts'
import {
  type StartupConfigs,
  CONFIG_SOURCES,
  type ConfigDescription,
} from '../topics/config-description.ts'
import { RESOURCE_TYPES } from '../../kafka/internal-topics/metadata/metadata-state.ts'
import type { Endpoint } from '../network/listener.ts'
import { filterInSteps, mapInSteps, type Steps } from '../../base/concurrency/steps.ts'
import type { Rights } from '../security/authorizer.ts'
import { topicNameFault } from '../topics/names.ts'

/** The first version of the response with the types and documentation of configs. */
const TYPE_VERSION = 3
/** The valid resource types. */
const KNOWN_TYPES: ReadonlySet<number> = new Set(Object.values(RESOURCE_TYPES))
/**
 * The sources of values that are set on the described resource itself, and so differ between
 * resources.
 */
const OWN_SOURCES: ReadonlySet<number> = new Set([
  CONFIG_SOURCES.topic,
  CONFIG_SOURCES.group,
  CONFIG_SOURCES.clientMetrics,
])
/** The total length of topic config values above which a request counts as expensive. */
const LONG_SETTINGS_CHARS = 4096
const INTEGER = /^[+-]?\d+$/

/** Kafka: core/server/ConfigHelper.scala, handleDescribeConfigsRequest */
export function describeConfigsHandler(services: BrokerServices): ApiHandler {
  return serveApi({
    api: APIS.DescribeConfigs,
    request: DESCRIBE_CONFIGS_REQUEST,
    response: DESCRIBE_CONFIGS_RESPONSE,
    cost: {
      namesPartitions: true,
      takesLong: ({ resources }) => hasLongSettings(services, resources),
    },
    *handle(request, { apiVersion, advertised, rights }) {
      const startupConfigs = startupConfigsOf(services, advertised)
      // One resource of an unknown type makes the whole request invalid.
      const fault = request.resources.some(({ resourceType }) => !KNOWN_TYPES.has(resourceType))
        ? apiError('INVALID_REQUEST', DEFAULT_MESSAGES.INVALID_REQUEST)
        : undefined
      // Thousands of topics or groups have the same entries except for their own values. The
      // entries take 10 KB for each resource, so they are shared, and `withValues` substitutes the
      // values that differ.
      const shared = new Map<string, DescribeConfigsResourceResult>()
      const sharedEntry = (
        type: number,
        setting: ConfigDescription,
      ): DescribeConfigsResourceResult => {
        if (type === RESOURCE_TYPES.broker) return entryOf(setting, request, apiVersion)
        const key = `${type} ${setting.source} ${setting.name}`
        const entry = shared.get(key) ?? entryOf(setting, request, apiVersion)
        shared.set(key, entry)
        return entry
      }
      function* describeResource(resource: DescribeConfigsResource): Steps<DescribeConfigsResult> {
        const { resourceType, resourceName, configurationKeys } = resource
        const found =
          fault ??
          refusalOf(resource, rights) ??
          (yield* describe(services, resource, startupConfigs))
        const isError = 'errorCode' in found
        const keys = new Set(configurationKeys)
        const entries = isError
          ? []
          : yield* filterInSteps(found, ({ name }) => keys.size === 0 || keys.has(name))
        const result = {
          // Without an error Kafka sends an empty message, not null.
          ...(isError ? found : { ...NO_ERROR, errorMessage: '' }),
          resourceType,
          resourceName,
          configs: yield* mapInSteps(entries, (entry) => sharedEntry(resourceType, entry)),
        }
        return withValues(
          result,
          entries.map(({ source, value }, i) =>
            OWN_SOURCES.has(source) && value !== result.configs[i]?.value ? value : undefined,
          ),
        )
      }
      // A resource that is named more than once is answered once.
      const results = new Map<string, DescribeConfigsResult>()
      for (const resource of request.resources) {
        const key = keyOf(resource)
        if (!results.has(key)) results.set(key, yield* describeResource(resource))
        yield
      }
      return { throttleTimeMs: 0, results: [...results.values()] }
    },
  })
}

/**
 * Returns the key by which repeated resources are recognized. The names `1`, `01` and `+1` are the
 * same broker.
 */
function keyOf({ resourceType, resourceName: name }: DescribeConfigsResource): string {
  const isNode = resourceType === RESOURCE_TYPES.broker && INTEGER.test(name)
  return `${resourceType} ${isNode ? Number(name) : name}`
}

/**
 * Returns a result whose shared entries get the resource's own values. The changed entries are
 * created only while the result is encoded.
 * @param values the value for each entry, or undefined for an entry that stays as it is
 */
function withValues(
  result: DescribeConfigsResult,
  values: readonly (string | null | undefined)[],
): DescribeConfigsResult {
  if (values.every((value) => value === undefined)) return result
  return {
    ...result,
    get configs() {
      return result.configs.map((entry, i) => {
        const value = values[i]
        if (value === undefined) return entry
        // The first synonym is the setting itself.
        const synonyms = (entry.synonyms ?? []).map((each, at) =>
          at === 0 ? { ...each, value } : each,
        )
        return { ...entry, value, synonyms }
      })
    },
  }
}

function refusalOf(
  { resourceType, resourceName: name }: DescribeConfigsResource,
  rights: Rights,
): ApiError | undefined {
  const [resource, error] =
    resourceType === RESOURCE_TYPES.topic
      ? (['topic', 'TOPIC_AUTHORIZATION_FAILED'] as const)
      : resourceType === RESOURCE_TYPES.group
        ? (['group', 'GROUP_AUTHORIZATION_FAILED'] as const)
        : (['cluster', 'CLUSTER_AUTHORIZATION_FAILED'] as const)
  const isAllowed = rights.may(
    'describeConfigs',
    resource,
    resource === 'cluster' ? undefined : name,
  )
  return isAllowed ? undefined : apiError(error, DEFAULT_MESSAGES[error])
}

function entryOf(
  { name, value, readOnly, source, isSensitive, synonyms, type, documentation }: ConfigDescription,
  request: { readonly includeSynonyms: boolean; readonly includeDocumentation: boolean },
  apiVersion: number,
): DescribeConfigsResourceResult {
  return {
    name,
    value,
    readOnly,
    configSource: source,
    isSensitive,
    synonyms: request.includeSynonyms ? synonyms : [],
    ...(apiVersion >= TYPE_VERSION && {
      configType: type,
      documentation: request.includeDocumentation ? documentation : null,
    }),
  }
}

function* describe(
  services: BrokerServices,
  { resourceType, resourceName: name }: DescribeConfigsResource,
  startupConfigs: StartupConfigs,
): Steps<readonly ConfigDescription[] | ApiError> {
  const { descriptions, configs, metadata } = services
  const { nodeId, topics } = metadata.image
  switch (resourceType) {
    case RESOURCE_TYPES.topic: {
      const fault = topicNameFault(name)
      if (fault !== undefined) return apiError('INVALID_TOPIC_EXCEPTION', fault)
      return topics.has(name)
        ? descriptions.topic(configs.own({ type: 'topic', name }))
        : apiError('UNKNOWN_TOPIC_OR_PARTITION', '')
    }
    case RESOURCE_TYPES.broker: {
      if (name === '') return yield* descriptions.cluster()
      const refusal = checkNode(name, `expected ${nodeId} or empty string, but received`, nodeId)
      return isApiFailure(refusal) ? refusal : yield* descriptions.node(startupConfigs)
    }
    case RESOURCE_TYPES.brokerLogger: {
      if (name === '') return apiError('INVALID_REQUEST', 'Broker id must not be empty')
      const refusal = checkNode(name, `expected ${nodeId} but received`, nodeId)
      return isApiFailure(refusal) ? refusal : []
    }
    case RESOURCE_TYPES['client-metrics']:
      return name === ''
        ? apiError('INVALID_REQUEST', 'Client metrics subscription name must not be empty')
        : descriptions.clientMetrics(configs.own({ type: 'client-metrics', name }))
    case RESOURCE_TYPES.group:
      return name === ''
        ? apiError('INVALID_REQUEST', 'Group name must not be empty')
        : descriptions.group(configs.own({ type: 'group', name }))
    default:
      return apiError('INVALID_REQUEST', DEFAULT_MESSAGES.INVALID_REQUEST)
  }
}

function checkNode(name: string, expectation: string, nodeId: number): ApiError {
  if (!INTEGER.test(name)) {
    return apiError('INVALID_REQUEST', `Broker id must be an integer, but it is: ${name}`)
  }
  return Number(name) === nodeId
    ? NO_ERROR
    : apiError('INVALID_REQUEST', `Unexpected broker id, ${expectation} ${name}`)
}

/**
 * Returns the broker configs whose values come from the broker's start options, such as its id,
 * directory and address.
 */
function startupConfigsOf(
  { metadata, logs, node }: BrokerServices,
  advertised: Endpoint,
): StartupConfigs {
  const { nodeId } = metadata.image
  const address = `${node.listenerName}://${advertised.host}:${advertised.port}`
  return new Map([
    ['node.id', String(nodeId)],
    ['broker.id', String(nodeId)],
    ['process.roles', node.roles],
    ['log.dirs', logs.root],
    ['listeners', address],
    ['advertised.listeners', address],
  ])
}

/**
 * Whether a request for a few resources names topics with long config values, each of which must be
 * parsed. A request for many resources needs no check, because its size already makes the scheduler
 * treat it as expensive.
 */
export function hasLongSettings(
  { metadata }: Pick<BrokerServices, 'metadata'>,
  resources: readonly { readonly resourceType: number; readonly resourceName: string }[],
): boolean {
  if (resources.length > FEW_ELEMENTS) return false
  let chars = 0
  for (const { resourceType, resourceName } of resources) {
    if (resourceType !== RESOURCE_TYPES.topic) continue
    for (const { length } of metadata.image.topicConfigs.get(resourceName)?.values() ?? [])
      chars += length
  }
  return chars > LONG_SETTINGS_CHARS
}
