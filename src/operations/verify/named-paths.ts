/**
 * Normalizes the paths that the user gives to `verify`, so that the verdict does not depend on how
 * the same files were named.
 */
import { realpathSync } from 'node:fs'
import { basename, dirname, join, resolve } from 'node:path'
import { NotAPartitionError } from '../../base/errors.ts'
import { bestEffort, ifIntact } from '../../base/machine-failure.ts'
import {
  BACKUP_DIR_PREFIX,
  BACKUP_MANIFEST_NAME,
  diskFileSystem,
  type FileSystem,
  hasLeaderEpochs,
  hasMounts,
  isLogDir,
  isKeptAsPartition,
  LOG_SUFFIX,
} from '../../storage/index.ts'
import { shellQuoted } from '../../base/text/shell-quoted.ts'
import { advice, kafkats } from '../../base/text/advice.ts'

/**
 * Returns the paths to check. If the user named all entries of a log directory or a partition
 * directory, as `data/*` does, they are replaced by that directory, because only it shows what is
 * missing. A log directory that is named twice counts once, because it would conflict with itself.
 * The backup of a repair is replaced by its `.log` files.
 */
export function pathsToVerify(fs: FileSystem, paths: readonly string[]): readonly string[] {
  const whole = wholeDirectories(fs, paths)
  const joined = paths.flatMap((path) => {
    const entries = whole.get(dirname(path))
    if (entries === undefined) return path
    return path === entries[0] ? dirname(path) : []
  })
  const same = Map.groupBy([...joined.entries()], ([at, path]) => realLogDirectory(fs, path) ?? at)
  return [...same.values()]
    .flatMap(([first]) => first?.[1] ?? [])
    .flatMap((path) => logsOfBackup(fs, path) ?? path)
}

/**
 * Returns a function that says whether {@link pathsToVerify} replaces a path by its directory. Such
 * paths need not be identified by their content.
 */
export function replacedByDirectoryTest(paths: readonly string[]): (path: string) => boolean {
  const whole = wholeDirectories(diskFileSystem, paths)
  return (path) => whole.has(dirname(path))
}

function wholeDirectories(
  fs: FileSystem,
  paths: readonly string[],
): ReadonlyMap<string, readonly string[]> {
  return new Map(
    [...Map.groupBy(paths, dirname)].filter(([dir, entries]) =>
      bestEffort(() => areAllEntries(fs, dir, entries)),
    ),
  )
}

/**
 * Returns a sentence for each limit of the verdict on the `checked` paths, which are the result of
 * {@link pathsToVerify}.
 */
export function pathNotes(fs: FileSystem, checked: readonly string[]): readonly string[] {
  const logs = Map.groupBy(
    checked.filter((path) => path.endsWith(LOG_SUFFIX)),
    dirname,
  )
  return [...logs].flatMap(([dir, { length }]) => {
    if (logsOfBackup(fs, dir) !== undefined)
      return `${dir} is the backup of a repair, so only its .log files are checked; "kafkats restore ${shellQuoted(dir)} --dry-run" checks whether it can be put back`
    if (length < 2 || !hasLeaderEpochs(fs, dir)) return []
    return `each .log file is checked by itself; "kafkats verify ${shellQuoted(dir)}" also looks for lost segments`
  })
}

/**
 * Returns the `.log` files of a repair's backup, or undefined for any other path. Only those can be
 * checked, because a backup has only some files of a partition, which contradict each other.
 */
function logsOfBackup(fs: FileSystem, dir: string): readonly string[] | undefined {
  if (!basename(resolve(dir)).startsWith(BACKUP_DIR_PREFIX)) return undefined
  const names = ifIntact(() => fs.list(dir)) ?? []
  if (!names.includes(BACKUP_MANIFEST_NAME)) return undefined
  const logs = names.filter((name) => name.endsWith(LOG_SUFFIX))
  if (logs.length > 0) return logs.map((name) => join(dir, name))
  throw new NotAPartitionError(`${dir} is the backup of a repair, and holds no whole .log file`, {
    file: dir,
    ...advice`${kafkats('restore', { dirs: [dir], flags: ['--dry-run'] })} checks whether it can be put back`,
  })
}

function areAllEntries(fs: FileSystem, dir: string, paths: readonly string[]): boolean {
  if (paths.length < 2) return false
  const named = new Set(paths.map((path) => basename(path)))
  const absolute = resolve(dir)
  // Files that somebody has collected in a plain directory are not a partition.
  if (!isKeptAsPartition(fs, absolute) && !isLogDir(fs, absolute)) return false
  // A shell's pattern leaves out the names that begin with a dot.
  const entries = fs.list(absolute).filter((name) => !name.startsWith('.') || named.has(name))
  return entries.length === named.size && entries.every((name) => named.has(name))
}

/**
 * Returns the path of a log directory with symbolic links resolved, or undefined for any other
 * path. Buckets and archives have no links to resolve.
 */
function realLogDirectory(fs: FileSystem, path: string): string | undefined {
  if (bestEffort(() => isLogDir(fs, resolve(path))) !== true) return undefined
  return hasMounts(fs) ? resolve(path) : realpathSync(path)
}
