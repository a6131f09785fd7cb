/**
 * Lets a broker open the logs of a cleanly closed log directory before it locks that directory, and
 * guarantees that this changes nothing (`LogManager.openBeforeLock`).
 */
import { basename } from 'node:path'
import type { FileStat, FileSystem, DirEntries, OpenFile, OpenMode } from '../files/file-system.ts'
import { entriesOf } from '../files/file-operations.ts'
import { ForwardingFile, ForwardingFileSystem } from '../files/forwarding.ts'
import { PARTITION_LOCK_NAME } from '../files/names.ts'

/**
 * Thrown for an attempt to change a file before the log directory is locked. It is no KafkatsError,
 * because it does not show a fault of the directory.
 */
export class ChangeRefused extends Error {
  constructor(path: string) {
    super(`${path} may not be changed yet`)
  }
}

const ABSENT = 'absent'
const DIR = 'directory'

/**
 * Wraps a file system while its log directory is not locked yet. Reads are passed on, and every
 * change throws {@link ChangeRefused}. It remembers the status and the listings that it has
 * returned, so that {@link firstChange} can find what other processes wrote before the lock was
 * taken. Lock files are left out of that comparison. After {@link allowChanges} every call is
 * passed on.
 */
export class BeforeLockFileSystem extends ForwardingFileSystem {
  /** The fingerprint of each path's status when it was first examined. */
  readonly #seen = new Map<string, string>()
  /** The names in each directory when it was first listed, joined into one string. */
  readonly #listed = new Map<string, string>()
  /** The entries of each directory when they were first requested with their kinds. */
  readonly #entries = new Map<string, DirEntries>()
  #isBeforeLock = true
  #hasRefused = false

  /** Whether a change was refused, even if the caller has caught the error and continued. */
  get hasRefused(): boolean {
    return this.#hasRefused
  }

  /**
   * The wrapped file system, for reading files that may change before the lock is taken.
   * {@link firstChange} ignores such reads.
   */
  get unwatched(): FileSystem {
    return this.below
  }

  allowChanges(): void {
    this.#isBeforeLock = false
    this.#seen.clear()
    this.#listed.clear()
    this.#entries.clear()
  }

  /**
   * Returns the first path that has changed since it was read through this file system, or
   * undefined if none has.
   */
  firstChange(): string | undefined {
    for (const [path, before] of this.#seen) {
      const now = fingerprintOf(this.below.stat(path))
      // An empty directory that was absent is no change: a new log directory was created to hold
      // the lock.
      const isNewDir = before === ABSENT && now === DIR && this.#namesIn(path) === ''
      if (now !== before && !isNewDir) return path
    }
    for (const [dir, names] of this.#listed) {
      if (this.#namesIn(dir) !== names) return dir
    }
    for (const [dir, entries] of this.#entries) {
      if (fingerprintOfEntries(entriesOf(this.below, dir)) !== fingerprintOfEntries(entries))
        return dir
    }
    return undefined
  }

  #namesIn(dir: string): string {
    return withoutLocks(this.below.list(dir))
  }

  /** Throws unless changes are allowed. */
  ensureAllowed(path: string): void {
    if (!this.#isBeforeLock) return
    this.#hasRefused = true
    throw new ChangeRefused(path)
  }

  override exists(path: string): boolean {
    return this.stat(path) !== undefined
  }

  override stat(path: string): FileStat | undefined {
    const stat = this.below.stat(path)
    if (this.#isBeforeLock && !this.#seen.has(path) && !isLock(basename(path))) {
      this.#seen.set(path, fingerprintOf(stat))
    }
    return stat
  }

  override list(dir: string, enough?: number): string[] {
    const names = this.below.list(dir, this.#isBeforeLock ? undefined : enough)
    if (this.#isBeforeLock && !this.#listed.has(dir)) this.#listed.set(dir, withoutLocks(names))
    return names
  }

  override entries(dir: string): DirEntries | undefined {
    const entries = this.below.entries?.(dir)
    if (entries !== undefined && this.#isBeforeLock && !this.#entries.has(dir)) {
      this.#entries.set(dir, entries)
    }
    return entries
  }

  override readFile(path: string, maxBytes: number): Buffer {
    this.#recordStatus(path)
    return this.below.readFile(path, maxBytes)
  }

  override open(path: string, mode: OpenMode): OpenFile {
    if (!this.#isBeforeLock) return this.below.open(path, mode)
    this.#recordStatus(path)
    if (mode === 'create-new' || (mode === 'create' && !this.below.exists(path))) {
      this.ensureAllowed(path)
    }
    const file = this.below.open(path, mode)
    return mode === 'read' ? file : new BeforeLockFile(file, this)
  }

  #recordStatus(path: string): void {
    if (this.#isBeforeLock && !this.#seen.has(path)) this.stat(path)
  }

  override makeDirectory(dir: string): void {
    this.ensureAllowed(dir)
    this.below.makeDirectory(dir)
  }

  override rename(from: string, to: string): void {
    this.ensureAllowed(from)
    this.below.rename(from, to)
  }

  override remove(path: string): void {
    // Removing a file that does not exist is no change.
    if (this.#isBeforeLock && !this.exists(path)) return
    this.ensureAllowed(path)
    this.below.remove(path)
  }

  override removeDirectory(dir: string): void {
    this.ensureAllowed(dir)
    this.below.removeDirectory(dir)
  }

  override link(from: string, to: string): void {
    this.ensureAllowed(to)
    this.below.link(from, to)
  }

  override copy(from: string, to: string): void {
    this.ensureAllowed(to)
    this.below.copy(from, to)
  }

  override setModified(path: string, mtimeMs: number): void {
    this.ensureAllowed(path)
    this.below.setModified(path, mtimeMs)
  }
}

/**
 * A file that was opened for writing before the lock. Its writes throw until changes are allowed.
 */
class BeforeLockFile extends ForwardingFile {
  readonly #system: BeforeLockFileSystem

  constructor(file: OpenFile, system: BeforeLockFileSystem) {
    super(file)
    this.#system = system
  }

  pin(): () => void {
    return this.file.pin?.() ?? (() => undefined)
  }

  get syncAhead(): OpenFile['syncAhead'] {
    return this.file.syncAhead?.bind(this.file)
  }

  get markWritten(): OpenFile['markWritten'] {
    return this.file.markWritten?.bind(this.file)
  }

  override write(bytes: Uint8Array, position: number): void {
    this.#system.ensureAllowed(this.path)
    super.write(bytes, position)
  }

  override writev(buffers: readonly Uint8Array[], position: number): void {
    this.#system.ensureAllowed(this.path)
    super.writev(buffers, position)
  }

  override writeAgain(from: number): void {
    this.#system.ensureAllowed(this.path)
    super.writeAgain(from)
  }

  override truncate(length: number): void {
    this.#system.ensureAllowed(this.path)
    super.truncate(length)
  }
}

/** Returns a string that differs whenever the file has changed. */
function fingerprintOf(stat: FileStat | undefined): string {
  if (stat === undefined) return ABSENT
  return stat.isDirectory ? DIR : `${stat.size} ${stat.mtimeMs} ${stat.inode}`
}

function fingerprintOfEntries(entries: DirEntries): string {
  return withoutLocks(Array.from(entries, ([name, kind]) => `${name} ${kind}`))
}

function isLock(name: string): boolean {
  return name.startsWith(PARTITION_LOCK_NAME)
}

function withoutLocks(names: readonly string[]): string {
  return names.filter((name) => !isLock(name)).join('/')
}
