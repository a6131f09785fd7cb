/**
 * The base class of all mounts. A mount is a layer of a `FileSystem` that presents other data, such
 * as a bucket or an archive, as read-only directories and files (storage/files/mounts.ts). A
 * subclass only has to say what it has at a path.
 */
import { resolve } from 'node:path'
import { closeAfter } from '../../base/close-after.ts'
import { StorageIoError } from '../../base/errors.ts'
import {
  type FileStat,
  type DirEntries,
  ForwardingFileSystem,
  type OpenFile,
  type OpenMode,
  readWhole,
  systemError,
} from '../../storage/index.ts'
import { bufferOf, type Bytes } from './bytes.ts'

export interface MountedDirectory {
  readonly kind: 'directory'
  names(): Iterable<string>
}

export interface MountedFile {
  readonly kind: 'file'
  /**
   * Returns the size in bytes. It may need a network request, so it is called only when the size is
   * needed.
   */
  size(): number
  readonly mtimeMs: number
  open(): Bytes
}

/**
 * The result of looking up a path in a mount. `absent` means that the path belongs to the mount and
 * does not exist. `below` means that it does not belong to the mount, so the underlying file system
 * answers.
 */
export type Mounted = MountedDirectory | MountedFile | 'absent' | 'below'

const COPIED_BYTES = 1024 * 1024

const DIRECTORY_STAT: FileStat = {
  size: 0,
  mtimeMs: 0,
  isDirectory: true,
  isFile: false,
  isSymbolicLink: false,
}

/**
 * A file system that adds its own directories and files to an underlying one. Every attempt to
 * change them is refused.
 */
export abstract class ReadOnlyMount extends ForwardingFileSystem {
  /** @param path an absolute, normalized path */
  protected abstract find(path: string): Mounted

  #find(path: string): Mounted {
    return this.find(resolve(path))
  }

  override open(path: string, mode: OpenMode): OpenFile {
    const found = this.#find(path)
    if (found === 'below') return this.below.open(path, mode)
    if (mode !== 'read') throw readOnlyError(path)
    if (found === 'absent') throw systemError('open', path, 'ENOENT')
    if (found.kind === 'directory') throw systemError('open', path, 'EISDIR')
    return new ReadOnlyFile(path, found.open())
  }

  override exists(path: string): boolean {
    const found = this.#find(path)
    return found === 'below' ? this.below.exists(path) : found !== 'absent'
  }

  override stat(path: string): FileStat | undefined {
    const found = this.#find(path)
    if (found === 'below') return this.below.stat(path)
    if (found === 'absent') return undefined
    if (found.kind === 'directory') return DIRECTORY_STAT
    return {
      get size() {
        return found.size()
      },
      mtimeMs: found.mtimeMs,
      isDirectory: false,
      isFile: true,
      isSymbolicLink: false,
    }
  }

  override readFile(path: string, maxBytes: number): Buffer {
    if (this.#find(path) === 'below') return this.below.readFile(path, maxBytes)
    return readWhole(this.open(path, 'read'), path, maxBytes)
  }

  override list(dir: string, enough?: number): string[] {
    const found = this.#find(dir)
    if (found === 'below') return this.below.list(dir, enough)
    if (found === 'absent') throw systemError('list', dir, 'ENOENT')
    if (found.kind === 'file') throw systemError('list', dir, 'ENOTDIR')
    return [...new Set(found.names())].sort()
  }

  override entries(dir: string): DirEntries | undefined {
    return this.#find(dir) === 'below' ? this.below.entries?.(dir) : undefined
  }

  /** A file can be copied out of the mount, but not into it. */
  override copy(from: string, to: string): void {
    this.#refuse(to)
    const found = this.#find(from)
    if (found === 'below') return this.below.copy(from, to)
    if (found === 'absent' || found.kind === 'directory') throw systemError('copy', from, 'ENOENT')
    closeAfter(this.below.open(to, 'create-new'), (file) => {
      const bytes = found.open()
      for (let at = 0; at < bytes.size; at += COPIED_BYTES) {
        file.write(bufferOf(bytes, at, Math.min(COPIED_BYTES, bytes.size - at)), at)
      }
    })
  }

  override makeDirectory(dir: string): void {
    this.#refuse(dir)
    this.below.makeDirectory(dir)
  }

  override rename(from: string, to: string): void {
    this.#refuse(from, to)
    this.below.rename(from, to)
  }

  override remove(path: string): void {
    this.#refuse(path)
    this.below.remove(path)
  }

  override removeDirectory(dir: string): void {
    this.#refuse(dir)
    this.below.removeDirectory(dir)
  }

  override link(from: string, to: string): void {
    this.#refuse(from, to)
    this.below.link(from, to)
  }

  override setModified(path: string, mtimeMs: number): void {
    this.#refuse(path)
    this.below.setModified(path, mtimeMs)
  }

  #refuse(...paths: readonly string[]): void {
    for (const path of paths) if (this.#find(path) !== 'below') throw readOnlyError(path)
  }
}

export class ReadOnlyFile implements OpenFile {
  readonly path: string
  readonly fd = -1
  readonly #bytes: Bytes

  constructor(path: string, bytes: Bytes) {
    this.path = path
    this.#bytes = bytes
  }

  read(target: Uint8Array, targetStart: number, length: number, position: number): number {
    const count = Math.max(0, Math.min(length, this.#bytes.size - position))
    if (count > 0) this.#bytes.copy(target.subarray(targetStart, targetStart + count), position)
    return count
  }

  size(): number {
    return this.#bytes.size
  }

  write(): never {
    throw readOnlyError(this.path)
  }

  writev(): never {
    throw readOnlyError(this.path)
  }

  truncate(): never {
    throw readOnlyError(this.path)
  }

  sync(): void {
    // Nothing was written.
  }

  close(): void {
    // The bytes belong to the cache of their store.
  }
}

function readOnlyError(path: string): StorageIoError {
  return new StorageIoError(`cannot change ${path}: buckets and archives are only read`, {
    file: path,
  })
}
