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
  isLogDir,
  META_PROPERTIES_NAME,
  readMetaProperties,
  writeMetaProperties,
  writeZooKeeperMetaProperties,
} from '../../storage/index.ts'
import {
  hasPartitions,
  idsHint,
  metaProblem,
  readableIdsOf,
  modeHint,
} from '../../sources/start-checks/log-dir-checks.ts'
import { commonId, idsBeside, modeAmong } from '../../sources/start-checks/sibling-log-dirs.ts'
import { displayPathOfFile, type RepairTarget } from '../repair/result.ts'
import type { RebuiltSideFiles } from '../repair/side-files.ts'
import { METADATA_DIR_NAME } from '../../kafka/internal-topics/metadata/metadata-log.ts'
import { adoptNodeCommand } from '../../kafka/internal-topics/placement/adopt-hint.ts'
import { logDirectoryAt } from '../../kafka/internal-topics/placement/node-log-dirs.ts'
import type { MetadataMode } from '../../kafka/internal-topics/placement/zookeeper.ts'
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
  readonly identityOf?: ((logDir: string) => IdentityInLog | undefined) | undefined
  /** Returns the ids of all nodes that the metadata log knows. */
  readonly nodesOf?: ((logDir: string) => readonly number[]) | undefined
  /**
   * All log directories that the user named, which may include other log directories of the same
   * node.
   */
  readonly logDirs?: readonly string[] | undefined
}

/**
 * Returns the log directory of a partition if its `meta.properties` must be rebuilt, because a
 * broker would not start with it or the user gave other ids. Otherwise it returns undefined.
 */
export function logDirWithoutIdentity(
  { dir }: RepairTarget,
  fs: FileSystem = diskFileSystem,
  sources: IdentitySources = {},
): string | undefined {
  const parent = dirname(dir)
  // A copy of a log directory may consist of the partition directories alone.
  const isParentLogDir = isLogDir(fs, parent) || fs.exists(join(parent, METADATA_DIR_NAME))
  return isParentLogDir && identityProblem(fs, parent, sources) !== undefined ? parent : undefined
}

/**
 * Returns the reason why the `meta.properties` of a log directory must be rebuilt, or undefined if
 * it need not be.
 */
function identityProblem(
  fs: FileSystem,
  logDir: string,
  { ids: given = {}, logDirs }: IdentitySources,
): string | undefined {
  const path = join(logDir, META_PROPERTIES_NAME)
  const isKraft = (): boolean => modeAmong(fs, logDir, logDirs) === 'kraft'
  // A broker with ZooKeeper writes a missing file itself, so that is a problem only with KRaft or
  // if the user gave ids.
  if (!fs.exists(path))
    return (given.nodeId ?? given.clusterId) !== undefined || isKraft()
      ? 'it is missing'
      : undefined
  const damage = corruptionOf(fs, path, readMetaProperties)
  if (damage !== undefined) return damage
  const { nodeId = given.nodeId, clusterId = given.clusterId } = readableIdsOf(fs, logDir)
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
  const logDir = logDirWithoutIdentity(target, overlay, options)
  if (logDir === undefined) return
  const { nodeId, clusterId, directoryId, inLog, mode } = knownIds(overlay, logDir, options)
  if (nodeId === undefined) return
  const path = join(logDir, META_PROPERTIES_NAME)
  const reason = identityProblem(overlay, logDir, options) ?? ''
  if (mode === 'zookeeper') {
    writeZooKeeperMetaProperties(
      overlay,
      path,
      { nodeId, clusterId, directoryId },
      Number(options.now),
    )
    rebuilt.set(path, {
      file: displayPathOfFile(target, path),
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
    file: displayPathOfFile(target, path),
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
function knownIds(fs: FileSystem, logDir: string, sources: IdentitySources): KnownIds {
  const { ids, identityOf, logDirs = [] } = sources
  const idsInFile = readableIdsOf(fs, logDir)
  const siblingIds = idsBeside(fs, logDir, logDirs)
  const mode = modeAmong(fs, logDir, logDirs)
  const inLog = mode === 'kraft' ? identityOf?.(logDir) : undefined
  const nodeId = ids?.nodeId ?? inLog?.nodeId ?? idsInFile.nodeId ?? commonId(siblingIds, 'nodeId')
  const assignedDirectoryId = nodeId === undefined ? undefined : inLog?.directoryOf(nodeId)
  // A directory id must be unique, so the metadata log's id is not used if another log directory
  // has it.
  const isTaken = siblingIds.some(({ directoryId }) => directoryId === assignedDirectoryId)
  return {
    nodeId,
    clusterId:
      ids?.clusterId ??
      idsInFile.clusterId ??
      commonId(siblingIds, 'clusterId') ??
      inLog?.clusterId,
    directoryId: idsInFile.directoryId ?? (isTaken ? undefined : assignedDirectoryId),
    inLog,
    mode,
  }
}

/**
 * Refuses the ids that the user gave if they contradict the metadata log, or what is still legible
 * in `meta.properties`.
 * @throws InvalidArgumentError
 */
export function refuseContradictingIds(
  fs: FileSystem,
  logDir: string,
  sources: IdentitySources,
): void {
  const { nodeId, clusterId } = sources.ids ?? {}
  const idsInFile = readableIdsOf(fs, logDir)
  const siblingIds = idsBeside(fs, logDir, sources.logDirs ?? [])
  const refuse = (problem: string, hint = `leave it out: ${idsHint(fs, logDir).hint}`): never => {
    const file = join(logDir, META_PROPERTIES_NAME)
    throw new InvalidArgumentError(`${problem}; nothing was changed`, { file, hint })
  }
  const replace = (key: string): string =>
    `leave the flag out; if the file is wrong, also name a log directory that has the right id, or remove the line ${key}`
  if (nodeId !== undefined) {
    const nodes = sources.nodesOf?.(logDir) ?? []
    if (nodes.length > 0 && !nodes.includes(nodeId)) {
      const hint =
        nodes.length === 1
          ? `leave the flag out, and "${repairCommand('reindex', logDir)}" takes the id from the metadata log`
          : 'server.properties has node.id'
      refuse(`--node-id ${nodeId}: the metadata log knows only node ${nodes.join(', ')}`, hint)
    }
    const isElsewhere = siblingIds.some((other) => other.nodeId === nodeId)
    // The flag may overrule a legible id only if another named log directory confirms it.
    if (idsInFile.nodeId !== undefined && idsInFile.nodeId !== nodeId && !isElsewhere) {
      const problem = `--node-id ${nodeId}: ${META_PROPERTIES_NAME} still names node ${idsInFile.nodeId}`
      refuse(
        problem,
        replace(logDirectoryAt(fs, logDir).meta?.version === 0 ? 'broker.id' : 'node.id'),
      )
    }
  }
  if (clusterId === undefined || idsInFile.clusterId === undefined) return
  // No cluster has a reserved or malformed id, so such an id in the file may be replaced.
  const id = parseUuid(idsInFile.clusterId)
  const isElsewhere = siblingIds.some((other) => other.clusterId === clusterId)
  if (
    id !== undefined &&
    !isReservedUuid(id) &&
    idsInFile.clusterId !== clusterId &&
    !isElsewhere
  ) {
    const problem = `--cluster-id ${clusterId}: ${META_PROPERTIES_NAME} still names ${idsInFile.clusterId}`
    refuse(problem, replace('cluster.id'))
  }
}

/**
 * Returns the error for a log directory whose `meta.properties` cannot be rebuilt, because an id is
 * unknown or it has no partition to repair. Returns undefined if the file is sound or can be
 * rebuilt.
 */
export function missingIdentityError(
  fs: FileSystem,
  logDir: string,
  sources: IdentitySources,
): CorruptCheckpointError | undefined {
  const problem = isLogDir(fs, logDir) ? identityProblem(fs, logDir, sources) : undefined
  if (problem === undefined) return undefined
  const { nodeId, clusterId, mode } = knownIds(fs, logDir, sources)
  const missing = [
    nodeId === undefined && 'node',
    mode !== 'zookeeper' && clusterId === undefined && 'cluster',
  ]
  const ids = missing.filter((each) => each !== false).join(' and ')
  if (ids === '' && hasPartitions(fs, logDir)) return undefined
  const reason = ids === '' ? 'there is no partition' : `no file there has the ${ids}`
  const isLeftToBroker = mode === 'zookeeper' && !fs.exists(join(logDir, META_PROPERTIES_NAME))
  return new CorruptCheckpointError(
    `${mode === 'zookeeper' ? '' : 'a broker does not start on '}${logDir}: ${META_PROPERTIES_NAME} cannot be rebuilt (${problem}), because ${reason}`,
    {
      file: join(logDir, META_PROPERTIES_NAME),
      // The hint ignores the ids that the user gave, because the next command must give them again.
      hint: isLeftToBroker
        ? `the directory is ZooKeeper's, and such a broker writes the file itself; for KRaft, ${adoptNodeCommand(fs, [logDir])} makes a copy`
        : modeHint(mode, idsHint(fs, logDir, knownIds(fs, logDir, { ...sources, ids: undefined })))
            .hint,
    },
  )
}
