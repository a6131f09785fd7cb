/**
 * Lets the `restore` command use a backup whose indexes have changed. The backup of an interrupted
 * repair can have hard links to indexes that are still in use, and a later recovery rebuilds those
 * in place. That must not prevent its segments from being restored.
 */
import { join } from 'node:path'
import {
  type Backup,
  isBackupUnfinished,
} from '../../../sources/locate/partition/backup-manifests.ts'
import {
  type BackupEntry,
  type BackupManifest,
  type FileSystem,
  offsetIndexFileName,
  offsetOfFileName,
} from '../../../storage/index.ts'

const INDEX = /\.(time|txn)?index$/

/**
 * Returns the manifest without the indexes that have changed in the backup. If the partition has
 * such an index at its original size, it stays as it is. Otherwise it is removed together with the
 * offset index of its segment, because a broker then rebuilds all three. `lacksIndexes` says
 * whether any are removed.
 */
export function withoutSpoiledIndexes(
  fs: FileSystem,
  dir: string,
  { backupDir, manifest }: Backup,
): { readonly manifest: BackupManifest; readonly lacksIndexes: boolean } {
  if (!isBackupUnfinished(fs, backupDir)) return { manifest, lacksIndexes: false }
  const spoiled = manifest.files.filter(
    ({ file, kept, bytes }) =>
      INDEX.test(file) && kept !== null && fs.stat(join(backupDir, kept))?.size !== bytes,
  )
  const removed = new Set(
    spoiled
      .filter(({ file, sizeBefore }) => fs.stat(join(dir, file))?.size !== sizeBefore)
      .flatMap(({ file }) => [file, offsetIndexFileName(offsetOfFileName(file) ?? 0n)]),
  )
  const leftOut = new Set([...removed, ...spoiled.map(({ file }) => file)])
  const files = [
    ...manifest.files.filter(({ file }) => !leftOut.has(file)),
    ...Array.from(removed, (file): BackupEntry => ({
      file,
      sizeBefore: null,
      from: 0,
      bytes: 0,
      kept: null,
      why: 'spoiled',
    })),
  ]
  return { manifest: { ...manifest, files }, lacksIndexes: removed.size > 0 }
}
