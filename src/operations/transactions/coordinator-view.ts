/**
 * Looks up in `__transaction_state` what the transaction coordinator knows about a partition's open
 * transactions, to tell a hanging transaction from one that is still under way.
 */
import { ifIntact } from '../../base/machine-failure.ts'
import type { FileSystem } from '../../storage/index.ts'
import { livePartitions, requireResolvedLogDir } from '../../sources/locate/cluster/nodes.ts'
import { type PartitionPath, resolvePath } from '../../sources/locate/resolve-path.ts'
import { transactionalIdsOf } from './transactional-ids.ts'
import { TRANSACTIONS_TOPIC } from '../../kafka/internal-topics/internal-topics.ts'
import { ClusterLayout } from '../../kafka/internal-topics/placement/cluster-layout.ts'

/** The coordinator's state of the producer of an open transaction. */
export interface CoordinatorView {
  readonly transactionalId: string
  readonly state: string
  /**
   * Whether the coordinator knows of no open transaction in this partition, so that it will never
   * end this one.
   */
  readonly isHanging: boolean
}

/**
 * Looks up producers in the node's partitions of `__transaction_state`, and returns their state by
 * producer id. A producer that is in none of them may have its coordinator on another broker.
 * Returns undefined if `open` is empty, or the node has no intact partition of that topic.
 */
export function coordinatorViews(
  fs: FileSystem,
  { logDir, node, topic, partition }: PartitionPath,
  open: readonly { readonly producerId: bigint }[],
): ReadonlyMap<bigint, CoordinatorView> | undefined {
  if (logDir === undefined || open.length === 0) return undefined
  // A damaged partition of the coordinator is skipped, because the transactions can be listed
  // without it.
  const idsByPartition = coordinatorPartitions(fs, logDir, node)
    .map((each) => ifIntact(() => transactionalIdsOf(each)))
    .filter((ids) => ids !== undefined)
  if (idsByPartition.length === 0) return undefined
  const wanted = new Set(open.map(({ producerId }) => producerId))
  const views = new Map<bigint, CoordinatorView>()
  for (const { transactionalId, producerId, state, partitions } of idsByPartition.flat()) {
    if (!wanted.has(producerId)) continue
    const isHanging = !partitions.includes(`${topic}-${partition}`)
    views.set(producerId, { transactionalId, state, isHanging })
  }
  return views
}

function coordinatorPartitions(
  fs: FileSystem,
  logDir: string,
  node: PartitionPath['node'],
): readonly PartitionPath[] {
  if (node instanceof ClusterLayout) {
    const best = node.bestOf(TRANSACTIONS_TOPIC).map((dir) => resolvePath(dir, fs))
    return best.filter((found) => found.kind === 'partition')
  }
  const logDirs = [logDir, ...(node?.nearbyDirectories ?? [])].map((dir) =>
    requireResolvedLogDir(resolvePath(dir, fs)),
  )
  return livePartitions({ logDirs }).filter((each) => each.topic === TRANSACTIONS_TOPIC)
}
