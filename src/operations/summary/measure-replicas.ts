/**
 * Measures the replicas in log directories as their brokers would report them, as the input for
 * operations/summary/replica-sizes.ts.
 */
import { join } from 'node:path'
import { shellQuoted } from '../../base/text/shell-quoted.ts'
import { systemErrorReason } from '../../base/platform/system-errors.ts'
import { METADATA_TOPIC } from '../../kafka/internal-topics/metadata/metadata-log.ts'
import { NodeInCluster } from '../../kafka/internal-topics/placement/cluster-layout.ts'
import { logDirectoryAt } from '../../kafka/internal-topics/placement/node-log-dirs.ts'
import type { NodeLayout } from '../../kafka/internal-topics/placement/node-layout.ts'
import { namesText } from '../../kafka/internal-topics/placement/notes.ts'
import type { NodePaths } from '../../sources/locate/cluster/nodes.ts'
import {
  type LogDirPath,
  type PartitionPath,
  sideFilesOf,
} from '../../sources/locate/resolve-path.ts'
import type { RankedReplica } from '../../sources/locate/cluster/replicas.ts'
import type { Source } from '../../sources/locate/source.ts'
import { usedSizesOf } from '../../sources/locate/partition/used-sizes.ts'
import {
  LOG_SUFFIX,
  MIRROR_NAME,
  offsetOfFileName,
  originOf,
  parsePartitionDir,
  topicIdIn,
  type TopicPartition,
} from '../../storage/index.ts'
import type { MeasuringObstacle } from './replica-size-notes.ts'
import type {
  ReplicaAssignment,
  ReplicaSizes,
  SizedBroker,
  SizedLogDir,
  SizedReplica,
} from './replica-sizes.ts'

export interface StoredReplicas extends ReplicaSizes {
  /** The layout whose metadata is used: that of the cluster, or of the single node. */
  readonly layout: NodeLayout
  /** The partition directories that no broker reports, because they are stray or deleted. */
  readonly unreported: readonly PartitionPath[]
  /** Sentences on directories whose broker is unknown or guessed. */
  readonly guesses: readonly string[]
}

export interface MeasureOptions {
  readonly isWanted: (partition: TopicPartition) => boolean
  /** The sizes that the caller has already, by the path of the partition directory. */
  readonly knownBytes?: ReadonlyMap<string, number>
  /**
   * The replicas of a cluster that the caller has ranked. Their topic ids and sizes are known from
   * that, and are not read again.
   */
  readonly ranked?: readonly RankedReplica[] | undefined
}

/** The named log directories of one broker. */
interface NamedBroker extends NodePaths {
  readonly id: number | null
}

const NOT_NAMED: MeasuringObstacle = {
  reason: 'none of its log directories was named',
  pluralReason: 'none of their log directories was named',
}

/**
 * Measures the wanted replicas of one node or of a cluster. Yields the number of bytes measured so
 * far.
 */
export function* measureReplicas(
  source: Source,
  { isWanted, knownBytes, ranked = [] }: MeasureOptions,
): Generator<number, StoredReplicas, void> {
  const { cluster, fs } = source
  const layout = cluster?.layout ?? source.node().node
  const { named, guesses, isMirror } = namedBrokersOf(source, layout)
  const state = isMirror ? undefined : layout.metadata.found?.state
  const assignments = [...(state?.topics.values() ?? [])].flatMap(({ name: topic, partitions }) =>
    Array.from(partitions, ([partition, { replicas, leader }]): ReplicaAssignment => {
      return { topic, partition, replicas, leader }
    }),
  )
  const brokerIds = new Set([
    ...(state?.brokers.keys() ?? []),
    ...assignments.flatMap((it) => it.replicas),
  ])
  const byDir = new Map(ranked.map((each) => [each.path.dir, each]))
  // For a single node the side files are already cached, so the id comes from them.
  const topicIdOf = (path: PartitionPath): string | undefined =>
    cluster === undefined
      ? sideFilesOf(path).topicId
      : (byDir.get(path.dir)?.topicId ?? topicIdIn(fs, path.dir))
  const knownBytesOf = (dir: string): number | undefined => {
    const replica = byDir.get(dir)
    const isWhole = replica?.end === 'clean' && originOf(fs, dir).remotePart === undefined
    return isWhole ? replica.bytes : knownBytes?.get(dir)
  }
  const brokers: SizedBroker[] = []
  const unreported: PartitionPath[] = []
  let doneBytes = 0
  for (const { id, node, logDirs: logDirPaths } of named) {
    const logDirs: SizedLogDir[] = []
    const obstacles = isMirror ? [] : unnamedDirectoriesOf(node, logDirPaths)
    for (const logDir of logDirPaths.filter(
      (each) => !isOnlyForMetadata(each, layout, brokerIds),
    )) {
      const replicas: SizedReplica[] = []
      for (const path of logDir.partitions) {
        const { topic, partition, name, dir } = path
        if (topic === METADATA_TOPIC || !isWanted(path)) continue
        const suffix = parsePartitionDir(name)?.suffix
        const isFuture = suffix === '-future'
        if (suffix !== undefined && !isFuture) unreported.push(path)
        else if (!isMirror && node.isStray(path, () => topicIdOf(path))) unreported.push(path)
        else if (path.listingError !== undefined)
          obstacles.push({
            part: path.displayPath,
            reason: systemErrorReason(path.listingError.cause),
            cause: path.listingError,
          })
        else if (path.hasLog) {
          const bytes = knownBytesOf(dir) ?? replicaBytesOf(path, node)
          replicas.push({ topic, partition, bytes, isFuture })
          yield (doneBytes += bytes)
        }
      }
      // The disk's size and free space stay null, because this directory may be a copy on another
      // disk.
      const path = source.toDisplayText(logDir.displayPath)
      logDirs.push({ path, error: null, replicas, totalBytes: null, usableBytes: null })
    }
    if (logDirs.length > 0) brokers.push({ id, logDirs, obstacles })
  }
  for (const id of brokerIds)
    if (!brokers.some((each) => each.id === id))
      brokers.push({ id, logDirs: [], obstacles: [NOT_NAMED] })
  return {
    brokers,
    assignments: state && assignments.filter(isWanted),
    layout,
    unreported,
    guesses,
  }
}

/**
 * Returns the bytes of a replica's local segments, without the unused space of a preallocated one.
 */
export function replicaBytesOf(path: PartitionPath, node: NodeLayout): number {
  const { fs, dir, origin, logNames } = path
  const localStart = origin.remotePart?.localLogStartOffset ?? 0n
  const names = logNames.filter(
    (name) => name.endsWith(LOG_SUFFIX) && (offsetOfFileName(name) ?? 0n) >= localStart,
  )
  return usedSizesOf({ fs, dir, node }, names).reduce((sum, size) => sum + size, 0)
}

/** Groups the named directories by broker. Each broker uses the metadata of `layout`. */
function namedBrokersOf(
  source: Source,
  layout: NodeLayout,
): { named: readonly NamedBroker[]; guesses: readonly string[]; isMirror: boolean } {
  const { cluster, fs } = source
  const guesses: string[] = []
  const hasId = ({ node }: LogDirPath): boolean => node.nodeId !== undefined
  const pathsOf = (logDirPaths: readonly LogDirPath[]): string =>
    namesText(logDirPaths.map(({ displayPath }) => shellQuoted(displayPath)))
  if (cluster === undefined) {
    const { logDirs: logDirPaths, node } = source.node()
    const isMirror = logDirPaths.some(({ dir }) => fs.exists(join(dir, MIRROR_NAME)))
    const id = isMirror ? null : (node.nodeId ?? null)
    const others = logDirPaths.filter((logDir) => !hasId(logDir))
    if (isMirror)
      guesses.push(
        `${pathsOf(logDirPaths)} is a mirror's copy, and does not show what any broker holds`,
      )
    else if (id === null)
      guesses.push(`no meta.properties names the broker of ${pathsOf(logDirPaths)}`)
    else if (others.length > 0)
      guesses.push(`no meta.properties names the broker of ${pathsOf(others)}; ${id} is assumed`)
    return { named: [{ id, logDirs: logDirPaths, node }], guesses, isMirror }
  }
  const named: NamedBroker[] = []
  const add = (id: number | null, logDirPaths: readonly LogDirPath[]): void => {
    const dirs = logDirPaths.map(({ dir }) => dir)
    named.push({ id, logDirs: logDirPaths, node: new NodeInCluster(dirs, layout) })
  }
  for (const { logDirs: logDirPaths, node } of cluster.nodes) {
    const own = logDirPaths.filter(hasId)
    const id = node.nodeId
    if (id === undefined) continue
    if (named.some((each) => each.id === id))
      guesses.push(`${pathsOf(own)} is taken for a copy of broker ${id}, and is not counted`)
    else add(id, own)
  }
  for (const logDir of cluster.logDirs.filter((each) => !hasId(each))) {
    guesses.push(
      `no meta.properties names the broker of ${pathsOf([logDir])}; its replicas are assumed to be those that other directories lack`,
    )
    add(null, [logDir])
  }
  return { named, guesses, isMirror: false }
}

/**
 * Returns whether a directory is a controller's, or a broker's `metadata.log.dir` that is not in
 * `log.dirs`.
 */
function isOnlyForMetadata(
  { dir, partitions, node: { nodeId, fs } }: LogDirPath,
  layout: NodeLayout,
  brokerIds: ReadonlySet<number>,
): boolean {
  const state = layout.metadata.found?.state
  if (state === undefined || nodeId === undefined) return false
  if (partitions.length === 0 || partitions.some(({ topic }) => topic !== METADATA_TOPIC))
    return false
  // The directory has only the metadata log. A node that is not among the brokers is a controller,
  // and a broker registers only the directories in `log.dirs`.
  if (!brokerIds.has(nodeId)) return brokerIds.size > 0
  const registered = state.brokers.get(nodeId)?.logDirs ?? []
  const { directoryId } = logDirectoryAt(fs, dir).meta ?? {}
  return registered.length > 0 && directoryId !== undefined && !registered.includes(directoryId)
}

/**
 * Returns an obstacle if the broker has log directories that were not named. There is none for a
 * replaced disk, because then as many directories were named as are registered.
 */
function unnamedDirectoriesOf(
  node: NodeLayout,
  logDirPaths: readonly LogDirPath[],
): MeasuringObstacle[] {
  if (!node.hasOtherDirectories) return []
  const near = node.nearbyDirectories.map((path) => shellQuoted(path))
  const registered = node.metadata.found?.state.brokers.get(node.nodeId ?? -1)?.logDirs ?? []
  const count = Math.max(near.length, registered.length - logDirPaths.length)
  if (count === 0) return []
  const what = count === 1 ? 'a log directory' : `${count} log directories`
  const which =
    near.length === 0
      ? ''
      : `; ${namesText(near)} ${near.length === 1 ? 'has' : 'have'} that node id`
  return [{ part: what, reason: `${count === 1 ? 'it was' : 'they were'} not named${which}` }]
}
