import { InvalidArgumentError } from '../../errors.ts'
import { logDirectoryAt, mayBeOfOneNode } from '../../internal-topics/placement/directories.ts'
import { NodeLayout } from '../../internal-topics/placement/node-layout.ts'
import { byTopicAndNumber } from '../../internal-topics/internal-topics.ts'
import { metadataFileNotes } from '../../internal-topics/metadata/read-metadata-image.ts'
import { diskFileSystem, type FileSystem, isLivePartitionFolder } from '../../storage/index.ts'
import { damageNotes } from './damage-notes.ts'
import { type DataRootPath, type PartitionPath, resolvePath } from './resolve-path.ts'

/** The log directories of one node, as far as they were named. */
export interface NodePaths {
  readonly roots: readonly DataRootPath[]
  readonly node: NodeLayout
}

/** The log directory at a path. Throws InvalidArgumentError for a partition directory or a file. */
export function dataRootAt(path: string, fs: FileSystem = diskFileSystem): DataRootPath {
  const found = resolvePath(path, fs)
  if (found.kind === 'data-root') return found
  throw new InvalidArgumentError(`${path} is not a log directory`, {
    file: path,
    hint: 'name the directory that holds the partition directories',
  })
}

/** The log directories of one node. Throws InvalidArgumentError for other paths, and for directories of several nodes. */
export function nodeAt(paths: readonly string[], fs: FileSystem = diskFileSystem): NodePaths {
  const roots = paths.map((path) => dataRootAt(path, fs))
  const [first, second] = groupByNode(roots, fs)
  if (first === undefined) throw new InvalidArgumentError('name a log directory')
  if (second === undefined) return first
  const [a, b] = [first, second].map((each) => each.roots[0]?.shown)
  throw new InvalidArgumentError(`${a} and ${b} are not log directories of one node`, {
    file: b,
    hint: 'name the log.dirs of one broker, and run the command once for each broker or copy',
  })
}

/** {@link nodeAt}, and a note for each of their files that is damaged and done without. */
export function notedNodeAt(
  paths: readonly string[],
  onNote: ((text: string) => void) | undefined,
): NodePaths {
  const named = nodeAt(paths)
  for (const text of named.roots.flatMap(rootDamageNotes)) onNote?.(text)
  return named
}

/** Sorts log directories into nodes. Those of one node have its ids, and none of them is a copy of another. */
export function groupByNode(
  roots: readonly DataRootPath[],
  fs: FileSystem = diskFileSystem,
): readonly NodePaths[] {
  const groups: DataRootPath[][] = []
  const fitTogether = (a: DataRootPath, b: DataRootPath): boolean => {
    const names = new Set(a.partitions.map(({ name }) => name))
    const isCopy = b.partitions.some(({ name }) => names.has(name))
    return !isCopy && mayBeOfOneNode(logDirectoryAt(fs, a.dir), logDirectoryAt(fs, b.dir))
  }
  for (const root of new Map(roots.map((each) => [each.dir, each])).values()) {
    const group = groups.find((others) => others.every((other) => fitTogether(other, root)))
    if (group === undefined) groups.push([root])
    else group.push(root)
  }
  return groups.map((group) => {
    const dirs = group.map(({ dir }) => dir)
    const only = group.length === 1 ? group[0] : undefined
    return { roots: group, node: only?.node ?? new NodeLayout(dirs, { fs }) }
  })
}

/** A node of which one log directory was named. */
export function nodeOfRoot(root: DataRootPath): NodePaths {
  return { roots: [root], node: root.node }
}

/** The partitions that a broker serves, without those that are being deleted, in the order of topics and numbers. */
export function livePartitions({ roots }: Pick<NodePaths, 'roots'>): readonly PartitionPath[] {
  return roots
    .flatMap(({ partitions }) => partitions)
    .filter(({ name, hasLog }) => hasLog && isLivePartitionFolder(name))
    .sort(byTopicAndNumber)
}

/** Files of a log directory that cannot be read, and that a command that looks at its metadata does without, one sentence each. */
export function rootDamageNotes({ dir, shown }: DataRootPath): readonly string[] {
  return [...metadataFileNotes(dir), ...damageNotes([shown])]
}
