/**
 * Builds the `kafkats adopt` commands that the hints of errors suggest. `adopt` copies partitions
 * into a new log directory. The commands name the source's release, because that Kafka would not
 * start on a newer format.
 */
import { bestEffort } from '../../../base/machine-failure.ts'
import { shellQuoted } from '../../../base/text/shell-quoted.ts'
import { readDamagedMetadata } from '../metadata/damaged-log.ts'
import { readBootstrap } from '../metadata/bootstrap.ts'
import { METADATA_VERSION_FEATURE, releaseOfLevel } from '../metadata/releases.ts'
import type { MetadataState } from '../metadata/metadata-state.ts'
import { logDirectoryAt } from './node-log-dirs.ts'
import { metadataModeOf } from './zookeeper.ts'
import { type FileSystem, isLogDir } from '../../../storage/index.ts'

/**
 * The last release with ZooKeeper. That release and all later ones start on a directory in its
 * format.
 */
const LAST_WITH_ZOOKEEPER = '3.9'

/**
 * Returns the command, in quotes, that adopts one partition directory.
 * @param state the metadata of the partition's node
 */
export function adoptPartitionCommand(dir: string, state: MetadataState | undefined): string {
  return commandOf([dir], { 'release-version': releaseOf(state) })
}

/**
 * Returns the command, in quotes, that makes a new log directory to replace a node's log
 * directories. It keeps the node id and the cluster id, because the broker's config has them too.
 */
export function adoptNodeCommand(fs: FileSystem, logDirs: readonly string[]): string {
  const { nodeId, clusterId } = logDirectoryAt(fs, logDirs[0] ?? '').meta ?? {}
  return commandOf(logDirs, {
    'release-version': logDirs.flatMap((logDir) => releaseAt(fs, logDir) ?? [])[0],
    'node-id': nodeId?.toString(),
    'cluster-id': clusterId,
  })
}

/** Returns the Kafka release whose format a log directory has, or undefined if no file shows it. */
function releaseAt(fs: FileSystem, logDir: string): string | undefined {
  return (
    releaseOf(bestEffort(() => readDamagedMetadata(fs, logDir))) ??
    releaseOfLevel(bestEffort(() => readBootstrap(fs, logDir))?.level) ??
    (isLogDir(fs, logDir) && metadataModeOf(fs, logDir) !== 'kraft'
      ? LAST_WITH_ZOOKEEPER
      : undefined)
  )
}

function releaseOf(state: MetadataState | undefined): string | undefined {
  return releaseOfLevel(state?.features.get(METADATA_VERSION_FEATURE))
}

function commandOf(paths: readonly string[], flags: Record<string, string | undefined>): string {
  const known = Object.entries(flags).flatMap(([name, value]) =>
    value === undefined ? [] : [`--${name}`, value],
  )
  return `"kafkats adopt ${[...paths, '--into', 'NEW', ...known].map(shellQuoted).join(' ')}"`
}
