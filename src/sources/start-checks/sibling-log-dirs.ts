import { join, resolve } from 'node:path'
import { METADATA_DIR_NAME } from '../../kafka/internal-topics/metadata/metadata-log.ts'
import { type FileSystem, META_PROPERTIES_NAME, type MetaProperties } from '../../storage/index.ts'
import type { FindingReporter } from '../finding.ts'
import { type NodeIdentity, idsHint, readableIdsOf, modeHint } from './log-dir-checks.ts'
import {
  logDirectoryAt,
  mayBelongToSameNode,
  partitionDirsIn,
} from '../../kafka/internal-topics/placement/node-log-dirs.ts'
import {
  type MetadataMode,
  metadataModeOf,
} from '../../kafka/internal-topics/placement/zookeeper.ts'
import { advice, kafkats } from '../../base/text/advice.ts'
import type { Advice } from '../../base/hint-parts.ts'

/**
 * Compares the log directories that a command names together. They may be the `log.dirs` of one
 * node, in which case their `meta.properties` files must have the same cluster id and node id, and
 * a damaged file can be rebuilt from the others.
 */

/**
 * Returns the ids in the `meta.properties` of each other log directory that may belong to the same
 * node as `logDir`.
 *
 * @param logDirs all log directories that were named. Those of other nodes are left out.
 */
export function idsBeside(
  fs: FileSystem,
  logDir: string,
  logDirs: readonly string[],
): readonly Partial<NodeIdentity>[] {
  return logDirsBeside(fs, logDir, logDirs).map((other) => readableIdsOf(fs, other))
}

/**
 * Returns the id on which all directories that have one agree, or undefined if they disagree or
 * none has one.
 */
export function commonId<K extends keyof NodeIdentity>(
  named: readonly Partial<NodeIdentity>[],
  key: K,
): NodeIdentity[K] | undefined {
  const [id, ...others] = new Set(named.flatMap((each) => each[key] ?? []))
  return others.length === 0 ? id : undefined
}

/**
 * Returns the other log directories that may belong to the same node as `logDir`, because they have
 * no partition in common with it.
 */
export function logDirsBeside(
  fs: FileSystem,
  logDir: string,
  logDirs: readonly string[],
): readonly string[] {
  return logDirs.filter(
    (other) =>
      resolve(other) !== resolve(logDir) &&
      areOfOneNode([logDir, other].map((each) => partitionDirsIn(fs, each))),
  )
}

/** Returns those of {@link logDirsBeside} whose `meta.properties` has the ids of the same node. */
export function logDirsOfNode(
  fs: FileSystem,
  logDir: string,
  logDirs: readonly string[],
): readonly string[] {
  return logDirsBeside(fs, logDir, logDirs).filter((other) =>
    mayBelongToSameNode(logDirectoryAt(fs, logDir), logDirectoryAt(fs, other)),
  )
}

/**
 * Returns the {@link metadataModeOf} of a log directory, taking into account the others that were
 * named with it.
 */
export function modeAmong(
  fs: FileSystem,
  logDir: string,
  logDirs: readonly string[] = [],
): MetadataMode {
  return metadataModeOf(fs, logDir, { beside: logDirsBeside(fs, logDir, logDirs) })
}

/**
 * Whether log directories can belong to one node, which has each partition only once, including the
 * metadata log.
 * @param partitionDirs the names of the partition directories in each log directory
 */
function areOfOneNode(partitionDirs: readonly (readonly string[])[]): boolean {
  const names = partitionDirs.flat()
  return new Set(names).size === names.length
}

/**
 * Words the hint on how to get a `meta.properties` with which a broker starts.
 *
 * @param logDirs all log directories that were named
 */
export function identityHint(fs: FileSystem, logDir: string, logDirs: readonly string[]): Advice {
  const beside = logDirsBeside(fs, logDir, logDirs)
  const all = [logDir, ...beside]
  const command = kafkats('reindex', { dirs: all })
  const named = beside.map((other) => readableIdsOf(fs, other))
  if (commonId(named, 'nodeId') !== undefined && commonId(named, 'clusterId') !== undefined) {
    return advice`${command} rebuilds it with the ids from the node's other log directories`
  }
  const forKraft = all.some((dir) => fs.exists(join(dir, METADATA_DIR_NAME)))
    ? advice`${command} rebuilds it from the metadata log, or says which ids it needs`
    : idsHint(fs, logDir)
  return modeHint(metadataModeOf(fs, logDir, { beside }), forKraft)
}

/** A log directory that was checked together with others of the same broker. */
export interface CheckedLogDir {
  readonly dir: string
  readonly meta: MetaProperties | undefined
  /** The names of the partition directories. */
  readonly partitionDirNames: readonly string[]
}

/**
 * Compares the log directories that were named together as the `log.dirs` of one broker, and
 * reports ids that conflict. Returns false if their node ids differ.
 *
 * Kafka: MetaPropertiesEnsemble.verify, KafkaRaftServer.initializeLogDirs
 */
export function compareLogDirs(
  logDirs: readonly CheckedLogDir[],
  reporter: FindingReporter,
): boolean {
  const [first, ...others] = logDirs.filter(({ meta }) => meta !== undefined)
  if (first === undefined) return true
  const directories = new Map([[first.meta?.directoryId, first.dir]])
  const canBeOne = areOfOneNode(logDirs.map(({ partitionDirNames }) => partitionDirNames))
  let isOneBroker = true
  for (const { dir, meta } of others) {
    const say = (message: string, cure: Advice | string): void => {
      const file = join(dir, META_PROPERTIES_NAME)
      const apart = 'list in log.dirs only directories of one node, and no copies'
      reporter.report(
        'K10-meta-properties',
        { file },
        `a broker does not start with both directories: ${message}`,
        canBeOne ? advice`if they belong to one node, ${cure}; otherwise ${apart}` : apart,
      )
    }
    const same = (...flags: readonly string[]): Advice =>
      advice`${kafkats('reindex', { dirs: logDirs.map((logDir) => logDir.dir), flags })} gives all of them this id`
    const { clusterId, nodeId, directoryId } = meta ?? {}
    if (clusterId !== first.meta?.clusterId) {
      say(
        `cluster.id ${clusterId} differs from ${first.meta?.clusterId} in ${first.dir}`,
        same('--cluster-id', `${clusterId}`),
      )
    }
    if (nodeId !== first.meta?.nodeId) {
      say(
        `node.id ${nodeId} differs from ${first.meta?.nodeId} in ${first.dir}`,
        same('--node-id', `${nodeId}`),
      )
      isOneBroker = false
    }
    const other = directories.get(directoryId)
    if (directoryId !== undefined && other !== undefined) {
      say(
        `directory.id ${directoryId} is also the id of ${other}`,
        'remove the line directory.id from the file, and a broker writes a new id',
      )
    }
    directories.set(directoryId, dir)
  }
  return isOneBroker
}
