/**
 * Keeps backups usable when the `restore` command undoes repairs out of order. If a repair of the
 * log end is undone first, the backups of later repairs still describe the shorter log, and must be
 * updated.
 */
import { basename, join } from 'node:path'
import type { Backup } from '../../../sources/locate/partition/backup-manifests.ts'
import {
  BACKUP_MANIFEST_NAME,
  type FileSystem,
  LEADER_EPOCH_CHECKPOINT_NAME,
  LeaderEpochs,
  LOG_SUFFIX,
  MAX_CHECKPOINT_BYTES,
  replaceFile,
} from '../../../storage/index.ts'
import { logStartOf } from '../backup-log-start.ts'
import { keptEpochsOf } from './order.ts'

/**
 * Updates the backup `later` with the log end and the leader epochs that restoring the backup
 * `restoredBackup` has just brought back.
 */
export function updateLaterBackup(
  fs: FileSystem,
  dir: string,
  { restoredBackup, later }: { readonly restoredBackup: Backup; readonly later: Backup },
): void {
  const { backupDir, manifest } = later
  const file = fs.list(dir).findLast((name) => name.endsWith(LOG_SUFFIX))
  const after = file === undefined ? null : { file, size: fs.stat(join(dir, file))?.size ?? 0 }
  const write = (files: typeof manifest.files): void => {
    const text = `${JSON.stringify({ ...manifest, after, files }, null, 2)}\n`
    replaceFile(fs, join(backupDir, BACKUP_MANIFEST_NAME), Buffer.from(text))
  }
  // These are the names under which the two backups have saved `leader-epoch-checkpoint`. Unless
  // both have, only the log end (`after`) is updated.
  const [restored, outdated] = [restoredBackup.manifest, manifest].map(keptEpochsOf)
  if (restored === undefined || outdated === undefined) return write(manifest.files)

  const epochs = fs.readFile(join(restoredBackup.backupDir, restored), MAX_CHECKPOINT_BYTES)
  // The epochs are saved under a new name, so that the manifest matches its files at every moment.
  const kept = `${LEADER_EPOCH_CHECKPOINT_NAME}.${basename(restoredBackup.backupDir)}`
  const path = join(backupDir, kept)
  replaceFile(fs, path, epochs)
  LeaderEpochs.open(fs, path).truncateFromStart(BigInt(manifest.logStartOffset ?? 0))
  LeaderEpochs.open(fs, join(dir, LEADER_EPOCH_CHECKPOINT_NAME)).truncateFromStart(
    logStartOf(fs, dir),
  )
  const bytes = fs.stat(path)?.size ?? 0
  write(
    manifest.files.map((entry) =>
      entry.kept === outdated ? { ...entry, kept, bytes, sizeBefore: bytes } : entry,
    ),
  )
  if (outdated !== kept) fs.remove(join(backupDir, outdated))
}
