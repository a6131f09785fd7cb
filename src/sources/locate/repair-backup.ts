import { join } from 'node:path'
import { shellQuoted } from '../../base/text/shell-quoted.ts'
import { bestEffort } from '../../base/machine-failure.ts'
import {
  BACKUP_MANIFEST_NAME,
  compareBackups,
  type FileSystem,
  LOG_SUFFIX,
} from '../../storage/index.ts'
import { backupsOf, isUnfinished, shownBackup } from './backup-manifests.ts'

interface Place {
  readonly fs: FileSystem
  readonly dir: string
}

/** The backup of a repair has only the files that the repair changed, so what it lacks is still in its partition. */
export function isRepairBackup({ fs, dir }: Place): boolean {
  return fs.exists(join(dir, BACKUP_MANIFEST_NAME))
}

/** The name that a file of a repair's backup had in its partition. The end of a truncated file is kept as `NAME.from-POSITION`. */
export function originalNameOf(name: string): string {
  return name.replace(/\.from-\d+$/, '')
}

/** The name of the file with the end of a truncated segment; undefined unless the directory is a repair's backup that has one. */
export function findCutSegment({ fs, dir }: Place): string | undefined {
  // Whoever resolves the path reports that it cannot be read.
  const names = bestEffort(() => (isRepairBackup({ fs, dir }) ? fs.list(dir) : [])) ?? []
  return names.find(
    (name) => !name.endsWith(LOG_SUFFIX) && originalNameOf(name).endsWith(LOG_SUFFIX),
  )
}

/** What to do first about damage in a partition whose last repair, or its undoing, has not ended. */
export function interruptionHint({
  fs,
  dir,
  shown,
}: Place & { readonly shown: string }): string | undefined {
  const backups = bestEffort(() => backupsOf(fs, dir)) ?? []
  const last = backups.sort((a, b) => compareBackups(a.backupDir, b.backupDir)).at(-1)
  if (last === undefined || !isUnfinished(fs, last.backupDir)) return undefined
  const backup = shownBackup({ dir, shown }, last.backupDir)
  return `"${last.manifest.command}" or its undoing was interrupted here, and "kafkats restore ${shellQuoted(backup)}" puts back what it removed`
}
