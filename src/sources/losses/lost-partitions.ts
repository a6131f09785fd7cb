/**
 * Finds the replicas that a node has lost entirely, by comparing its partition directories with its
 * metadata log and its checkpoints.
 */
import { basename, join, resolve } from 'node:path'
import { highest } from '../../base/collections/highest.ts'
import { ifIntact } from '../../base/machine-failure.ts'
import { NodeInCluster } from '../../kafka/internal-topics/placement/cluster-layout.ts'
import { NodeLayout } from '../../kafka/internal-topics/placement/node-layout.ts'
import {
  usesZooKeeper,
  modeOfShutdownMarker,
} from '../../kafka/internal-topics/placement/zookeeper.ts'
import {
  type FileSystem,
  isLivePartitionDir,
  isLogInUse,
  readOffsetCheckpoint,
  RECOVERY_POINT_CHECKPOINT_NAME,
  topicIdIn,
  type TopicPartition,
} from '../../storage/index.ts'
import type { ClusterPaths } from '../locate/cluster/cluster-paths.ts'
import { groupByNode, type NodePaths } from '../locate/cluster/nodes.ts'
import {
  currentPartitions,
  type PartitionPath,
  partitionPath,
  type ResolvedPath,
  logDirStateOf,
} from '../locate/resolve-path.ts'

/** A replica that had records, and whose directory is gone or has no segment. */
export interface LostPartition {
  /** The path at which the directory belongs. */
  readonly path: PartitionPath
  /**
   * A lower bound for the lost offsets. The log may have begun later, because Kafka does not
   * checkpoint a log start offset at which a segment begins.
   */
  readonly firstOffset: bigint
  /**
   * The last offset that the checkpoints prove, which is included. After a crash, the log may have
   * been longer.
   */
  readonly lastOffset: bigint
  /** The topic id, which is undefined in ZooKeeper mode. */
  readonly topicId: string | undefined
  /** The other brokers that are known to have a replica. */
  readonly otherReplicas: readonly number[]
  /**
   * Whether a clean election can make this replica the leader. It is `unknown` if only the metadata
   * log of a crashed node is available, because the ISR may have shrunk since.
   */
  readonly election: 'eligible' | 'ineligible' | 'unknown'
}

export type TopicPartitionFilter = (partition: TopicPartition) => boolean

/**
 * Returns the lost replicas in the log directories of a `Source`. In a cluster, other nodes may
 * still have their records.
 */
export function lostPartitions(
  source: {
    readonly fs: FileSystem
    readonly named: readonly ResolvedPath[]
    readonly clusters: readonly ClusterPaths[]
  },
  isWanted?: TopicPartitionFilter,
): LostPartition[] {
  const { fs, named, clusters } = source
  const clustered = new Set(clusters.flatMap(({ logDirs }) => logDirs.map(({ dir }) => dir)))
  const alone = named
    .filter((found) => found.kind === 'data-root')
    .filter(({ dir }) => !clustered.has(dir))
  return [
    ...groupByNode(alone, fs).flatMap((node) => lostPartitionsOf(node, undefined, isWanted)),
    ...clusters.flatMap(({ nodes, layout }) =>
      nodes.flatMap((node) => lostPartitionsOf(node, layout, isWanted)),
    ),
  ]
}

/**
 * Returns the replicas that a node has lost: the metadata log places them in its named log
 * directories, whose checkpoints prove that they had records. Checkpoints alone prove nothing,
 * because their entries outlast a partition that was deleted or moved.
 *
 * @param cluster the layout with the newest metadata, if other nodes are named too. It is used
 * where the node's own metadata is gone or damaged.
 */
export function lostPartitionsOf(
  { logDirs, node }: NodePaths,
  cluster?: NodeLayout,
  isWanted: TopicPartitionFilter = () => true,
): LostPartition[] {
  const present = logDirs.flatMap(currentPartitions)
  const emptied = present.filter((each) => isWanted(each) && !each.hasLog)
  const dirs = logDirs.map(({ dir }) => dir)
  const byCluster = cluster === undefined ? [] : new NodeInCluster(dirs, cluster).absentPartitions()
  const gone = [
    ...node.absentPartitions(),
    ...byCluster.filter(({ topic }) => node.topic(topic) === undefined),
  ]
    .filter(isWanted)
    .flatMap(({ name, location }) => {
      if (location.kind !== 'missing' || location.isReplaced) return []
      const paths = candidatePathsOf(name, location.directory, { logDirs, node })
      return paths.find((path) => !path.hasLog && checkpointedEnd(path) > 0n) ?? []
    })
  const lost = [...gone, ...emptied].flatMap((path) => lossAt(path, node, cluster, present) ?? [])
  return stillLost([...lost, ...lostWithZooKeeper({ logDirs, node }, isWanted)], { logDirs, node })
}

/**
 * Returns the lost replicas of a node in ZooKeeper mode. There no file says which partitions belong
 * to the node, so both the recovery point and the high watermark of a partition must still be
 * checkpointed. A broker removes a partition's recovery point as soon as it deletes or moves the
 * partition. Older releases fail to do that for the very last partition of a log directory, so that
 * entry alone proves nothing.
 *
 * Kafka: LogManager.asyncDelete
 */
function lostWithZooKeeper(
  { logDirs, node }: NodePaths,
  isWanted: TopicPartitionFilter,
): LostPartition[] {
  const { fs } = node
  if (node.metadata.found !== undefined) return []
  const nameOf = ({ topic, partition }: TopicPartition): string => `${topic}-${partition}`
  // A directory with a suffix such as `-delete` or `-stray` counts as present too.
  const present = new Set(logDirs.flatMap(({ partitions }) => partitions.map(nameOf)))
  return logDirs.flatMap((logDir) => {
    if (!usesZooKeeper(fs, logDir.dir)) return []
    const points = join(logDir.dir, RECOVERY_POINT_CHECKPOINT_NAME)
    const listed = [...(ifIntact(() => readOffsetCheckpoint(fs, points))?.keys() ?? [])]
    const mayBeOlder = modeOfShutdownMarker(fs, logDir.dir) === undefined
    if (listed.length === 1 && currentPartitions(logDir).length === 0 && mayBeOlder) return []
    return listed
      .filter((name) => !present.has(name) && isLivePartitionDir(name))
      .map((name) =>
        partitionPath(fs, join(logDir.dir, name), join(logDir.displayPath, name), node),
      )
      .filter(isWanted)
      .flatMap((path): LostPartition[] => {
        const { logStartOffset: firstOffset = 0n, highWatermark } = logDirStateOf(path) ?? {}
        const lastOffset = checkpointedEnd(path) - 1n
        if (highWatermark === undefined || lastOffset < firstOffset) return []
        const replicas = { otherReplicas: [], election: 'unknown' } as const
        return [{ path, firstOffset, lastOffset, topicId: undefined, ...replicas }]
      })
  })
}

/**
 * The only replica of a partition, which is gone together with the checkpoint entries that would
 * show its end.
 */
export interface VanishedPartition extends TopicPartition {
  /** The path at which the directory belongs. */
  readonly path: PartitionPath
  /**
   * The checkpointed log start offset, which proves that the partition was written to. Undefined if
   * an empty disk has replaced the whole log directory.
   */
  readonly logStartOffset: bigint | undefined
}

/**
 * Returns the vanished partitions of a node. No file names their offsets, so they are an error only
 * for `verify` and `restore`, after which the partition would be used as an empty one.
 */
export function vanishedPartitionsOf({ logDirs, node }: NodePaths): VanishedPartition[] {
  const vanished = node
    .absentPartitions()
    .flatMap(({ name, topic, partition, location, hasOtherReplicas }) => {
      if (location.kind !== 'missing' || hasOtherReplicas) return []
      const found = candidatePathsOf(name, location.directory, { logDirs, node }).flatMap(
        (path): VanishedPartition[] => {
          if (location.isReplaced) return [{ topic, partition, path, logStartOffset: undefined }]
          const { logStartOffset = 0n } = logDirStateOf(path) ?? {}
          return logStartOffset > checkpointedEnd(path)
            ? [{ topic, partition, path, logStartOffset }]
            : []
        },
      )
      return found.slice(0, 1)
    })
  return stillLost(vanished, { logDirs, node })
}

/**
 * Reads the metadata and the directories again, and keeps only the losses that are confirmed. A
 * running broker may have deleted, moved or created a partition since the first reading.
 */
function stillLost<T extends { readonly path: PartitionPath }>(
  lost: readonly T[],
  { logDirs, node }: NodePaths,
): T[] {
  if (lost.length === 0) return []
  const { fs } = node
  const now = new NodeLayout(
    logDirs.map(({ dir }) => dir),
    { fs },
  )
  return lost.filter(({ path }) => {
    const { name, topic, partition, dir, logDir } = path
    const hasLogIn = (other: string): boolean =>
      partitionPath(fs, join(other, name), name, now).hasLog
    if (logDirs.some((other) => hasLogIn(other.dir))) return false
    const [before, after] = [node, now].map((each) => each.topic(topic))
    // The partition is not lost if its topic was deleted or created again meanwhile, or if it was
    // reassigned to other nodes.
    const isPlaced = after?.partitions.get(partition)?.replicas.includes(now.nodeId ?? -1) === true
    if (
      before !== undefined &&
      now.metadata.found !== undefined &&
      (before.topicId !== after?.topicId || !isPlaced)
    )
      return false
    // Deleting a topic removes its recovery point at once, and its high watermark only later. The
    // topic may have been created again by then.
    return logDirStateOf(path)?.recoveryPoint !== undefined || !isLogInUse(fs, dir, logDir)
  })
}

/**
 * Returns the paths at which an absent partition may belong.
 * @param directory the log directory to which the partition is assigned, if that is known
 */
function candidatePathsOf(
  name: string,
  directory: string | undefined,
  { logDirs, node }: NodePaths,
): PartitionPath[] {
  return logDirs
    .filter(({ dir }) => dir === resolve(directory ?? dir))
    .map(({ dir, displayPath }) =>
      partitionPath(node.fs, join(dir, name), join(displayPath, name), node),
    )
}

/**
 * Returns the partition at a path that does not exist, if the checkpoints of its log directory say
 * that it had records. Otherwise returns undefined.
 */
export function findGonePartition(path: string, fs: FileSystem): PartitionPath | undefined {
  if (!isLivePartitionDir(basename(path)) || fs.exists(path)) return undefined
  const found = partitionPath(fs, resolve(path), path)
  return checkpointedEnd(found) > 0n ? found : undefined
}

/**
 * Returns the loss of the replica at `path`. Returns undefined unless the checkpoints show that it
 * had records, and the metadata still assigns it to the node.
 */
function lossAt(
  path: PartitionPath,
  node: NodeLayout,
  cluster: NodeLayout | undefined,
  present: readonly PartitionPath[],
): LostPartition | undefined {
  const { nodeId = -1 } = node
  const { logStartOffset: firstOffset = 0n, cleanShutdown = false } = logDirStateOf(path) ?? {}
  const lastOffset = checkpointedEnd(path) - 1n
  const topic = (cluster ?? node).topic(path.topic)
  const state = topic?.partitions.get(path.partition)
  if (lastOffset < firstOffset || topic === undefined || state?.replicas.includes(nodeId) !== true)
    return undefined
  const eligible = [...state.isr, ...state.eligibleLeaderReplicas]
  // The checkpoints may be those of an earlier topic of the same name. A node that has missed the new one is not in its ISR.
  const ownId =
    node.topic(path.topic)?.topicId ??
    present.flatMap(({ fs, dir, topic }) =>
      topic === path.topic ? (topicIdIn(fs, dir) ?? []) : [],
    )[0]
  if (ownId === undefined ? !eligible.includes(nodeId) : ownId !== topic.topicId) return undefined
  const isIsrCurrent = cluster !== undefined || cleanShutdown || eligible.length === 1
  return {
    path,
    firstOffset,
    lastOffset,
    topicId: topic.topicId,
    otherReplicas: state.replicas.filter((id) => id !== nodeId),
    election: !eligible.includes(nodeId) ? 'ineligible' : isIsrCurrent ? 'eligible' : 'unknown',
  }
}

/**
 * Returns the offset that a log has reached according to the checkpoints of its log directory, or 0
 * if they do not list it.
 */
export function checkpointedEnd(path: PartitionPath): bigint {
  const { recoveryPoint, highWatermark } = logDirStateOf(path) ?? {}
  return highest(0n, recoveryPoint, highWatermark)
}
