import {
  hashMapOrder,
  javaStringHash,
  sizedHashMapOrder,
} from '../../base/collections/java-order.ts'
import type { ClientQuota, QuotaEntity } from '../../internal-topics/metadata/image.ts'
import { mapInSteps, type Steps } from '../../base/concurrency/steps.ts'

/** Clients see quotas, and the types of an entity, in the order of the hash tables in which Kafka keeps them. */

/** An entity with its types in that order, whatever order a client used. */
export function quotaEntity(
  parts: readonly { readonly entityType: string; readonly entityName: string | null }[],
): QuotaEntity {
  const entity = new Map(parts.map(({ entityType, entityName }) => [entityType, entityName]))
  return new Map(sizedHashMapOrder([...entity], hashOfKey))
}

/** Java: `ClientQuotaEntity.hashCode`, of a map from types to names. */
export function quotaEntityHash(entity: QuotaEntity): number {
  let hash = 31
  for (const [type, name] of entity) hash = (hash + (javaStringHash(type) ^ hashOfName(name))) | 0
  return hash
}

/**
 * Kafka: image/ClientQuotasDelta.java, whose map is made for what was there before
 * @param count of all quotas, among which these are
 */
export function* listedQuotas(quotas: readonly ClientQuota[], count: number): Steps<ClientQuota[]> {
  const hashes = yield* mapInSteps(quotas, ({ entity }) => quotaEntityHash(entity))
  const places = sizedHashMapOrder(
    hashes.map((_, i) => i),
    (i) => hashes[i] ?? 0,
    count,
  )
  return yield* mapInSteps(places, (i) => quotas[i] as ClientQuota)
}

/**
 * Orders one quota's entity types and values as Kafka's hash maps list them. Kafka:
 * image/ClientQuotaDelta.java
 */
export function listedQuota({ entity, values }: ClientQuota): ClientQuota {
  return {
    entity: new Map(sizedHashMapOrder([...entity], hashOfKey)),
    // A table of changes comes before that of the values, and decides between two of one slot.
    values: new Map(sizedHashMapOrder(hashMapOrder([...values], hashOfKey), hashOfKey)),
  }
}

const hashOfName = (name: string | null): number => (name === null ? 0 : javaStringHash(name))
const hashOfKey = ([key]: readonly [string, unknown]): number => javaStringHash(key)
