import { basename, join, relative, sep } from 'node:path'
import { NotAPartitionError } from '../../base/errors.ts'
import { bestEffort, ifIntact } from '../../base/machine-failure.ts'
import { namesText } from '../../internal-topics/placement/notes.ts'
import {
  BACKUP_FOLDER_PREFIX,
  diskFileSystem,
  type FileSystem,
  isDataRoot,
  isLogFolder,
  parseFileName,
  UNFINISHED_NAME,
} from '../../storage/index.ts'
import { shellQuoted } from '../../base/text/shell-quoted.ts'

/** Enough for a volume, a backup of volumes, or a copy of `/var/lib/kafka/data`. */
export const MAX_DEPTH = 4
/** A path such as `/` is not searched to its end. */
const MAX_DIRECTORIES = 2000
const SAMPLED_NAMES = 3

/** Redpanda names the files of a segment `BASE-TERM-v1.log`, `.base_index` and `.compaction_index`. */
const REDPANDA_FILE = /^\d+-\d+-v\d+\.(log|base_index|compaction_index)/

/** Where NetApp, ZFS, CephFS, Snapper and Synology show snapshots, and where desktops keep their trash. */
const SNAPSHOTS_OR_TRASH =
  /^(?:[.~#]snapshots?|\.snap|\.zfs|\.Trash(?:es|-\d+)?|#recycle|\$RECYCLE\.BIN)$/i

/** Whether a path below a directory leads into the snapshots or the trash of its file system, which hold what it had earlier. */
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

/** What to tell somebody who writes partitions into Redpanda's data directory; undefined elsewhere. */
export function redpandaNote(root: string, fs: FileSystem = diskFileSystem): string | undefined {
  const hasSegment = (dir: string, depth: number): boolean => {
    const names = bestEffort(() => (fs.exists(dir) ? fs.list(dir) : [])) ?? []
    if (depth === 0) return names.some(isRedpandaName)
    return names.slice(0, SAMPLED_NAMES).some((name) => hasSegment(join(dir, name), depth - 1))
  }
  // Its segments are in NAMESPACE/TOPIC/PARTITION_REVISION, and `root` may be the namespace `kafka`.
  const namespaces = basename(root) === 'kafka' ? ['.', 'kafka', 'redpanda'] : ['kafka', 'redpanda']
  if (!namespaces.some((each) => hasSegment(join(root, each), 2))) return undefined
  return `${root} belongs to Redpanda, which keeps its topics in another format and will not see these records; --bootstrap-server writes to a running Redpanda`
}

/**
 * Throws NotAPartitionError for a directory that is itself neither a partition nor a log directory, and has log directories or
 * Redpanda's data further down: a volume, or a backup. The hint names the log directories.
 *
 * @param shown the directory as the user named it
 */
export function refuseVolume(fs: FileSystem, dir: string, shown: string): void {
  if (fs.exists(join(dir, UNFINISHED_NAME))) {
    throw new NotAPartitionError(`${shown} holds only an unfinished copy`, {
      file: shown,
      hint: `wait for the command that writes it, or run that command again; "kafkats recover ${shellQuoted(shown)} --take-back" removes what it has written`,
    })
  }
  const all = logDirectoriesBelow(fs, dir, shown)
  if (all.length === 0) return
  const current = all.filter((path) => !isInSnapshotOrTrash(shown, path))
  const below = current.length > 0 ? current : all
  const isLog = (path: string): boolean => isLogFolder(fs, join(dir, relative(shown, path)))
  throw new VolumeError(shown, below, { areLogs: bestEffort(() => below.every(isLog)) === true })
}

/** A directory has log directories further down. */
export class VolumeError extends NotAPartitionError {
  override readonly name = 'NotAPartitionError'
  readonly below: readonly string[]

  constructor(shown: string, below: readonly string[], { areLogs }: { readonly areLogs: boolean }) {
    const [one, several] = areLogs ? ['log', 'logs'] : ['log directory', 'log directories']
    super(`${shown} is neither a partition nor a log directory`, {
      file: shown,
      hint: `name the ${below.length === 1 ? one : several} below it: ${namesText(below.map(shellQuoted))}`,
    })
    this.below = below
  }
}

/** Whether a directory has log directories or logs further down, other than the backups of repairs. */
export function holdsLogsBelow(fs: FileSystem, dir: string): boolean {
  const isBackup = (name: string): boolean => name.startsWith(BACKUP_FOLDER_PREFIX)
  return (ifIntact(() => logDirectoriesBelow(fs, dir, dir, isBackup)) ?? []).length > 0
}

/**
 * The paths, from `shown` on, of the directories that have a broker's files or a directory with segments.
 * Only links to a log directory are followed, and what cannot be read, such as `lost+found`, is skipped.
 */
function logDirectoriesBelow(
  fs: FileSystem,
  dir: string,
  shown: string,
  isLeftOut: (name: string) => boolean = () => false,
): string[] {
  const found = new Set<string>()
  const queue = [{ below: '', depth: 0 }]
  for (const { below, depth } of queue) {
    const path = join(dir, below)
    const names = bestEffort(() => fs.list(path)) ?? []
    refuseRedpanda(shown, names)
    if (depth > 0 && bestEffort(() => isDataRoot(fs, path)) === true) found.add(join(shown, below))
    else if (depth > 0 && names.some((name) => parseFileName(name)?.kind === 'log')) {
      found.add(join(shown, below, depth > 1 ? '..' : ''))
    } else if (depth <= MAX_DEPTH) {
      for (const name of names.slice(0, MAX_DIRECTORIES - queue.length)) {
        if (!isLeftOut(name) && bestEffort(() => isSearched(fs, join(path, name))) === true)
          queue.push({ below: join(below, name), depth: depth + 1 })
      }
    }
  }
  return [...found]
}

function isSearched(fs: FileSystem, path: string): boolean {
  const stat = fs.stat(path)
  return stat?.isSymbolicLink === true ? isDataRoot(fs, path) : stat?.isDirectory === true
}
