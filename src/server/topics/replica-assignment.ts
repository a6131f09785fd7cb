/**
 * Validates a manual assignment of a partition to the `wanted` brokers. Returns Kafka's message if
 * it is invalid, and undefined otherwise.
 *
 * Kafka: controller/ReplicationControlManager.java, validateManualPartitionAssignment
 */
export function assignmentFault(
  wanted: readonly number[],
  registered: readonly number[],
): string | undefined {
  if (wanted.length === 0) {
    return 'The manual partition assignment includes an empty replica list.'
  }
  const sorted = [...wanted].sort((a, b) => a - b)
  for (const [i, id] of sorted.entries()) {
    if (!registered.includes(id)) {
      return `The manual partition assignment includes broker ${id}, but no such broker is registered.`
    }
    if (id === sorted[i - 1]) {
      return `The manual partition assignment includes the broker ${id} more than once.`
    }
  }
  return undefined
}

/** Kafka's message for a partition with another number of replicas than the earlier ones of its topic. */
export function unequalAssignment(count: number, before: number): string {
  return `The manual partition assignment includes a partition with ${count} replica(s), but this is not consistent with previous partitions, which have ${before} replica(s).`
}
