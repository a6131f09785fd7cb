import {
  hashMapOrder,
  javaStringHash,
  sizedHashMapOrder,
} from '../../base/collections/java-order.ts'
import type { ClientQuota, QuotaEntity } from '../../kafka/internal-topics/metadata/image.ts'
import { mapInSteps, type Steps } from '../../base/concurrency/steps.ts'

/**
 * Reproduces the order in which Kafka lists client quotas and the parts of their entities. That is
 * the iteration order of the Java hash maps in which it keeps them, and clients can see it.
 */

/** Builds an entity with its types in Kafka's order, whatever order the client used. */
export function quotaEntity(
  parts: readonly { readonly entityType: string; readonly entityName: string | null }[],
): QuotaEntity {
  const entity = new Map(parts.map(({ entityType, entityName }) => [entityType, entityName]))
  return new Map(sizedHashMapOrder([...entity], hashOfKey))
}

/** Computes Java's `ClientQuotaEntity.hashCode`, which hashes a map from types to names. */
export function quotaEntityHash(entity: QuotaEntity): number {
  let hash = 31
  for (const [type, name] of entity) hash = (hash + (javaStringHash(type) ^ hashOfName(name))) | 0
  return hash
}

/**
 * Returns quotas in the order in which Kafka lists them. Kafka: image/ClientQuotasDelta.java, which
 * sizes its map for the quotas that existed before.
 * @param count the number of all quotas, of which these are a subset
 */
export function* quotasInKafkaOrder(
  quotas: readonly ClientQuota[],
  count: number,
): Steps<ClientQuota[]> {
  const hashes = yield* mapInSteps(quotas, ({ entity }) => quotaEntityHash(entity))
  const orderedIndexes = sizedHashMapOrder(
    hashes.map((_, i) => i),
    (i) => hashes[i] ?? 0,
    count,
  )
  return yield* mapInSteps(orderedIndexes, (i) => quotas[i] as ClientQuota)
}

/**
 * Orders one quota's entity types and values as Kafka's hash maps list them. Kafka:
 * image/ClientQuotaDelta.java
 */
export function quotaInKafkaOrder({ entity, values }: ClientQuota): ClientQuota {
  return {
    entity: new Map(sizedHashMapOrder([...entity], hashOfKey)),
    // Kafka passes the values through a map of changes first, whose order decides between two keys
    // in the same bucket.
    values: new Map(sizedHashMapOrder(hashMapOrder([...values], hashOfKey), hashOfKey)),
  }
}

const hashOfName = (name: string | null): number => (name === null ? 0 : javaStringHash(name))
const hashOfKey = ([key]: readonly [string, unknown]): number => javaStringHash(key)
