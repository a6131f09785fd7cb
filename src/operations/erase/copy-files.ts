/**
 * Finds the files that hold batches of a partition but are not part of its log, such as backups,
 * renamed segments and copies that somebody has made. The `erase` command searches or reports them,
 * because erased records may survive there.
 */
import { basename, join } from 'node:path'
import { backupDirsOf } from '../../sources/locate/partition/backup-manifests.ts'
import { findLikeness } from '../../sources/locate/skipped/log-likeness.ts'
import {
  BACKUP_DIR_PREFIX,
  type FileSystem,
  LOG_SUFFIX,
  parseFileName,
  PARTITION_LOCK_NAME,
  SWAP_SUFFIX,
  UNSHARED_DRAFT_END,
} from '../../storage/index.ts'

/**
 * Matches a segment under any of Kafka's names, or the tail of a segment in a backup
 * (`.from-POSITION`).
 */
const LOG_COPY = /^\d{20}\.log(\.(deleted|cleaned|swap))?(\.from-\d+)?$/

export interface CopyFile {
  /** The path of the file, relative to the partition directory or to the backup that holds it. */
  readonly file: string
  /**
   * The backup that holds the file: its name if it is in the partition directory, and otherwise its
   * absolute path. It is null for a file outside any backup.
   */
  readonly backup: string | null
}

/**
 * The form in which a copy holds its batches: `batches` is a plain segment, `gzipped` is a gzipped
 * one, and a `packed` file can only be opened by another program.
 */
export type CopyForm = 'batches' | 'gzipped' | 'packed'

interface Directory {
  readonly fs: FileSystem
  readonly dir: string
}

/**
 * Lists the copies in a partition directory, in its subdirectories, and in all its backups. Throws
 * StorageIoError.
 * @param withSegments whether to list the live segments too
 */
export function copiesOf(
  directory: Directory,
  withSegments: boolean,
): (CopyFile & { readonly form: CopyForm })[] {
  const { fs, dir } = directory
  const names = fs.list(dir).sort()
  // The bytes that a recovery would truncate, and the segments that an unfinished swap replaces,
  // are in files with the names of live segments.
  const takesSegments =
    withSegments || names.some((name) => name.endsWith(LOG_SUFFIX + SWAP_SUFFIX))
  const copiesBesideLog = names
    .filter((name) => takesSegments || !isSegment(name))
    .filter((name) => !isBackup(directory, name))
    .flatMap((name) => copiesAt(directory, name))
    .map((copy) => ({ ...copy, backup: null }))
  const copiesInBackups = backupDirsOf(fs, dir).flatMap(({ path, isInside }) =>
    fs
      .list(path)
      .sort()
      .flatMap((name) => copiesAt({ fs, dir: path }, name))
      .map((copy) => ({ ...copy, backup: isInside ? basename(path) : path })),
  )
  return [...copiesBesideLog, ...copiesInBackups]
}

/**
 * Lists the entries of a partition directory that are or contain copies made by hand or by another
 * program. No recovery removes those.
 */
export function foreignCopiesIn(directory: Directory): string[] {
  return directory.fs
    .list(directory.dir)
    .sort()
    .filter((name) => !isClearedByRecovery(name) && !isBackup(directory, name))
    .filter((name) => copiesAt(directory, name).length > 0)
}

/**
 * Whether recovery clears a file of all batches that are not part of the log. It does so for
 * segments and temporary files directly in the partition directory.
 */
export function isClearedByRecovery(file: string): boolean {
  if (basename(file) !== file) return false
  return (LOG_COPY.test(file) && !file.includes('.from-')) || UNSHARED_DRAFT_END.test(file)
}

function isSegment(name: string): boolean {
  return LOG_COPY.test(name) && name.endsWith(LOG_SUFFIX)
}

function isBackup({ fs, dir }: Directory, name: string): boolean {
  return name.startsWith(BACKUP_DIR_PREFIX) && fs.stat(join(dir, name))?.isFile === false
}

/**
 * Lists the copies at a path in the directory, recursively. A symbolic link is not followed,
 * because its bytes are not in the directory, and it may lead to the log itself.
 */
function copiesAt(directory: Directory, file: string): { file: string; form: CopyForm }[] {
  const { fs, dir } = directory
  const [path, name] = [join(dir, file), basename(file)]
  // A lock file must not be opened, because closing it would release the locks of this process.
  // Indexes and Kafka's other files hold no batches.
  if (name === PARTITION_LOCK_NAME || (parseFileName(name)?.kind ?? 'log') !== 'log') return []
  const stat = fs.stat(path)
  if (stat?.isDirectory === true) {
    const names = fs.list(path).sort()
    return names.flatMap((each) => copiesAt(directory, join(file, each)))
  }
  if (stat?.isFile !== true) return []
  if (LOG_COPY.test(name)) return [{ file, form: 'batches' }]
  const likeness = findLikeness(fs, path, { name, isInPartition: true })
  if (likeness === undefined) return []
  if (likeness.kind !== 'segment') return [{ file, form: 'packed' }]
  return [{ file, form: likeness.isGzipped ? 'gzipped' : 'batches' }]
}
