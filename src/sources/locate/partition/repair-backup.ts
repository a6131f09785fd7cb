/**
 * Helps to read the backup of a repair as a log. A backup is the directory `kafkats-cut-TIME`, in
 * which a repair keeps the bytes that it removes (sources/locate/partition/backup-manifests.ts).
 */
import { join } from 'node:path'
import { shellQuoted } from '../../../base/text/shell-quoted.ts'
import { bestEffort } from '../../../base/machine-failure.ts'
import {
  BACKUP_MANIFEST_NAME,
  compareBackups,
  type FileSystem,
  LOG_SUFFIX,
} from '../../../storage/index.ts'
import { backupsOf, isBackupUnfinished, backupDisplayPath } from './backup-manifests.ts'

interface Place {
  readonly fs: FileSystem
  readonly dir: string
}

/**
 * Whether a directory is the backup of a repair. A backup has only the files that the repair
 * changed, so the offsets that it lacks are not lost, but still in its partition.
 */
export function isRepairBackup({ fs, dir }: Place): boolean {
  return fs.exists(join(dir, BACKUP_MANIFEST_NAME))
}

/**
 * Returns the name that a file of a backup had in its partition. The removed end of a truncated
 * file is kept as `NAME.from-POSITION`.
 */
export function originalNameOf(name: string): string {
  return name.replace(/\.from-\d+$/, '')
}

/**
 * Returns the name of the file that has the removed end of a truncated segment. Returns undefined
 * unless the directory is a backup with such a file.
 */
export function findCutSegment({ fs, dir }: Place): string | undefined {
  // A failed listing is ignored here, and is reported when the path is resolved.
  const names = bestEffort(() => (isRepairBackup({ fs, dir }) ? fs.list(dir) : [])) ?? []
  return names.find(
    (name) => !name.endsWith(LOG_SUFFIX) && originalNameOf(name).endsWith(LOG_SUFFIX),
  )
}

/**
 * Words the hint for damage in a partition whose last repair, or the undoing of that repair, was
 * interrupted. Returns undefined if it was not interrupted.
 */
export function interruptionHint({
  fs,
  dir,
  displayPath,
}: Place & { readonly displayPath: string }): string | undefined {
  const backups = bestEffort(() => backupsOf(fs, dir)) ?? []
  const last = backups.sort((a, b) => compareBackups(a.backupDir, b.backupDir)).at(-1)
  if (last === undefined || !isBackupUnfinished(fs, last.backupDir)) return undefined
  const backup = backupDisplayPath({ dir, displayPath }, last.backupDir)
  return `"${last.manifest.command}" or its undoing was interrupted here, and "kafkats restore ${shellQuoted(backup)}" puts back what it removed`
}
