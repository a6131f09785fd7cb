import { join } from 'node:path'
import { shellQuoted } from '../../base/text/shell-quoted.ts'
import { ifReadable } from '../../base/machine-failure.ts'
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
  return ifReadable(() => fs.exists(join(dir, BACKUP_MANIFEST_NAME))) === true
}

/** A sentence on the part of a repair's backup that is no whole segment; none for any other directory. */
export function cutSegmentNotes(place: Place & { readonly shown: string }): string[] {
  if (!isRepairBackup(place)) return []
  const { fs, dir, shown } = place
  const cut = ifReadable(() => fs.list(dir))?.find((name) => name.includes(`${LOG_SUFFIX}.from-`))
  if (cut === undefined) return []
  return [
    `${shown} is the backup of a repair, and the end of the cut segment in ${cut} is not read; "kafkats restore ${shellQuoted(shown)}" puts it back`,
  ]
}

/** What to do first about damage in a partition whose last repair, or its undoing, has not ended. */
export function interruptionHint({
  fs,
  dir,
  shown,
}: Place & { readonly shown: string }): string | undefined {
  const backups = ifReadable(() => backupsOf(fs, dir)) ?? []
  const last = backups.sort((a, b) => compareBackups(a.backupDir, b.backupDir)).at(-1)
  if (last === undefined || !isUnfinished(fs, last.backupDir)) return undefined
  const backup = shownBackup({ dir, shown }, last.backupDir)
  return `"${last.manifest.command}" or its undoing was interrupted here, and "kafkats restore ${shellQuoted(backup)}" puts back what it removed`
}
