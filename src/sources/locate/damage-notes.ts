import { basename } from 'node:path'
import { memoized } from '../../base/collections/memoized.ts'
import { damagedRootFiles, PARTITION_METADATA_NAME } from '../../storage/index.ts'
import { type PartitionPath, sideFilesOf } from './resolve-path.ts'
import { mayFindTopicId, noTopicIdHint, siblingsOn } from './topic-ids.ts'
import { lostStartNote } from './log-start.ts'
import { repairCommand } from '../hints.ts'

/**
 * Files beside the logs of partitions that cannot be read, one sentence each. A command that only looks does
 * without them: checkpoints of the log directory, leader epochs and topic ids.
 */
export function damageNotes(partitions: readonly PartitionPath[]): readonly string[] {
  const roots = new Set<string>()
  const siblings = memoized(siblingsOn)
  return partitions.flatMap((partition) => {
    const { fs, dir, shown, root, denial } = partition
    const isNew = root !== undefined && !roots.has(root)
    if (isNew) roots.add(root)
    const damaged = [
      ...(isNew ? damagedRootFiles(fs, root) : []),
      // Who reads a directory reports that it may not be listed.
      ...(denial === undefined ? sideFilesOf(partition).damaged : []),
    ]
    const notes = damaged.map(({ file, reason, isCorrupt }) => {
      const isLost =
        isCorrupt &&
        basename(file) === PARTITION_METADATA_NAME &&
        !mayFindTopicId(siblings(fs), dir)
      const cure = isLost
        ? noTopicIdHint(shown).hint
        : `"${repairCommand('reindex', shown)}" rebuilds it`
      return `${file} cannot be read and is left out (${reason})${isCorrupt ? `; ${cure}` : ''}`
    })
    return notes.concat(lostStartNote(partition) ?? [])
  })
}
