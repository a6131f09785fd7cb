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
  type SourceReaders,
  setPermissions,
  syncDescriptor,
  tryPosixLock,
} from '../../storage/index.ts'

const { COPYFILE_EXCL, COPYFILE_FICLONE, O_CREAT, O_EXCL, O_NOFOLLOW, O_RDWR } = constants
/**
 * Matches the suffix that a temporary copy adds to the name of an output. It is as long as
 * `.partial`, so that both fit the same limit of a name's length.
 */
const COPY_SUFFIX = /^\.~[0-9a-f]{6}$/
const CHUNK_BYTES = 1024 * 1024
const OWNER_ONLY = 0o600

/** Returns the name that an output has until it is complete. */
export function partialPathOf(path: string): string {
  return `${path}.partial`
}

/**
 * An output file that is named `NAME.partial` until {@link commit} renames it. Open it through
 * `OutputPath`.
 *
 * Two commands never write into the same file. A POSIX lock makes the second one fail. Where there
 * are no such locks, the second command replaces the partial file with its own, and the first fails
 * at its commit.
 */
export class PartialFile {
  readonly path: string
  partialPath: string
  #fd: number | undefined
  #isLocked = false
  #isNew = true
  #position = 0
  /** The status of the file that is replaced, whose owner and mode this file inherits. */
  readonly #replaced: BigIntStats | undefined
  /**
   * The limit that the source logs put on who may read the file. It is undefined if a complete file
   * is replaced, whose mode the user has chosen.
   */
  readonly #readers: SourceReaders | undefined

  /** Opens and locks the partial file if one exists, without changing it. */
  private constructor(path: string, replaced: BigIntStats | undefined, readers?: SourceReaders) {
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
    this.#closeOnError(() => {
      this.#openAndLock(this.partialPath, O_NOFOLLOW)
      removeCopies(path)
    })
  }

  /** Creates an empty partial file. Throws StorageIoError if another command is writing it. */
  static create(
    path: string,
    replaced: BigIntStats | undefined,
    readers: SourceReaders,
  ): PartialFile {
    const file = new PartialFile(path, replaced, readers)
    return file.#closeOnError(() => file.#recreate())
  }

  /**
   * Creates a partial file for a directory, whose final name is given to {@link commit}. Until then
   * it is `DIR.partial`, outside the directory, because Polars and a glob such as `DIR/*` read
   * hidden files too. If it cannot be moved out, as on a separate volume, it is `DIR/.partial`.
   * Throws StorageIoError if another command is writing either.
   *
   * @param names the directory with a separator at its end, and its real path without one
   */
  static createFor(
    names: { readonly dir: string; readonly realDir: string },
    readers: SourceReaders,
  ): PartialFile {
    // The file is created inside, so that it inherits the directory's group and access list, and
    // its lock covers the move.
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
   * Continues the partial file if there is one, and otherwise a copy of the complete file. Throws
   * as {@link create} does.
   *
   * @param link a symbolic link to `path`, whose partial file is taken over
   */
  static resume(path: string, readers: SourceReaders, link?: string): PartialFile {
    const linkPartial = link === undefined ? undefined : new PartialFile(link, undefined)
    try {
      const file = new PartialFile(path, findFile(path), readers)
      return file.#closeOnError(() => {
        file.#continue(linkPartial?.partialPath ?? file.partialPath)
        linkPartial?.discard()
      })
    } finally {
      linkPartial?.close()
    }
  }

  /** Whether this command began the partial file, and did not take over an unfinished one. */
  get isNew(): boolean {
    return this.#isNew
  }

  get isClosed(): boolean {
    return this.#fd === undefined
  }

  /** The size of the file in bytes. */
  get size(): number {
    return this.#position
  }

  /** Reads `length` bytes, or fewer at the end of the file. */
  bytesAt(position: number, length: number): Buffer {
    return readAt(this.#openFd, position, length)
  }

  /** Truncates the file, and continues writing at its new end. */
  truncate(size: number): void {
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
   * Syncs the file, renames it to its final name and closes it. The new name is durable when this
   * returns.
   *
   * @param path the final name, for a file that {@link createFor} has made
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

  /** Closes the file, and keeps `NAME.partial`. */
  close(): void {
    const fd = this.#fd
    this.#fd = undefined
    if (fd !== undefined) closeSync(fd)
  }

  /** Closes the file and removes `NAME.partial`, unless another command has replaced it. */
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

  /**
   * Makes the partial file hold the bytes that a resume continues: those of the partial file
   * `unfinished` if that is usable, and otherwise those of the complete file, if any. A partial
   * file that is not locked or has another hard link is replaced by a copy of itself, so that no
   * other writer or name shares it.
   */
  #continue(unfinished: string): void {
    const { path, partialPath } = this
    this.#isNew = findFile(unfinished)?.isFile() !== true || isIncompleteCopy(unfinished, path)
    if (this.#isNew || unfinished !== partialPath) {
      this.#recreate()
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

  /**
   * Replaces the partial file with a new, empty one. The old one is not emptied, because it may
   * have another hard link or another writer.
   */
  #recreate(): void {
    if (findEntry(this.partialPath)?.isSymbolicLink() === true) unlinkSync(this.partialPath)
    this.discard()
    this.#openAndLock(this.partialPath, O_CREAT | O_EXCL)
    this.#keepPermissions(OWNER_ONLY)
  }

  /** Atomically replaces the partial file with a synced copy of `from`, and opens that. */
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
        this.#openAndLock(copy, O_NOFOLLOW)
        syncDescriptor(copy, this.#openFd)
        renameSync(copy, this.partialPath)
      } finally {
        if (earlier !== undefined && earlier !== this.#fd) closeSync(earlier)
      }
    } finally {
      rmSync(copy, { force: true })
    }
  }

  /** Opens and locks a file. Throws StorageIoError if another command has it. */
  #openAndLock(name: string, flags: number): void {
    try {
      const mode = this.#replaced === undefined ? this.#readers?.fileMode : OWNER_ONLY
      this.#fd = openSync(name, O_RDWR | flags, mode ?? OWNER_ONLY)
    } catch (error) {
      throw errorCodeOf(error) === 'EEXIST' ? busyError(this.path) : error
    }
    const lock = tryPosixLock(this.#fd)
    this.#isLocked = lock === 'acquired'
    // The previous owner of the lock may have renamed the file since it was opened here.
    if (lock === 'held' || !this.#isAt(name)) throw busyError(this.path)
  }

  /** Whether `name` still refers to the open file. */
  #isAt(name: string): boolean {
    return (
      this.#fd !== undefined && isSameFile(fstatSync(this.#fd, { bigint: true }), findEntry(name))
    )
  }

  /**
   * Closes the file before a rename or removal, unless it is locked. A lock must last until the
   * name has changed. Windows has no such lock, and cannot replace an open file.
   */
  #closeUnlessLocked(): void {
    if (!this.#isLocked) this.close()
  }

  /**
   * Gives the file the owner and mode of the one that it replaces, within the limit of `#readers`.
   *
   * @param added further mode bits, without which the owner could not continue the file
   */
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

  #closeOnError(work: () => void): this {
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

/** Removes the temporary copies that killed commands have left. */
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

/**
 * Whether the partial file is an incomplete copy of the complete one, which a killed run has left.
 * Continuing that copy would lose the records that have expired from the log since.
 */
function isIncompleteCopy(partial: string, path: string): boolean {
  return statSync(partial).size < (findFile(path)?.size ?? 0) && haveSameStart(partial, path)
}

/** Whether both paths are regular files, and the shorter one is a prefix of the other. */
export function haveSameStart(a: string, b: string): boolean {
  if (![a, b].every((path) => findFile(path)?.isFile())) return false
  const size = Math.min(statSync(a).size, statSync(b).size)
  const [first, second] = [openSync(a, 'r'), openSync(b, 'r')]
  try {
    for (let position = 0; position < size; position += CHUNK_BYTES) {
      const length = Math.min(CHUNK_BYTES, size - position)
      if (!readAt(first, position, length).equals(readAt(second, position, length))) return false
    }
    return true
  } finally {
    closeSync(first)
    closeSync(second)
  }
}
