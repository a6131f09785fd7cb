/** Finds the files that have batches of a partition and are no part of its log. */
import { basename, join } from 'node:path'
import { backupFoldersOf } from '../../sources/locate/backup-manifests.ts'
import { findLikeness } from '../../sources/locate/log-likeness.ts'
import {
  BACKUP_FOLDER_PREFIX,
  type FileSystem,
  LOG_SUFFIX,
  parseFileName,
  PARTITION_LOCK_NAME,
  SWAP_SUFFIX,
  UNSHARED_DRAFT_END,
} from '../../storage/index.ts'

/** A segment under any of Kafka's names, or the tail of one in a backup. */
const LOG_COPY = /^\d{20}\.log(\.(deleted|cleaned|swap))?(\.from-\d+)?$/

export interface CopyFile {
  /** Its path from the partition directory on, or from the backup. */
  readonly file: string
  /** The name of a backup in the partition directory, or the absolute path of one elsewhere; null for any other file. */
  readonly backup: string | null
}

/** Only another program shows what a `packed` file holds. */
export type CopyForm = 'batches' | 'gzipped' | 'packed'

interface Folder {
  readonly fs: FileSystem
  readonly dir: string
}

/**
 * The copies in a partition directory, below it, and in all its backups. Throws StorageIoError.
 * @param withSegments the segments with their usual names count too
 */
export function copiesOf(
  folder: Folder,
  withSegments: boolean,
): (CopyFile & { readonly form: CopyForm })[] {
  const { fs, dir } = folder
  const names = fs.list(dir).sort()
  // What a recovery would cut, and what an unfinished swap replaces, is in segments with their usual names.
  const takesSegments =
    withSegments || names.some((name) => name.endsWith(LOG_SUFFIX + SWAP_SUFFIX))
  const beside = names
    .filter((name) => takesSegments || !isSegment(name))
    .filter((name) => !isBackup(folder, name))
    .flatMap((name) => copiesAt(folder, name))
    .map((copy) => ({ ...copy, backup: null }))
  const kept = backupFoldersOf(fs, dir).flatMap(({ path, isInside }) =>
    fs
      .list(path)
      .sort()
      .flatMap((name) => copiesAt({ fs, dir: path }, name))
      .map((copy) => ({ ...copy, backup: isInside ? basename(path) : path })),
  )
  return [...beside, ...kept]
}

/** The entries of a partition directory that are or hold copies which somebody has made, and which no recovery removes. */
export function foreignCopiesIn(folder: Folder): string[] {
  return folder.fs
    .list(folder.dir)
    .sort()
    .filter((name) => !isClearedByRecovery(name) && !isBackup(folder, name))
    .filter((name) => copiesAt(folder, name).length > 0)
}

/** Whether recovery leaves no batch in a file of the partition directory that is not part of the log. */
export function isClearedByRecovery(file: string): boolean {
  if (basename(file) !== file) return false
  return (LOG_COPY.test(file) && !file.includes('.from-')) || UNSHARED_DRAFT_END.test(file)
}

function isSegment(name: string): boolean {
  return LOG_COPY.test(name) && name.endsWith(LOG_SUFFIX)
}

function isBackup({ fs, dir }: Folder, name: string): boolean {
  return name.startsWith(BACKUP_FOLDER_PREFIX) && fs.stat(join(dir, name))?.isFile === false
}

/** A link is not followed, because its bytes are not in the directory, and it may lead to the log itself. */
function copiesAt(folder: Folder, file: string): { file: string; form: CopyForm }[] {
  const { fs, dir } = folder
  const [path, name] = [join(dir, file), basename(file)]
  // Closing a lock file would release the locks of this process.
  if (name === PARTITION_LOCK_NAME || (parseFileName(name)?.kind ?? 'log') !== 'log') return []
  const stat = fs.stat(path)
  if (stat?.isDirectory === true) {
    const names = fs.list(path).sort()
    return names.flatMap((each) => copiesAt(folder, join(file, each)))
  }
  if (stat?.isFile !== true) return []
  if (LOG_COPY.test(name)) return [{ file, form: 'batches' }]
  const likeness = findLikeness(fs, path, { name, isInPartition: true })
  if (likeness === undefined) return []
  if (likeness.kind !== 'segment') return [{ file, form: 'packed' }]
  return [{ file, form: likeness.isGzipped ? 'gzipped' : 'batches' }]
}
