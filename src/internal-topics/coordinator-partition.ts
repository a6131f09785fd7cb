import { javaStringHash } from '../base/collections/java-order.ts'

/** The partition of a coordinator's topic that holds a key. */
export function coordinatorPartition(key: string, partitionCount: number): number {
  return coordinatorHash(key) % partitionCount
}

/** 0 .. 2^31-1. Kafka: common/utils/Utils.abs, which maps the lowest number to 0 */
export function coordinatorHash(key: string): number {
  const hash = javaStringHash(key)
  return hash === -0x80000000 ? 0 : Math.abs(hash)
}
