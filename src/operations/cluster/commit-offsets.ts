import type { Cluster } from '../../kafka/client/cluster.ts'
import { commitGroupOffsets, type AdminOffsetCommit } from '../../kafka/client/group-coordinator.ts'
import { isClusterError } from '../../kafka/client/refusal.ts'
import { mapInChunks } from '../../base/concurrency/map-in-chunks.ts'
import type { KafkatsError } from '../../base/errors.ts'

/**
 * Commits offsets for several groups in a running cluster. The failure of one group does not stop
 * the others.
 * @returns the error of each group that failed, keyed by group id
 */
export async function commitToCluster(
  cluster: Cluster,
  offsets: readonly (AdminOffsetCommit & { readonly groupId: string })[],
): Promise<ReadonlyMap<string, KafkatsError>> {
  const failures = new Map<string, KafkatsError>()
  await mapInChunks([...Map.groupBy(offsets, ({ groupId }) => groupId)], ([groupId, own]) =>
    commitGroupOffsets(cluster, groupId, own).catch((error: unknown) => {
      if (!isClusterError(error)) throw error
      failures.set(groupId, error)
    }),
  )
  return failures
}
