import { basename } from 'node:path'
import { memoized } from '../../../base/collections/memoized.ts'
import { damagedLogDirFiles, PARTITION_METADATA_NAME } from '../../../storage/index.ts'
import { type PartitionPath, sideFilesOf } from '../resolve-path.ts'
import { mayFindTopicId, noTopicIdHint, siblingsOn } from './topic-ids.ts'
import { lostStartNote } from './log-start.ts'
import { repairCommand } from '../../hints.ts'

/**
 * Words one note for each side file of these partitions that cannot be read: the checkpoints of the
 * log directory, the leader epochs and the topic id. A command that only reads continues without
 * such a file. A partition that has lost its log start offset gets a note too.
 */
export function damagedSideFileNotes(partitions: readonly PartitionPath[]): readonly string[] {
  const logDirs = new Set<string>()
  const siblings = memoized(siblingsOn)
  return partitions.flatMap((partition) => {
    const { fs, dir, displayPath, logDir, listingError } = partition
    const isNew = logDir !== undefined && !logDirs.has(logDir)
    if (isNew) logDirs.add(logDir)
    const damaged = [
      ...(isNew ? damagedLogDirFiles(fs, logDir) : []),
      // A directory that cannot be listed is reported by the code that reads its records.
      ...(listingError === undefined ? sideFilesOf(partition).damageOfFile : []),
    ]
    const notes = damaged.map(({ file, reason, isCorrupt }) => {
      const isLost =
        isCorrupt &&
        basename(file) === PARTITION_METADATA_NAME &&
        !mayFindTopicId(siblings(fs), dir)
      const cure = isLost
        ? noTopicIdHint(displayPath).hint
        : `"${repairCommand('reindex', displayPath)}" rebuilds it`
      return `${file} cannot be read and is left out (${reason})${isCorrupt ? `; ${cure}` : ''}`
    })
    return notes.concat(lostStartNote(partition) ?? [])
  })
}
