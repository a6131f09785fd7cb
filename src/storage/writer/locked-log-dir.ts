/**
 * Makes the repair of thousands of partitions fast, by locking their log directory once, and by
 * batching their syncs and recovery points. `recover` and `reindex` use it. Side files are the
 * indexes, snapshots and checkpoints beside the segments, and a draft is the `.tmp` file that will
 * be renamed over one (storage/writer/side-file-change.ts).
 */
import { dirname, join } from 'node:path'
import { StorageIoError } from '../../base/errors.ts'
import { RECOVERY_POINT_CHECKPOINT_NAME } from '../checkpoints/offset-checkpoint.ts'
import {
  type RaisedRecoveryPoint,
  PendingRecoveryPoints,
} from '../checkpoints/pending-recovery-points.ts'
import { readCheckpointBytes } from '../checkpoints/text-checkpoint.ts'
import { DeferredSyncs, FileSystemWithoutSyncs, FileWithoutSync } from '../files/deferred-syncs.ts'
import { replaceFile } from '../files/file-operations.ts'
import type { FileStat, FileSystem, DirEntries, OpenFile, OpenMode } from '../files/file-system.ts'
import { ForwardingFileSystem } from '../files/forwarding.ts'
import { replacesAnother, TMP_SUFFIX } from '../files/names.ts'
import { type FileChange, OverlayFileSystem } from '../files/overlay-file-system.ts'
import { LOG_DIR_LOCK_NAME } from '../locks/log-dir-state.ts'
import { lockLogDir, type LogDirLock } from '../locks/log-dir-lock.ts'
import {
  changeSideFiles,
  renameSideFiles,
  renameSteps,
  removeDrafts,
  type SideFileChange,
  writeSideFiles,
} from './side-file-change.ts'

const OFFSET_CHECKPOINT_SUFFIX = '-offset-checkpoint'

/**
 * The work that the change of a partition may defer to the end of the command:
 *
 *   nothing         every file is written and synced at once, after all that was deferred before
 *   recovery-point  the partition's files are synced at once, and its recovery point rises later
 *   syncs           the syncs of the partition's files are deferred too
 */
export type Deferral = 'nothing' | 'recovery-point' | 'syncs'

/**
 * The file system of a command that changes many partitions of one log directory, one after the
 * other. It takes the lock of the log directory once, and writes the recovery points once, after
 * the files that they vouch for are durable.
 *
 * Each partition sees the log directory as if the earlier ones had been repaired by separate
 * commands: their recovery points have risen, and nobody holds the lock. No plan therefore takes
 * this command for a live writer, which would hide that a log has lost its end. After
 * {@link changeSideFiles} that holds only from {@link settle} on. The owner calls {@link close}.
 */
export class LockedLogDir extends ForwardingFileSystem {
  readonly dir: string
  readonly #lockPath: string
  readonly #recoveryPointsPath: string
  /** The deferred syncs. It is undefined if each partition syncs its own files. */
  readonly #syncs: DeferredSyncs | undefined
  #lock: LogDirLock | undefined
  /**
   * The overlay with the lock file that each partition's writer takes, and the recovery points that
   * have yet to be written.
   */
  #memory: OverlayFileSystem
  /**
   * Whether the running change has so far changed the log directory's own entries only in memory,
   * so that they need no sync.
   */
  #isLogDirUnchanged = false
  /** The partition directory whose syncs are being deferred. */
  #unsyncedDir: string | undefined
  /** The partition directories that have deferred work. */
  #deferredDirs: string[] = []
  /** The changes whose drafts wait for {@link renameDrafts}. */
  #drafted: SideFileChange[] = []
  /** The recovery points that are not yet in `#memory`. */
  #pendingPoints: PendingRecoveryPoints
  /** The partition directories whose change may not be on the disk, with the reason. */
  readonly failures = new Map<string, StorageIoError>()

  /**
   * @param options.defersSyncs whether there are enough partitions to make a sync of the whole disk
   * worthwhile
   */
  constructor(below: FileSystem, dir: string, options: { readonly defersSyncs: boolean }) {
    super(below)
    this.dir = dir
    this.#lockPath = join(dir, LOG_DIR_LOCK_NAME)
    this.#recoveryPointsPath = join(dir, RECOVERY_POINT_CHECKPOINT_NAME)
    this.#syncs = options.defersSyncs ? new DeferredSyncs(below) : undefined
    this.#memory = new OverlayFileSystem(below)
    this.#pendingPoints = new PendingRecoveryPoints(this.#memory, dir)
  }

  get isLocked(): boolean {
    return this.#lock !== undefined
  }

  /** Whether some drafts wait to be renamed. */
  get hasDrafts(): boolean {
    return this.#drafted.length > 0
  }

  /**
   * Locks the log directory, unless it is locked already. Throws PartitionLockedError if a broker
   * or another writer has it.
   */
  lock(locking: Parameters<typeof lockLogDir>[2]): void {
    if (this.#lock !== undefined) return
    this.#lock = lockLogDir(this.below, this.dir, locking)
    this.#clearMemory()
  }

  /**
   * Runs `work`, which changes the partition in `dir` through this file system. Throws as
   * {@link lock} does.
   */
  change(
    { dir, deferral }: { readonly dir: string; readonly deferral: Deferral },
    locking: Parameters<typeof lockLogDir>[2],
    work: () => void,
  ): void {
    this.lock(locking)
    if (deferral === 'nothing') this.#makeDurable()
    if (deferral === 'syncs' && this.#syncs?.covers(dir) === true) this.#unsyncedDir = dir
    if (deferral !== 'nothing') this.#deferredDirs.push(dir)
    this.#isLogDirUnchanged = deferral !== 'nothing'
    try {
      work()
    } finally {
      this.#isLogDirUnchanged = false
      this.#unsyncedDir = undefined
    }
  }

  /**
   * Writes the planned side files of a partition, without opening its log. The caller has called
   * {@link lock}.
   * @param deferral with `syncs`, the drafts may wait for {@link renameDrafts}
   */
  changeSideFiles(change: SideFileChange, deferral: Exclude<Deferral, 'nothing'>): void {
    if (deferral === 'syncs' && this.#syncs?.covers(change.dir) === true) {
      writeSideFiles(new FileSystemWithoutSyncs(this.below, this.#syncs), change)
      if (renameSteps(change).some((step) => step.length > 0)) this.#drafted.push(change)
    } else changeSideFiles(this.below, change)
    this.#deferredDirs.push(change.dir)
  }

  /**
   * Raises the recovery point of the partition of the last {@link changeSideFiles}, and returns the
   * change of the checkpoint for the report.
   */
  raise(point: RaisedRecoveryPoint): FileChange {
    return this.#pendingPoints.raise(point)
  }

  /** Renames the drafts of all partitions into place, with a sync of the disk before each step. */
  renameDrafts(): void {
    const drafted = this.#drafted.splice(0)
    const steps = drafted.map(renameSteps)
    try {
      // Every partition has the same number of steps, and step `n` is made for all partitions
      // together.
      for (const n of steps[0]?.keys() ?? []) {
        const step = steps.flatMap((each) => each[n] ?? [])
        const [first] = step
        if (first === undefined) continue
        this.#syncs?.sync()
        // This opens the disk again before the renames, because the next sync reports only failures
        // that come after that.
        this.#syncs?.covers(dirname(first.path))
        renameSideFiles(this.below, step)
      }
    } catch (error) {
      for (const change of drafted) removeDrafts(this.below, change)
      this.#fail(error)
    }
  }

  /**
   * Applies the pending renames and recovery points, so that the next partition sees the earlier
   * ones as finished.
   */
  settle(): void {
    this.renameDrafts()
    this.#pendingPoints.write()
  }

  /** Does all deferred work, and unlocks the log directory. */
  close(): void {
    if (this.#lock === undefined) return
    try {
      this.#makeDurable()
    } finally {
      this.#lock.release()
      this.#lock = undefined
    }
  }

  #makeDurable(): void {
    const path = this.#recoveryPointsPath
    try {
      this.settle()
      this.#syncs?.sync()
      if (this.#memory.changes().some((change) => change.path.startsWith(path)))
        replaceFile(this.below, path, readCheckpointBytes(this.#memory, path))
    } catch (error) {
      this.#fail(error)
    } finally {
      this.#clearMemory()
    }
  }

  /**
   * Records a failure for all partitions with deferred work. Their recovery points stay as the disk
   * has them, so a broker recovers those logs.
   */
  #fail(error: unknown): void {
    const waiting = this.#deferredDirs
    this.#clearMemory()
    if (!(error instanceof StorageIoError)) throw error
    const failure = new StorageIoError(`the repair may not be on the disk: ${error.message}`, {
      file: this.#recoveryPointsPath,
      hint: error.hint ?? 'check the disk, and run the command again',
      cause: error.cause,
    })
    for (const dir of waiting) this.failures.set(dir, failure)
  }

  #clearMemory(): void {
    this.#deferredDirs = []
    this.#memory = new OverlayFileSystem(this.below)
    this.#pendingPoints = new PendingRecoveryPoints(this.#memory, this.dir)
    this.#memory.remove(this.#lockPath)
  }

  /**
   * Whether `#memory` serves a path in place of the disk: the lock files while the log directory is
   * locked, and the recovery point checkpoint while work is deferred.
   */
  #isInMemory(path: string): boolean {
    if (this.#lock === undefined) return false
    if (path.startsWith(this.#lockPath)) return dirname(path) === this.dir
    const points = this.#recoveryPointsPath
    return this.#deferredDirs.length > 0 && (path === points || path === points + TMP_SUFFIX)
  }

  #fileSystemFor(path: string): FileSystem {
    return this.#isInMemory(path) ? this.#memory : this.below
  }

  /**
   * Works as {@link #fileSystemFor} for a name that is about to change, as that of the clean marker
   * does.
   */
  #changing(path: string): FileSystem {
    const fs = this.#fileSystemFor(path)
    if (fs === this.below && dirname(path) === this.dir) this.#isLogDirUnchanged = false
    return fs
  }

  // The methods of `FileSystem` follow.

  /**
   * Returns a version for the offset checkpoints while work is deferred, because none of them
   * changes on the disk in that time.
   */
  versionOf(path: string): object | undefined {
    const isKnown =
      this.#deferredDirs.length > 0 &&
      dirname(path) === this.dir &&
      path.endsWith(OFFSET_CHECKPOINT_SUFFIX)
    return isKnown ? this.#memory.versionOf(path) : undefined
  }

  override open(path: string, mode: OpenMode): OpenFile {
    const file = this.#fileSystemFor(path).open(path, mode)
    const isDeferred =
      mode !== 'read' && dirname(path) === this.#unsyncedDir && !replacesAnother(path)
    return isDeferred ? new FileWithoutSync(file, this.#syncs) : file
  }

  override exists(path: string): boolean {
    return this.#fileSystemFor(path).exists(path)
  }

  override stat(path: string): FileStat | undefined {
    return this.#fileSystemFor(path).stat(path)
  }

  override readFile(path: string, maxBytes: number): Buffer {
    return this.#fileSystemFor(path).readFile(path, maxBytes)
  }

  override list(dir: string, enough?: number): string[] {
    if (dir !== this.dir || this.#lock === undefined) return super.list(dir, enough)
    const isInMemory = (name: string): boolean => this.#isInMemory(join(dir, name))
    const onDisk = super.list(dir).filter((name) => !isInMemory(name))
    return [...onDisk, ...this.#memory.list(dir).filter(isInMemory)].sort()
  }

  override entries(dir: string): DirEntries | undefined {
    return dir === this.dir ? undefined : super.entries(dir)
  }

  override rename(from: string, to: string): void {
    this.#changing(to).rename(from, to)
  }

  override link(from: string, to: string): void {
    this.#changing(to).link(from, to)
  }

  override remove(path: string): void {
    this.#changing(path).remove(path)
  }

  override syncDirectory(dir: string): void {
    const isNeedless = dir === this.dir && this.#isLogDirUnchanged
    if (!isNeedless && dir !== this.#unsyncedDir) super.syncDirectory(dir)
  }
}
