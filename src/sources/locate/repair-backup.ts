import { join } from 'node:path'
import { shellQuoted } from '../../base/text/shell-quoted.ts'
import { ifReadable } from '../../base/machine-failure.ts'
import { BACKUP_MANIFEST_NAME, type FileSystem, LOG_SUFFIX } from '../../storage/index.ts'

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
