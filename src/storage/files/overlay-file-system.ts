/**
 * An in-memory copy-on-write layer over a file system. Dry runs and trials, which rehearse the
 * opening of a log (storage/opening/trial.ts), run the real engine on it, and then ask which files
 * would change.
 */
import { basename, dirname, join, resolve } from 'node:path'
import { closeAfter } from '../../base/close-after.ts'
import { StorageIoError } from '../../base/errors.ts'
import { zeroedBuffer } from '../../base/platform/allocation.ts'
import type { FileExtent } from '../../base/platform/file-holes.ts'
import { throwIfMachineFailure } from '../../base/machine-failure.ts'
import { writeEach } from './forwarding.ts'
import { systemError } from './io-errors.ts'
import type { FileStat, FileSystem, OpenFile, OpenMode } from './file-system.ts'
import { readWhole } from './file-operations.ts'

/** The change that the work on an overlay would make to one file on the disk. */
export interface FileChange {
  /** The absolute path of the file. */
  readonly path: string
  /** The size on the disk, or undefined if the file would be new. */
  readonly sizeBefore: number | undefined
  /** The size that the file would have, or undefined if it would be removed. */
  readonly sizeAfter: number | undefined
  /** The number of bytes at the start of the file that would stay as they are. */
  readonly keptBytes: number
  /**
   * Whether the file on the disk would itself be written to or truncated, and not only replaced or
   * removed. A hard link would then not preserve its old bytes.
   */
  readonly inPlace: boolean
}

/** A source for the bytes of a new file that is too large to be written into memory. */
export interface FileContents {
  readonly size: number
  open(): Pick<OpenFile, 'read' | 'close'>
}

const PAGE_BYTES = 4096
const COMPARE_BYTES = 64 * 1024

/** A file or directory of the overlay. Like an inode, it may have several names. */
interface OverlayNode {
  readonly isDirectory: boolean
  /**
   * The path in the wrapped file system that supplies the unchanged bytes. It is undefined for a
   * new file.
   */
  readonly source: string | undefined
  /** The source of the bytes of a file that was added with `place`. */
  readonly contents?: FileContents
  /**
   * The number of bytes at the start that may still come from `source` or `contents`. A truncation
   * lowers it.
   */
  sourceBytes: number
  size: number
  mtimeMs: number
  /** The pages that were written, by page number. */
  readonly pages: Map<number, Buffer>
  isModified: boolean
  isSynced?: true
  /**
   * The object that {@link OverlayFileSystem.versionOf} returns for the node's present bytes. It is
   * created on demand, and dropped at each write or truncation.
   */
  version?: object | undefined
}

/**
 * A file system that only reads the wrapped one, and keeps every change in memory, page by page.
 * The engine can thus run on a partition to show what it would do.
 *
 * Paths are compared as they are spelled, without resolving links. The wrapped files must not
 * change while the overlay is in use. The `fd` of an open file is -1.
 */
export class OverlayFileSystem implements FileSystem {
  readonly below: FileSystem
  /**
   * The node of each path that the overlay has used, by absolute path. The value is undefined for a
   * path that was removed.
   */
  readonly #names = new Map<string, OverlayNode | undefined>()
  /** The names in `#names`, grouped by their directory. */
  readonly #namesByDir = new Map<string, Set<string>>()
  /** The cached listings of directories. They are sorted only when `list` is called. */
  readonly #listings = new Map<
    string,
    { readonly names: Set<string>; sorted?: string[] | undefined }
  >()
  /** The nodes of the wrapped file system's files, by the path that they have there. */
  readonly #originals = new Map<string, OverlayNode>()

  constructor(below: FileSystem) {
    this.below = below
  }

  #put(path: string, node: OverlayNode | undefined): void {
    this.#names.set(path, node)
    const parent = dirname(path)
    const names = this.#namesByDir.get(parent) ?? new Set()
    this.#namesByDir.set(parent, names.add(basename(path)))
    const listing = this.#listings.get(parent)
    if (listing !== undefined && listing.names.has(basename(path)) !== (node !== undefined)) {
      if (node === undefined) listing.names.delete(basename(path))
      else listing.names.add(basename(path))
      listing.sorted = undefined
    }
    // If the path was a directory, its cached listing is stale.
    this.#listings.delete(path)
  }

  /**
   * Puts a new file at a path, as a rename does. {@link changes} reports that it keeps no byte of
   * the file that was there.
   */
  place(path: string, contents: FileContents): void {
    const { size } = contents
    this.#put(resolve(path), {
      ...newNode({ isDirectory: false, sourceBytes: size, size }),
      contents,
    })
  }

  /**
   * Returns how the files differ from those on the disk, sorted by path. Rewriting the same bytes
   * is not a change.
   */
  changes(): readonly FileChange[] {
    const changes: FileChange[] = []
    for (const path of [...this.#names.keys()].sort()) {
      const change = this.#changeOf(path)
      if (change !== undefined) changes.push(change)
    }
    return changes
  }

  /** Returns the existing files that were written to or replaced, even if with the same bytes. */
  rewritten(): readonly string[] {
    return [...this.#names]
      .filter(([path, node]) => node !== undefined && (node.isModified || node.source !== path))
      .map(([path]) => path)
      .filter((path) => this.below.stat(path)?.isFile === true)
  }

  /** @internal Returns the files that were synced, under their present names. */
  synced(): readonly string[] {
    return [...this.#names].flatMap(([path, node]) => (node?.isSynced === true ? path : []))
  }

  /**
   * Returns an object that stays the same as long as the bytes of a file do, which callers use as
   * the key of a cache. An unchanged file has the version that the wrapped file system gives it, if
   * any. Returns undefined if the overlay has no node for the path, as for a missing file.
   * @internal
   */
  versionOf(path: string): object | undefined {
    const node = this.#node(resolve(path))
    if (node === undefined) return undefined
    const isBelow = node.source !== undefined && !node.isModified
    return (isBelow ? this.below.versionOf?.(node.source) : undefined) ?? (node.version ??= {})
  }

  /**
   * Compares one path of the overlay with the disk. Returns undefined if they agree, and for a
   * directory.
   */
  #changeOf(path: string): FileChange | undefined {
    const before = this.below.stat(path)
    const node = this.#names.get(path)
    if (node?.isDirectory === true || before?.isDirectory === true) return undefined
    if (before === undefined && node === undefined) return undefined
    const sizeBefore = before?.size
    const sizeAfter = node?.size
    const inPlace = this.#originals.get(path)?.isModified === true
    const isPlaced = node?.contents !== undefined
    // No byte counts as kept if the file is new, was removed, was added with `place`, or cannot be
    // compared.
    if (sizeBefore === undefined || node === undefined || isPlaced || !this.#canRead(path, node)) {
      return { path, sizeBefore, sizeAfter, keptBytes: 0, inPlace }
    }
    if (node.source === path && !node.isModified) return undefined
    const keptBytes = this.#samePrefix(path, node, Math.min(sizeBefore, node.size))
    if (keptBytes === sizeBefore && sizeBefore === node.size) return undefined
    return { path, sizeBefore, sizeAfter, keptBytes, inPlace }
  }

  /**
   * Whether the wrapped file at `path` can be opened for a comparison. A file that was replaced
   * without being read may be a link, a FIFO, or another user's.
   */
  #canRead(path: string, { source }: OverlayNode): boolean {
    try {
      if (source !== path) this.below.open(path, 'read').close()
      return true
    } catch (error) {
      throwIfMachineFailure(error)
      if (error instanceof StorageIoError) return false
      throw error
    }
  }

  /**
   * Returns how many bytes at the start, up to `length`, are the same in the wrapped file and in
   * the overlay.
   */
  #samePrefix(path: string, node: OverlayNode, length: number): number {
    const file = this.below.open(path, 'read')
    const overlay = new OverlayFile(this.below, path, node, false)
    try {
      const a = Buffer.allocUnsafe(Math.min(COMPARE_BYTES, length))
      const b = Buffer.allocUnsafe(a.length)
      for (let at = 0; at < length; at += COMPARE_BYTES) {
        const n = Math.min(COMPARE_BYTES, length - at)
        // A range that still comes from this very file is equal, and need not be read.
        if (node.source === path && at + n <= node.sourceBytes && !hasPage(node, at, n)) continue
        file.read(a, 0, n, at)
        overlay.read(b, 0, n, at)
        if (a.compare(b, 0, n, 0, n) === 0) continue
        for (let i = 0; i < n; i++) if (a[i] !== b[i]) return at + i
      }
      return length
    } finally {
      overlay.close()
      file.close()
    }
  }

  open(path: string, mode: OpenMode): OpenFile {
    const absolute = resolve(path)
    let node = this.#node(absolute)
    if (node === undefined) {
      const there = this.stat(absolute)
      // The path is not a regular file, so the underlying file system throws its own error for it.
      if (there?.isFile === false) this.below.open(absolute, 'read').close()
      if (mode === 'read' || mode === 'read-write') throw systemError('open', path, 'ENOENT')
      if (!this.#isDirectory(dirname(absolute))) throw systemError('open', path, 'ENOENT')
      node = newNode({ isDirectory: false })
      this.#put(absolute, node)
    } else if (node.isDirectory) {
      throw systemError('open', path, 'EISDIR')
    } else if (mode === 'create-new') {
      throw systemError('open', path, 'EEXIST')
    }
    return new OverlayFile(this.below, path, node, mode !== 'read')
  }

  /**
   * Returns the node of a path. The node of a regular file of the wrapped file system is created at
   * its first use.
   */
  #node(path: string): OverlayNode | undefined {
    if (this.#names.has(path)) return this.#names.get(path)
    const stat = this.below.stat(path)
    if (stat?.isFile !== true) return undefined
    const node = newNode({
      isDirectory: false,
      source: path,
      sourceBytes: stat.size,
      size: stat.size,
      mtimeMs: stat.mtimeMs,
    })
    this.#put(path, node)
    this.#originals.set(path, node)
    return node
  }

  exists(path: string): boolean {
    return this.stat(path) !== undefined
  }

  /**
   * Whether a path is a directory, or a link to one. The wrapped file system follows a link if the
   * path ends in a slash.
   */
  #isDirectory(path: string): boolean {
    const stat = this.stat(path)
    return (
      (stat?.isSymbolicLink === true ? this.below.stat(`${path}/`) : stat)?.isDirectory === true
    )
  }

  stat(path: string): FileStat | undefined {
    const absolute = resolve(path)
    if (!this.#names.has(absolute)) return this.below.stat(absolute)
    const node = this.#names.get(absolute)
    if (node === undefined) return undefined
    const { size, mtimeMs, isDirectory } = node
    return { size, mtimeMs, isDirectory, isFile: !isDirectory, isSymbolicLink: false }
  }

  readFile(path: string, maxBytes: number): Buffer {
    return readWhole(this.open(path, 'read'), path, maxBytes)
  }

  list(dir: string): string[] {
    const absolute = resolve(dir)
    // Only a directory that was created or renamed in the overlay has a node. It shows nothing of
    // the wrapped file system.
    const isNew = this.#names.get(absolute)?.isDirectory === true
    if (!isNew && this.#names.has(absolute)) throw systemError('list', dir, 'ENOENT')
    const listed = this.#listings.get(absolute)
    if (listed !== undefined) return (listed.sorted ??= [...listed.names].sort()).slice()
    const names = new Set(isNew ? [] : this.below.list(absolute))
    for (const name of this.#namesByDir.get(absolute) ?? []) {
      if (this.#names.get(join(absolute, name)) === undefined) names.delete(name)
      else names.add(name)
    }
    this.#listings.set(absolute, { names })
    return this.list(dir)
  }

  makeDirectory(dir: string): void {
    const absolute = resolve(dir)
    if (this.#isDirectory(absolute)) return
    const there = this.stat(absolute)
    if (there !== undefined) throw systemError('create directory', dir, 'EEXIST')
    this.makeDirectory(dirname(absolute))
    this.#put(absolute, newNode({ isDirectory: true }))
  }

  rename(from: string, to: string): void {
    if (this.stat(from)?.isDirectory === true) return this.#renameDir(from, to)
    const node = this.#node(resolve(from))
    if (node === undefined) throw systemError(`rename to ${to}`, from, 'ENOENT')
    this.#put(resolve(from), undefined)
    this.#put(resolve(to), node)
  }

  #renameDir(from: string, to: string): void {
    if (this.exists(to)) throw systemError(`rename to ${to}`, from, 'EEXIST')
    if (!this.#isDirectory(dirname(resolve(to))))
      throw systemError(`rename to ${to}`, from, 'ENOENT')
    this.#put(resolve(to), newNode({ isDirectory: true }))
    for (const name of this.list(from)) {
      const { isFile = false, isDirectory = false } = this.stat(join(from, name)) ?? {}
      // Links and FIFOs are not carried over, because nothing reads them through the overlay.
      if (isFile || isDirectory) this.rename(join(from, name), join(to, name))
    }
    this.#put(resolve(from), undefined)
  }

  remove(path: string): void {
    const absolute = resolve(path)
    if (this.stat(absolute)?.isDirectory === true) throw systemError('remove', path, 'EISDIR')
    if (this.exists(absolute)) this.#put(absolute, undefined)
  }

  removeDirectory(dir: string): void {
    if (!this.exists(dir)) return
    if (this.list(dir).length > 0) throw systemError('remove directory', dir, 'ENOTEMPTY')
    this.#put(resolve(dir), undefined)
  }

  link(from: string, to: string): void {
    const node = this.#node(resolve(from))
    if (node === undefined) throw systemError(`link to ${to}`, from, 'ENOENT')
    if (this.exists(to)) throw systemError(`link to ${to}`, from, 'EEXIST')
    this.#put(resolve(to), node)
  }

  copy(from: string, to: string): void {
    const node = this.#node(resolve(from))
    if (node === undefined) throw systemError(`copy to ${to}`, from, 'ENOENT')
    if (this.exists(to)) throw systemError(`copy to ${to}`, from, 'EEXIST')
    const pages = new Map(Array.from(node.pages, ([page, bytes]) => [page, Buffer.from(bytes)]))
    this.#put(resolve(to), { ...node, pages })
  }

  setModified(path: string, mtimeMs: number): void {
    const node = this.#node(resolve(path))
    if (node === undefined) throw systemError('set the time of', path, 'ENOENT')
    node.mtimeMs = mtimeMs
  }

  syncDirectory(dir: string): void {
    if (!this.exists(dir)) throw systemError('sync directory', dir, 'ENOENT')
  }
}

function newNode(
  node: Partial<Pick<OverlayNode, 'source' | 'sourceBytes' | 'size' | 'mtimeMs'>> & {
    readonly isDirectory: boolean
  },
): OverlayNode {
  return {
    isDirectory: node.isDirectory,
    source: node.source,
    sourceBytes: node.sourceBytes ?? 0,
    size: node.size ?? 0,
    mtimeMs: node.mtimeMs ?? Date.now(),
    pages: new Map(),
    isModified: false,
  }
}

/** Whether any of the `length` bytes from `position` on lies in a page that was written. */
function hasPage(node: OverlayNode, position: number, length: number): boolean {
  if (node.pages.size === 0) return false
  const last = Math.floor((position + length - 1) / PAGE_BYTES)
  for (let page = Math.floor(position / PAGE_BYTES); page <= last; page++) {
    if (node.pages.has(page)) return true
  }
  return false
}

class OverlayFile implements OpenFile {
  readonly path: string
  readonly fd = -1
  readonly #below: FileSystem
  readonly #node: OverlayNode
  readonly #writable: boolean
  #source: ReturnType<FileContents['open']> | undefined
  #isOpen = true

  constructor(below: FileSystem, path: string, node: OverlayNode, writable: boolean) {
    this.#below = below
    this.path = path
    this.#node = node
    this.#writable = writable
  }

  #opened(action: string): OverlayNode {
    if (!this.#isOpen) {
      throw new StorageIoError(`cannot ${action} ${this.path}: the file is closed`, {
        file: this.path,
      })
    }
    return this.#node
  }

  #changing(action: string): OverlayNode {
    const node = this.#opened(action)
    if (!this.#writable) throw systemError(action, this.path, 'EBADF')
    node.isModified = true
    node.version = undefined
    node.mtimeMs = Date.now()
    return node
  }

  read(target: Uint8Array, targetStart: number, length: number, position: number): number {
    const node = this.#opened('read')
    const total = Math.max(0, Math.min(length, node.size - position))
    for (let done = 0; done < total;) {
      const at = position + done
      const page = node.pages.get(Math.floor(at / PAGE_BYTES))
      const inPage = at % PAGE_BYTES
      if (page !== undefined) {
        const n = Math.min(PAGE_BYTES - inPage, total - done)
        page.copy(target, targetStart + done, inPage, inPage + n)
        done += n
        continue
      }
      const n = node.pages.size === 0 ? total - done : Math.min(PAGE_BYTES - inPage, total - done)
      this.#readSource(target, targetStart + done, n, at)
      done += n
    }
    return total
  }

  dataRanges(range: FileExtent): readonly FileExtent[] {
    const { source, pages } = this.#opened('read')
    if (source === undefined || pages.size > 0) return [range]
    return closeAfter(
      this.#below.open(source, 'read'),
      (file) => file.dataRanges?.(range) ?? [range],
    )
  }

  /** Reads unchanged bytes from the node's source. Bytes beyond `sourceBytes` are zeros. */
  #readSource(target: Uint8Array, targetStart: number, length: number, position: number): void {
    const { source, contents, sourceBytes } = this.#node
    const wanted = Math.max(0, Math.min(length, sourceBytes - position))
    let read = 0
    if (wanted > 0) {
      this.#source ??= source === undefined ? contents?.open() : this.#below.open(source, 'read')
      read = this.#source?.read(target, targetStart, wanted, position) ?? 0
    }
    target.fill(0, targetStart + read, targetStart + length)
  }

  write(bytes: Uint8Array, position: number): void {
    const node = this.#changing('write to')
    // As with pwrite(2), an empty write does not extend the file.
    if (bytes.length === 0) return
    for (let done = 0; done < bytes.length;) {
      const at = position + done
      const number = Math.floor(at / PAGE_BYTES)
      const inPage = at % PAGE_BYTES
      const n = Math.min(PAGE_BYTES - inPage, bytes.length - done)
      let page = node.pages.get(number)
      if (page === undefined) {
        page = zeroedBuffer(PAGE_BYTES)
        if (n < PAGE_BYTES) this.#readSource(page, 0, PAGE_BYTES, number * PAGE_BYTES)
        node.pages.set(number, page)
      }
      page.set(bytes.subarray(done, done + n), inPage)
      done += n
    }
    node.size = Math.max(node.size, position + bytes.length)
  }

  writev(buffers: readonly Uint8Array[], position: number): void {
    writeEach(this, buffers, position)
  }

  truncate(length: number): void {
    const node = this.#changing('resize')
    if (length < node.size) {
      node.sourceBytes = Math.min(node.sourceBytes, length)
      for (const [number, page] of node.pages) {
        const start = number * PAGE_BYTES
        if (start >= length) node.pages.delete(number)
        else if (start + PAGE_BYTES > length) page.fill(0, length - start)
      }
    }
    node.size = length
  }

  sync(): void {
    this.#opened('sync').isSynced = true
  }

  size(): number {
    return this.#opened('examine').size
  }

  close(): void {
    if (!this.#isOpen) return
    this.#isOpen = false
    this.#source?.close()
  }
}
