/**
 * Groups the log directories that the user gives to `verify` by node. The directories of one node
 * are then checked against each other, as a broker does at its start. A "disk" here is one log
 * directory.
 */
import { dirname } from 'node:path'
import { METADATA_DIR_NAME } from '../../kafka/internal-topics/metadata/metadata-log.ts'
import type { MetadataState } from '../../kafka/internal-topics/metadata/metadata-state.ts'
import { logDirectoryAt } from '../../kafka/internal-topics/placement/node-log-dirs.ts'
import { usesZooKeeper } from '../../kafka/internal-topics/placement/zookeeper.ts'
import type { LogDirPath } from '../../sources/locate/resolve-path.ts'
import type { Source } from '../../sources/locate/source.ts'

/** A log directory, with the facts that the newest metadata of its cluster has about its node. */
interface Disk {
  readonly logDir: LogDirPath
  /**
   * A key that identifies the node across all clusters, or undefined if the directory belongs to no
   * node of a named cluster.
   */
  readonly node: string | undefined
  readonly nodeId: number | undefined
  readonly brokers: MetadataState['brokers'] | undefined
}

/**
 * Groups the display paths of the named log directories, so that each group is what one node would
 * start with. A foreign disk stays with the node among whose directories it lies, so that it is
 * reported there. Returns undefined if all directories are to be taken for one node.
 */
export function logDirsByNode(source: Source): readonly (readonly string[])[] | undefined {
  const logDirs = source.named.filter((found) => found.kind === 'data-root')
  if (source.clusters.length === 0)
    return areWholeNodes(logDirs, source)
      ? logDirs.map(({ displayPath }) => [displayPath])
      : undefined
  const disks = logDirs.map((logDir) => diskOf(logDir, source))
  const byParent = Map.groupBy(disks, ({ logDir }) => dirname(logDir.dir))
  const hosts = new Map(Array.from(byParent, ([parent, beside]) => [parent, onlyBrokerIn(beside)]))
  const only = onlyBrokerIn(disks)
  // A disk goes to the first of these that exists: the only broker among all disks, the only broker
  // in its parent directory, its probable node, its own node, its node id, and a group of its own.
  const nodes = Map.groupBy(disks, (disk) => {
    const host = only ?? hosts.get(dirname(disk.logDir.dir))
    return host ?? hostOf(disk, disks) ?? disk.node ?? disk.nodeId ?? disk.logDir.dir
  })
  return Array.from(nodes.values(), (node) => node.map(({ logDir }) => logDir.displayPath))
}

/**
 * Whether each of several log directories is a complete node by itself, and they are copies of each
 * other or belong to different clusters. A data directory beside its backup is such a case.
 */
function areWholeNodes(logDirs: readonly LogDirPath[], { fs }: Source): boolean {
  if (logDirs.length < 2) return false
  const withLog = logDirs.filter((logDir) => hasMetadataLog({ logDir }))
  const others = logDirs.filter((logDir) => !withLog.includes(logDir))
  // A directory without ids may be a disk of one of the others.
  const isWhole = ({ dir }: LogDirPath): boolean =>
    logDirectoryAt(fs, dir).meta?.nodeId !== undefined && usesZooKeeper(fs, dir)
  if (others.length > 1 || !others.every(isWhole)) return false
  const metas = logDirs.map(({ dir }) => logDirectoryAt(fs, dir).meta)
  // Directories of the same cluster must be copies of each other, which an equal directory id
  // shows.
  return [...Map.groupBy(metas, (meta) => meta?.clusterId).values()].every(([first, ...rest]) =>
    rest.every(
      (meta) => meta?.directoryId !== undefined && meta.directoryId === first?.directoryId,
    ),
  )
}

function diskOf(logDir: LogDirPath, source: Source): Disk {
  const cluster = source.clusterOf(logDir)
  const { nodeId: claimed, directoryId } = logDirectoryAt(source.fs, logDir.dir).meta ?? {}
  const brokers = cluster?.layout.metadata.found?.state.brokers
  const owners = [...(brokers ?? [])]
    .filter(([, { logDirs }]) => logDirs.includes(directoryId ?? ''))
    .map(([id]) => id)
  const nodeId = owners.length === 1 ? owners[0] : claimed
  const node = cluster && nodeId !== undefined ? `${cluster.logDirs[0]?.dir} ${nodeId}` : undefined
  return { logDir, node, nodeId, brokers }
}

/**
 * Finds the node to which a disk of no known node probably belongs: the node with the same id, or
 * otherwise a broker that lacks one of its disks.
 */
function hostOf(disk: Disk, all: readonly Disk[]): string | undefined {
  const disksOf = ({ node }: Disk): Disk[] => all.filter((each) => each.node === node)
  if (registeredBy(disk) !== undefined || disksOf(disk).some(hasMetadataLog)) return undefined
  const others = all.filter(({ node }) => node !== undefined && node !== disk.node)
  const lacksOne = (other: Disk): boolean =>
    disksOf(other).length < (registeredBy(other)?.length ?? 0)
  const namesake = others.find(({ nodeId }) => disk.node === undefined && nodeId === disk.nodeId)
  return (namesake ?? (mayBeNode(disksOf(disk), all) ? undefined : others.find(lacksOne)))?.node
}

/** Returns the ids of the log directories that the node of a disk had when it last ran. */
function registeredBy({ brokers, nodeId = -1 }: Disk): readonly string[] | undefined {
  return brokers?.get(nodeId)?.logDirs
}

/**
 * Returns the key of the only broker among some disks, if none of the other disks can be a node by
 * itself.
 */
function onlyBrokerIn(disks: readonly Disk[]): string | undefined {
  const nodes = [...Map.groupBy(disks, ({ node }) => node).values()]
  const [whole = [], other] = nodes.filter((own) => mayBeNode(own, disks))
  const isBroker = whole.some((disk) => namesIn(disk).some((name) => name !== METADATA_DIR_NAME))
  return other === undefined && isBroker ? whole[0]?.node : undefined
}

/**
 * Whether the disks `own` can be a node by themselves. They can if they have a metadata log or all
 * directories that the node has registered, or, without a registration, replicas of partitions on
 * the other disks.
 */
function mayBeNode(own: readonly Disk[], all: readonly Disk[]): boolean {
  const [first] = own
  if (first === undefined || own.some(hasMetadataLog)) return true
  if (first.node !== undefined && first.brokers === undefined) return true
  const registered = registeredBy(first)
  if (registered !== undefined) return own.length >= registered.length
  const names = new Set(own.flatMap(namesIn))
  return all.some((disk) => !own.includes(disk) && namesIn(disk).some((name) => names.has(name)))
}

function hasMetadataLog(disk: Pick<Disk, 'logDir'>): boolean {
  return namesIn(disk).includes(METADATA_DIR_NAME)
}

function namesIn({ logDir }: Pick<Disk, 'logDir'>): readonly string[] {
  return logDir.partitions.map(({ name }) => name)
}
