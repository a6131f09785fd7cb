/**
 * Decides the owner, group and mode of the files and directories that kafkats creates. There are
 * two concerns:
 *
 * - A new file in a log must be usable by the broker, which often runs as another user than the
 *   operator who repairs the log ({@link inheritPermissions}).
 * - A copy, export or backup must not be readable by users who cannot read the original records
 *   ({@link SourceReaders}, {@link limitPermissions}).
 */
import * as fs from 'node:fs'
import { basename, dirname, join, sep } from 'node:path'
import { ifIntact } from '../../base/machine-failure.ts'
import { isSystemError } from '../../base/platform/system-errors.ts'
import { originOf } from './mounts.ts'
import type { FileSystem } from './file-system.ts'
import {
  LEADER_EPOCH_CHECKPOINT_NAME,
  LOG_SUFFIX,
  logFileName,
  parseFileName,
  parsePartitionDir,
  UNFINISHED_NAME,
  UNSHARED_DRAFT_END,
} from './names.ts'

const { O_RDONLY, O_NOFOLLOW, O_NONBLOCK } = fs.constants

/** Matches the name of a file that will be renamed over the file without the suffix. */
const REPLACING = /\.(?:cleaned|swap|tmp)$/
const SET_GROUP_ID = 0o2000
const FILES_OF_A_LOG_DIRECTORY = ['recovery-point-offset-checkpoint', 'meta.properties']

/** The directories for which {@link skipInheritance} has found nothing to inherit. */
const withoutInheritance = new Set<string>()

export interface Permissions {
  readonly uid: number
  readonly gid: number
  /** The mode bits. If they are undefined, the umask decides. */
  readonly mode?: number | undefined
}

/**
 * Gives a new file or directory the owner, group and mode of the file that it replaces, or else
 * those of its neighbours in the partition or log directory. In any other directory it works as
 * {@link leaveToDirOwner}.
 */
export function inheritPermissions(path: string, kind: 'file' | 'directory'): void {
  if (withoutInheritance.has(dirname(kind === 'file' ? dirname(path) : path))) return
  ifAllowed(() => {
    const wanted = kind === 'file' ? permissionsForFile(path) : permissionsForDirectory(path)
    if (wanted === undefined) leaveToDirOwner(path)
    else apply(path, wanted)
  })
}

/**
 * Turns off {@link inheritPermissions}, which takes a dozen system calls for each file, for the
 * partitions that are staged in a `kafkats-unfinished`. It does so only if that directory is this
 * user's own, and is neither in a log directory nor beside segments, because a file could then
 * inherit only from files that were created in the same way. The caller must have locked the
 * directory, and must link no files into it.
 * @returns a function that turns inheritance on again
 */
export function skipInheritance(unfinishedDir: string): () => void {
  ifAllowed(() => {
    const isOwn = fs.statSync(unfinishedDir).uid === process.getuid?.()
    if (isOwn && modelFileIn(dirname(unfinishedDir), unfinishedDir) === undefined)
      withoutInheritance.add(unfinishedDir)
  })
  return () => withoutInheritance.delete(unfinishedDir)
}

/**
 * If this process runs as root, gives a new file or directory to the owner and group of the
 * directory that it is in. Does nothing for other users.
 */
export function leaveToDirOwner(path: string): void {
  if (process.getuid?.() !== 0) return
  const { uid, gid } = fs.statSync(dirname(path))
  if (uid !== 0) apply(path, { uid, gid })
}

/**
 * Gives an open file these permissions as far as this user may. If the file stays in another group,
 * that group gets no more rights than all other users.
 */
export function setPermissions(
  fd: number,
  { uid, gid, mode }: Permissions & { readonly mode: number },
): void {
  setOwner(fd, { uid, gid })
  ifAllowed(() => fs.fchmodSync(fd, fs.fstatSync(fd).gid === gid ? mode : withoutGroupRights(mode)))
}

/**
 * Makes a new file or directory of a backup unreadable for all who cannot read the original, for
 * example because a directory above the log keeps them out. Does nothing unless both are on the
 * disk.
 */
export function limitPermissions(path: string, { original }: { readonly original: string }): void {
  ifAllowed(() => {
    const model = fs.statSync(original)
    withFile(path, (fd) => {
      const own = fs.fstatSync(fd)
      // Only a directory is restricted for the directories above the original. It protects its
      // files, which keep their modes for a restore.
      const allowed =
        model.mode & (own.isDirectory() ? searchableBits(original, path, model.gid) : 0o777)
      const mode = own.mode & (allowed | 0o7700)
      // A backup that is not world-readable goes to the owner of the log, who must be able to
      // restore it.
      const { uid, gid } = (allowed & 0o004) === 0 ? model : own
      setPermissions(fd, { uid, gid, mode })
    })
  })
}

/**
 * A partition whose records are copied. It may be in an archive, in tiered storage or made of
 * standalone files.
 */
export interface SourcePartition {
  readonly fs: FileSystem
  readonly dir: string
}

/**
 * The users who can read all files of some source partitions. A copy of their records is made
 * unreadable for everybody else, and keeps its owner.
 */
export class SourceReaders {
  /**
   * For each source file that is not world-readable, the group that can read it, or undefined if no
   * group can. The set is empty if everybody can read all files.
   */
  readonly #groups = new Set<number | undefined>()
  readonly #place: string

  /**
   * @param place the path of the copy, in an existing directory. Directories above both the copy
   * and a source protect the two alike, and are ignored.
   */
  constructor(origins: readonly SourcePartition[], place: string) {
    this.#place = place
    for (const [dir, files] of Map.groupBy(new Set(origins.flatMap(originalsOf)), dirname)) {
      // This map caches, for each group, the mode bits that `dir` and the directories above it let
      // through.
      const passed = new Map<number, number>()
      for (const file of files) {
        ifAllowed(() => {
          const stats = fs.statSync(file)
          const { gid } = stats
          // The directories above the file that a link leads to keep users out as well.
          const linked = fs.lstatSync(file).isSymbolicLink()
            ? searchableBits(dirname(fs.realpathSync(file)), place, gid)
            : 0o777
          passed.set(gid, passed.get(gid) ?? searchableBits(dir, place, gid))
          const allowed = stats.mode & linked & (passed.get(gid) ?? 0)
          if (stats.isFile() && (allowed & 0o004) === 0)
            this.#groups.add((allowed & 0o040) === 0 ? undefined : gid)
        })
      }
    }
  }

  /**
   * The mode with which to create the copy, if it is a file. Changing the mode later would not keep
   * out a user who has opened the file meanwhile.
   */
  get fileMode(): number {
    if (this.#groups.size === 0) return 0o666
    const dirStats = fs.statSync(dirname(this.#place))
    const isInherited = process.platform !== 'linux' || (dirStats.mode & SET_GROUP_ID) !== 0
    return this.#includes(isInherited ? dirStats.gid : process.getegid?.()) ? 0o660 : 0o600
  }

  /**
   * Removes the rights of users who cannot read the sources from an open file or directory.
   * @param keepsGroup whether its group keeps its rights in any case, because a broker depends on
   * them
   */
  limit(fd: number, keepsGroup = false): void {
    if (this.#groups.size === 0) return
    ifAllowed(() => {
      const own = fs.fstatSync(fd)
      // A hard link is the original itself, whose mode must not change.
      if (own.isFile() && own.nlink > 1) return
      fs.fchmodSync(fd, own.mode & (keepsGroup || this.#includes(own.gid) ? 0o7770 : 0o7700))
    })
  }

  /** Applies {@link limit} to the file or directory at a path. */
  limitPath(path: string, keepsGroup = false): void {
    if (this.#groups.size > 0) ifAllowed(() => withFile(path, (fd) => this.limit(fd, keepsGroup)))
  }

  /** Applies {@link limit} to a directory and the files in it. */
  limitDirectory(dir: string, keepsGroup = false): void {
    if (this.#groups.size === 0) return
    ifAllowed(() => {
      this.limitPath(dir, keepsGroup)
      for (const entry of fs.readdirSync(dir, { withFileTypes: true }))
        if (entry.isFile()) this.limitPath(join(dir, entry.name), keepsGroup)
    })
  }

  /** Whether the members of a group can read all source files. */
  #includes(gid: number | undefined): boolean {
    return gid !== undefined && this.#groups.size === 1 && this.#groups.has(gid)
  }
}

/**
 * Returns the files on the disk that a user must be able to read to get the records of a partition.
 */
function originalsOf({ fs: source, dir }: SourcePartition): string[] {
  const { archive, isOverNetwork: isRemote, keyFiles: keys = [] } = originOf(source, dir)
  if (archive !== undefined) return [archive, ...keys]
  let names: readonly string[] = []
  // A bucket has no modes, so only the local directory is listed. A broker may have deleted the
  // directory meanwhile, which the copy itself reports.
  ifAllowed(
    () => (names = isRemote ? fs.readdirSync(dir) : (ifIntact(() => source.list(dir)) ?? [])),
  )
  const files = names
    .filter((name) => name.endsWith(LOG_SUFFIX))
    .map((name) => {
      const path = join(dir, name)
      if (isRemote) return path
      const { standaloneFile, remoteFile } = originOf(source, path)
      const file = standaloneFile?.displayPath ?? remoteFile?.object ?? path
      return originOf(source, file).archive ?? file
    })
  return [...files, ...keys]
}

/**
 * Returns a mask without the group's or the other users' bits if they cannot search `original` or a
 * directory above it. Directories that are above `copy` too are ignored.
 */
function searchableBits(original: string, copy: string, gid: number): number {
  const place = join(fs.realpathSync(dirname(copy)), basename(copy))
  let bits = 0o777
  for (
    let dir = fs.realpathSync(original);
    dir !== dirname(dir) && !place.startsWith(dir + sep);
    dir = dirname(dir)
  ) {
    const above = fs.statSync(dir)
    const mode = above.gid === gid ? above.mode : withoutGroupRights(above.mode)
    if ((mode & 0o010) === 0) bits &= ~0o070
    if ((mode & 0o001) === 0) bits &= ~0o007
  }
  return bits
}

/** Reduces the group's rights in a mode to those that all other users have. */
function withoutGroupRights(mode: number): number {
  return mode & (~0o070 | ((mode & 0o007) << 3))
}

function permissionsForFile(path: string): Permissions | undefined {
  const dir = dirname(path)
  const suffix = [REPLACING, UNSHARED_DRAFT_END].find((each) => each.test(path))
  const replaced = suffix && fileAt(path.replace(suffix, ''))
  // The file takes after the one that it replaces, its segment, a neighbour, or a file one
  // directory up. That directory is the log directory of a new partition, or the partition of a
  // backup.
  const model =
    replaced ?? logOf(path) ?? modelFileIn(dir, path) ?? modelFileIn(parentOf(dir), path)
  if (model === undefined) return undefined
  const dirStats = fs.statSync(dir)
  // A file of root in another user's directory was left there by mistake.
  const { uid, gid } = model.uid === 0 && dirStats.uid !== 0 ? dirStats : model
  return { uid, gid, mode: (model.mode & 0o777) | 0o600 }
}

/**
 * Returns the status of the `.log` file that an index or a snapshot belongs to, which is found
 * without listing the partition.
 */
function logOf(path: string): fs.Stats | undefined {
  const dir = dirname(path)
  const { kind, baseOffset } = parseFileName(basename(path)) ?? {}
  if (kind === 'log' || baseOffset === undefined) return undefined
  return parsePartitionDir(basename(dir)) && fileAt(join(dir, logFileName(baseOffset)))
}

/**
 * Returns the parent directory whose permissions apply. For a partition that is staged in
 * `kafkats-unfinished`, that is the directory into which it will be moved.
 */
function parentOf(path: string): string {
  const dir = dirname(path)
  return basename(dir) === UNFINISHED_NAME ? dirname(dir) : dir
}

function permissionsForDirectory(path: string): Permissions | undefined {
  const dir = parentOf(path)
  if (modelFileIn(dir, path) === undefined) return undefined
  const { uid, gid, mode } = fs.statSync(dir)
  return { uid, gid, mode: (mode & 0o2777) | 0o700 }
}

/**
 * Returns the status of a file that a new one can take after: a checkpoint in a log directory, or a
 * segment in a partition. Returns undefined in any other directory.
 */
function modelFileIn(dir: string, except: string): fs.Stats | undefined {
  for (const name of FILES_OF_A_LOG_DIRECTORY) {
    const found = join(dir, name) === except ? undefined : fileAt(join(dir, name))
    if (found !== undefined) return found
  }
  const isNamed = parsePartitionDir(basename(dir)) !== undefined
  if (!isNamed && fileAt(join(dir, LEADER_EPOCH_CHECKPOINT_NAME)) === undefined) return undefined
  // The directory is read entry by entry, because a partition may have thousands of files, and one
  // of the first few is a segment.
  const entries = fs.opendirSync(dir)
  try {
    for (let entry = entries.readSync(); entry !== null; entry = entries.readSync()) {
      const { name } = entry
      if (!name.endsWith(LOG_SUFFIX) || parseFileName(name) === undefined) continue
      if (join(dir, name) !== except) return fileAt(join(dir, name))
    }
    return undefined
  } finally {
    entries.closeSync()
  }
}

function fileAt(path: string): fs.Stats | undefined {
  const stats = fs.lstatSync(path, { throwIfNoEntry: false })
  return stats?.isFile() === true ? stats : undefined
}

function apply(path: string, wanted: Permissions): void {
  withFile(path, (fd) => {
    const { mode } = wanted
    const before = setOwner(fd, wanted)
    if (mode !== undefined && mode !== (before.mode & 0o7777)) fs.fchmodSync(fd, mode)
  })
}

/**
 * Changes the owner and group of an open file as far as this user may, and returns its previous
 * status.
 */
function setOwner(fd: number, { uid, gid }: Permissions): fs.Stats {
  const own = fs.fstatSync(fd)
  // Only root can give a file away, but everybody can choose among their groups.
  const owner = process.getuid?.() === 0 ? uid : own.uid
  if (owner !== own.uid || gid !== own.gid) ifAllowed(() => fs.fchownSync(fd, owner, gid))
  return own
}

function withFile(path: string, change: (fd: number) => void): void {
  // No link is followed. The owner of the directory could put one in the file's place meanwhile,
  // and must not get the link's target.
  const fd = fs.openSync(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK)
  try {
    change(fd)
  } finally {
    fs.closeSync(fd)
  }
}

/**
 * Runs a change and ignores the system's refusal. Some file systems and containers support no other
 * owners or modes, and there the file stays as it was created.
 */
function ifAllowed(change: () => void): void {
  try {
    change()
  } catch (error) {
    if (!isSystemError(error)) throw error
  }
}
