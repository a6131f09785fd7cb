import { dirname, resolve } from 'node:path'
import { highest } from '../../collections/highest.ts'
import { groupBy } from '../../collections/group-by.ts'
import { byTopicAndNumber } from '../../internal-topics/internal-topics.ts'
import { METADATA_TOPIC } from '../../internal-topics/metadata/log.ts'
import { snapshotsIn } from '../../internal-topics/metadata/snapshot-files.ts'
import { ClusterLayout } from '../../internal-topics/placement/cluster-layout.ts'
import { ifReadable } from '../../internal-topics/placement/directories.ts'
import type { FileSystem } from '../../storage/index.ts'
import { isDeletedTopic } from './known-deletions.ts'
import { groupByNode, type NodePaths } from './nodes.ts'
import { type PartitionReplicas, type PlacedPartition, ranked, rankReplicas } from './replicas.ts'
import { currentPartitions, type DataRootPath, type PartitionPath } from './resolve-path.ts'

/** The log directories of several nodes of one cluster. The replicas of a topic are ranked when they are first asked for. */
export class ClusterPaths {
  readonly roots: readonly DataRootPath[]
  readonly nodes: readonly NodePaths[]
  /** All directories as one node, with the newest metadata. */
  readonly layout: ClusterLayout
  readonly #byTopic: ReadonlyMap<string, readonly PlacedPartition[]>
  readonly #ranked = new Map<string, readonly PartitionReplicas[]>()

  constructor(roots: readonly DataRootPath[], fs: FileSystem) {
    this.roots = roots
    this.nodes = groupByNode(roots, fs)
    this.layout = new ClusterLayout(
      roots.map(({ dir }) => dir),
      {
        fs,
        newestFirst: () => this.#metadataDirs(),
        bestOf: (topic) => this.replicas(topic).flatMap(({ best }) => best?.path.dir ?? []),
      },
    )
    const placed = roots.flatMap((root) =>
      currentPartitions(root).map((path) => ({
        path: { ...path, node: this.layout },
        brokerId: root.node.nodeId,
      })),
    )
    this.#byTopic = groupBy(placed, ({ path }) => path.topic)
  }

  /** The replicas of each partition of a topic, or of all topics, in the order of topics and numbers. */
  replicas(topic?: string): readonly PartitionReplicas[] {
    if (topic === undefined)
      return [...this.#byTopic.keys()].flatMap((each) => this.replicas(each)).sort(byTopicAndNumber)
    let found = this.#ranked.get(topic)
    if (found === undefined) {
      const known = topic === METADATA_TOPIC ? undefined : this.layout.topic(topic)
      found = rankReplicas(this.#byTopic.get(topic) ?? [], known)
      this.#ranked.set(topic, found)
    }
    return found
  }

  /** Whether even the best replica is left from a topic that is known to be deleted. */
  isDeleted({ best }: PartitionReplicas): boolean {
    if (best?.topicId === undefined || best.path.topic === METADATA_TOPIC) return false
    return isDeletedTopic(best.topicId, this.layout, this.nodes)
  }

  /** The replicas of the partition whose best replica is at a path, or has a file there. */
  replicasAround(path: string): PartitionReplicas | undefined {
    const dirs = [resolve(path), dirname(resolve(path))]
    return [...this.#ranked.values()].flat().find(({ best }) => dirs.includes(best?.path.dir ?? ''))
  }

  /** The cluster as one node that has only these of its current partitions. */
  asNode(partitions: readonly PartitionPath[]): NodePaths {
    const node = this.layout
    const byRoot = groupBy(partitions, ({ dir }) => dirname(dir))
    return {
      node,
      roots: this.roots.map((root) => ({ ...root, node, partitions: byRoot.get(root.dir) ?? [] })),
    }
  }

  /** A node that has just fetched a snapshot has no batch that tells its epoch. */
  #metadataDirs(): readonly string[] {
    const logs = (this.replicas(METADATA_TOPIC)[0]?.replicas ?? []).map((replica) => {
      const { fs, dir } = replica.path
      const { epoch = -1, offset = 0n } = ifReadable(() => snapshotsIn(fs, dir))?.at(-1) ?? {}
      return {
        root: dirname(dir),
        epoch: Math.max(epoch, replica.lastEpoch),
        offset: highest(offset, replica.logEndOffset),
      }
    })
    return ranked(logs, [({ epoch }) => epoch, ({ offset }) => offset]).map(({ root }) => root)
  }
}
