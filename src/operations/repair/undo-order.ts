/** Backups are restored in reverse order. An older one may go first only if no later repair builds on it. */
import {
  type BackupManifest,
  type FileSystem,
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
  const isInTheWay = ({ manifest }: Backup): boolean =>
    !mayFollow(fs, own, manifest) && (isIncomplete || buildsOn(manifest, own.manifest))
  return later.some(isInTheWay) ? first : undefined
}

/** Whether both have changed the same part, or the later backup expects a log end that the earlier repair has made. */
function buildsOn(later: BackupManifest, earlier: BackupManifest): boolean {
  const parts = new Set(partsOf(earlier))
  const last = later.after?.file ?? ''
  return (
    partsOf(later).some((part) => parts.has(part)) ||
    earlier.files.some(({ file }) => file.endsWith(LOG_SUFFIX) && file >= last)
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
