import { basename } from 'node:path'
import {
  damagedPartitionFiles,
  damagedRootFiles,
  diskFileSystem,
  type FileSystem,
  PARTITION_METADATA_NAME,
} from '../../storage/index.ts'
import { mayFindTopicId, noTopicIdHint } from '../repair/side-files.ts'
import { resolvePath } from './resolve-path.ts'
import { shellQuoted } from '../../text/shell-quoted.ts'

/**
 * Files beside the logs that paths refer to and that cannot be read, one sentence each. A command that only looks does
 * without them: checkpoints of the log directory, leader epochs, topic ids.
 * @throws NotAPartitionError as {@link resolvePath}
 */
export function damageNotes(
  paths: readonly string[],
  fs: FileSystem = diskFileSystem,
): readonly string[] {
  const partitions = paths.flatMap((path) => {
    const found = resolvePath(path, fs)
    return found.kind === 'data-root'
      ? found.partitions
      : [found.kind === 'file' ? found.partition : found]
  })
  const roots = new Set<string>()
  return partitions.flatMap(({ dir, shown, root, denial }) => {
    const isNew = root !== undefined && !roots.has(root)
    if (isNew) roots.add(root)
    const damaged = [
      ...(isNew ? damagedRootFiles(fs, root) : []),
      // Who reads a directory reports that it may not be listed.
      ...(denial === undefined ? damagedPartitionFiles(fs, dir) : []),
    ]
    return damaged.map(({ file, reason, isCorrupt }) => {
      const isLost = basename(file) === PARTITION_METADATA_NAME && !mayFindTopicId(fs, dir)
      const cure = isLost
        ? noTopicIdHint(shown)
        : `"kafkats reindex ${shellQuoted(shown)}" rebuilds it`
      return `${file} cannot be read and is left out (${reason})${isCorrupt ? `; ${cure}` : ''}`
    })
  })
}
