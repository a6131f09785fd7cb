import { absenceNotes, remoteNotes } from '../../internal-topics/placement/notes.ts'
import { diskFileSystem, type FileSystem } from '../../storage/index.ts'
import { groupByNode } from './nodes.ts'
import { currentPartitions, type PartitionPath, resolvePath } from './resolve-path.ts'

/** What a command that reads paths does not see, because it is not on this disk. */

/**
 * Sentences on the partitions that the metadata log has and the named log directories lack.
 *
 * @param only the topic and the partition that the command is about; all by default
 * @throws NotAPartitionError as {@link resolvePath}
 */
export function absentPartitionNotes(
  paths: readonly string[],
  only: { readonly topic?: string | undefined; readonly partition?: number | undefined } = {},
  fs: FileSystem = diskFileSystem,
): readonly string[] {
  const roots = paths.map((path) => resolvePath(path, fs)).filter((it) => it.kind === 'data-root')
  const named = new Set(roots.flatMap(currentPartitions).map(({ name }) => name))
  const absent = groupByNode(roots, fs)
    .flatMap(({ node }) => node.absentPartitions())
    .filter(({ name }) => !named.has(name))
    .filter(({ topic }) => topic === (only.topic ?? topic))
    .filter(({ partition }) => partition === (only.partition ?? partition))
  return absenceNotes([...new Map(absent.map((each) => [each.name, each])).values()])
}

/**
 * A sentence on the offsets of the named partitions that are only in remote storage; none if there are no such offsets.
 * @throws NotAPartitionError as {@link resolvePath}
 */
export function remoteOffsetNotes(
  paths: readonly string[],
  fs: FileSystem = diskFileSystem,
): readonly string[] {
  const partitions = paths.flatMap((path): readonly PartitionPath[] => {
    const found = resolvePath(path, fs)
    if (found.kind === 'file') return []
    return found.kind === 'partition' ? [found] : currentPartitions(found)
  })
  return remoteNotes(partitions, 'are left out')
}
