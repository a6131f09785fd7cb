/** The `adopt` commands that hints advise. They name the source's release, because its Kafka does not start on a newer format. */
import { join } from 'node:path'
import { ifReadable } from '../../base/machine-failure.ts'
import { shellQuoted } from '../../base/text/shell-quoted.ts'
import { readDamagedMetadata } from '../../internal-topics/metadata/damaged-log.ts'
import { BOOTSTRAP_NAME } from '../../internal-topics/metadata/log.ts'
import {
  METADATA_VERSION_FEATURE,
  releaseOfLevel,
} from '../../internal-topics/metadata/releases.ts'
import type { MetadataState } from '../../internal-topics/metadata/state.ts'
import { logDirectoryAt } from '../../internal-topics/placement/directories.ts'
import { metadataModeOf } from '../../internal-topics/placement/zookeeper.ts'
import { type FileSystem, isDataRoot } from '../../storage/index.ts'
import { readRecords } from './metadata-files.ts'
import { KRAFT_WARNING } from '../hints.ts'

/** The last release with ZooKeeper. It and all later ones start on a directory of its format. */
const LAST_WITH_ZOOKEEPER = '3.9'

/** The command, in quotes, that copies a partition. @param state the metadata of its node */
export function adoptPartitionCommand(dir: string, state: MetadataState | undefined): string {
  return commandOf([dir], { 'release-version': releaseOf(state) })
}

/** The command, in quotes, that makes a log directory to take the place of some. It keeps their ids, which the broker's config has too. */
export function adoptNodeCommand(fs: FileSystem, roots: readonly string[]): string {
  const { nodeId, clusterId } = logDirectoryAt(fs, roots[0] ?? '').meta ?? {}
  return commandOf(roots, {
    'release-version': roots.flatMap((root) => releaseAt(fs, root) ?? [])[0],
    'node-id': nodeId?.toString(),
    'cluster-id': clusterId,
  })
}

/** What KRaft does with the log directories of a broker with ZooKeeper, and what to do instead. */
export function kraftWarning(fs: FileSystem, roots: readonly string[]): string {
  return `${KRAFT_WARNING}; ${adoptNodeCommand(fs, roots)} makes a copy for a single KRaft node`
}

function releaseAt(fs: FileSystem, root: string): string | undefined {
  return (
    releaseOf(ifReadable(() => readDamagedMetadata(fs, root))) ??
    releaseOf(readRecords(fs, join(root, BOOTSTRAP_NAME), { checksums: true }).replay.state) ??
    (isDataRoot(fs, root) && metadataModeOf(fs, root) !== 'kraft' ? LAST_WITH_ZOOKEEPER : undefined)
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
