/**
 * Rebuilds a missing or damaged `meta.properties` for the `reindex` command. That file holds the
 * identity of a log directory: its node id, cluster id and directory id. The ids come from the
 * user's flags, from what is still legible in the file, from the node's other log directories and
 * from the metadata log.
 */
import { dirname, join } from 'node:path'
import { isReservedUuid, parseUuid, randomUuid } from '../../base/bytes/uuid.ts'
import { CorruptCheckpointError, InvalidArgumentError } from '../../base/errors.ts'
import {
  corruptionOf,
  diskFileSystem,
  type FileSystem,
  isDataRoot,
  META_PROPERTIES_NAME,
  readMetaProperties,
  writeMetaProperties,
  writeZooKeeperMetaProperties,
} from '../../storage/index.ts'
import {
  hasPartitions,
  idsHint,
  metaProblem,
  namedIds,
  modeHint,
} from '../../sources/start-checks/data-root.ts'
import { commonId, idsBeside, modeAmong } from '../../sources/start-checks/log-directories.ts'
import { shownPath, type RepairTarget } from './result.ts'
import type { RebuiltSideFiles } from './side-files.ts'
import { METADATA_FOLDER } from '../../internal-topics/metadata/log.ts'
import { adoptNodeCommand } from '../../internal-topics/placement/adopt-hint.ts'
import { logDirectoryAt } from '../../internal-topics/placement/directories.ts'
import type { MetadataMode } from '../../internal-topics/placement/zookeeper.ts'
import { repairCommand } from '../../sources/hints.ts'

/** The ids that the user gave with `--node-id` and `--cluster-id`. */
interface GivenIds {
  readonly nodeId?: number | undefined
  readonly clusterId?: string | undefined
}

/** The ids that can be derived from the metadata log. */
export interface IdentityInLog {
  /** The node id, if the metadata log knows only one node, and otherwise undefined. */
  readonly nodeId: number | undefined
  /**
   * A new random cluster id, because the metadata log does not hold the old one. It is undefined if
   * another node or another log directory would have to share it.
   */
  readonly clusterId: string | undefined
  /**
   * Returns the directory id that the log directory has if it belongs to this node, or undefined if
   * that is unknown.
   */
  readonly directoryOf: (nodeId: number) => string | undefined
}

/** The sources of the ids that a damaged `meta.properties` has lost. */
export interface IdentitySources {
  /** The ids that the user gave, which take precedence over all others. */
  readonly ids?: GivenIds | undefined
  /**
   * Derives the ids of a log directory from the metadata log. Returns undefined if no metadata log
   * can be read.
   */
  readonly identityOf?: ((root: string) => IdentityInLog | undefined) | undefined
  /** Returns the ids of all nodes that the metadata log knows. */
  readonly nodesOf?: ((root: string) => readonly number[]) | undefined
  /**
   * All log directories that the user named, which may include other log directories of the same
   * node.
   */
  readonly roots?: readonly string[] | undefined
}

/**
 * Returns the log directory of a partition if its `meta.properties` must be rebuilt, because a
 * broker would not start with it or the user gave other ids. Otherwise it returns undefined.
 */
export function rootWithoutIdentity(
  { dir }: RepairTarget,
  fs: FileSystem = diskFileSystem,
  sources: IdentitySources = {},
): string | undefined {
  const parent = dirname(dir)
  // A copy of a log directory may consist of the partition directories alone.
  const isRoot = isDataRoot(fs, parent) || fs.exists(join(parent, METADATA_FOLDER))
  return isRoot && identityProblem(fs, parent, sources) !== undefined ? parent : undefined
}

/**
 * Returns the reason why the `meta.properties` of a log directory must be rebuilt, or undefined if
 * it need not be.
 */
function identityProblem(
  fs: FileSystem,
  root: string,
  { ids: given = {}, roots }: IdentitySources,
): string | undefined {
  const path = join(root, META_PROPERTIES_NAME)
  const isKraft = (): boolean => modeAmong(fs, root, roots) === 'kraft'
  // A broker with ZooKeeper writes a missing file itself, so that is a problem only with KRaft or
  // if the user gave ids.
  if (!fs.exists(path))
    return (given.nodeId ?? given.clusterId) !== undefined || isKraft()
      ? 'it is missing'
      : undefined
  const damage = corruptionOf(fs, path, readMetaProperties)
  if (damage !== undefined) return damage
  const { nodeId = given.nodeId, clusterId = given.clusterId } = namedIds(fs, root)
  if (nodeId !== (given.nodeId ?? nodeId)) return `it names node ${nodeId}`
  if (clusterId !== (given.clusterId ?? clusterId)) return `it names cluster ${clusterId}`
  const meta = readMetaProperties(fs, path)
  return metaProblem(meta, meta.clusterId === undefined && isKraft())
}

/**
 * Rebuilds the `meta.properties` of the partition's log directory if {@link logDirWithoutIdentity}
 * finds that necessary. It writes to `overlay`, the in-memory file system of the repair, and adds a
 * finding to `rebuilt`. A cluster id or directory id that is still legible in the file is kept.
 * Nothing is written if the node id is unknown, or with KRaft the cluster id.
 */
export function rebuildMetaProperties(
  target: RepairTarget,
  overlay: FileSystem,
  rebuilt: RebuiltSideFiles,
  options: IdentitySources & {
    /** The time for the file's header comment, in milliseconds since 1970. */
    readonly now: bigint
  },
): void {
  const root = rootWithoutIdentity(target, overlay, options)
  if (root === undefined) return
  const { nodeId, clusterId, directoryId, inLog, mode } = knownIds(overlay, root, options)
  if (nodeId === undefined) return
  const path = join(root, META_PROPERTIES_NAME)
  const reason = identityProblem(overlay, root, options) ?? ''
  if (mode === 'zookeeper') {
    writeZooKeeperMetaProperties(
      overlay,
      path,
      { nodeId, clusterId, directoryId },
      Number(options.now),
    )
    rebuilt.set(path, {
      file: shownPath(target, path),
      message: `the file is rebuilt (${reason}) for broker ${nodeId}, in version 0, which Kafka with ZooKeeper needs`,
    })
    return
  }
  if (clusterId === undefined) return
  const identity = { nodeId, clusterId, directoryId: directoryId ?? randomUuid() }
  writeMetaProperties(overlay, path, identity, Number(options.now))
  const node = nodeId === inLog?.nodeId ? `node ${nodeId} of the metadata log` : `node ${nodeId}`
  const isNew = clusterId === inLog?.clusterId
  const cluster = isNew
    ? `the new cluster id ${clusterId}; other log directories of the node need the same`
    : `its cluster id ${clusterId}`
  const doubt =
    mode === 'unknown' ? '; it is for KRaft, so remove it if the broker uses ZooKeeper' : ''
  rebuilt.set(path, {
    file: shownPath(target, path),
    message: `a broker does not start with this file (${reason}), so it is rebuilt: ${node}, with ${cluster}${doubt}`,
  })
}

interface KnownIds {
  readonly nodeId: number | undefined
  readonly clusterId: string | undefined
  readonly directoryId: string | undefined
  readonly inLog: IdentityInLog | undefined
  /**
   * Whether the node uses KRaft or ZooKeeper. A broker with ZooKeeper gets the cluster id from
   * there, so its file needs none.
   */
  readonly mode: MetadataMode
}

/** Chooses each id from the best source that has it. */
function knownIds(fs: FileSystem, root: string, sources: IdentitySources): KnownIds {
  const { ids, identityOf, roots = [] } = sources
  const named = namedIds(fs, root)
  const beside = idsBeside(fs, root, roots)
  const mode = modeAmong(fs, root, roots)
  const inLog = mode === 'kraft' ? identityOf?.(root) : undefined
  const nodeId = ids?.nodeId ?? inLog?.nodeId ?? named.nodeId ?? commonId(beside, 'nodeId')
  const placed = nodeId === undefined ? undefined : inLog?.directoryOf(nodeId)
  const isTaken = beside.some(({ directoryId }) => directoryId === placed)
  return {
    nodeId,
    clusterId:
      ids?.clusterId ?? named.clusterId ?? commonId(beside, 'clusterId') ?? inLog?.clusterId,
    directoryId: named.directoryId ?? (isTaken ? undefined : placed),
    inLog,
    mode,
  }
}

/**
 * Refuses the ids that the user gave if they contradict the metadata log, or what is still legible
 * in `meta.properties`.
 * @throws InvalidArgumentError
 */
export function ensureIdentity(fs: FileSystem, root: string, sources: IdentitySources): void {
  const { nodeId, clusterId } = sources.ids ?? {}
  const named = namedIds(fs, root)
  const beside = idsBeside(fs, root, sources.roots ?? [])
  const refuse = (problem: string, hint = `leave it out: ${idsHint(fs, root).hint}`): never => {
    const file = join(root, META_PROPERTIES_NAME)
    throw new InvalidArgumentError(`${problem}; nothing was changed`, { file, hint })
  }
  const replace = (key: string): string =>
    `leave the flag out; if the file is wrong, also name a log directory that has the right id, or remove the line ${key}`
  if (nodeId !== undefined) {
    const nodes = sources.nodesOf?.(root) ?? []
    if (nodes.length > 0 && !nodes.includes(nodeId)) {
      const hint =
        nodes.length === 1
          ? `leave the flag out, and "${repairCommand('reindex', root)}" takes the id from the metadata log`
          : 'server.properties has node.id'
      refuse(`--node-id ${nodeId}: the metadata log knows only node ${nodes.join(', ')}`, hint)
    }
    const isElsewhere = beside.some((other) => other.nodeId === nodeId)
    if (named.nodeId !== undefined && named.nodeId !== nodeId && !isElsewhere) {
      const problem = `--node-id ${nodeId}: ${META_PROPERTIES_NAME} still names node ${named.nodeId}`
      refuse(
        problem,
        replace(logDirectoryAt(fs, root).meta?.version === 0 ? 'broker.id' : 'node.id'),
      )
    }
  }
  if (clusterId === undefined || named.clusterId === undefined) return
  // No cluster has a reserved or malformed id, so such an id in the file may be replaced.
  const id = parseUuid(named.clusterId)
  const isElsewhere = beside.some((other) => other.clusterId === clusterId)
  if (id !== undefined && !isReservedUuid(id) && named.clusterId !== clusterId && !isElsewhere) {
    const problem = `--cluster-id ${clusterId}: ${META_PROPERTIES_NAME} still names ${named.clusterId}`
    refuse(problem, replace('cluster.id'))
  }
}

/**
 * Returns the error for a log directory whose `meta.properties` cannot be rebuilt, because an id is
 * unknown or it has no partition to repair. Returns undefined if the file is sound or can be
 * rebuilt.
 */
export function withoutIdentity(
  fs: FileSystem,
  root: string,
  sources: IdentitySources,
): CorruptCheckpointError | undefined {
  const problem = isDataRoot(fs, root) ? identityProblem(fs, root, sources) : undefined
  if (problem === undefined) return undefined
  const { nodeId, clusterId, mode } = knownIds(fs, root, sources)
  const missing = [
    nodeId === undefined && 'node',
    mode !== 'zookeeper' && clusterId === undefined && 'cluster',
  ]
  const ids = missing.filter((each) => each !== false).join(' and ')
  if (ids === '' && hasPartitions(fs, root)) return undefined
  const reason = ids === '' ? 'there is no partition' : `no file there has the ${ids}`
  const isLeftToBroker = mode === 'zookeeper' && !fs.exists(join(root, META_PROPERTIES_NAME))
  return new CorruptCheckpointError(
    `${mode === 'zookeeper' ? '' : 'a broker does not start on '}${root}: ${META_PROPERTIES_NAME} cannot be rebuilt (${problem}), because ${reason}`,
    {
      file: join(root, META_PROPERTIES_NAME),
      // The hint ignores the ids that the user gave, because the next command must give them again.
      hint: isLeftToBroker
        ? `the directory is ZooKeeper's, and such a broker writes the file itself; for KRaft, ${adoptNodeCommand(fs, [root])} makes a copy`
        : modeHint(mode, idsHint(fs, root, knownIds(fs, root, { ...sources, ids: undefined })))
            .hint,
    },
  )
}
