/**
 * Chooses the replicas of new partitions. Like Kafka, it takes the brokers in turn, varies the
 * followers of a leader, and uses fenced brokers last. Kafka begins at a random broker; this begins
 * at `first`, so that a test gets the same assignment on every run.
 *
 * Kafka: metadata/placement/StripedReplicaPlacer.java
 * @param brokers at least one is unfenced, and together they are at least `replicationFactor`
 * @returns the replicas of each partition, with its leader first
 */
export function placeReplicas(
  brokers: { readonly unfenced: readonly number[]; readonly fenced: readonly number[] },
  wanted: { readonly first: number; readonly count: number; readonly replicationFactor: number },
): readonly (readonly number[])[] {
  const { unfenced, fenced } = brokers
  return Array.from({ length: wanted.count }, (_, i) => {
    const turn = wanted.first + i
    const ordered = rotated(unfenced, turn)
    const followers = rotated(ordered.slice(1), Math.floor(turn / unfenced.length))
    const all = [...ordered.slice(0, 1), ...followers, ...rotated(fenced, turn)]
    return all.slice(0, wanted.replicationFactor)
  })
}

function rotated(list: readonly number[], by: number): readonly number[] {
  const at = by % Math.max(1, list.length)
  return [...list.slice(at), ...list.slice(0, at)]
}
