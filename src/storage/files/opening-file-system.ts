import { join, sep } from 'node:path'
import type {
  EntryKind,
  FileStat,
  FileSystem,
  DirEntries,
  OpenFile,
  OpenMode,
} from './file-system.ts'
import { entriesOf } from './file-operations.ts'
import { ForwardingFileSystem } from './forwarding.ts'

/**
 * Wraps a file system while a log is being opened, for two purposes:
 *
 * - It remembers every file that it opens, so that a failed opening can close them all, wherever it
 *   has failed.
 * - It caches the listing of the partition directory and the status of each file. The steps of an
 *   opening ask for them again and again, and no other process changes the directory meanwhile. The
 *   cached listing is updated in place when a file is created, renamed or removed, as recovery does
 *   for each segment.
 *
 * After {@link succeed} it only passes calls on.
 */
export class OpeningFileSystem extends ForwardingFileSystem {
  readonly #dir: string
  /** The directory with a trailing separator, which begins the path of each file in it. */
  readonly #prefix: string
  /** The files that were opened so far. It is undefined once the opening has ended. */
  #files: OpenFile[] | undefined = []
  #listed: Map<string, EntryKind> | undefined
  #isSorted = true
  readonly #examined = new Map<string, FileStat | undefined>()
  /**
   * The paths that were opened for writing. Their status is not cached, because their sizes change
   * without a call of this class.
   */
  readonly #writable = new Set<string>()

  /** @param dir the directory of the log */
  constructor(below: FileSystem, dir: string) {
    super(below)
    this.#dir = dir
    this.#prefix = join(dir, sep)
  }

  /**
   * Ends a successful opening. The open files then belong to those who opened them, and nothing is
   * cached.
   */
  succeed(): void {
    this.#files = undefined
    this.#writable.clear()
    this.#clearCache()
  }

  /**
   * Ends a failed opening, and closes every file that is still open. Errors are ignored, because
   * the caller reports the failure that led here.
   */
  closeAll(): void {
    for (const file of this.#files ?? []) {
      try {
        file.close()
      } catch {
        // The descriptor is released even if its close fails.
      }
    }
    this.succeed()
  }

  #clearCache(): void {
    this.#listed = undefined
    this.#examined.clear()
  }

  #names(): DirEntries {
    return (this.#listed ??= new Map(entriesOf(this.below, this.#dir)))
  }

  #sortedNames(): DirEntries {
    if (!this.#isSorted)
      this.#listed = new Map([...this.#names()].sort(([a], [b]) => (a < b ? -1 : 1)))
    this.#isSorted = true
    return this.#names()
  }

  /** Returns the name of a file in the partition directory, or undefined for any other path. */
  #nameOf(path: string): string | undefined {
    if (!path.startsWith(this.#prefix)) return undefined
    const name = path.slice(this.#prefix.length)
    return name.includes(sep) ? undefined : name
  }

  override list(dir: string): string[] {
    if (this.#files === undefined || dir !== this.#dir) return super.list(dir)
    return [...this.#sortedNames().keys()]
  }

  override entries(dir: string): DirEntries | undefined {
    return this.#files === undefined || dir !== this.#dir ? super.entries(dir) : this.#sortedNames()
  }

  override exists(path: string): boolean {
    if (this.#files === undefined) return super.exists(path)
    const name = this.#nameOf(path)
    return name === undefined ? this.stat(path) !== undefined : this.#names().has(name)
  }

  override stat(path: string): FileStat | undefined {
    if (this.#files === undefined) return super.stat(path)
    const name = this.#nameOf(path)
    // A name that the listing lacks needs no system call.
    if (name !== undefined && !this.#names().has(name)) return undefined
    if (this.#writable.has(path)) return super.stat(path)
    if (!this.#examined.has(path)) {
      const isFile = name !== undefined && this.#names().get(name) === 'file'
      this.#examined.set(path, isFile ? new ListedFile(() => super.stat(path)) : super.stat(path))
    }
    return this.#examined.get(path)
  }

  override open(path: string, mode: OpenMode): OpenFile {
    if (mode === 'read' || this.#files === undefined) return this.#open(path, mode)
    this.#writable.add(path)
    const name = this.#nameOf(path)
    const listed = this.#listed
    // Opening an existing file leaves the listing as it is. Any other file may be created, so the
    // cache is cleared, and the listing is put back with the new name only if that succeeds.
    if (name !== undefined && listed?.has(name) === true) {
      this.#examined.delete(path)
      return this.#open(path, mode)
    }
    this.#clearCache()
    const file = this.#open(path, mode)
    if (name !== undefined && listed !== undefined) {
      this.#listed = listed.set(name, 'file')
      this.#isSorted = false
    }
    return file
  }

  #open(path: string, mode: OpenMode): OpenFile {
    const file = super.open(path, mode)
    this.#files?.push(file)
    return file
  }

  override makeDirectory(dir: string): void {
    this.#clearCache()
    super.makeDirectory(dir)
  }

  override rename(from: string, to: string): void {
    const [old, name] = [this.#nameOf(from), this.#nameOf(to)]
    const listed = this.#listed
    this.#clearCache()
    if (this.#writable.has(from)) this.#writable.add(to)
    super.rename(from, to)
    // Renaming a file to another link of itself keeps both names.
    if (old === undefined || name === undefined || super.exists(from)) return
    const kind = listed?.get(old)
    if (listed === undefined || kind === undefined) return
    listed.delete(old)
    this.#listed = listed.set(name, kind)
    this.#isSorted = false
  }

  override remove(path: string): void {
    const name = this.#nameOf(path)
    const listed = this.#listed
    this.#clearCache()
    super.remove(path)
    if (name === undefined) return
    listed?.delete(name)
    this.#listed = listed
  }

  override removeDirectory(dir: string): void {
    this.#clearCache()
    super.removeDirectory(dir)
  }

  override link(from: string, to: string): void {
    this.#clearCache()
    super.link(from, to)
  }

  override copy(from: string, to: string): void {
    this.#clearCache()
    super.copy(from, to)
  }

  override setModified(path: string, mtimeMs: number): void {
    this.#clearCache()
    super.setModified(path, mtimeMs)
  }
}

/**
 * The status of an entry that the listing shows to be a regular file. The disk is asked for the
 * other fields only when one of them is read.
 */
class ListedFile implements FileStat {
  readonly isFile = true
  readonly isDirectory = false
  readonly isSymbolicLink = false
  readonly #examine: () => FileStat | undefined
  #stat: FileStat | undefined

  constructor(examine: () => FileStat | undefined) {
    this.#examine = examine
  }

  get #rest(): FileStat | undefined {
    return (this.#stat ??= this.#examine())
  }

  get size(): number {
    return this.#rest?.size ?? 0
  }

  get mtimeMs(): number {
    return this.#rest?.mtimeMs ?? 0
  }

  get inode(): number | undefined {
    return this.#rest?.inode
  }

  get linkCount(): number | undefined {
    return this.#rest?.linkCount
  }
}
