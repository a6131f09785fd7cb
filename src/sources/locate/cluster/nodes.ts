/**
 * Groups the log directories that a command names into nodes. A node is one broker or controller,
 * which may have several log directories.
 */
import { InvalidArgumentError } from '../../../base/errors.ts'
import {
  logDirectoryAt,
  mayBelongToSameNode,
} from '../../../kafka/internal-topics/placement/node-log-dirs.ts'
import { NodeLayout } from '../../../kafka/internal-topics/placement/node-layout.ts'
import { byTopicAndNumber } from '../../../kafka/internal-topics/internal-topics.ts'
import { type FileSystem, isLivePartitionDir } from '../../../storage/index.ts'
import type { LogDirPath, PartitionPath, ResolvedPath } from '../resolve-path.ts'

/**
 * The log directories of one node that the user has named, and the layout that the node's metadata
 * gives them.
 */
export interface NodePaths {
  readonly logDirs: readonly LogDirPath[]
  readonly node: NodeLayout
}

/**
 * Returns a path as a log directory. Throws InvalidArgumentError for a partition directory or a
 * file.
 */
export function requireResolvedLogDir(found: ResolvedPath): LogDirPath {
  if (found.kind === 'data-root') return found
  throw new InvalidArgumentError(`${found.displayPath} is not a log directory`, {
    file: found.displayPath,
    hint: 'name the directory that holds the partition directories; --topic NAME chooses among them',
  })
}

/**
 * Returns the one node to which all the paths belong. Throws InvalidArgumentError if a path is not
 * a log directory, or if the directories are of several nodes.
 */
export function nodeOf(named: readonly ResolvedPath[], fs: FileSystem): NodePaths {
  const logDirs = named.map(requireResolvedLogDir)
  const [first, second] = groupByNode(logDirs, fs)
  if (first === undefined) throw new InvalidArgumentError('name a log directory')
  if (second === undefined) return first
  const [a, b] = [first, second].map((each) => each.logDirs[0]?.displayPath)
  throw new InvalidArgumentError(`${a} and ${b} are not log directories of one node`, {
    file: b,
    hint: 'name the log.dirs of one broker, and run the command once for each broker or copy',
  })
}

/**
 * Groups log directories by node. Two directories are of one node if the ids in their
 * `meta.properties` allow it and they have no partition in common, which would make one a copy of
 * the other.
 */
export function groupByNode(logDirs: readonly LogDirPath[], fs: FileSystem): readonly NodePaths[] {
  const groups: LogDirPath[][] = []
  const fitTogether = (a: LogDirPath, b: LogDirPath): boolean => {
    const names = new Set(a.partitions.map(({ name }) => name))
    const isCopy = b.partitions.some(({ name }) => names.has(name))
    return !isCopy && mayBelongToSameNode(logDirectoryAt(fs, a.dir), logDirectoryAt(fs, b.dir))
  }
  for (const logDir of new Map(logDirs.map((each) => [each.dir, each])).values()) {
    const group = groups.find((others) => others.every((other) => fitTogether(other, logDir)))
    if (group === undefined) groups.push([logDir])
    else group.push(logDir)
  }
  return groups.map((group) => {
    const dirs = group.map(({ dir }) => dir)
    const only = group.length === 1 ? group[0] : undefined
    return { logDirs: group, node: only?.node ?? new NodeLayout(dirs, { fs }) }
  })
}

/**
 * Returns the partitions that a broker would serve, without those that are being deleted, sorted by
 * topic and partition number.
 */
export function livePartitions({ logDirs }: Pick<NodePaths, 'logDirs'>): readonly PartitionPath[] {
  return logDirs
    .flatMap(({ partitions }) => partitions)
    .filter(({ name, hasLog }) => hasLog && isLivePartitionDir(name))
    .sort(byTopicAndNumber)
}
