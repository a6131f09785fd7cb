import { realpathSync } from 'node:fs'
import { join } from 'node:path'
import type { OffsetLookup } from '../checkpoints/checkpoint-contents.ts'
import {
  RECOVERY_POINT_CHECKPOINT_NAME,
  REPLICATION_OFFSET_CHECKPOINT_NAME,
} from '../checkpoints/offset-checkpoint.ts'
import {
  rereadOffsetCheckpoint,
  setCheckpointedOffsets,
} from '../checkpoints/parsed-checkpoints.ts'
import type { FileSystem } from '../files/file-system.ts'
import { replaceFile, restoreModified } from '../files/file-operations.ts'
import { checkpointedName, isCheckpointedDir } from '../files/names.ts'
import { ensureNoBroker, type LockProbe } from '../locks/log-dir-guard.ts'
import {
  CLEAN_SHUTDOWN_NAME,
  readLogDirState,
  LOG_DIR_LOCK_NAME,
  type LogDirState,
} from '../locks/log-dir-state.ts'
import { unlessSystemError } from '../locks/posix-lock.ts'
import { retryIfRemoved } from '../locks/retry-if-removed.ts'
import { LogDirLock } from '../locks/log-dir-lock.ts'

const MAX_MARKER_BYTES = 65_536
/** The sessions that further writers of this thread may join, each with the inode of its lock file. */
const SHARED = new Map<LogDirSession, number | undefined>()

export interface LogDirSessionOptions {
  readonly brokerIsStopped?: boolean | undefined
  readonly lockProbe?: LockProbe | undefined
  /**
   * The result of `lockLeftoversIn` for the log directory, from a caller that locks it many times.
   * @internal
   */
  readonly lockLeftovers?: readonly string[] | undefined
}

/**
 * The use of a log directory by one or more `PartitionWriter`s. The session holds the directory's
 * lock, which keeps brokers and other writers out, and writes its checkpoints.
 *
 * The clean marker, `.kafka_cleanshutdown`, is removed while partitions are written, so that a
 * broker recovers them after a crash. It is put back at the end if every log that was opened has
 * been closed.
 */
export class LogDirSession {
  readonly dir: string
  readonly #fs: FileSystem
  readonly #options: LogDirSessionOptions
  /** The lock of the log directory. It is undefined until something is about to be written. */
  #lock: LogDirLock | undefined
  /** The clean marker as the session has found it, or undefined if there was none. */
  #marker: { readonly bytes: Buffer; readonly mtimeMs: number } | undefined
  /** The modification time of the log directory before the session. */
  readonly #mtimeMs: number | undefined
  /**
   * Whether a log that may have changed was closed, so that the old modification times are not
   * restored.
   */
  #isWritten = false
  /**
   * The number of calls of {@link markUnclean} that {@link unmarkUnclean} has not undone. The clean
   * marker is put back only at 0.
   */
  #uncleanCount = 0
  /** A cache of the checkpoints that were read under the lock, by path. Writes never use it. */
  readonly #checkpoints = new Map<string, OffsetLookup>()
  /** The offsets that {@link checkpointOnce} has yet to write, by the path of their checkpoint. */
  #pending: Map<string, Map<string, bigint>> | undefined
  /** The number of users that have yet to call {@link end}. */
  #userCount = 1

  private constructor(fs: FileSystem, dir: string, options: LogDirSessionOptions) {
    this.dir = dir
    this.#fs = fs
    this.#options = options
    this.#mtimeMs = fs.stat(dir)?.mtimeMs
    this.#marker = retryIfRemoved(() => this.#readMarker())
  }

  /** Throws PartitionLockedError if a broker has the log directory. Nothing is changed. */
  static refuseBroker(fs: FileSystem, dir: string, options: LogDirSessionOptions): void {
    ensureNoBroker(fs, dir, {
      brokerIsStopped: options.brokerIsStopped === true,
      ...(options.lockProbe !== undefined && { probe: options.lockProbe }),
    })
  }

  /**
   * Returns a session that changes nothing until {@link lock}, so that a refusal before then leaves
   * the log directory as it was. Throws PartitionLockedError if a broker has the directory.
   */
  static prepare(fs: FileSystem, dir: string, options: LogDirSessionOptions): LogDirSession {
    LogDirSession.refuseBroker(fs, dir, options)
    return new LogDirSession(fs, dir, options)
  }

  /**
   * Returns a locked session. Throws PartitionLockedError if a broker or another writer has the log
   * directory.
   */
  static begin(fs: FileSystem, dir: string, options: LogDirSessionOptions): LogDirSession {
    const session = LogDirSession.prepare(fs, dir, options)
    session.lock()
    return session
  }

  /**
   * Returns the shared session that holds the lock of a log directory, however its path is spelled.
   * A directory that was replaced has another lock file, and so has no session.
   */
  static findShared(fs: FileSystem, dir: string): LogDirSession | undefined {
    const lock = fs.stat(join(dir, LOG_DIR_LOCK_NAME))
    if (lock === undefined) return undefined
    for (const [session, inode] of SHARED)
      if (session.#fs === fs && inode === lock.inode && realPathOf(session.dir) === realPathOf(dir))
        return session
    return undefined
  }

  /**
   * Joins the session that {@link findShared} finds, or begins a shared one. Each caller ends it
   * once. Its writers need no lock among themselves, because every change of a checkpoint reads and
   * replaces the file in one synchronous call.
   */
  static share(fs: FileSystem, dir: string, options: LogDirSessionOptions): LogDirSession {
    const found = LogDirSession.findShared(fs, dir)
    if (found !== undefined) {
      found.#userCount++
      return found
    }
    const session = LogDirSession.begin(fs, dir, options)
    try {
      SHARED.set(session, fs.stat(join(dir, LOG_DIR_LOCK_NAME))?.inode)
    } catch (error) {
      session.end()
      throw error
    }
    return session
  }

  /**
   * Locks the log directory, unless it is locked already. Throws PartitionLockedError if another
   * writer has it.
   */
  lock(): void {
    if (this.#lock !== undefined) return
    const { lockProbe, lockLeftovers } = this.#options
    const lock = LogDirLock.acquire(this.#fs, this.dir, lockProbe, lockLeftovers)
    try {
      this.#marker = this.#readMarker()
    } catch (error) {
      lock.release()
      throw error
    }
    this.#lock = lock
  }

  #readMarker(): { readonly bytes: Buffer; readonly mtimeMs: number } | undefined {
    const path = this.#markerPath
    const stat = this.#fs.stat(path)
    if (stat === undefined) return undefined
    return { bytes: this.#fs.readFile(path, MAX_MARKER_BYTES), mtimeMs: stat.mtimeMs }
  }

  get #markerPath(): string {
    return join(this.dir, CLEAN_SHUTDOWN_NAME)
  }

  /** Whether all logs had been closed when the session began, and none has failed since. */
  get wasClean(): boolean {
    return this.#marker !== undefined && this.#uncleanCount === 0
  }

  /**
   * The error of a disk that was too full even for the text of the lock, or undefined.
   * @internal
   */
  get spaceError(): Error | undefined {
    return this.#lock?.spaceError
  }

  /** Removes the clean marker durably. Call it before anything is written. */
  removeMarker(): void {
    if (!this.#fs.exists(this.#markerPath)) return
    this.#fs.remove(this.#markerPath)
    this.#fs.syncDirectory(this.dir)
  }

  /**
   * Records that something may be half written, so that {@link end} does not put the clean marker
   * back.
   */
  markUnclean(): void {
    this.#uncleanCount++
  }

  /** Undoes one {@link markUnclean}, after the work has succeeded. */
  unmarkUnclean(): void {
    this.#uncleanCount--
  }

  /**
   * Returns the offsets that the log directory records for a partition.
   * @internal
   */
  stateOf(partitionDir: string): LogDirState | undefined {
    return readLogDirState(this.#fs, partitionDir, (_, path) => this.#offsetsIn(path))
  }

  #offsetsIn(path: string): OffsetLookup {
    const offsets = this.#checkpoints.get(path) ?? rereadOffsetCheckpoint(this.#fs, path)
    if (this.#lock !== undefined) this.#checkpoints.set(path, offsets)
    return offsets
  }

  /**
   * Runs `close`, which closes several partitions, and then writes each checkpoint once for all of
   * them. After a crash in between, a broker recovers them from their earlier recovery points.
   * @internal
   */
  checkpointOnce(close: () => void): void {
    const pending = (this.#pending = new Map<string, Map<string, bigint>>())
    this.markUnclean()
    try {
      close()
    } finally {
      this.#pending = undefined
    }
    for (const [path, offsets] of pending) this.#write(path, offsets)
    this.unmarkUnclean()
  }

  writeRecoveryPoint(partition: string, offset: bigint): void {
    this.#writeOffset(RECOVERY_POINT_CHECKPOINT_NAME, partition, offset)
  }

  writeHighWatermark(partition: string, offset: bigint): void {
    this.#writeOffset(REPLICATION_OFFSET_CHECKPOINT_NAME, partition, offset)
  }

  #writeOffset(checkpoint: string, partition: string, offset: bigint): void {
    this.#isWritten = true
    if (!isCheckpointedDir(partition)) return
    const path = join(this.dir, checkpoint)
    const offsets = this.#pending?.get(path) ?? new Map<string, bigint>()
    offsets.set(checkpointedName(partition), offset)
    if (this.#pending === undefined) this.#write(path, offsets)
    else this.#pending.set(path, offsets)
  }

  #write(path: string, offsets: ReadonlyMap<string, bigint>): void {
    this.#checkpoints.delete(path)
    setCheckpointedOffsets(this.#fs, path, offsets)
  }

  /**
   * Ends one user's part in the session, and unlocks the log directory after the last. The clean
   * marker is put back if nothing is half written. If nothing was written at all, the modification
   * times are restored too.
   */
  end(): void {
    if (--this.#userCount > 0 || this.#lock === undefined) return
    SHARED.delete(this)
    const isAsBefore = this.#uncleanCount === 0 && !this.#isWritten
    try {
      const marker = this.#uncleanCount === 0 ? this.#marker : undefined
      if (marker !== undefined && !this.#fs.exists(this.#markerPath)) {
        replaceFile(this.#fs, this.#markerPath, marker.bytes)
        if (isAsBefore) restoreModified(this.#fs, this.#markerPath, marker.mtimeMs)
      }
    } finally {
      this.#lock.release()
    }
    if (isAsBefore && this.#mtimeMs !== undefined)
      restoreModified(this.#fs, this.dir, this.#mtimeMs)
  }
}

function realPathOf(dir: string): string {
  return unlessSystemError(() => realpathSync.native(dir)) ?? dir
}
