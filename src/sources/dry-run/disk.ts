import assert from 'node:assert/strict'
import { basename, dirname, join, resolve } from 'node:path'
import { bestEffort } from '../../base/machine-failure.ts'
import {
  logDirOf,
  diskFileSystem,
  DryRunLocks,
  type FileStat,
  type FileSystem,
  type DirEntries,
  hasLiveWriter,
  hasStaleLock,
  isLogDir,
  isLogInUse,
  mayBrokerRun,
  type OpenFile,
  type OpenMode,
  PARTITION_LOCK_NAME,
  readLockOwner,
  readWhole,
} from '../../storage/index.ts'
import { roomForPins } from '../scan/pinned-files.ts'
import type { PinnedDirectory } from './pinned-directory.ts'
import { pinPartition, pinLogDir } from './live-files.ts'

export interface DryRunOptions {
  /**
   * Receives a note, once for each directory, on an obstacle that the real run would meet, such as
   * a running broker.
   */
  readonly onNote?: ((text: string) => void) | undefined
  /**
   * Whether the real run is a repair, which does not take over a lock that a crash has left behind.
   */
  readonly isRepair: boolean
}

/**
 * The read-only view of the disk on which every dry run works. A dry run therefore neither writes
 * nor takes a lock, and makes its changes in an in-memory overlay above this file system.
 *
 * The lock files of log directories and of running writers are hidden from the overlay. A directory
 * that another process is writing to is pinned at its first access: its files are kept open, and it
 * keeps appearing as it was at that moment. The owner must close the disk to release those files.
 */
export class DryRunDisk extends DryRunLocks implements FileSystem {
  readonly below: FileSystem
  readonly makeDirectory = refuseChange
  readonly rename = refuseChange
  readonly remove = refuseChange
  readonly removeDirectory = refuseChange
  readonly link = refuseChange
  readonly copy = refuseChange
  readonly setModified = refuseChange
  readonly syncDirectory = refuseChange

  readonly #options: DryRunOptions
  /**
   * The log directories that were accessed, by absolute path. The value is undefined for a log
   * directory that has no writer.
   */
  readonly #logDirs = new Map<string, PinnedDirectory | undefined>()
  /**
   * The pinned partition directories, which have a writer, by absolute path. The most recently used
   * one comes last.
   */
  readonly #partitions = new Map<string, PinnedDirectory>()
  /**
   * The absolute paths of all other directories that were accessed. They are read directly from the
   * disk.
   */
  readonly #unpinnedDirs = new Set<string>()
  /** The directories that `noteLock` has already checked. */
  readonly #notedDirs = new Set<string>()

  constructor(options: DryRunOptions, disk: FileSystem = diskFileSystem) {
    super()
    this.#options = options
    this.below = disk
  }

  hasWriter(dir: string): boolean {
    const path = resolve(dir)
    if (this.#pinnedDir(path) !== undefined) return true
    // A broker creates a partition's directory only after the metadata log has placed it, so a
    // missing directory in a live log directory counts as being written.
    return this.#pinnedDir(dirname(path)) !== undefined && !this.exists(path)
  }

  noteLock(dir: string, brokerIsStopped: boolean): void {
    const path = resolve(dir)
    if (this.#notedDirs.has(path)) return
    const text = this.#obstacleIn(path, brokerIsStopped)
    if (text !== undefined) this.#options.onNote?.(text)
    this.#notedDirs.add(path)
  }

  /**
   * Words the reason why the real run could not lock `dir` at present. Returns undefined if it
   * could.
   */
  #obstacleIn(dir: string, brokerIsStopped: boolean): string | undefined {
    const disk = this.below
    const hasWriter = this.hasWriter(dir)
    // `dir` is not a log directory. A writer that holds the whole log directory above it is
    // reported for that directory instead.
    if (!this.#logDirs.has(dir)) {
      const isAlone = hasWriter && this.#logDirs.get(dirname(dir)) === undefined
      return isAlone ? `${dir} is being written, so the real run has to wait` : undefined
    }
    if (hasWriter) {
      const owner = readLockOwner(disk, join(dir, PARTITION_LOCK_NAME))
      if (owner?.isBroker === false) return `${dir} is being written, so the real run has to wait`
      const writer = owner?.isMirror === true ? 'mirror' : 'broker'
      return `a ${writer} is running on ${dir}, and must be stopped for the real run`
    }
    if (brokerIsStopped) return undefined
    if (mayBrokerRun(disk, dir))
      return `a broker may be running on ${dir}; stop it for the real run, or give --broker-is-stopped if it has crashed`
    return this.#options.isRepair && hasStaleLock(disk, dir)
      ? `${dir} was not shut down cleanly, so without --dry-run this needs --broker-is-stopped`
      : undefined
  }

  /**
   * Returns the pinned view of a directory, and pins the directory at its first access. Returns
   * undefined if it has no writer.
   */
  #pinnedDir(dir: string): PinnedDirectory | undefined {
    if (this.#unpinnedDirs.has(dir)) return undefined
    if (this.#logDirs.has(dir)) return this.#logDirs.get(dir)
    const pinned = this.#partitions.get(dir) ?? this.#pin(dir)
    if (pinned === undefined || this.#logDirs.has(dir)) return pinned
    this.#partitions.delete(dir)
    this.#partitions.set(dir, pinned)
    return pinned
  }

  /**
   * Pins a directory if it has a writer. A directory that cannot be examined is left as it is on
   * the disk, so that the code that needs it runs into the same failure and reports it.
   */
  #pin(dir: string): PinnedDirectory | undefined {
    const disk = this.below
    if (bestEffort(() => isLogDir(disk, dir)) === true) {
      const isLive = bestEffort(() => hasLiveWriter(disk, dir, dir)) === true
      this.#logDirs.set(dir, isLive ? pinLogDir(disk, dir) : undefined)
      return this.#logDirs.get(dir)
    }
    // The log directory's checkpoints are pinned before the partition, so that they name no offset
    // beyond the end of its log.
    const logDir = bestEffort(() => logDirOf(disk, dir))
    const liveLogDir =
      logDir !== undefined && this.#pinnedDir(logDir) !== undefined ? logDir : undefined
    const pinned =
      bestEffort(() => isLogInUse(disk, dir, liveLogDir)) === true
        ? pinPartition(disk, dir, (count) => this.#makeRoom(count))
        : undefined
    if (pinned === undefined) this.#unpinnedDirs.add(dir)
    return pinned
  }

  /**
   * Releases the least recently used partitions until `fileCount` more files can be kept open. A
   * dry run works on one partition after another, and a released partition is pinned again when its
   * turn comes.
   */
  #makeRoom(fileCount: number): void {
    for (const [dir, pinned] of this.#partitions) {
      if (roomForPins() >= fileCount) return
      pinned.release()
      this.#partitions.delete(dir)
    }
  }

  /**
   * Whether a path is the lock file of a log directory, which is hidden. The lock of a dead writer
   * in a partition directory stays visible, because it shows that the log was not closed.
   */
  #isLogDirLock(path: string): boolean {
    return basename(path) === PARTITION_LOCK_NAME && this.#logDirs.has(dirname(path))
  }

  stat(path: string): FileStat | undefined {
    const absolute = resolve(path)
    const pinned = this.#pinnedDir(dirname(absolute))
    if (this.#isLogDirLock(absolute)) return undefined
    if (pinned?.decides(basename(absolute)) === true) return pinned.stat(basename(absolute))
    return this.below.stat(path) ?? this.#partitions.get(absolute)?.dirStat
  }

  exists(path: string): boolean {
    return this.stat(path) !== undefined
  }

  open(path: string, mode: OpenMode): OpenFile {
    if (mode !== 'read') refuseChange(path)
    const absolute = resolve(path)
    const pinned = this.#pinnedDir(dirname(absolute))
    const name = basename(absolute)
    return pinned?.decides(name) === true ? pinned.open(name, path) : this.below.open(path, mode)
  }

  readFile(path: string, maxBytes: number): Buffer {
    return readWhole(this.open(path, 'read'), path, maxBytes)
  }

  list(dir: string, enough?: number): string[] {
    const absolute = resolve(dir)
    const names = this.#pinnedDir(absolute)?.list() ?? this.below.list(dir, enough)
    return this.#logDirs.has(absolute)
      ? names.filter((name) => name !== PARTITION_LOCK_NAME)
      : names
  }

  entries(dir: string): DirEntries | undefined {
    const absolute = resolve(dir)
    // A pinned directory offers no typed entries, so the caller falls back on `list` and `stat`.
    if (this.#pinnedDir(absolute) !== undefined) return undefined
    const entries = this.below.entries?.(dir)
    if (entries?.has(PARTITION_LOCK_NAME) !== true || !this.#logDirs.has(absolute)) return entries
    return new Map([...entries].filter(([name]) => name !== PARTITION_LOCK_NAME))
  }

  close(): void {
    for (const pinned of [...this.#logDirs.values(), ...this.#partitions.values()])
      pinned?.release()
    this.#logDirs.clear()
    this.#partitions.clear()
  }
}

function refuseChange(path: string): never {
  assert.fail(`a dry run may not change ${path}`)
}
