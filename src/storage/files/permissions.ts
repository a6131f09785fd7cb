/** Who may use a new file or directory. The broker often runs as another user than the operator who repairs its log. */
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
  parsePartitionFolder,
  UNFINISHED_NAME,
  UNSHARED_DRAFT_END,
} from './names.ts'

const { O_RDONLY, O_NOFOLLOW, O_NONBLOCK } = fs.constants

/** A file with such a name is renamed over the one without the suffix. */
const REPLACING = /\.(?:cleaned|swap|tmp)$/
const SET_GROUP_ID = 0o2000
const FILES_OF_A_LOG_DIRECTORY = ['recovery-point-offset-checkpoint', 'meta.properties']

/** The directories for which {@link skipInheritance} has found nothing to inherit. */
const withoutInheritance = new Set<string>()

export interface Permissions {
  readonly uid: number
  readonly gid: number
  /** Undefined leaves it to the umask. */
  readonly mode?: number | undefined
}

/**
 * Gives what was just created the owner, group and mode of the file that it replaces, or else those of its neighbours in the
 * partition or log directory. Elsewhere it is {@link leaveToFolderOwner}.
 */
export function inheritPermissions(path: string, kind: 'file' | 'directory'): void {
  if (withoutInheritance.has(dirname(kind === 'file' ? dirname(path) : path))) return
  ifAllowed(() => {
    const wanted = kind === 'file' ? ofFile(path) : ofDirectory(path)
    if (wanted === undefined) leaveToFolderOwner(path)
    else apply(path, wanted)
  })
}

/**
 * Spares the partitions that are staged in a `kafkats-unfinished` the search of {@link inheritPermissions}, which takes a dozen system
 * calls for each file. It does so only if that directory is this user's own, and is neither in a log directory nor beside
 * segments, because the search can then find only files that were created in the same way. The caller has locked the
 * directory, and links no files into it.
 * @returns the function that ends this
 */
export function skipInheritance(holder: string): () => void {
  ifAllowed(() => {
    const isOwn = fs.statSync(holder).uid === process.getuid?.()
    if (isOwn && fileIn(dirname(holder), holder) === undefined) withoutInheritance.add(holder)
  })
  return () => withoutInheritance.delete(holder)
}

/** Gives what root has just created to the owner and group of the directory that it is in. Does nothing for other users. */
export function leaveToFolderOwner(path: string): void {
  if (process.getuid?.() !== 0) return
  const { uid, gid } = fs.statSync(dirname(path))
  if (uid !== 0) apply(path, { uid, gid })
}

/** Gives an open file these permissions as far as this user may. If it stays in another group, that gets no more than everybody. */
export function setPermissions(
  fd: number,
  { uid, gid, mode }: Permissions & { readonly mode: number },
): void {
  setOwner(fd, { uid, gid })
  ifAllowed(() => fs.fchmodSync(fd, fs.fstatSync(fd).gid === gid ? mode : withoutGroupRights(mode)))
}

/**
 * Closes a new file or directory of a backup to all who cannot read the original, for example because a directory above the log keeps
 * them out. Does nothing unless both are on the disk.
 */
export function limitPermissions(path: string, { original }: { readonly original: string }): void {
  ifAllowed(() => {
    const like = fs.statSync(original)
    withFile(path, (fd) => {
      const own = fs.fstatSync(fd)
      // A closed directory protects its files, which keep their modes for a restore.
      const allowed = like.mode & (own.isDirectory() ? passedBits(original, path, like.gid) : 0o777)
      const mode = own.mode & (allowed | 0o7700)
      // A private backup goes to the owner of the log, who must be able to restore it.
      const { uid, gid } = (allowed & 0o004) === 0 ? like : own
      setPermissions(fd, { uid, gid, mode })
    })
  })
}

/** A partition whose records are copied. It may be in an archive, in tiered storage or made of renamed files. */
export interface Origin {
  readonly fs: FileSystem
  readonly dir: string
}

/** Who can read all files of some partitions. Whatever gets their records is closed to everybody else, and keeps its owner. */
export class Readers {
  /** The groups that can read one file or another, where not everybody can. Undefined stands for no group. */
  readonly #groups = new Set<number | undefined>()
  readonly #place: string

  /** @param place the copy, in an existing directory. The directories above both it and an origin protect the two alike. */
  constructor(origins: readonly Origin[], place: string) {
    this.#place = place
    for (const [dir, files] of Map.groupBy(new Set(origins.flatMap(originalsOf)), dirname)) {
      const passed = new Map<number, number>()
      for (const file of files) {
        ifAllowed(() => {
          const stats = fs.statSync(file)
          const { gid } = stats
          // The directories above the file that a link leads to keep users out as well.
          const linked = fs.lstatSync(file).isSymbolicLink()
            ? passedBits(dirname(fs.realpathSync(file)), place, gid)
            : 0o777
          passed.set(gid, passed.get(gid) ?? passedBits(dir, place, gid))
          const allowed = stats.mode & linked & (passed.get(gid) ?? 0)
          if (stats.isFile() && (allowed & 0o004) === 0)
            this.#groups.add((allowed & 0o040) === 0 ? undefined : gid)
        })
      }
    }
  }

  /** The mode to create the copy with, if it is a file. A later change would not keep out a user who has opened it meanwhile. */
  get fileMode(): number {
    if (this.#groups.size === 0) return 0o666
    const folder = fs.statSync(dirname(this.#place))
    const isInherited = process.platform !== 'linux' || (folder.mode & SET_GROUP_ID) !== 0
    return this.#includes(isInherited ? folder.gid : process.getegid?.()) ? 0o660 : 0o600
  }

  /** Closes an open file or directory. @param keepsGroup its group keeps its rights, because a broker depends on it */
  limit(fd: number, keepsGroup = false): void {
    if (this.#groups.size === 0) return
    ifAllowed(() => {
      const own = fs.fstatSync(fd)
      // A hard link is the original itself.
      if (own.isFile() && own.nlink > 1) return
      fs.fchmodSync(fd, own.mode & (keepsGroup || this.#includes(own.gid) ? 0o7770 : 0o7700))
    })
  }

  /** Closes a file or directory by its path, as {@link limit} does. */
  limitPath(path: string, keepsGroup = false): void {
    if (this.#groups.size > 0) ifAllowed(() => withFile(path, (fd) => this.limit(fd, keepsGroup)))
  }

  /** Closes a directory and the files in it, as {@link limit} does. */
  limitDirectory(dir: string, keepsGroup = false): void {
    if (this.#groups.size === 0) return
    ifAllowed(() => {
      this.limitPath(dir, keepsGroup)
      for (const entry of fs.readdirSync(dir, { withFileTypes: true }))
        if (entry.isFile()) this.limitPath(join(dir, entry.name), keepsGroup)
    })
  }

  #includes(gid: number | undefined): boolean {
    return gid !== undefined && this.#groups.size === 1 && this.#groups.has(gid)
  }
}

/** The files on the disk that one needs to read the records of a partition. */
function originalsOf({ fs: source, dir }: Origin): string[] {
  const { archive, isOverNetwork: isRemote, keyFiles: keys = [] } = originOf(source, dir)
  if (archive !== undefined) return [archive, ...keys]
  let names: readonly string[] = []
  // A bucket has no modes, so it is not asked. A broker may have deleted the directory meanwhile, which the copy reports.
  ifAllowed(
    () => (names = isRemote ? fs.readdirSync(dir) : (ifIntact(() => source.list(dir)) ?? [])),
  )
  const files = names
    .filter((name) => name.endsWith(LOG_SUFFIX))
    .map((name) => {
      const path = join(dir, name)
      if (isRemote) return path
      const { looseFile, remoteFile } = originOf(source, path)
      const file = looseFile?.shown ?? remoteFile?.object ?? path
      return originOf(source, file).archive ?? file
    })
  return [...files, ...keys]
}

/** The mode bits of those who can pass `original` and the directories above it, except those that are above `copy` too. */
function passedBits(original: string, copy: string, gid: number): number {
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

/** Leaves the group only what everybody may do. */
function withoutGroupRights(mode: number): number {
  return mode & (~0o070 | ((mode & 0o007) << 3))
}

function ofFile(path: string): Permissions | undefined {
  const dir = dirname(path)
  const suffix = [REPLACING, UNSHARED_DRAFT_END].find((each) => each.test(path))
  const replaced = suffix && fileAt(path.replace(suffix, ''))
  // The directory above is the log directory of a new partition, or the partition of a backup.
  const like = replaced ?? logOf(path) ?? fileIn(dir, path) ?? fileIn(parentOf(dir), path)
  if (like === undefined) return undefined
  const folder = fs.statSync(dir)
  // A file of root in another user's directory was left there by mistake.
  const { uid, gid } = like.uid === 0 && folder.uid !== 0 ? folder : like
  return { uid, gid, mode: (like.mode & 0o777) | 0o600 }
}

/** The log of the segment that an index or a snapshot belongs to, which is found without listing its partition. */
function logOf(path: string): fs.Stats | undefined {
  const dir = dirname(path)
  const { kind, baseOffset } = parseFileName(basename(path)) ?? {}
  if (kind === 'log' || baseOffset === undefined) return undefined
  return parsePartitionFolder(basename(dir)) && fileAt(join(dir, logFileName(baseOffset)))
}

/** A staged partition gets the permissions of the directory in which it will get its name. */
function parentOf(path: string): string {
  const dir = dirname(path)
  return basename(dir) === UNFINISHED_NAME ? dirname(dir) : dir
}

function ofDirectory(path: string): Permissions | undefined {
  const dir = parentOf(path)
  if (fileIn(dir, path) === undefined) return undefined
  const { uid, gid, mode } = fs.statSync(dir)
  return { uid, gid, mode: (mode & 0o2777) | 0o700 }
}

/** A checkpoint of a log directory, or a segment of a partition; undefined in any other directory. */
function fileIn(dir: string, except: string): fs.Stats | undefined {
  for (const name of FILES_OF_A_LOG_DIRECTORY) {
    const found = join(dir, name) === except ? undefined : fileAt(join(dir, name))
    if (found !== undefined) return found
  }
  const isNamed = parsePartitionFolder(basename(dir)) !== undefined
  if (!isNamed && fileAt(join(dir, LEADER_EPOCH_CHECKPOINT_NAME)) === undefined) return undefined
  // A partition may have thousands of files, and one of the first few is a segment.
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

/** @returns the file as it was before */
function setOwner(fd: number, { uid, gid }: Permissions): fs.Stats {
  const own = fs.fstatSync(fd)
  // Only root can give a file away, but everybody can choose among their groups.
  const owner = process.getuid?.() === 0 ? uid : own.uid
  if (owner !== own.uid || gid !== own.gid) ifAllowed(() => fs.fchownSync(fd, owner, gid))
  return own
}

function withFile(path: string, change: (fd: number) => void): void {
  // The owner of the directory can put a link in its place meanwhile, and must not get what that leads to.
  const fd = fs.openSync(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK)
  try {
    change(fd)
  } finally {
    fs.closeSync(fd)
  }
}

/** Some file systems and containers know no other owners or modes, and there the file stays as it was created. */
function ifAllowed(change: () => void): void {
  try {
    change()
  } catch (error) {
    if (!isSystemError(error)) throw error
  }
}
