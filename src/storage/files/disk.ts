/**
 * Implements `FileSystem` (storage/files/file-system.ts) on the real disk, with `node:fs`. Every
 * error of the system becomes a StorageIoError.
 */
import * as fs from 'node:fs'
import { dirname } from 'node:path'
import { promisify } from 'node:util'
import { StorageIoError } from '../../base/errors.ts'
import { unpooledBuffer } from '../../base/platform/allocation.ts'
import { type FileExtent, dataRangesOf } from '../../base/platform/file-holes.ts'
import { syncsDirectories } from '../../base/platform/system.ts'
import { diskTypeOf, isLocal } from './disk-type.ts'
import type { EntryKind, FileSystem, DirEntries, OpenFile, OpenMode } from './file-system.ts'
import { readWhole } from './file-operations.ts'
import { FileSyncs, syncDirectoryFd, syncDirectoryFdInBackground } from './file-syncs.ts'
import { inheritPermissions } from './permissions.ts'
import { writeBuffers } from './gathered-writes.ts'
import { withStorageIoError, osErrorCode, storageIoError } from './io-errors.ts'
import { openDisk } from './whole-disk.ts'
import { isZeroBytes } from './zeros.ts'

const close = promisify(fs.close)
const readv = promisify(fs.readv)

/** The most bytes in one write call. Linux itself stops at 2 GiB - 4 KiB. */
const MAX_WRITE_BYTES = 1 << 30

/** The size of the pieces in which `writeAgain` reads and rewrites a file. */
const REWRITTEN_BYTES = 256 * 1024

/** The buffer into which `prefetch` reads. Its bytes are never used. */
const DISCARDED = unpooledBuffer(65_536)

class DiskFile implements OpenFile {
  readonly path: string
  readonly inode: number
  readonly openedSize: number
  #fd: number
  #pinCount = 0
  #isClosed = false
  /**
   * Whether the file's link count would show that its path was removed. It is undefined until
   * `isUntouched` is first called.
   */
  #showsRemoval: boolean | undefined
  readonly #syncs = new FileSyncs(this)

  constructor(path: string, fd: number, { ino, size }: fs.Stats) {
    this.path = path
    this.#fd = fd
    this.inode = ino
    this.openedSize = size
  }

  get fd(): number {
    return this.#fd
  }

  /**
   * Returns the descriptor, or throws if the file is closed. After `close` the number may already
   * belong to another file.
   */
  #descriptorFor(action: string): number {
    if (this.#fd < 0) {
      throw new StorageIoError(`cannot ${action} ${this.path}: the file is closed`, {
        file: this.path,
      })
    }
    return this.#fd
  }

  read(target: Uint8Array, targetStart: number, length: number, position: number): number {
    const fd = this.#descriptorFor('read')
    let done = 0
    try {
      while (done < length) {
        const n = fs.readSync(fd, target, targetStart + done, length - done, position + done)
        if (n === 0) break
        done += n
      }
    } catch (error) {
      throw storageIoError('read', this.path, error)
    }
    return done
  }

  dataRanges(range: FileExtent): readonly FileExtent[] {
    return dataRangesOf(this.#descriptorFor('read'), range)
  }

  write(bytes: Uint8Array, position: number): void {
    this.markWritten(position)
    this.#write(bytes, position)
  }

  #write(bytes: Uint8Array, position: number): void {
    const fd = this.#descriptorFor('write to')
    let done = 0
    try {
      while (done < bytes.length) {
        const length = Math.min(bytes.length - done, MAX_WRITE_BYTES)
        done += fs.writeSync(fd, bytes, done, length, position + done)
      }
    } catch (error) {
      throw storageIoError('write to', this.path, error)
    }
  }

  writev(buffers: readonly Uint8Array[], position: number): void {
    writeBuffers(
      buffers,
      position,
      (bytes, at) => this.write(bytes, at),
      (call, at) => this.#writeCall(call, at),
    )
  }

  #writeCall(buffers: readonly Uint8Array[], position: number): number {
    const fd = this.#descriptorFor('write to')
    this.markWritten(position)
    try {
      return fs.writevSync(fd, buffers, position)
    } catch (error) {
      throw storageIoError('write to', this.path, error)
    }
  }

  markWritten(position: number): void {
    this.#syncs.throwIfFailed()
    this.#syncs.changed(position)
  }

  writeAgain(from: number): void {
    const end = this.size()
    const buffer = Buffer.allocUnsafe(Math.min(Math.max(end - from, 0), REWRITTEN_BYTES))
    this.#syncs.changed(from)
    for (let at = from; at < end; at += buffer.length) {
      const piece = buffer.subarray(0, this.read(buffer, 0, buffer.length, at))
      // Preallocated space stays a hole.
      const isHole = isZeroBytes(piece) && this.dataRanges([at, at + piece.length]).length === 0
      if (!isHole) this.#write(piece, at)
    }
  }

  truncate(length: number): void {
    const fd = this.#descriptorFor('resize')
    this.#syncs.changed(length)
    withStorageIoError('resize', this.path, () => fs.ftruncateSync(fd, length))
  }

  sync(): void {
    this.#descriptorFor('sync')
    this.#syncs.sync()
  }

  prefetch(position: number, length: number): Promise<void> {
    const release = this.pin()
    const targets = new Array<Buffer>(Math.ceil(length / DISCARDED.length)).fill(DISCARDED)
    return readv(this.#fd, targets, position).then(release, release)
  }

  async syncAhead(): Promise<void> {
    this.#descriptorFor('sync')
    await this.#syncs.syncAhead()
  }

  size(): number {
    const fd = this.#descriptorFor('examine')
    return withStorageIoError('examine', this.path, () => fs.fstatSync(fd).size)
  }

  isUntouched(bytes: number): boolean {
    try {
      // The link count proves nothing on NFS and FUSE, which rename an open file instead of
      // removing it.
      if (!(this.#showsRemoval ??= isLocal(diskTypeOf(this.path)))) return false
      const { nlink, size } = fs.fstatSync(this.#fd)
      // Once the file has had a second link, a remaining link may be another path than this one.
      this.#showsRemoval = nlink === 1
      return this.#showsRemoval && size >= bytes
    } catch {
      return false
    }
  }

  pin(): () => void {
    this.#descriptorFor('hold')
    this.#pinCount++
    let isPinned = true
    return () => {
      if (!isPinned) return
      isPinned = false
      this.#pinCount--
      // The file may have been removed meanwhile, and then its last close frees its blocks, which
      // is slow.
      if (this.#isClosed && this.#pinCount === 0) void this.closeInBackground()
    }
  }

  close(): void {
    this.#isClosed = true
    if (this.#fd < 0 || this.#pinCount > 0) return
    const fd = this.#fd
    // The descriptor is forgotten first, because it is released even if `close` fails.
    this.#fd = -1
    withStorageIoError('close', this.path, () => fs.closeSync(fd))
  }

  async closeInBackground(): Promise<void> {
    this.#isClosed = true
    const fd = this.#fd
    this.#fd = -1
    if (fd >= 0) await close(fd).catch(() => undefined)
  }
}

const { O_RDONLY, O_RDWR, O_CREAT, O_EXCL, O_NONBLOCK, O_NOFOLLOW, O_NOCTTY } = fs.constants

/**
 * The flags that keep `open` from waiting for a FIFO's other end, following a link, or acquiring a
 * terminal. Windows has none of them.
 */
const SAFE_OPEN_FLAGS = (O_NONBLOCK ?? 0) | (O_NOFOLLOW ?? 0) | (O_NOCTTY ?? 0)

const FLAGS: Readonly<Record<OpenMode, number>> = {
  read: O_RDONLY | SAFE_OPEN_FLAGS,
  'read-write': O_RDWR | SAFE_OPEN_FLAGS,
  create: O_RDWR | O_CREAT | SAFE_OPEN_FLAGS,
  'create-new': O_RDWR | O_CREAT | O_EXCL | SAFE_OPEN_FLAGS,
}

function kindOf(stats: fs.Stats): string {
  if (stats.isDirectory()) return 'a directory'
  if (stats.isSymbolicLink()) return 'a symbolic link'
  if (stats.isFIFO()) return 'a FIFO'
  if (stats.isSocket()) return 'a socket'
  return 'a device'
}

function kindOfEntry(entry: fs.Dirent): EntryKind {
  if (entry.isFile()) return 'file'
  return entry.isDirectory() ? 'directory' : 'other'
}

function names(dir: string, enough: number | undefined): string[] {
  if (enough === undefined) return fs.readdirSync(dir)
  const found: string[] = []
  const handle = fs.opendirSync(dir)
  try {
    for (let entry; found.length < enough && (entry = handle.readSync()) !== null;)
      found.push(entry.name)
  } finally {
    handle.closeSync()
  }
  return found
}

function entries(dir: string): DirEntries | undefined {
  try {
    const found = fs.readdirSync(dir, { withFileTypes: true })
    found.sort((a, b) => (a.name < b.name ? -1 : 1))
    return new Map(found.map((entry) => [entry.name, kindOfEntry(entry)]))
  } catch (error) {
    // If the file system does not list the type of each entry, Node examines each, and one may be
    // gone by then.
    if (osErrorCode(error) === 'ENOENT') return undefined
    throw error
  }
}

function requireRegularFile(action: string, path: string, stats: fs.Stats): void {
  if (stats.isFile()) return
  throw new StorageIoError(`cannot ${action} ${path}: it is ${kindOf(stats)}, not a regular file`, {
    file: path,
    hint: 'Name a regular file.',
  })
}

function open(path: string, mode: OpenMode, File = DiskFile): DiskFile {
  return withStorageIoError('open', path, () => {
    const isNew = mode === 'create-new' || (mode === 'create' && !fs.existsSync(path))
    const fd = fs.openSync(path, FLAGS[mode])
    try {
      const stats = fs.fstatSync(fd)
      requireRegularFile('open', path, stats)
      if (isNew) inheritPermissions(path, 'file')
      return new File(path, fd, stats)
    } catch (error) {
      fs.closeSync(fd)
      throw error
    }
  })
}

/** Creates a directory and its parents. */
function makeDirectory(dir: string): void {
  try {
    fs.mkdirSync(dir)
  } catch (error) {
    const code = osErrorCode(error)
    if (code === 'EEXIST' && fs.statSync(dir).isDirectory()) return
    if (code !== 'ENOENT' || dirname(dir) === dir) throw error
    makeDirectory(dirname(dir))
    // `recursive` accepts a directory that another process has created meanwhile.
    fs.mkdirSync(dir, { recursive: true })
  }
  inheritPermissions(dir, 'directory')
}

function lstat(path: string): fs.Stats | undefined {
  return withStorageIoError('examine', path, () => {
    try {
      return fs.lstatSync(path, { throwIfNoEntry: false })
    } catch (error) {
      if (osErrorCode(error) === 'ENOTDIR') return undefined
      throw error
    }
  })
}

/** Runs a removal, and ignores that the path does not exist. */
function unlessMissing(operation: () => void): void {
  try {
    operation()
  } catch (error) {
    if (osErrorCode(error) !== 'ENOENT') throw error
  }
}

/** The real disk. */
export const diskFileSystem: FileSystem = {
  below: undefined,
  open,

  exists: (path) => lstat(path) !== undefined,

  stat(path) {
    const stats = lstat(path)
    if (stats === undefined) return undefined
    return {
      size: stats.size,
      mtimeMs: stats.mtimeMs,
      isDirectory: stats.isDirectory(),
      allocatedBytes: stats.blocks * 512,
      isFile: stats.isFile(),
      isSymbolicLink: stats.isSymbolicLink(),
      inode: stats.ino,
      linkCount: stats.nlink,
    }
  },

  readFile(path, maxBytes) {
    return readWhole(open(path, 'read'), path, maxBytes)
  },

  list: (dir, enough) => withStorageIoError('list', dir, () => names(dir, enough).sort()),

  entries: (dir) => withStorageIoError('list', dir, () => entries(dir)),

  makeDirectory(dir) {
    withStorageIoError('create directory', dir, () => {
      makeDirectory(dir)
    })
  },

  rename(from, to) {
    withStorageIoError(`rename to ${to}`, from, () => fs.renameSync(from, to))
  },

  remove(path) {
    withStorageIoError('remove', path, () => unlessMissing(() => fs.unlinkSync(path)))
  },

  removeDirectory(dir) {
    withStorageIoError('remove directory', dir, () => unlessMissing(() => fs.rmdirSync(dir)))
  },

  link(from, to) {
    withStorageIoError(`link to ${to}`, from, () => fs.linkSync(from, to))
  },

  copy(from, to) {
    withStorageIoError(`copy to ${to}`, from, () => {
      // Copying a FIFO would wait for a writer.
      requireRegularFile('copy', from, fs.lstatSync(from))
      fs.copyFileSync(from, to, fs.constants.COPYFILE_EXCL | fs.constants.COPYFILE_FICLONE)
      inheritPermissions(to, 'file')
    })
  },

  setModified(path, mtimeMs) {
    withStorageIoError('set the time of', path, () =>
      fs.utimesSync(path, mtimeMs / 1000, mtimeMs / 1000),
    )
  },

  syncDirectory(dir) {
    if (!syncsDirectories()) return
    const fd = withStorageIoError('sync directory', dir, () => fs.openSync(dir, O_RDONLY))
    try {
      syncDirectoryFd(dir, fd)
    } finally {
      fs.closeSync(fd)
    }
  },

  async syncDirectoryInBackground(dir) {
    if (!syncsDirectories()) return
    // The directory is opened synchronously, because it may be renamed before a thread has time for
    // it.
    const fd = withStorageIoError('sync directory', dir, () => fs.openSync(dir, O_RDONLY))
    try {
      await syncDirectoryFdInBackground(dir, fd)
    } finally {
      fs.closeSync(fd)
    }
  },

  openDisk,
}

/** Syncs a descriptor that was opened for reading and writing, as `OpenFile.sync` does. */
export function syncDescriptor(path: string, fd: number): void {
  new DiskFile(path, fd, fs.fstatSync(fd)).sync()
}

class UnsyncedFile extends DiskFile {
  override sync(): void {}

  override syncAhead(): Promise<void> {
    return Promise.resolve()
  }
}

/** The real disk without fsync, for files that nobody needs after a crash of the machine. */
export const unsyncedFileSystem: FileSystem = {
  ...diskFileSystem,
  open: (path, mode) => open(path, mode, UnsyncedFile),
  syncDirectory: () => undefined,
  syncDirectoryInBackground: () => Promise.resolve(),
  openDisk: undefined,
}
