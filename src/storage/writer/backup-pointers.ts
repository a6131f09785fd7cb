/**
 * A repair may put its backup outside the partition directory. The partition then gets a pointer, a
 * small file with the backup's absolute path, so that later commands find the backup.
 */
import { basename, isAbsolute, join, resolve } from 'node:path'
import { replaceFile } from '../files/file-operations.ts'
import type { FileSystem } from '../files/file-system.ts'
import { BACKUP_DIR_PREFIX, BACKUP_POINTER_PREFIX, TMP_SUFFIX } from '../files/names.ts'

const MAX_POINTER_BYTES = 64 * 1024

/** Returns the path of the pointer to a backup. Its name has the backup's time and number. */
function pointerPath(partitionDir: string, backupDir: string): string {
  const name = basename(backupDir).replace(BACKUP_DIR_PREFIX, BACKUP_POINTER_PREFIX)
  return join(partitionDir, name)
}

/** Writes a pointer durably. Throws StorageIoError. */
export function writeBackupPointer(fs: FileSystem, partitionDir: string, backupDir: string): void {
  replaceFile(fs, pointerPath(partitionDir, backupDir), Buffer.from(`${resolve(backupDir)}\n`))
}

/** Removes the pointer to a backup, and its `.tmp` file, if they exist. */
export function removeBackupPointer(fs: FileSystem, partitionDir: string, backupDir: string): void {
  if (!basename(backupDir).startsWith(BACKUP_DIR_PREFIX)) return
  const path = pointerPath(partitionDir, backupDir)
  const present = [path, path + TMP_SUFFIX].filter((each) => fs.exists(each))
  for (const each of present) fs.remove(each)
  if (present.length > 0) fs.syncDirectory(partitionDir)
}

/**
 * Returns the absolute paths that the pointers of a partition name. Those backups may be gone.
 * Throws StorageIoError.
 */
export function backupsElsewhere(fs: FileSystem, partitionDir: string): string[] {
  return fs
    .list(partitionDir)
    .filter((name) => name.startsWith(BACKUP_POINTER_PREFIX))
    .sort()
    .flatMap((name) => {
      const path = join(partitionDir, name)
      const stat = fs.stat(path)
      if (stat?.isFile !== true || stat.size > MAX_POINTER_BYTES) return []
      const backupDir = fs
        .readFile(path, MAX_POINTER_BYTES)
        .toString()
        .replace(/\r?\n$/, '')
      const isValid = isAbsolute(backupDir) && !backupDir.includes('\0')
      return isValid && pointerPath(partitionDir, backupDir) === path ? backupDir : []
    })
}
