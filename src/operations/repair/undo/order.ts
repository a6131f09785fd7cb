/**
 * Decides in which order the `restore` command may undo the repairs of a partition. Backups are
 * normally restored newest first. An older one may go first only if no later repair builds on it.
 */
import { isDeepStrictEqual } from 'node:util'
import {
  type BackupManifest,
  type FileSystem,
  LEADER_EPOCH_CHECKPOINT_NAME,
  LOG_SUFFIX,
  parseFileName,
  SNAPSHOT_SUFFIX,
} from '../../../storage/index.ts'
import {
  type Backup,
  isBackupUnfinished,
} from '../../../sources/locate/partition/backup-manifests.ts'
import { writtenSince } from '../written-since.ts'

/**
 * Returns the later backup that must be restored before `backup`, or undefined if there is none.
 * @param later the backups of later repairs, newest first
 * @param isIncomplete whether restoring `backup` now would fail to bring all its records back
 */
export function findFirstToUndo(
  fs: FileSystem,
  dir: string,
  backup: Backup,
  { later, isIncomplete }: { readonly later: readonly Backup[]; readonly isIncomplete: boolean },
): Backup | undefined {
  const canRestore = ({ backupDir, manifest }: Backup): boolean =>
    writtenSince(fs, { dir, backupDir }, manifest) === undefined
  const first = later.find(canRestore)
  // If no later backup can be restored, none is in the way. If `backup` itself cannot be restored
  // now, the newest one that can must go first.
  if (first === undefined || !canRestore(backup)) return first
  const isInTheWay = (each: Backup): boolean =>
    !mayFollow(fs, backup, each.manifest) && (isIncomplete || buildsOn(fs, each, backup.manifest))
  return later.some(isInTheWay) ? first : undefined
}

/**
 * Returns the later backups that concern other segments than the repair `backup`, but record the
 * log end that this repair left. They must be updated when it is undone.
 */
export function expectingEndOf(
  fs: FileSystem,
  backup: BackupManifest,
  later: readonly Backup[],
): Backup[] {
  return later.filter((each) => expectsEnd(each.manifest, backup) && !buildsOn(fs, each, backup))
}

/**
 * Whether the second repair has changed the segment that the first backup records as the log's last
 * one (`after`), or a later segment.
 */
function expectsEnd({ after }: BackupManifest, { files }: BackupManifest): boolean {
  return files.some(({ file }) => file.endsWith(LOG_SUFFIX) && file >= (after?.file ?? ''))
}

/**
 * Whether a later repair depends on an earlier one, because both changed the same part of the
 * partition, or because the later backup cannot be updated to another log end.
 */
function buildsOn(fs: FileSystem, later: Backup, earlier: BackupManifest): boolean {
  const { backupDir, manifest } = later
  const parts = new Set(partsOf(earlier))
  if (expectsEnd(manifest, earlier)) {
    const isSameEnd =
      manifest.after !== undefined && isDeepStrictEqual(manifest.after, earlier.after)
    if (!isSameEnd || isBackupUnfinished(fs, backupDir)) return true
    // The leader epochs are no conflict if the earlier repair removed the last ones, and the later
    // repair only the first.
    if (movesOnlyStart(manifest) && [manifest, earlier].every(keptEpochsOf))
      parts.delete(LEADER_EPOCH_CHECKPOINT_NAME)
  }
  return partsOf(manifest).some((part) => parts.has(part))
}

/**
 * Whether a repair only moved the log start. The caller must already know that it left the log end
 * unchanged.
 */
function movesOnlyStart({ command, logStartOffset }: BackupManifest): boolean {
  return logStartOffset !== undefined && (command === 'retain' || command === 'truncate')
}

/**
 * Returns the name under which a backup holds the whole `leader-epoch-checkpoint`, or undefined if
 * it does not.
 */
export function keptEpochsOf({ files }: BackupManifest): string | undefined {
  return (
    files.find(({ file, from }) => file === LEADER_EPOCH_CHECKPOINT_NAME && from === 0)?.kept ??
    undefined
  )
}

/** Whether a later backup need not be restored first, although it has the same files. */
function mayFollow(
  fs: FileSystem,
  { backupDir, manifest }: Backup,
  later: BackupManifest,
): boolean {
  if (later.command !== manifest.command) return false
  // The later command has repeated one that was interrupted.
  if (isBackupUnfinished(fs, backupDir)) return true
  // Scripts may undo the retention passes of a partition outside a log directory in any order. The
  // gap that this leaves closes when the later backup is restored.
  return [manifest, later].every(
    ({ command, checkpoints = {} }) =>
      command === 'retain' && Object.keys(checkpoints).length === 0,
  )
}

/**
 * Returns the parts of a partition that a repair has changed. A segment and its indexes are one
 * part, identified by the base offset, because they must match each other.
 */
function partsOf({ files, checkpoints = {} }: BackupManifest): (string | bigint)[] {
  return [
    ...files.map(({ file }) =>
      file.endsWith(SNAPSHOT_SUFFIX) ? file : (parseFileName(file)?.baseOffset ?? file),
    ),
    ...Object.keys(checkpoints),
  ]
}
