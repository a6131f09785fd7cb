/** Backups are restored in reverse order. An older one may go first only if no later repair builds on it. */
import { isDeepStrictEqual } from 'node:util'
import {
  type BackupManifest,
  type FileSystem,
  LEADER_EPOCH_CHECKPOINT_NAME,
  LOG_SUFFIX,
  parseFileName,
  SNAPSHOT_SUFFIX,
} from '../../storage/index.ts'
import { type Backup, isUnfinished } from '../../sources/locate/backup-manifests.ts'
import { writtenSince } from './written-since.ts'

/**
 * The later backup that has to be restored before this one; undefined if there is none.
 * @param later the newest first
 * @param isIncomplete restoring this one now would not give all of its records back
 */
export function findFirstToUndo(
  fs: FileSystem,
  dir: string,
  own: Backup,
  { later, isIncomplete }: { readonly later: readonly Backup[]; readonly isIncomplete: boolean },
): Backup | undefined {
  const canRestore = ({ backupDir, manifest }: Backup): boolean =>
    writtenSince(fs, { dir, backupDir }, manifest) === undefined
  const first = later.find(canRestore)
  if (first === undefined || !canRestore(own)) return first
  const isInTheWay = (each: Backup): boolean =>
    !mayFollow(fs, own, each.manifest) && (isIncomplete || buildsOn(fs, each, own.manifest))
  return later.some(isInTheWay) ? first : undefined
}

/** The later backups of other segments, which expect the log end that a repair has made. */
export function expectingEndOf(
  fs: FileSystem,
  own: BackupManifest,
  later: readonly Backup[],
): Backup[] {
  return later.filter((each) => expectsEnd(each.manifest, own) && !buildsOn(fs, each, own))
}

function expectsEnd({ after }: BackupManifest, { files }: BackupManifest): boolean {
  return files.some(({ file }) => file.endsWith(LOG_SUFFIX) && file >= (after?.file ?? ''))
}

/** Whether both have changed the same part, or the later backup cannot be given another log end. */
function buildsOn(fs: FileSystem, later: Backup, earlier: BackupManifest): boolean {
  const { backupDir, manifest } = later
  const parts = new Set(partsOf(earlier))
  if (expectsEnd(manifest, earlier)) {
    const isSameEnd =
      manifest.after !== undefined && isDeepStrictEqual(manifest.after, earlier.after)
    if (!isSameEnd || isUnfinished(fs, backupDir)) return true
    // One repair has removed the last leader epochs, and the other only the first.
    if (movesOnlyStart(manifest) && [manifest, earlier].every(keptEpochsOf))
      parts.delete(LEADER_EPOCH_CHECKPOINT_NAME)
  }
  return partsOf(manifest).some((part) => parts.has(part))
}

/** Asked of a repair that has left the log end as it was. */
function movesOnlyStart({ command, logStartOffset }: BackupManifest): boolean {
  return logStartOffset !== undefined && (command === 'retain' || command === 'truncate')
}

/** The name under which a backup has the whole `leader-epoch-checkpoint`. */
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
  if (isUnfinished(fs, backupDir)) return true
  // Scripts undo retentions outside a log directory in any order. The gap that this leaves closes with the later backup.
  return [manifest, later].every(
    ({ command, checkpoints = {} }) =>
      command === 'retain' && Object.keys(checkpoints).length === 0,
  )
}

/** What a repair has changed. A segment and its indexes are one part, because they must fit each other. */
function partsOf({ files, checkpoints = {} }: BackupManifest): (string | bigint)[] {
  return [
    ...files.map(({ file }) =>
      file.endsWith(SNAPSHOT_SUFFIX) ? file : (parseFileName(file)?.baseOffset ?? file),
    ),
    ...Object.keys(checkpoints),
  ]
}
