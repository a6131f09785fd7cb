import assert from 'node:assert/strict'
import { basename, dirname, join, resolve } from 'node:path'
import { bestEffort } from '../../base/machine-failure.ts'
import {
  dataRootOf,
  diskFileSystem,
  DryRunLocks,
  type FileStat,
  type FileSystem,
  type FolderEntries,
  hasLiveWriter,
  hasStaleLock,
  isDataRoot,
  isLogInUse,
  mayBrokerRun,
  type OpenFile,
  type OpenMode,
  PARTITION_LOCK_NAME,
  readLockOwner,
  readWhole,
} from '../../storage/index.ts'
import { roomForFiles } from '../scan/held-files.ts'
import type { HeldFolder } from './held-folder.ts'
import { holdPartition, holdRoot } from './live-files.ts'

export interface DryRunOptions {
  /** Is told once what the real run needs first. */
  readonly onNote?: ((text: string) => void) | undefined
  /** The real run is a repair, which does not take over the lock that a crash has left. */
  readonly isRepair: boolean
}

/**
 * The disk of every dry run. It can only be read, so a dry run neither writes nor takes a lock, and
 * makes its changes in an overlay. The locks of log directories and of running writers are hidden
 * from that overlay. A directory that a writer has is shown as it was when it was first looked at.
 * The owner closes it.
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
  /** By absolute path; undefined for one without a writer. */
  readonly #roots = new Map<string, HeldFolder | undefined>()
  /** Those with a writer. The one that was used last comes last. */
  readonly #partitions = new Map<string, HeldFolder>()
  /** All other directories that were looked at. */
  readonly #others = new Set<string>()
  readonly #noted = new Set<string>()

  constructor(options: DryRunOptions, disk: FileSystem = diskFileSystem) {
    super()
    this.#options = options
    this.below = disk
  }

  hasWriter(dir: string): boolean {
    const path = resolve(dir)
    if (this.#held(path) !== undefined) return true
    // A broker creates a partition after the metadata log has placed it.
    return this.#held(dirname(path)) !== undefined && !this.exists(path)
  }

  noteLock(dir: string, brokerIsStopped: boolean): void {
    const path = resolve(dir)
    if (this.#noted.has(path)) return
    const text = this.#obstacleIn(path, brokerIsStopped)
    if (text !== undefined) this.#options.onNote?.(text)
    this.#noted.add(path)
  }

  #obstacleIn(dir: string, brokerIsStopped: boolean): string | undefined {
    const disk = this.below
    const isHeld = this.hasWriter(dir)
    if (!this.#roots.has(dir)) {
      const isAlone = isHeld && this.#roots.get(dirname(dir)) === undefined
      return isAlone ? `${dir} is being written, so the real run has to wait` : undefined
    }
    if (isHeld) {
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

  /** Undefined for a directory without a writer. */
  #held(dir: string): HeldFolder | undefined {
    if (this.#others.has(dir)) return undefined
    if (this.#roots.has(dir)) return this.#roots.get(dir)
    const held = this.#partitions.get(dir) ?? this.#hold(dir)
    if (held === undefined || this.#roots.has(dir)) return held
    this.#partitions.delete(dir)
    this.#partitions.set(dir, held)
    return held
  }

  /** A directory that cannot be examined is shown as it is on the disk, so whoever needs it meets the same failure. */
  #hold(dir: string): HeldFolder | undefined {
    const disk = this.below
    if (bestEffort(() => isDataRoot(disk, dir)) === true) {
      const isLive = bestEffort(() => hasLiveWriter(disk, dir, dir)) === true
      this.#roots.set(dir, isLive ? holdRoot(disk, dir) : undefined)
      return this.#roots.get(dir)
    }
    // The checkpoints are held first, so that they name no offset beyond the end of a log.
    const root = bestEffort(() => dataRootOf(disk, dir))
    const liveRoot = root !== undefined && this.#held(root) !== undefined ? root : undefined
    const held =
      bestEffort(() => isLogInUse(disk, dir, liveRoot)) === true
        ? holdPartition(disk, dir, (count) => this.#makeRoom(count))
        : undefined
    if (held === undefined) this.#others.add(dir)
    return held
  }

  /** Partitions are planned one after the other, so one that was released is held anew at its turn. */
  #makeRoom(fileCount: number): void {
    for (const [dir, held] of this.#partitions) {
      if (roomForFiles() >= fileCount) return
      held.release()
      this.#partitions.delete(dir)
    }
  }

  /** Whether a path is the lock of a log directory. That of a dead writer in a partition shows that the log was not closed. */
  #isRootLock(path: string): boolean {
    return basename(path) === PARTITION_LOCK_NAME && this.#roots.has(dirname(path))
  }

  stat(path: string): FileStat | undefined {
    const absolute = resolve(path)
    const held = this.#held(dirname(absolute))
    if (this.#isRootLock(absolute)) return undefined
    if (held?.decides(basename(absolute)) === true) return held.stat(basename(absolute))
    return this.below.stat(path) ?? this.#partitions.get(absolute)?.folderStat
  }

  exists(path: string): boolean {
    return this.stat(path) !== undefined
  }

  open(path: string, mode: OpenMode): OpenFile {
    if (mode !== 'read') refuseChange(path)
    const absolute = resolve(path)
    const held = this.#held(dirname(absolute))
    const name = basename(absolute)
    return held?.decides(name) === true ? held.open(name, path) : this.below.open(path, mode)
  }

  readFile(path: string, maxBytes: number): Buffer {
    return readWhole(this.open(path, 'read'), path, maxBytes)
  }

  list(dir: string, enough?: number): string[] {
    const absolute = resolve(dir)
    const names = this.#held(absolute)?.list() ?? this.below.list(dir, enough)
    return this.#roots.has(absolute) ? names.filter((name) => name !== PARTITION_LOCK_NAME) : names
  }

  entries(dir: string): FolderEntries | undefined {
    const absolute = resolve(dir)
    if (this.#held(absolute) !== undefined) return undefined
    const entries = this.below.entries?.(dir)
    if (entries?.has(PARTITION_LOCK_NAME) !== true || !this.#roots.has(absolute)) return entries
    return new Map([...entries].filter(([name]) => name !== PARTITION_LOCK_NAME))
  }

  close(): void {
    for (const held of [...this.#roots.values(), ...this.#partitions.values()]) held?.release()
    this.#roots.clear()
    this.#partitions.clear()
  }
}

function refuseChange(path: string): never {
  assert.fail(`a dry run may not change ${path}`)
}
