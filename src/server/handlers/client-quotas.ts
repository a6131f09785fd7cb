/** The handlers of AlterClientQuotas and DescribeClientQuotas. */
import { hashMapOrder } from '../../base/collections/java-order.ts'
import { ERROR_CODES } from '../../base/error-codes.ts'
import { APIS } from '../../kafka/protocol/api-keys.ts'
import {
  type AlterClientQuotasRequest,
  ALTER_CLIENT_QUOTAS_REQUEST,
  type EntityData,
} from '../../kafka/protocol/messages/alter-client-quotas-request.ts'
import {
  type AlterClientQuotasResponse,
  ALTER_CLIENT_QUOTAS_RESPONSE,
} from '../../kafka/protocol/messages/alter-client-quotas-response.ts'
import {
  DESCRIBE_CLIENT_QUOTAS_REQUEST,
  type ComponentData,
} from '../../kafka/protocol/messages/describe-client-quotas-request.ts'
import { DESCRIBE_CLIENT_QUOTAS_RESPONSE } from '../../kafka/protocol/messages/describe-client-quotas-response.ts'
import {
  quotaInKafkaOrder,
  quotasInKafkaOrder,
  quotaEntity,
  quotaEntityHash,
} from '../metadata/client-quota-order.ts'
import {
  clientQuotaFault,
  isQuotaEntityType,
  matchesQuota,
  mixesIp,
  type QuotaFilter,
} from '../metadata/client-quota-rules.ts'
import {
  quotaKey,
  type MetadataChange,
  type MetadataStore,
  type QuotaEntity,
} from '../../kafka/internal-topics/metadata/image.ts'
import { serveApi, type ApiHandler } from '../network/api-handler.ts'
import { CLOSE_CONNECTION } from '../network/reply.ts'
import { filterInSteps, mapInSteps, type Steps } from '../../base/concurrency/steps.ts'
import {
  apiError,
  attemptedInSteps,
  CLUSTER_REFUSED,
  NO_ERROR,
  type ApiError,
} from '../replicas/api-error.ts'
import type { AdminServices } from '../services.ts'

/**
 * The match types of a filter's components.
 *
 * Kafka: common/requests/DescribeClientQuotasRequest.java
 */
const MATCH = { exact: 0, default: 1, specified: 2 } as const

/** The maximum number of entities whose changes are written in one batch of the metadata log. */
const WRITTEN_AT_ONCE = 500
/**
 * The number of parts of an entity above which the connection is closed. A valid entity has at most
 * two, and even an invalid one is sorted and hashed without a pause.
 */
const MAX_ENTITY_PARTS = 20

/**
 * Sets and removes client quotas in the metadata. The byte rate quotas are enforced by
 * server/quotas/client-quotas.ts.
 *
 * Kafka: controller/ClientQuotaControlManager.java
 */
export function alterClientQuotasHandler({ metadata }: AdminServices): ApiHandler {
  return serveApi({
    api: APIS.AlterClientQuotas,
    request: ALTER_CLIENT_QUOTAS_REQUEST,
    response: ALTER_CLIENT_QUOTAS_RESPONSE,
    writes: true,
    handle: (request, { rights }) => {
      if (request.entries.some(({ entity }) => entity.length > MAX_ENTITY_PARTS))
        return CLOSE_CONNECTION
      if (rights.may('alterConfigs', 'cluster')) return alterQuotas(metadata, request)
      const entries = request.entries.map(({ entity }) => ({ entity, ...CLUSTER_REFUSED }))
      return { throttleTimeMs: 0, entries }
    },
  })
}

/**
 * Validates all entries of a request, and then writes the changes in batches. It pauses after each
 * entry and each write.
 */
function* alterQuotas(
  metadata: MetadataStore,
  { entries, validateOnly }: AlterClientQuotasRequest,
): Steps<AlterClientQuotasResponse> {
  const answers = new Map<string, QuotaAnswer>()
  const wanted: { key: string; entity: QuotaEntity; values: Map<string, number | undefined> }[] = []
  for (const entry of entries) {
    yield
    const entity = quotaEntity(entry.entity)
    const key = quotaKey(entity)
    const values = new Map(entry.ops.map((op) => [op.key, op.remove ? undefined : op.value]))
    if (answers.has(key) || values.size < entry.ops.length) {
      const error = apiError('INVALID_REQUEST', `Ignoring duplicate entity ${nameOf(entity)}`)
      answers.set(key, { entity, error })
      continue
    }
    const fault = clientQuotaFault(entity, values)
    const error = fault === undefined ? NO_ERROR : apiError('INVALID_REQUEST', fault)
    answers.set(key, { entity, error })
    if (fault === undefined && !validateOnly) wanted.push({ key, entity, values })
  }
  const outcomes = new Map<QuotaEntity, ApiError>()
  for (let from = 0; from < wanted.length; from += WRITTEN_AT_ONCE) {
    const changeChunk = wanted.slice(from, from + WRITTEN_AT_ONCE)
    const decide = (): MetadataChange[] =>
      changeChunk.flatMap(({ key, entity, values }): MetadataChange[] => {
        const before = metadata.image.clientQuotas.get(key)?.values
        const changed = new Map([...values].filter(([name, value]) => before?.get(name) !== value))
        return changed.size > 0 ? [{ kind: 'set-client-quotas', entity, values: changed }] : []
      })
    const written = yield* attemptedInSteps(metadata.change(decide))
    for (const { entity } of changeChunk) outcomes.set(entity, written)
    yield
  }
  const listed = hashMapOrder([...answers.values()], hashOfAnswer)
  return {
    throttleTimeMs: 0,
    entries: yield* mapInSteps(listed, ({ entity, error }) => ({
      entity: partsOf(entity),
      ...(outcomes.get(entity) ?? error),
    })),
  }
}

interface QuotaAnswer {
  readonly entity: QuotaEntity
  readonly error: ApiError
}

const hashOfAnswer = ({ entity }: QuotaAnswer): number => quotaEntityHash(entity)

const partsOf = (entity: QuotaEntity): EntityData[] =>
  Array.from(entity, ([entityType, entityName]) => ({ entityType, entityName }))

/** Formats an entity as Kafka prints it. */
function nameOf(entity: QuotaEntity): string {
  const names = Array.from(entity, ([type, name]) => `${type}=${name}`)
  return `ClientQuotaEntity(entries={${names.join(', ')}})`
}

/** Whether a filter fixes the name of each of its parts, and so names one entity. */
function isEntity(filter: QuotaFilter): filter is QuotaEntity {
  return ![...filter.values()].includes(undefined)
}

/** Kafka: image/ClientQuotasImage.java */
export function describeClientQuotasHandler({ metadata }: AdminServices): ApiHandler {
  return serveApi({
    api: APIS.DescribeClientQuotas,
    request: DESCRIBE_CLIENT_QUOTAS_REQUEST,
    response: DESCRIBE_CLIENT_QUOTAS_RESPONSE,
    cost: { listsAll: () => true },
    *handle({ components, strict }, { rights }) {
      if (!rights.may('describeConfigs', 'cluster')) {
        return { throttleTimeMs: 0, ...CLUSTER_REFUSED, entries: null }
      }
      const filter = filterOf(components)
      if ('errorCode' in filter) return { throttleTimeMs: 0, ...filter, entries: null }
      const all = metadata.image.clientQuotas
      // A strict filter that fixes every name can match only one entity, which is looked up
      // directly.
      const found =
        strict && isEntity(filter)
          ? [all.get(quotaKey(filter)) ?? []].flat()
          : yield* filterInSteps(all.values(), (quota) => matchesQuota(quota, filter, strict))
      const wanted = yield* quotasInKafkaOrder(found, all.size)
      const entries = yield* mapInSteps(wanted, (quota) => {
        const { entity, values } = quotaInKafkaOrder(quota)
        return {
          entity: partsOf(entity),
          values: Array.from(values, ([key, value]) => ({ key, value })),
        }
      })
      // The message is not null, as in Kafka.
      return { throttleTimeMs: 0, errorCode: ERROR_CODES.NONE, errorMessage: '', entries }
    },
  })
}

/**
 * Converts the components of a request to a filter, which maps each entity type to a name, to null
 * for the default entity, or to undefined for any name.
 */
function filterOf(components: readonly ComponentData[]): QuotaFilter | ApiError {
  const filter = new Map<string, string | null | undefined>()
  for (const { entityType: type, matchType, match } of components) {
    const fail = (message: string): ApiError => apiError('INVALID_REQUEST', message)
    if (type === '') return fail('Invalid empty entity type.')
    if (filter.has(type)) {
      return fail(`Entity type ${type} cannot appear more than once in the filter.`)
    }
    if (!isQuotaEntityType(type)) {
      return apiError('UNSUPPORTED_VERSION', `Unsupported entity type ${type}`)
    }
    if (matchType === MATCH.exact) {
      if (match === null) {
        return fail('Request specified MATCH_TYPE_EXACT, but set match string to null.')
      }
      filter.set(type, match)
    } else if (matchType === MATCH.default || matchType === MATCH.specified) {
      if (match !== null) {
        const name = matchType === MATCH.default ? 'DEFAULT' : 'SPECIFIED'
        return fail(`Request specified MATCH_TYPE_${name}, but also specified a match string.`)
      }
      filter.set(type, matchType === MATCH.default ? null : undefined)
    } else return fail(`Unknown match type ${matchType}`)
  }
  return mixesIp(filter)
    ? apiError(
        'INVALID_REQUEST',
        'Invalid entity filter component combination. IP filter component should not be used with user or clientId filter component.',
      )
    : filter
}
