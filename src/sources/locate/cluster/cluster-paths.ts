import { dirname, join, resolve } from 'node:path'
import { byTopicAndNumber } from '../../../kafka/internal-topics/internal-topics.ts'
import { METADATA_TOPIC } from '../../../kafka/internal-topics/metadata/metadata-log.ts'
import { ClusterLayout } from '../../../kafka/internal-topics/placement/cluster-layout.ts'
import type { FileSystem } from '../../../storage/index.ts'
import { isDeletedTopic } from './known-deletions.ts'
import { groupByNode, type NodePaths } from './nodes.ts'
import { type PartitionReplicas, type PartitionOnBroker, ranked, rankReplicas } from './replicas.ts'
import {
  currentPartitions,
  type LogDirPath,
  type PartitionPath,
  partitionPath,
} from '../resolve-path.ts'
import { MetadataChoice } from '../metadata/metadata-choice.ts'

/**
 * The log directories of several nodes of one cluster, which the user has named together. This
 * class ranks the replicas of each partition (sources/locate/cluster/replicas.ts), so that a command can
 * read the best one. A topic's replicas are ranked when they are first asked for.
 */
export class ClusterPaths {
  readonly logDirs: readonly LogDirPath[]
  readonly nodes: readonly NodePaths[]
  /**
   * The layout that treats all the log directories as one node, and uses the newest copy of the
   * metadata log.
   */
  readonly layout: ClusterLayout
  readonly #byTopic: ReadonlyMap<string, readonly PartitionOnBroker[]>
  readonly #ranked = new Map<string, readonly PartitionReplicas[]>()
  #choice: MetadataChoice | undefined

  constructor(logDirs: readonly LogDirPath[], fs: FileSystem) {
    this.logDirs = logDirs
    this.nodes = groupByNode(logDirs, fs)
    this.layout = new ClusterLayout(
      logDirs.map(({ dir }) => dir),
      {
        fs,
        choose: () => this.metadataChoice.chosen(),
        bestOf: (topic) => this.replicas(topic).flatMap(({ best }) => best?.path.dir ?? []),
      },
    )
    for (const { node } of [...logDirs, ...this.nodes]) node.join(this.layout)
    const placed = logDirs.flatMap((logDir) =>
      currentPartitions(logDir).map((path) => ({ path, brokerId: logDir.node.nodeId })),
    )
    this.#byTopic = Map.groupBy(placed, ({ path }) => path.topic)
  }

  /** The names of the topics that have at least one partition directory. */
  get topicNames(): readonly string[] {
    return [...this.#byTopic.keys()]
  }

  /** The choice among the nodes' copies of the metadata log. */
  get metadataChoice(): MetadataChoice {
    const paths = this.#partitionsOf(METADATA_TOPIC).map(({ path }) => path)
    return (this.#choice ??= new MetadataChoice(paths, this.logDirs))
  }

  /**
   * Throws if the newest copy of the metadata cannot be read and these partitions need it. They do
   * not need it if each has a replica on the node with that copy, and none has a replica of another
   * topic with the same name.
   */
  requireMetadataFor(partitions: readonly PartitionReplicas[]): void {
    const { loss, copies } = this.metadataChoice
    const isCurrent = ({ replicas }: PartitionReplicas): boolean =>
      replicas.some(({ brokerId }) => brokerId === copies[0]?.meta?.nodeId) &&
      !replicas.some(({ isOfOtherTopic }) => isOfOtherTopic)
    if (loss !== undefined && !partitions.every(isCurrent)) throw loss
  }

  /**
   * Returns the ranked replicas of each partition of a topic, or of all topics, sorted by topic and
   * partition number.
   */
  replicas(topic?: string): readonly PartitionReplicas[] {
    if (topic === undefined)
      return this.topicNames.flatMap((each) => this.replicas(each)).sort(byTopicAndNumber)
    let found = this.#ranked.get(topic)
    if (found === undefined) {
      const known = topic === METADATA_TOPIC ? undefined : this.layout.topic(topic)
      found = rankReplicas(this.#partitionsOf(topic), known)
      if (topic === METADATA_TOPIC) found = found.map((each) => this.#withChosenHistory(each))
      this.#ranked.set(topic, found)
    }
    return found
  }

  /**
   * Returns the directories of the partition `name` that exist on the disks at this moment. A
   * metadata log whose history conflicts with the chosen copy is not a replica, and is left out.
   */
  replicaPathsOf(name: string): readonly PartitionPath[] {
    const { layout } = this
    const others = this.#otherHistories
    return this.logDirs
      .filter(({ dir }) => !others.has(join(dir, name)) && layout.fs.exists(join(dir, name)))
      .map(({ dir, displayPath }) =>
        partitionPath(layout.fs, join(dir, name), join(displayPath, name), layout),
      )
  }

  /**
   * Whether even the best replica of a partition is a leftover of a topic that is known to be
   * deleted.
   */
  isDeleted({ best }: PartitionReplicas): boolean {
    if (best?.topicId === undefined || best.path.topic === METADATA_TOPIC) return false
    // If the copies of the metadata conflict, the nodes' own copies prove nothing: a topic that
    // only the other history has was never deleted.
    const earlier = this.metadataChoice.conflicts.size === 0 ? this.nodes : []
    return isDeletedTopic(best.topicId, this.layout, earlier)
  }

  /**
   * Returns the replicas of the partition whose best replica is the directory `path` or contains
   * the file `path`. Only topics that are already ranked are searched. Returns undefined if there
   * is no such partition, or if it is the metadata log and no other copy can repair it.
   */
  replicasAt(path: string): PartitionReplicas | undefined {
    const dirs = [resolve(path), dirname(resolve(path))]
    const found = [...this.#ranked.values()]
      .flat()
      .find(({ best }) => dirs.includes(best?.path.dir ?? ''))
    return found?.topic === METADATA_TOPIC && this.metadataChoice.loss !== undefined
      ? undefined
      : found
  }

  /** Presents the cluster as a single node that has only the given partitions. */
  asNode(partitions: readonly PartitionPath[]): NodePaths {
    const node = this.layout
    const byLogDir = Map.groupBy(partitions, ({ dir }) => dirname(dir))
    return {
      node,
      logDirs: this.logDirs.map((logDir) => ({
        ...logDir,
        node,
        partitions: byLogDir.get(logDir.dir) ?? [],
      })),
    }
  }

  /**
   * Returns the replicas of a topic with the cluster's layout in place of their node's. Spreading a
   * `PartitionPath` lists its directory, so this is done only for a topic that is needed.
   */
  #partitionsOf(topic: string): readonly PartitionOnBroker[] {
    const own = this.#byTopic.get(topic) ?? []
    return own.map(({ path, brokerId }) => ({ path: { ...path, node: this.layout }, brokerId }))
  }

  /** The directories of the metadata logs whose history conflicts with that of the chosen copy. */
  get #otherHistories(): ReadonlySet<string> {
    return new Set(Array.from(this.metadataChoice.conflicts.keys(), ({ path }) => path.dir))
  }

  /**
   * Moves the copies of the metadata log whose history conflicts with the chosen copy to the end of
   * the ranking.
   */
  #withChosenHistory(found: PartitionReplicas): PartitionReplicas {
    const others = this.#otherHistories
    const replicas = ranked(found.replicas, [({ path }) => Number(!others.has(path.dir))])
    return { ...found, replicas, best: found.best && replicas[0] }
  }
}
