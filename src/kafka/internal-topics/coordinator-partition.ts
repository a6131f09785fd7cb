import { javaStringHash } from '../../base/collections/java-order.ts'

/**
 * Returns the partition of a coordinator's topic, such as `__consumer_offsets`, that holds the
 * records of a group id or a transactional id.
 */
export function coordinatorPartition(key: string, partitionCount: number): number {
  return coordinatorHash(key) % partitionCount
}

/**
 * Returns the absolute value of the key's Java hash code, from 0 to 2^31-1.
 *
 * Kafka: common/utils/Utils.abs, which maps the lowest int32 to 0
 */
export function coordinatorHash(key: string): number {
  const hash = javaStringHash(key)
  return hash === -0x80000000 ? 0 : Math.abs(hash)
}
