/**
 * Checks what would keep a broker from starting on a log directory, apart from the contents of its
 * partitions: `meta.properties`, the files of the KRaft quorum, and duplicate partitions. It also
 * words the hints on these problems. `verify` itself reports a directory that is not named like a
 * partition, and a malformed line, count or version in an offset checkpoint.
 *
 * Kafka: LocalLog.parseTopicPartitionName, CheckpointFile.read
 */
import { basename, dirname, join } from 'node:path'
import { isDataError } from '../../base/machine-failure.ts'
import { formatUuid, isReservedUuid, parseUuid } from '../../base/bytes/uuid.ts'
import {
  QUORUM_STATE_NAME,
  readQuorumState,
} from '../../kafka/internal-topics/metadata/quorum-state.ts'
import { correctedDirName } from '../../kafka/internal-topics/misnamed-partition-dir.ts'
import {
  BOOTSTRAP_NAME,
  METADATA_DIR_NAME,
} from '../../kafka/internal-topics/metadata/metadata-log.ts'
import {
  checkpointedName,
  corruptionOf,
  type FileSystem,
  LOG_START_OFFSET_CHECKPOINT_NAME,
  META_PROPERTIES_NAME,
  type MetaProperties,
  parseInt32,
  parsePartitionDir,
  readLogDirCheckpoint,
  readProperties,
} from '../../storage/index.ts'
import { checkBootstrap, checkMetadataFiles } from './metadata-files.ts'
import { checkMetadataLog, loadMetadata, knownTopicsOf } from './metadata-log.ts'
import type { PlacedLogDir } from './placement.ts'
import { tryLoading } from './load-trial.ts'
import { type FindingReporter, reportIfUnreadable } from '../finding.ts'
import { shellQuoted } from '../../base/text/shell-quoted.ts'
import {
  usesZooKeeper,
  type MetadataMode,
} from '../../kafka/internal-topics/placement/zookeeper.ts'
import { checkMetadataTopicConfigs } from './metadata-configs.ts'
import { adoptNodeCommand } from '../../kafka/internal-topics/placement/adopt-hint.ts'
import { advice, kafkats } from '../../base/text/advice.ts'
import type { Advice } from '../../base/hint-parts.ts'
import { partitionDirsIn } from '../../kafka/internal-topics/placement/node-log-dirs.ts'

/**
 * Returns the reason why a broker would not start with a `meta.properties` that can be parsed, or
 * undefined if it would start.
 *
 * Kafka: MetaPropertiesVersion.fromNumber, MetaProperties.Builder, MetaPropertiesEnsemble.verify,
 * KafkaRaftServer.initializeLogDirs
 *
 * @param isKraft whether the node is in KRaft mode, which requires `cluster.id`. Brokers in
 * ZooKeeper mode had none before 2.4.
 */
export function metaProblem(meta: MetaProperties, isKraft: boolean): string | undefined {
  const { version, nodeId, clusterId, directoryId } = meta
  if (version !== 0 && version !== 1) return `Unknown meta.properties version number ${version}`
  if (nodeId === undefined) return 'node ID not found'
  if (nodeId < 0) return `no broker has node ID ${nodeId}`
  if (clusterId === undefined && isKraft) return 'cluster ID not found'
  if (directoryId === undefined) return undefined
  const id = parseUuid(directoryId)
  if (id === undefined) return `Unable to read directory.id as a Uuid: ${directoryId}`
  return isReservedUuid(id) ? `Invalid reserved directory ID ${directoryId}` : undefined
}

export function hasPartitions(fs: FileSystem, logDir: string): boolean {
  return partitionDirsIn(fs, logDir).length > 0
}

/** The ids in the `meta.properties` of a log directory. */
export interface NodeIdentity {
  readonly clusterId: string
  readonly nodeId: number
  readonly directoryId: string
}

/** Returns the valid ids that can still be read from a `meta.properties` which may be damaged. */
export function readableIdsOf(fs: FileSystem, logDir: string): Partial<NodeIdentity> {
  const path = join(logDir, META_PROPERTIES_NAME)
  if (!fs.exists(path) || corruptionOf(fs, path, readProperties) !== undefined) return {}
  const properties = readProperties(fs, path)
  const nodeId = parseInt32(properties.get('node.id') ?? properties.get('broker.id') ?? '')
  // The cluster id is kept as text, because brokers compare the text, and the id in Kafka's own
  // examples changes if it is decoded and encoded again.
  const clusterId = properties.get('cluster.id') ?? ''
  const directoryId = parseUuid(properties.get('directory.id') ?? '')
  return {
    ...(nodeId !== undefined && nodeId >= 0 && { nodeId }),
    ...(parseUuid(clusterId) !== undefined && { clusterId }),
    ...(directoryId !== undefined &&
      !isReservedUuid(directoryId) && { directoryId: formatUuid(directoryId) }),
  }
}

/**
 * Words the hint for a damaged `meta.properties`, depending on whether the node uses ZooKeeper or
 * KRaft.
 * @param forKraft the hint for KRaft mode, such as the result of {@link idsHint}
 */
export function modeHint(mode: MetadataMode, forKraft: Advice): Advice {
  if (mode === 'kraft') return forKraft
  const forZooKeeper = advice`with ZooKeeper, remove the file, and the broker writes it again with the broker.id of its config`
  return mode === 'zookeeper' ? forZooKeeper : advice`${forZooKeeper}; with KRaft, ${forKraft}`
}

/**
 * Words the hint on how to rebuild a `meta.properties`. The proposed command asks for each id that
 * is not known. The third argument has the known ids, which by default are those that the file
 * still has.
 */
export function idsHint(
  fs: FileSystem,
  logDir: string,
  {
    nodeId,
    clusterId,
  }: { readonly [K in keyof NodeIdentity]?: NodeIdentity[K] | undefined } = readableIdsOf(
    fs,
    logDir,
  ),
): Advice {
  if (!hasPartitions(fs, logDir))
    return advice`create the file with the lines version=1, node.id=N and cluster.id=ID, as in another log directory of the node`
  const missing = [
    nodeId === undefined && { flag: ['--node-id', 'N'], source: 'server.properties has node.id' },
    clusterId === undefined && {
      flag: ['--cluster-id', 'ID'],
      source: 'you can find cluster.id in the meta.properties of another log directory or node',
    },
  ].filter((each) => each !== false)
  const command = kafkats('reindex', { dirs: [logDir], flags: missing.flatMap(({ flag }) => flag) })
  const sources = missing.map(({ source }) => source).join(', and ')
  return advice`${command} rebuilds it${sources === '' ? ', with the ids that the file still has' : `; ${sources}`}`
}

/**
 * Checks the files that a broker reads before it loads any log: the metadata log, `quorum-state`
 * and the bootstrap file of a new cluster. A broker refuses a `quorum-state` that is empty,
 * truncated, or of another version.
 *
 * Kafka: FileQuorumStateStore.readStateFromFile
 */
export function checkClusterFiles(
  fs: FileSystem,
  logDir: Pick<PlacedLogDir, 'dir' | 'meta' | 'metadata'>,
  reporter: FindingReporter,
): void {
  try {
    checkUntilFailedRead(fs, logDir, reporter)
  } catch (error) {
    if (!reportIfUnreadable(reporter, logDir.dir, error)) throw error
  }
}

function checkUntilFailedRead(
  fs: FileSystem,
  logDir: Pick<PlacedLogDir, 'dir' | 'meta' | 'metadata'>,
  reporter: FindingReporter,
): void {
  const { dir } = logDir
  // A broker in ZooKeeper mode reads none of these files.
  if (logDir.metadata === undefined && usesZooKeeper(fs, dir)) return
  const metadata = join(dir, METADATA_DIR_NAME)
  const quorumState = join(metadata, QUORUM_STATE_NAME)
  try {
    if (fs.exists(quorumState)) readQuorumState(fs, quorumState)
  } catch (error) {
    if (!isDataError(error)) throw error
    if (!reportIfUnreadable(reporter, quorumState, error)) {
      reporter.report(
        'K16-quorum-state',
        { file: quorumState },
        `a broker does not start (Error while reading the Quorum status): ${error.message}`,
      )
    }
  }
  if (logDir.metadata !== undefined) {
    checkMetadataFiles(fs, metadata, reporter)
    const node = { dir, nodeId: logDir.meta?.nodeId }
    checkMetadataLog(fs, logDir.metadata, node, reporter)
    checkMetadataTopicConfigs(logDir.metadata, node, reporter)
  }
  checkBootstrap(fs, join(dir, BOOTSTRAP_NAME), reporter)
}

/**
 * Reports partitions that one broker has twice: in two log directories, as both `orders-0` and
 * `orders-00`, or as `orders-0` beside the `-future` directory that is to replace it.
 *
 * Kafka: LogManager.loadLog, LogManager.recoverAbandonedFutureLogs
 *
 * @param partitionDirs the directories of the live and future replicas that a broker loads
 * @param withoutId the directories among them that have no topic id, and may therefore belong to a
 * backup or to another cluster
 */
export function checkDuplicatePartitions(
  partitionDirs: readonly string[],
  reporter: FindingReporter,
  withoutId: ReadonlySet<string> = new Set(),
): void {
  const pathsByKey = new Map<string, string>()
  for (const path of partitionDirs) {
    const parsedName = parsePartitionDir(basename(path))
    if (
      parsedName === undefined ||
      parsedName.suffix === '-delete' ||
      parsedName.suffix === '-stray'
    )
      continue
    const { topic, partition, suffix = '' } = parsedName
    const name = `${topic}-${partition}`
    // Two directories conflict if they share a key. A node may have one current replica
    // (`orders-0`) and one future replica (`orders-0-future`) of a partition, but each log
    // directory may have only one of the two (`orders-0 in DIR`), because a future replica is in
    // another log directory until it takes the place of the current one.
    const keys =
      suffix === ''
        ? [name, `${name} in ${dirname(path)}`]
        : [`${name} in ${dirname(path)}`, `${name}${suffix}`]
    const other = keys.map((key) => pathsByKey.get(key)).find((found) => found !== undefined)
    for (const key of keys) pathsByKey.set(key, path)
    if (other === undefined) continue
    const problem = `a broker does not start (Duplicate log directories): ${other} is the same partition`
    if (withoutId.has(path) || withoutId.has(other))
      reporter.report('K38-maybe-duplicate', { file: path }, `if log.dirs has both, ${problem}`)
    else reporter.report('K15-duplicate-partition', { file: path }, problem)
  }
}

/**
 * Words the hint for two topics that have the same topic id. The hint proposes an adoption only
 * where it can succeed: partitions are adopted only into a new log directory or one whose metadata
 * log has its topics, and only if they load and lose no valid record.
 *
 * @param partitionDirs one partition directory of each topic
 */
export function sharedIdHint(
  fs: FileSystem,
  partitionDirs: readonly string[],
  topicId: string,
): Advice | string {
  const logDirs = [...new Set(partitionDirs.map((dir) => dirname(dir)))].sort()
  const [logDir = ''] = logDirs
  const metadata = loadMetadata(fs, logDir)
  for (const dir of partitionDirs) {
    const correctName =
      metadata && correctedDirName(basename(dir), topicId, knownTopicsOf(metadata))
    if (correctName !== undefined)
      return `${dir} holds the records of another topic: if it was renamed, its name was ${correctName}; if it is a copy, move it out of the log directory`
  }
  if (partitionDirs.some((dir) => needsSalvage(fs, dir))) {
    return advice`one of them is a copy, and one is damaged: ${kafkats('recover', { dirs: logDirs, flags: ['--salvage', 'DIR'] })} copies the valid records, and "adopt" gives each copy an id of its own`
  }
  return logDirs.length === 1 && fs.exists(join(logDir, METADATA_DIR_NAME))
    ? `one of them is a copy: move its directories out of the log directory; "kafkats adopt DIR --into ${shellQuoted(logDir)}" then takes them back with a topic id of their own`
    : `one of them is a copy: ${adoptNodeCommand(fs, logDirs)} makes a log directory in which each has an id of its own`
}

/**
 * Whether a partition cannot be loaded, or has valid records after damage, as a load in memory
 * shows. The load ignores the recovery point, because an adoption checks every batch.
 */
function needsSalvage(fs: FileSystem, dir: string): boolean {
  const starts = readLogDirCheckpoint(fs, dirname(dir), LOG_START_OFFSET_CHECKPOINT_NAME)
  const trial = tryLoading(fs, dir, {
    cleanShutdown: false,
    recoveryPoint: 0n,
    logStartOffset: starts.get(checkpointedName(basename(dir))),
  })
  return trial !== undefined && (trial.refusal !== undefined || trial.lost.records > 0)
}
