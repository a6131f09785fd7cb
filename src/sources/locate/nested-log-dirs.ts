/**
 * Searches below a directory that is neither a partition directory nor a log directory, such as a
 * mounted volume or a backup, so that the error can name the log directories further down. It also
 * recognizes Redpanda's data directories, which kafkats cannot read.
 */
import { basename, join, relative, sep } from 'node:path'
import { NotAPartitionError } from '../../base/errors.ts'
import { bestEffort, ifIntact } from '../../base/machine-failure.ts'
import { namesText } from '../../kafka/internal-topics/placement/notes.ts'
import {
  BACKUP_DIR_PREFIX,
  diskFileSystem,
  type FileSystem,
  isLogDir,
  isConfirmedLogWithSegments,
  parseFileName,
  UNFINISHED_NAME,
} from '../../storage/index.ts'
import { shellQuoted } from '../../base/text/shell-quoted.ts'

/**
 * The number of directory levels that are searched. It is enough for a volume, a backup of volumes,
 * or a copy of `/var/lib/kafka/data`.
 */
export const MAX_SEARCH_DEPTH = 4
/**
 * The maximum number of directories in one search, so that a path such as `/` is not searched
 * completely.
 */
const MAX_DIRECTORIES = 2000
/** The number of entries in each directory that are searched for Redpanda's segments. */
const SAMPLED_NAMES = 3

/** Redpanda names the files of a segment `BASE-TERM-v1.log`, `.base_index` and `.compaction_index`. */
const REDPANDA_FILE = /^\d+-\d+-v\d+\.(log|base_index|compaction_index)/

/**
 * Matches the directories in which NetApp, ZFS, CephFS, Snapper and Synology expose snapshots, and
 * those in which desktops keep their trash.
 */
const SNAPSHOTS_OR_TRASH =
  /^(?:[.~#]snapshots?|\.snap|\.zfs|\.Trash(?:es|-\d+)?|#recycle|\$RECYCLE\.BIN)$/i

/**
 * Whether a path below `dir` leads into a file system snapshot or the trash, which contain only
 * earlier copies of files.
 */
export function isInSnapshotOrTrash(dir: string, path: string): boolean {
  return relative(dir, path)
    .split(sep)
    .some((name) => SNAPSHOTS_OR_TRASH.test(name))
}

export function isRedpandaName(name: string): boolean {
  return REDPANDA_FILE.test(name)
}

/** Throws NotAPartitionError if one of the names is that of a Redpanda segment, whose batches have another format than Kafka's. */
export function refuseRedpanda(path: string, names: readonly string[]): void {
  const name = names.find(isRedpandaName)
  if (name === undefined) return
  throw new NotAPartitionError(
    `${path} is foreign data: the name ${name} is Redpanda's, whose segments are not in Kafka's format`,
    {
      file: path,
      hint: 'start Redpanda on it, and read its topics with --bootstrap-server or "kafkats mirror"',
    },
  )
}

/**
 * Words the warning for a user who writes partitions into Redpanda's data directory. Returns
 * undefined for any other directory.
 */
export function redpandaNote(logDir: string, fs: FileSystem = diskFileSystem): string | undefined {
  const hasSegment = (dir: string, depth: number): boolean => {
    const names = bestEffort(() => (fs.exists(dir) ? fs.list(dir) : [])) ?? []
    if (depth === 0) return names.some(isRedpandaName)
    return names.slice(0, SAMPLED_NAMES).some((name) => hasSegment(join(dir, name), depth - 1))
  }
  // Redpanda's segments are in NAMESPACE/TOPIC/PARTITION_REVISION, and `logDir` may itself be the
  // namespace `kafka`.
  const namespaces =
    basename(logDir) === 'kafka' ? ['.', 'kafka', 'redpanda'] : ['kafka', 'redpanda']
  if (!namespaces.some((each) => hasSegment(join(logDir, each), 2))) return undefined
  return `${logDir} belongs to Redpanda, which keeps its topics in another format and will not see these records; --bootstrap-server writes to a running Redpanda`
}

/**
 * Throws NotAPartitionError if a directory has log directories or Redpanda's data further down, as
 * a volume or a backup does. The hint names the log directories. A directory that has the journal
 * of an unfinished copy is refused too. Call it only for a directory that is neither a partition
 * directory nor a log directory.
 *
 * @param displayPath the directory as the user named it
 */
export function refuseVolume(fs: FileSystem, dir: string, displayPath: string): void {
  if (fs.exists(join(dir, UNFINISHED_NAME))) {
    throw new NotAPartitionError(`${displayPath} holds only an unfinished copy`, {
      file: displayPath,
      hint: `wait for the command that writes it, or run that command again; "kafkats recover ${shellQuoted(displayPath)} --take-back" removes what it has written`,
    })
  }
  const all = logDirectoriesBelow(fs, dir, displayPath)
  if (all.length === 0) return
  const current = all.filter((path) => !isInSnapshotOrTrash(displayPath, path))
  const below = current.length > 0 ? current : all
  const isLog = (path: string): boolean =>
    isConfirmedLogWithSegments(fs, join(dir, relative(displayPath, path)))
  throw new VolumeError(displayPath, below, {
    areLogs: bestEffort(() => below.every(isLog)) === true,
  })
}

/**
 * The error for a directory that is not a log directory itself, but has log directories further
 * down. `below` lists their display paths.
 */
export class VolumeError extends NotAPartitionError {
  override readonly name = 'NotAPartitionError'
  readonly below: readonly string[]

  constructor(
    displayPath: string,
    below: readonly string[],
    { areLogs }: { readonly areLogs: boolean },
  ) {
    const [one, several] = areLogs ? ['log', 'logs'] : ['log directory', 'log directories']
    super(`${displayPath} is neither a partition nor a log directory`, {
      file: displayPath,
      hint: `name the ${below.length === 1 ? one : several} below it: ${namesText(below.map(shellQuoted))}`,
    })
    this.below = below
  }
}

/** Whether a directory has log directories or logs further down, other than the backups of repairs. */
export function holdsLogsBelow(fs: FileSystem, dir: string): boolean {
  const isBackup = (name: string): boolean => name.startsWith(BACKUP_DIR_PREFIX)
  return (ifIntact(() => logDirectoriesBelow(fs, dir, dir, isBackup)) ?? []).length > 0
}

/**
 * Returns the directories below `dir` that have a broker's files or a subdirectory with segments,
 * spelled from `displayPath`. A direct child with segments is returned itself. Symbolic links are
 * followed only if they lead to a log directory, and unreadable directories, such as `lost+found`,
 * are skipped.
 */
function logDirectoriesBelow(
  fs: FileSystem,
  dir: string,
  displayPath: string,
  isLeftOut: (name: string) => boolean = () => false,
): string[] {
  const logDirs = new Set<string>()
  const queue = [{ below: '', depth: 0 }]
  for (const { below, depth } of queue) {
    const path = join(dir, below)
    const names = bestEffort(() => fs.list(path)) ?? []
    refuseRedpanda(displayPath, names)
    if (depth > 0 && bestEffort(() => isLogDir(fs, path)) === true)
      logDirs.add(join(displayPath, below))
    else if (depth > 0 && names.some((name) => parseFileName(name)?.kind === 'log')) {
      logDirs.add(join(displayPath, below, depth > 1 ? '..' : ''))
    } else if (depth <= MAX_SEARCH_DEPTH) {
      for (const name of names.slice(0, MAX_DIRECTORIES - queue.length)) {
        if (!isLeftOut(name) && bestEffort(() => isSearched(fs, join(path, name))) === true)
          queue.push({ below: join(below, name), depth: depth + 1 })
      }
    }
  }
  return [...logDirs]
}

function isSearched(fs: FileSystem, path: string): boolean {
  const stat = fs.stat(path)
  return stat?.isSymbolicLink === true ? isLogDir(fs, path) : stat?.isDirectory === true
}
