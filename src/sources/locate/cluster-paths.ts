import { dirname, join, resolve } from 'node:path'
import { byTopicAndNumber } from '../../internal-topics/internal-topics.ts'
import { METADATA_TOPIC } from '../../internal-topics/metadata/log.ts'
import { ClusterLayout } from '../../internal-topics/placement/cluster-layout.ts'
import type { FileSystem } from '../../storage/index.ts'
import { isDeletedTopic } from './known-deletions.ts'
import { groupByNode, type NodePaths } from './nodes.ts'
import { type PartitionReplicas, type PlacedPartition, ranked, rankReplicas } from './replicas.ts'
import {
  currentPartitions,
  type DataRootPath,
  type PartitionPath,
  partitionPath,
} from './resolve-path.ts'
import { MetadataChoice } from './metadata-choice.ts'

/** The log directories of several nodes of one cluster. The replicas of a topic are ranked when they are first asked for. */
export class ClusterPaths {
  readonly roots: readonly DataRootPath[]
  readonly nodes: readonly NodePaths[]
  /** All directories as one node, with the newest metadata. */
  readonly layout: ClusterLayout
  readonly #byTopic: ReadonlyMap<string, readonly PlacedPartition[]>
  readonly #ranked = new Map<string, readonly PartitionReplicas[]>()
  #choice: MetadataChoice | undefined

  constructor(roots: readonly DataRootPath[], fs: FileSystem) {
    this.roots = roots
    this.nodes = groupByNode(roots, fs)
    this.layout = new ClusterLayout(
      roots.map(({ dir }) => dir),
      {
        fs,
        choose: () => this.metadataChoice.chosen(),
        bestOf: (topic) => this.replicas(topic).flatMap(({ best }) => best?.path.dir ?? []),
      },
    )
    for (const { node } of [...roots, ...this.nodes]) node.join(this.layout)
    const placed = roots.flatMap((root) =>
      currentPartitions(root).map((path) => ({ path, brokerId: root.node.nodeId })),
    )
    this.#byTopic = Map.groupBy(placed, ({ path }) => path.topic)
  }

  /** The topics that have a partition directory. */
  get topicNames(): readonly string[] {
    return [...this.#byTopic.keys()]
  }

  get metadataChoice(): MetadataChoice {
    const paths = this.#placed(METADATA_TOPIC).map(({ path }) => path)
    return (this.#choice ??= new MetadataChoice(paths, this.roots))
  }

  /** Throws if the newest metadata is lost, unless its node shows that the replicas of these partitions are of current topics. */
  requireMetadataFor(partitions: readonly PartitionReplicas[]): void {
    const { loss, copies } = this.metadataChoice
    const isCurrent = ({ replicas }: PartitionReplicas): boolean =>
      replicas.some(({ brokerId }) => brokerId === copies[0]?.meta?.nodeId) &&
      !replicas.some(({ isOfOtherTopic }) => isOfOtherTopic)
    if (loss !== undefined && !partitions.every(isCurrent)) throw loss
  }

  /** The replicas of each partition of a topic, or of all topics, in the order of topics and numbers. */
  replicas(topic?: string): readonly PartitionReplicas[] {
    if (topic === undefined)
      return this.topicNames.flatMap((each) => this.replicas(each)).sort(byTopicAndNumber)
    let found = this.#ranked.get(topic)
    if (found === undefined) {
      const known = topic === METADATA_TOPIC ? undefined : this.layout.topic(topic)
      found = rankReplicas(this.#placed(topic), known)
      if (topic === METADATA_TOPIC) found = found.map((each) => this.#withChosenHistory(each))
      this.#ranked.set(topic, found)
    }
    return found
  }

  /** The directories that a partition has now. A metadata log of another history is no replica. */
  placesOf(name: string): readonly PartitionPath[] {
    const { layout } = this
    const others = this.#otherHistories
    return this.roots
      .filter(({ dir }) => !others.has(join(dir, name)) && layout.fs.exists(join(dir, name)))
      .map(({ dir, shown }) => partitionPath(layout.fs, join(dir, name), join(shown, name), layout))
  }

  /** Whether even the best replica is left from a topic that is known to be deleted. */
  isDeleted({ best }: PartitionReplicas): boolean {
    if (best?.topicId === undefined || best.path.topic === METADATA_TOPIC) return false
    // A topic that only another history has was never deleted.
    const earlier = this.metadataChoice.conflicts.size === 0 ? this.nodes : []
    return isDeletedTopic(best.topicId, this.layout, earlier)
  }

  /** The replicas of the partition whose best replica is at a path, or has a file there. Undefined for metadata that none of them can repair. */
  replicasAround(path: string): PartitionReplicas | undefined {
    const dirs = [resolve(path), dirname(resolve(path))]
    const found = [...this.#ranked.values()]
      .flat()
      .find(({ best }) => dirs.includes(best?.path.dir ?? ''))
    return found?.topic === METADATA_TOPIC && this.metadataChoice.loss !== undefined
      ? undefined
      : found
  }

  /** The cluster as one node that has only these of its current partitions. */
  asNode(partitions: readonly PartitionPath[]): NodePaths {
    const node = this.layout
    const byRoot = Map.groupBy(partitions, ({ dir }) => dirname(dir))
    return {
      node,
      roots: this.roots.map((root) => ({ ...root, node, partitions: byRoot.get(root.dir) ?? [] })),
    }
  }

  /** Copying a path lists its directory, so only those of a wanted topic get the cluster's layout. */
  #placed(topic: string): readonly PlacedPartition[] {
    const own = this.#byTopic.get(topic) ?? []
    return own.map(({ path, brokerId }) => ({ path: { ...path, node: this.layout }, brokerId }))
  }

  get #otherHistories(): ReadonlySet<string> {
    return new Set(Array.from(this.metadataChoice.conflicts.keys(), ({ path }) => path.dir))
  }

  #withChosenHistory(found: PartitionReplicas): PartitionReplicas {
    const others = this.#otherHistories
    const replicas = ranked(found.replicas, [({ path }) => Number(!others.has(path.dir))])
    return { ...found, replicas, best: found.best && replicas[0] }
  }
}
