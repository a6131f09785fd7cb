/**
 * Finds the backups of repairs, and reads their manifests. Before a repair changes a partition, it
 * saves the bytes that it removes in a directory `kafkats-cut-TIME`, with a manifest from which
 * `kafkats restore` undoes the repair. That directory is inside the partition directory, or
 * elsewhere with a pointer to it in the partition directory.
 */
import { basename, dirname, join, resolve } from 'node:path'
import { InvalidInputError } from '../../../base/errors.ts'
import { ifIntact } from '../../../base/machine-failure.ts'
import {
  BACKUP_DIR_PREFIX,
  BACKUP_MANIFEST_NAME,
  BACKUP_UNFINISHED_NAME,
  type BackupEntry,
  type BackupManifest,
  backupsElsewhere,
  type PreviousCheckpointOffsets,
  compareBackups,
  type FileSystem,
  isDirectory,
  LOG_DIR_CHECKPOINTS,
} from '../../../storage/index.ts'

const MAX_MANIFEST_BYTES = 64 * 1024 * 1024
/**
 * The name of an empty file that marks a backup which was restored and kept. Backups are restored
 * newest first, and a marked one does not block the older ones.
 */
export const RESTORED_NAME = 'restored'

export interface Backup {
  readonly backupDir: string
  readonly manifest: BackupManifest
}

/**
 * Returns the existing backup directories of a partition, with or without a manifest: those inside
 * the partition directory, and those that it points to.
 */
export function backupDirsOf(
  fs: FileSystem,
  dir: string,
): { readonly path: string; readonly isInside: boolean }[] {
  return [
    ...backupDirsIn(fs, dir).map((path) => ({ path, isInside: true })),
    ...backupsElsewhere(fs, dir).map((path) => ({ path, isInside: false })),
  ].filter(({ path }) => isDirectory(fs, path))
}

/** Returns the backups of a partition that have not been restored, wherever they are. */
export function backupsOf(fs: FileSystem, dir: string): Backup[] {
  // A copy of a partition has the pointers of the original, whose backups do not fit it.
  const elsewhere = unrestoredBackups(fs, backupsElsewhere(fs, dir)).filter(
    ({ manifest }) => manifest.partition === resolve(dir),
  )
  return [...backupsIn(fs, dir), ...elsewhere]
}

/**
 * Returns the backups directly inside `parent` that have not been restored, in the order of their
 * names.
 */
export function backupsIn(fs: FileSystem, parent: string): Backup[] {
  return unrestoredBackups(fs, backupDirsIn(fs, parent))
}

function backupDirsIn(fs: FileSystem, parent: string): string[] {
  const names = fs.list(parent).filter((name) => name.startsWith(BACKUP_DIR_PREFIX))
  return names.sort().map((name) => join(parent, name))
}

function unrestoredBackups(fs: FileSystem, backupDirs: readonly string[]): Backup[] {
  return backupDirs.flatMap((backupDir) => {
    const manifest = ifIntact(() => readBackupManifest(fs, backupDir))
    if (manifest === undefined || fs.exists(join(backupDir, RESTORED_NAME))) return []
    return { backupDir, manifest }
  })
}

/**
 * Returns the path of a backup for messages. A backup inside the partition directory is spelled
 * from the partition's `displayPath`.
 */
export function backupDisplayPath(
  { dir, displayPath }: { readonly dir: string; readonly displayPath: string },
  backupDir: string,
): string {
  return dirname(resolve(backupDir)) === resolve(dir)
    ? join(displayPath, basename(backupDir))
    : backupDir
}

/**
 * Whether the repair that made a backup, or the restore of that backup, has begun and not finished.
 */
export function isBackupUnfinished(fs: FileSystem, backupDir: string): boolean {
  return fs.exists(join(backupDir, BACKUP_UNFINISHED_NAME))
}

/**
 * Returns the newest backup directory among `paths`, which must be restored first. Returns
 * undefined if there is none.
 */
export function newestBackup(paths: readonly string[]): string | undefined {
  return paths
    .filter((path) => basename(path).startsWith(BACKUP_DIR_PREFIX))
    .sort(compareBackups)
    .at(-1)
}

/**
 * Reads and validates the manifest of the backup at `path`. Throws InvalidInputError if the
 * directory is not a valid backup.
 */
export function readBackupManifest(fs: FileSystem, path: string): BackupManifest {
  const backupDir = resolve(path)
  const file = join(backupDir, BACKUP_MANIFEST_NAME)
  const inside = fs.stat(backupDir)?.isDirectory === true ? fs.list(backupDir) : []
  const newest = newestBackup(inside.map((name) => join(path, name)))
  const hint =
    newest === undefined
      ? 'name a directory kafkats-cut-TIME, which a repair leaves in the partition directory; --bootstrap-server restores topics into a cluster'
      : `the newest backup in it is ${newest}`
  if (!fs.exists(file)) {
    throw new InvalidInputError(`${backupDir} is not a backup: it has no ${BACKUP_MANIFEST_NAME}`, {
      file: backupDir,
      hint,
    })
  }
  let manifest: BackupManifest
  try {
    manifest = JSON.parse(fs.readFile(file, MAX_MANIFEST_BYTES).toString()) as BackupManifest
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error
    throw new InvalidInputError(`${file} is not JSON`, { file, hint, cause: error })
  }
  if (!isManifest(manifest)) {
    throw new InvalidInputError(`${file} does not describe a backup that can be restored`, {
      file,
      hint: 'docs/reference/repairs.md describes how to put files back by hand',
    })
  }
  return manifest
}

function isManifest(manifest: Partial<BackupManifest> | null): manifest is BackupManifest {
  if (typeof manifest !== 'object' || manifest === null) return false
  const { version, partition, after = null, following = [], files, checkpoints = {} } = manifest
  const isAfterKnown = after === null || (isName(after.file) && isSize(after.size))
  if (version !== 1 || typeof partition !== 'string' || !isAfterKnown) return false
  return (
    isCheckpointedOffsets(checkpoints) &&
    /^\d+$/.test(manifest.logStartOffset ?? '0') &&
    Array.isArray(following) &&
    following.every(isName) &&
    Array.isArray(files) &&
    files.every(
      (entry: Partial<BackupEntry> | null) =>
        isName(entry?.file) &&
        (entry?.kept === null || isName(entry?.kept)) &&
        (entry.sizeBefore === null || isSize(entry.sizeBefore)) &&
        isSize(entry.from) &&
        isSize(entry.bytes),
    )
  )
}

function isCheckpointedOffsets(checkpoints: PreviousCheckpointOffsets): boolean {
  return Object.entries(checkpoints).every(
    ([file, offset]) =>
      LOG_DIR_CHECKPOINTS.some((name) => name === file) &&
      (offset === null || /^\d+$/.test(offset)),
  )
}

/** Whether a value is a plain file name, which cannot refer to anything outside its directory. */
function isName(name: unknown): name is string {
  return typeof name === 'string' && name !== '' && !/^\.\.?$|[/\\\0]/.test(name)
}

function isSize(size: unknown): size is number {
  return typeof size === 'number' && Number.isSafeInteger(size) && size >= 0
}
