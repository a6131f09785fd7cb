/**
 * Kafka's rules for validating the quotas of AlterClientQuotas, and for matching the filters of
 * DescribeClientQuotas.
 */
import { isIP } from 'node:net'
import type { ClientQuota, QuotaEntity } from '../../kafka/internal-topics/metadata/image.ts'

/** Types of quota entities. Kafka: common/quota/ClientQuotaEntity.java */
const ENTITY = { user: 'user', clientId: 'client-id', ip: 'ip' } as const
const ENTITY_TYPES: readonly string[] = Object.values(ENTITY)
/** Kafka: server/config/QuotaConfig.java, userAndClientQuotaConfigs and ipConfigs */
const CLIENT_QUOTAS: Readonly<Record<string, 'LONG' | 'DOUBLE'>> = {
  producer_byte_rate: 'LONG',
  consumer_byte_rate: 'LONG',
  request_percentage: 'DOUBLE',
  controller_mutation_rate: 'DOUBLE',
}
const IP_QUOTAS: Readonly<Record<string, 'INT'>> = { connection_creation_rate: 'INT' }
const LARGEST = { INT: 2 ** 31 - 1, LONG: 2 ** 63 } as const
/** The largest fractional part that still counts as an integer value. */
const FRACTION = 1e-6

/**
 * Validates changes to an entity's quotas. Returns Kafka's error message, or undefined if they are
 * valid. A value of undefined removes a quota.
 */
export function clientQuotaFault(
  entity: QuotaEntity,
  values: ReadonlyMap<string, number | undefined>,
): string | undefined {
  if (entity.size === 0) return 'Invalid empty client quota entity'
  for (const [type, name] of entity) {
    if (!ENTITY_TYPES.includes(type)) return `Unhandled client quota entity type: ${type}`
    if (name === '') return `Empty ${type} not supported`
  }
  const isIp = entity.has(ENTITY.ip)
  if (isIp && entity.size > 1) {
    return 'Invalid quota entity combination, IP entity shouldnot be combined with User or ClientId'
  }
  const ip = entity.get(ENTITY.ip)
  // A removal is allowed for any host name, because Kafka may have stored a quota for one.
  const isRemoval = values.size > 0 && [...values.values()].every((value) => value === undefined)
  if (!isRemoval && typeof ip === 'string' && !isHost(ip)) {
    return `${ip} is not a valid IP or resolvable host.`
  }
  for (const [key, value] of values) {
    const fault = value === undefined ? undefined : valueFault(isIp, key, value)
    if (fault !== undefined) return fault
  }
  return undefined
}

/**
 * Whether the text is an IP address or `localhost`. Other host names are refused without a lookup,
 * because a name that Kafka cannot resolve would keep it from applying the other quotas.
 */
function isHost(text: string): boolean {
  return isIP(text) !== 0 || text === 'localhost'
}

function valueFault(isIp: boolean, key: string, value: number): string | undefined {
  const types: Readonly<Record<string, 'INT' | 'LONG' | 'DOUBLE'>> = isIp
    ? IP_QUOTAS
    : CLIENT_QUOTAS
  const type = Object.hasOwn(types, key) ? types[key] : undefined
  if (type === undefined) return `Invalid configuration key ${key}`
  if (value <= 0) return `Quota ${key} must be greater than 0`
  if (type === 'DOUBLE') return undefined
  if (value > LARGEST[type]) {
    return `Proposed value for ${key} is too large for ${type === 'INT' ? 'an' : 'a'} ${type}.`
  }
  return Math.abs(value % 1) > FRACTION ? `${key} cannot be a fractional value.` : undefined
}

/**
 * A filter, by entity type. Each value is an exact name, null for the default entity, or undefined
 * for any name.
 */
export type QuotaFilter = ReadonlyMap<string, string | null | undefined>

/**
 * Whether a quota's entity matches a filter.
 * @param strict whether the entity must have only the types that the filter names
 */
export function matchesQuota(
  { entity }: ClientQuota,
  filter: QuotaFilter,
  strict: boolean,
): boolean {
  if (strict && entity.size !== filter.size) return false
  return [...filter].every(
    ([type, name]) => entity.has(type) && (name === undefined || entity.get(type) === name),
  )
}

export const isQuotaEntityType = (type: string): boolean => ENTITY_TYPES.includes(type)

/** Whether a filter names an IP address together with a user or a client id. */
export const mixesIp = (filter: QuotaFilter): boolean =>
  filter.has(ENTITY.ip) && (filter.has(ENTITY.user) || filter.has(ENTITY.clientId))
