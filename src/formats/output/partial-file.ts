import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import {
  type BigIntStats,
  chmodSync,
  closeSync,
  constants,
  copyFileSync,
  fstatSync,
  ftruncateSync,
  openSync,
  readdirSync,
  readSync,
  renameSync,
  rmSync,
  statSync,
  unlinkSync,
  writeSync,
} from 'node:fs'
import { basename, dirname } from 'node:path'
import { closeAfter } from '../../base/close-after.ts'
import { StorageIoError } from '../../base/errors.ts'
import { findEntry, findFile, ifReachable, isSameFile } from '../../base/platform/file-identity.ts'
import { errorCodeOf, isSystemError } from '../../base/platform/system-errors.ts'
import {
  diskFileSystem,
  type Readers,
  setPermissions,
  syncDescriptor,
  tryPosixLock,
} from '../../storage/index.ts'

const { COPYFILE_EXCL, COPYFILE_FICLONE, O_CREAT, O_EXCL, O_NOFOLLOW, O_RDWR } = constants
/** Follows the name of an output in that of a copy. It is as long as `.partial`, so that both fit the limit of a name. */
const COPY_SUFFIX = /^\.~[0-9a-f]{6}$/
const PIECE_BYTES = 1024 * 1024
const OWNER_ONLY = 0o600

/** The name of an output until it is complete. */
export function partialPathOf(path: string): string {
  return `${path}.partial`
}

/**
 * A file that gets its name when it is complete; until then it is `NAME.partial`. Open it through `OutputPath`.
 *
 * Two commands never write into one file. The system's lock refuses the second. Where there is no such lock, the second makes a file
 * of its own, and the first fails when it finds that under the name.
 */
export class PartialFile {
  readonly path: string
  partialPath: string
  #fd: number | undefined
  #isLocked = false
  #isNew = true
  #position = 0
  /** The file whose owner and mode this one gets. */
  readonly #replaced: BigIntStats | undefined
  /** Undefined if a complete file is replaced, whose mode the user has chosen. */
  readonly #readers: Readers | undefined

  /** Holds the partial file that exists, without changing it. */
  private constructor(path: string, replaced: BigIntStats | undefined, readers?: Readers) {
    this.path = path
    this.partialPath = partialPathOf(path)
    const left = findEntry(this.partialPath)
    this.#replaced = [replaced, left].find((each) => each?.isFile())
    this.#readers = replaced?.isFile() === true ? undefined : readers
    if (left === undefined || left.isSymbolicLink()) return
    if (!left.isFile()) {
      throw new StorageIoError(`cannot write ${this.partialPath}: it is not a regular file`, {
        file: this.partialPath,
        hint: 'name another file for the output',
      })
    }
    this.#orClose(() => {
      this.#hold(this.partialPath, O_NOFOLLOW)
      removeCopies(path)
    })
  }

  /** Begins an empty file. Throws StorageIoError if another command is writing it. */
  static create(path: string, replaced: BigIntStats | undefined, readers: Readers): PartialFile {
    const file = new PartialFile(path, replaced, readers)
    return file.#orClose(() => file.#renew())
  }

  /**
   * Begins a file for a directory, which gets its name in {@link commit}. Until then it is `DIR.partial`, because Polars and a glob
   * such as `DIR/*` read hidden files too. Where it cannot leave the directory, as on a volume of its own, it is `DIR/.partial`.
   * Throws StorageIoError if another command is writing either.
   *
   * @param names the directory with a separator at its end, and its real path without one
   */
  static createFor(
    names: { readonly dir: string; readonly realDir: string },
    readers: Readers,
  ): PartialFile {
    // The file begins inside, so that it inherits the directory's group and access list, and its lock covers the move.
    const file = PartialFile.create(names.dir, undefined, readers)
    try {
      closeAfter(new PartialFile(names.realDir, undefined), ({ partialPath }) =>
        file.#moveIfPossible(partialPath),
      )
      return file
    } catch (error) {
      file.discard()
      throw error
    }
  }

  /**
   * Continues the partial file, or else a copy of the complete one. Throws as {@link create} does.
   * @param link a link to `path`, whose partial file is taken over
   */
  static resume(path: string, readers: Readers, link?: string): PartialFile {
    const begun = link === undefined ? undefined : new PartialFile(link, undefined)
    try {
      const file = new PartialFile(path, findFile(path), readers)
      return file.#orClose(() => {
        file.#continue(begun?.partialPath ?? file.partialPath)
        begun?.discard()
      })
    } finally {
      begun?.close()
    }
  }

  /** There was no unfinished export before. */
  get isNew(): boolean {
    return this.#isNew
  }

  get isClosed(): boolean {
    return this.#fd === undefined
  }

  /** In bytes. */
  get size(): number {
    return this.#position
  }

  /** Fewer bytes at the end of the file. */
  bytesAt(position: number, length: number): Buffer {
    return readAt(this.#openFd, position, length)
  }

  /** Cuts the file, after its last whole record. */
  cut(size: number): void {
    ftruncateSync(this.#openFd, size)
    this.#position = size
  }

  write(bytes: Uint8Array): void {
    for (let at = 0; at < bytes.length;) {
      const written = writeSync(this.#openFd, bytes, at, bytes.length - at, this.#position)
      at += written
      this.#position += written
    }
  }

  /**
   * The contents are on the disk before the file gets its name, and the name before this returns.
   * @param path the name of a file that was made by {@link createFor}
   */
  commit(path = this.path): void {
    this.#keepPermissions(0)
    syncDescriptor(this.partialPath, this.#openFd)
    try {
      if (!this.#isAt(this.partialPath)) {
        throw new StorageIoError(
          `${path} was not written, because another command has replaced or removed ${this.partialPath}`,
          { file: path },
        )
      }
      this.#closeUnlessLocked()
      renameSync(this.partialPath, path)
    } finally {
      this.close()
    }
    diskFileSystem.syncDirectory(dirname(path))
  }

  /** Keeps `NAME.partial`. */
  close(): void {
    const fd = this.#fd
    this.#fd = undefined
    if (fd !== undefined) closeSync(fd)
  }

  /** Removes `NAME.partial`. */
  discard(): void {
    try {
      if (!this.#isAt(this.partialPath)) return
      this.#closeUnlessLocked()
      rmSync(this.partialPath, { force: true })
    } finally {
      this.close()
    }
  }

  get #openFd(): number {
    assert(this.#fd !== undefined, `${this.partialPath} is closed`)
    return this.#fd
  }

  #moveIfPossible(partialPath: string): void {
    try {
      renameSync(this.partialPath, partialPath)
      this.partialPath = partialPath
    } catch (error) {
      if (!isSystemError(error)) throw error
    }
  }

  #continue(unfinished: string): void {
    const { path, partialPath } = this
    this.#isNew = findFile(unfinished)?.isFile() !== true || isCutCopy(unfinished, path)
    if (this.#isNew || unfinished !== partialPath) {
      this.#renew()
      const from = this.#isNew ? path : unfinished
      try {
        if (findEntry(from) !== undefined) this.#becomeCopyOf(from)
      } catch (error) {
        this.discard()
        throw error
      }
    } else if (!this.#isLocked || fstatSync(this.#openFd).nlink > 1) this.#becomeCopyOf(partialPath)
    this.#keepPermissions(OWNER_ONLY)
    this.#position = fstatSync(this.#openFd).size
  }

  /** Makes a new file instead of emptying the old one, which may have another name or another writer. */
  #renew(): void {
    if (findEntry(this.partialPath)?.isSymbolicLink() === true) unlinkSync(this.partialPath)
    this.discard()
    this.#hold(this.partialPath, O_CREAT | O_EXCL)
    this.#keepPermissions(OWNER_ONLY)
  }

  #becomeCopyOf(from: string): void {
    const copy = `${this.path}.~${randomBytes(3).toString('hex')}`
    try {
      copyFileSync(from, copy, COPYFILE_EXCL | COPYFILE_FICLONE)
      // The copy of a read-only file is read-only too.
      const { mode } = statSync(copy)
      if ((mode & OWNER_ONLY) !== OWNER_ONLY) chmodSync(copy, mode | OWNER_ONLY)
      this.#closeUnlessLocked()
      const earlier = this.#fd
      try {
        this.#hold(copy, O_NOFOLLOW)
        syncDescriptor(copy, this.#openFd)
        renameSync(copy, this.partialPath)
      } finally {
        if (earlier !== undefined && earlier !== this.#fd) closeSync(earlier)
      }
    } finally {
      rmSync(copy, { force: true })
    }
  }

  /** Opens and locks a file. */
  #hold(name: string, flags: number): void {
    try {
      const mode = this.#replaced === undefined ? this.#readers?.fileMode : OWNER_ONLY
      this.#fd = openSync(name, O_RDWR | flags, mode ?? OWNER_ONLY)
    } catch (error) {
      throw errorCodeOf(error) === 'EEXIST' ? busyError(this.path) : error
    }
    const lock = tryPosixLock(this.#fd)
    this.#isLocked = lock === 'acquired'
    // The last owner of the lock may have renamed the file since it was opened.
    if (lock === 'held' || !this.#isAt(name)) throw busyError(this.path)
  }

  #isAt(name: string): boolean {
    return (
      this.#fd !== undefined && isSameFile(fstatSync(this.#fd, { bigint: true }), findEntry(name))
    )
  }

  /** A lock must last until the name has changed. Windows has none, and replaces no open file. */
  #closeUnlessLocked(): void {
    if (!this.#isLocked) this.close()
  }

  /** @param added bits without which the owner could not continue the file */
  #keepPermissions(added: number): void {
    if (this.#replaced !== undefined) {
      const { uid, gid, mode } = this.#replaced
      setPermissions(this.#openFd, {
        uid: Number(uid),
        gid: Number(gid),
        mode: (Number(mode) & (this.#readers?.fileMode ?? 0o777)) | added,
      })
    }
    this.#readers?.limit(this.#openFd)
  }

  #orClose(work: () => void): this {
    try {
      work()
      return this
    } catch (error) {
      this.close()
      throw error
    }
  }
}

function busyError(file: string): StorageIoError {
  return new StorageIoError(`another command is writing ${file}`, {
    file,
    hint: 'wait until it is done, or name another file',
  })
}

/** Removes the copies that killed commands have left. */
function removeCopies(path: string): void {
  const start = basename(path)
  for (const name of ifReachable(() => readdirSync(dirname(path))) ?? []) {
    const suffix = name.slice(start.length)
    if (name.startsWith(start) && COPY_SUFFIX.test(suffix)) rmSync(path + suffix, { force: true })
  }
}

function readAt(fd: number, position: number, length: number): Buffer {
  const bytes = Buffer.allocUnsafe(length)
  let size = 0
  while (size < length) {
    const read = readSync(fd, bytes, size, length - size, position + size)
    if (read === 0) break
    size += read
  }
  return bytes.subarray(0, size)
}

/** Whether a run was killed while it copied the complete file. To continue that copy would lose the records that have expired since. */
function isCutCopy(partial: string, path: string): boolean {
  return statSync(partial).size < (findFile(path)?.size ?? 0) && haveSameStart(partial, path)
}

/** Whether both are regular files, and one begins with all of the other. */
export function haveSameStart(a: string, b: string): boolean {
  if (![a, b].every((path) => findFile(path)?.isFile())) return false
  const size = Math.min(statSync(a).size, statSync(b).size)
  const [first, second] = [openSync(a, 'r'), openSync(b, 'r')]
  try {
    for (let position = 0; position < size; position += PIECE_BYTES) {
      const length = Math.min(PIECE_BYTES, size - position)
      if (!readAt(first, position, length).equals(readAt(second, position, length))) return false
    }
    return true
  } finally {
    closeSync(first)
    closeSync(second)
  }
}
