/**
 * Opens one partition for a command or for `openLog` to write in place, whether it lies in a
 * broker's log directory or alone. Before anything changes, the opening is planned in a trial,
 * which is a rehearsal in memory. The plan has the permit for the truncations that recovery may
 * make (storage/writer/opening-plan.ts).
 */
import { basename, dirname, join, resolve } from 'node:path'
import { lowest } from '../../base/collections/highest.ts'
import { PartitionLockedError } from '../../base/errors.ts'
import { lowerEndCheckpoints } from '../checkpoints/end-checkpoints.ts'
import type { LockProbe } from '../locks/log-dir-guard.ts'
import { logDirOf, readLogDirState, type LogDirState } from '../locks/log-dir-state.ts'
import { LOG_SUFFIX, parseFileName, PARTITION_LOCK_NAME } from '../files/names.ts'
import { PartitionLock } from '../locks/partition-lock.ts'
import { retryIfRemoved } from '../locks/retry-if-removed.ts'
import { diskFileSystem } from '../files/disk.ts'
import type { FileSystem } from '../files/file-system.ts'
import { restoreModified } from '../files/file-operations.ts'
import type { Permit } from '../opening/permit.ts'
import { Log } from '../log/log.ts'
import {
  type OpeningCut,
  type OpeningOptions,
  type OpeningPlan,
  planOpening,
} from './opening-plan.ts'
import { LogDirSession } from './log-dir-session.ts'
import { inStoredCase } from '../files/letter-case.ts'
import {
  storedOffsetsOf,
  LogDirOffsets,
  OwnCheckpointOffsets,
  type StoredOffsets,
  type OffsetChanges,
} from '../checkpoints/stored-offsets.ts'
import { recoveryOptionsFrom } from '../checkpoints/recovery-point.ts'

export interface PartitionWriterOptions extends OpeningOptions {
  /**
   * Whether the user asserts that no broker runs, so that a log directory is written although its
   * `.lock` may be a broker's.
   */
  readonly brokerIsStopped?: boolean | undefined
  readonly lockProbe?: LockProbe | undefined
  /**
   * The result of `lockLeftoversIn` for the log directory, from a caller that locks it many times.
   * @internal
   */
  readonly lockLeftovers?: readonly string[] | undefined
  /**
   * The permit of a caller that has made the trial itself. Without it, the log is opened in memory
   * first, so that a refusal changes no byte.
   */
  readonly permit?: Permit | undefined
  /**
   * The plan that {@link PartitionWriter.ensureOpens} has returned for the same options, if the
   * directory has not changed since.
   */
  readonly plan?: OpeningPlan | undefined
  /**
   * Whether, outside a log directory, recovery begins at the recovery point in the partition's
   * `kafkats-checkpoint`, and not at the log start.
   */
  readonly usesOwnRecoveryPoint?: boolean | undefined
  /**
   * The session that holds the log directory's lock, if several of its partitions are written at
   * once. Its owner ends it.
   */
  readonly logDirSession?: LogDirSession | undefined
  /**
   * Whether this writer shares the lock of its log directory with the other writers of this thread
   * that set this option. The lock is released when the last has ended.
   */
  readonly sharesLogDir?: boolean | undefined
}

interface OpenedDir extends Partial<Pick<OpeningPlan, 'restore'>> {
  /** The modification time of the partition directory before it was opened. */
  readonly mtimeMs: number | undefined
  readonly log: Log
  readonly cut: OpeningCut | undefined
  readonly created: string | undefined
  /** The log end, if the checkpointed high watermark lies beyond it and must be lowered to it. */
  readonly committedEnd?: bigint | undefined
}

/**
 * A partition that is open for writing in place. In a log directory it takes its log start,
 * recovery point and clean state from there, and keeps brokers and other writers out.
 *
 * It leaves the log directory as a broker expects it. The clean marker, `.kafka_cleanshutdown`, is
 * absent while something may be half written, and is put back only after everything was flushed and
 * closed.
 */
export class PartitionWriter {
  readonly log: Log
  readonly offsets: StoredOffsets
  /**
   * The backup of the bytes that opening the log had to truncate, or undefined if there is none.
   */
  readonly cut: OpeningCut | undefined
  readonly #fs: FileSystem
  /**
   * The highest directory that the opening has created, or undefined if the partition directory
   * existed.
   */
  readonly #highestCreatedDir: string | undefined
  readonly #restore: (() => void) | undefined
  readonly #mtimeMs: number | undefined
  readonly #session: LogDirSession | undefined
  readonly #committedEnd: bigint | undefined
  /** Whether this writer still has to end its use of the log directory's session. */
  #ownsSession: boolean

  private constructor(
    fs: FileSystem,
    opened: OpenedDir,
    session: LogDirSession | undefined,
    ownsSession: boolean,
    ownOffsets: OffsetChanges = {},
  ) {
    this.offsets = session
      ? new LogDirOffsets(fs, session.dir, opened.log)
      : new OwnCheckpointOffsets(opened.log, ownOffsets)
    this.#ownsSession = ownsSession
    this.log = opened.log
    this.cut = opened.cut
    this.#fs = fs
    this.#highestCreatedDir = opened.created
    this.#restore = opened.restore
    this.#mtimeMs = opened.mtimeMs
    this.#session = session
    this.#committedEnd = opened.committedEnd
  }

  /**
   * Opens a partition for writing. Throws PartitionLockedError if a broker or another writer has
   * the log directory, and the errors of {@link Log.open}.
   */
  static open(dir: string, options: PartitionWriterOptions = {}): PartitionWriter {
    const fs = options.fs ?? diskFileSystem
    const path = inStoredCase(resolve(dir))
    const logDir = options.logDirSession?.dir ?? logDirOf(fs, path)
    if (logDir === undefined) {
      const { logOptions, offsets } = openingAlone(fs, path, options)
      const opened = loadByPlan(fs, path, logOptions, planFor(fs, path, logOptions))
      return new PartitionWriter(fs, opened, undefined, false, offsets)
    }
    const { sharesLogDir = false } = options
    const { logOptions, storedRecoveryPoint, highWatermark } = openingInLogDir(
      fs,
      logDir,
      path,
      options,
    )
    const plan = planFor(fs, path, logOptions)
    const session =
      options.logDirSession ??
      (sharesLogDir
        ? LogDirSession.share(fs, logDir, options)
        : LogDirSession.begin(fs, logDir, options))
    const ownsSession = options.logDirSession === undefined
    session.lock()
    const { spaceError } = session
    // If the disk is too full even for the lock, an append cannot succeed, and the clean marker
    // could not be put back. A repair, which has no `keepCutsFor`, continues because it may free
    // space.
    if (spaceError !== undefined && options.keepCutsFor !== undefined) {
      if (ownsSession) session.end()
      throw spaceError
    }
    const damaged = plan.permit.damagedEndOf(path)?.segment
    const recoveryPoint = lowest(options.recoveryPoint ?? storedRecoveryPoint, damaged)
    // The checkpoint is first lowered to where recovery begins. If the recovery is interrupted,
    // nobody may trust the indexes that it has emptied.
    const beforeLoad = (opening: FileSystem): void => {
      options.beforeLoad?.(opening)
      if (recoveryPoint < storedRecoveryPoint)
        session.writeRecoveryPoint(basename(path), recoveryPoint)
    }
    const beforeTruncation = (offset: bigint, lowestEnd = offset): void => {
      options.beforeTruncation?.(offset, lowestEnd)
      lowerEndCheckpoints(fs, { logDir, dirName: basename(path) }, lowestEnd)
    }
    try {
      session.removeMarker()
      const opened = loadByPlan(fs, path, { ...logOptions, beforeLoad, beforeTruncation }, plan)
      const { logEndOffset } = opened.log
      const committedEnd = highWatermark > logEndOffset ? logEndOffset : undefined
      return new PartitionWriter(fs, { ...opened, committedEnd }, session, ownsSession)
    } catch (error) {
      // If another writer has the partition, nothing was changed, so the clean marker may come
      // back.
      if (!(error instanceof PartitionLockedError)) session.markUnclean()
      if (ownsSession) session.end()
      throw error
    }
  }

  /**
   * Plans the opening without changing anything, and throws the error with which {@link open} would
   * refuse the directory.
   * @param state the offsets that the log directory records for the partition, from a caller that
   * examines many partitions
   */
  static ensureOpens(
    dir: string,
    options: PartitionWriterOptions,
    state?: LogDirState,
  ): OpeningPlan {
    const fs = options.fs ?? diskFileSystem
    const path = inStoredCase(resolve(dir))
    const logDir = options.logDirSession?.dir ?? logDirOf(fs, path)
    const { logOptions } =
      logDir === undefined
        ? openingAlone(fs, path, options)
        : openingInLogDir(fs, logDir, path, options, state)
    return planFor(fs, path, logOptions)
  }

  /** The partition's log directory, or undefined if it is in none. */
  get logDir(): string | undefined {
    return this.#session?.dir
  }

  /**
   * Closes the log. In a log directory everything is flushed, the recovery point is written, and
   * the clean marker is put back if it was there. If that fails, the marker stays absent, so that
   * the broker recovers.
   * @param options.isOnlyReplica whether no follower has to fetch the records, so that the
   * checkpointed high watermark becomes the log end
   */
  close(options: { readonly flush: boolean; readonly isOnlyReplica?: boolean }): void {
    const { log } = this
    const session = this.#session
    session?.markUnclean()
    try {
      try {
        this.offsets.beforeClose()
        log.close({ flush: session !== undefined || options.flush })
      } catch (error) {
        log.abandon()
        throw error
      }
      // A power cut can leave the high watermark beyond the log end. It is lowered here, as a
      // broker does when it starts.
      if (session !== undefined && this.#committedEnd !== undefined)
        lowerEndCheckpoints(
          this.#fs,
          { logDir: session.dir, dirName: basename(log.dir) },
          this.#committedEnd,
        )
      session?.writeRecoveryPoint(basename(log.dir), log.logEndOffset)
      if (options.isOnlyReplica === true)
        session?.writeHighWatermark(basename(log.dir), log.logEndOffset)
      session?.unmarkUnclean()
    } finally {
      this.#endSession()
    }
  }

  #endSession(): void {
    if (!this.#ownsSession) return
    this.#ownsSession = false
    this.#session?.end()
  }

  /**
   * Closes a log to which nothing was appended, and restores its directory: it removes what the
   * opening has created, and puts back the files that it has changed. Repairs of the opening stay,
   * and so does a directory that another writer has taken meanwhile.
   */
  discard(): void {
    const { log } = this
    if (this.#highestCreatedDir === undefined && this.#restore === undefined) {
      this.close({ flush: true })
      return
    }
    const session = this.#session
    session?.markUnclean()
    try {
      const hasFailed = !log.isOpen
      try {
        log.close()
      } finally {
        log.abandon()
      }
      if (this.#highestCreatedDir !== undefined)
        removeEmptyLog(this.#fs, log.dir, this.#highestCreatedDir)
      else if (!hasFailed) this.#restoreDir()
      // After a failed append the marker stays absent, because the log may have bytes that only
      // recovery can judge.
      if (!hasFailed || !this.#fs.exists(log.dir)) session?.unmarkUnclean()
    } finally {
      this.#endSession()
    }
  }

  #restoreDir(): void {
    if (!changeIfFree(this.#fs, this.log.dir, () => this.#restore?.())) return
    if (this.#mtimeMs !== undefined) restoreModified(this.#fs, this.log.dir, this.#mtimeMs)
  }

  /**
   * Closes the log after a failure, as far as that is possible. It is recovered when it is opened
   * again.
   */
  abandon(): void {
    this.#session?.markUnclean()
    try {
      this.log.abandon()
    } finally {
      this.#endSession()
    }
  }
}

/**
 * Returns the options and the stored offsets of a partition outside a log directory, which has them
 * in its `kafkats-checkpoint`.
 */
function openingAlone(
  fs: FileSystem,
  path: string,
  options: PartitionWriterOptions,
): { readonly logOptions: PartitionWriterOptions; readonly offsets: OffsetChanges } {
  const { stored, ...confirmed } = storedOffsetsOf(fs, path, undefined)
  const point = options.usesOwnRecoveryPoint === true ? stored?.recoveryPoint : undefined
  const from = point && recoveryOptionsFrom(fs, path, point)
  const logStartOffset = options.logStartOffset ?? confirmed.logStartOffset
  return {
    logOptions: { ...options, ...from, logStartOffset },
    // The stored recovery point is carried over only if its indexes were confirmed too.
    offsets: { ...confirmed, recoveryPoint: from?.syncedPart && point },
  }
}

/**
 * Returns the options of a partition in a log directory, with its checkpointed recovery point and
 * high watermark. Throws PartitionLockedError if a broker runs there.
 */
function openingInLogDir(
  fs: FileSystem,
  logDir: string,
  path: string,
  options: PartitionWriterOptions,
  known?: LogDirState,
): {
  readonly logOptions: PartitionWriterOptions
  readonly storedRecoveryPoint: bigint
  readonly highWatermark: bigint
} {
  const existing =
    options.logDirSession ??
    (options.sharesLogDir === true ? LogDirSession.findShared(fs, logDir) : undefined)
  if (existing === undefined) LogDirSession.refuseBroker(fs, logDir, options)
  // The state is read anew for a shared session, because its other writers change the checkpoints.
  const state = known ?? options.logDirSession?.stateOf(path) ?? readLogDirState(fs, path)
  const wasClean = existing?.wasClean ?? state?.cleanShutdown === true
  return {
    logOptions: {
      ...options,
      logStartOffset: options.logStartOffset ?? state?.logStartOffset,
      recoveryPoint: options.recoveryPoint ?? state?.recoveryPoint,
      cleanShutdown: options.cleanShutdown ?? wasClean,
    },
    storedRecoveryPoint: state?.recoveryPoint ?? 0n,
    highWatermark: state?.highWatermark ?? 0n,
  }
}

/**
 * Returns the caller's plan, or else makes one in a trial, which refuses a directory before
 * anything in it changes.
 */
function planFor(fs: FileSystem, path: string, options: PartitionWriterOptions): OpeningPlan {
  const { permit, plan } = options
  if (plan !== undefined) return plan
  if (permit !== undefined) return { permit, keep: () => undefined, restore: undefined }
  return retryIfRemoved(() => planOpening(fs, path, options))
}

function loadByPlan(
  fs: FileSystem,
  path: string,
  options: PartitionWriterOptions,
  { permit, keep, restore }: OpeningPlan,
): OpenedDir {
  const created = highestMissing(fs, path)
  const mtimeMs = fs.stat(path)?.mtimeMs
  const cut = keep()
  const beforeLoad = (opening: FileSystem): void => {
    options.beforeLoad?.(opening)
    options.losses?.giveUp(opening)
  }
  const log = Log.load(path, { ...options, beforeLoad, permit })
  return { log, cut, created, restore, mtimeMs }
}

function highestMissing(fs: FileSystem, path: string): string | undefined {
  if (fs.exists(path)) return undefined
  const parent = dirname(path)
  return parent === path ? path : (highestMissing(fs, parent) ?? path)
}

/**
 * Removes a log without records that the opening has created, unless another writer has taken it.
 * @param created the highest directory to remove, which is `dir` or one above it
 */
function removeEmptyLog(fs: FileSystem, dir: string, created: string): void {
  const wasFree = changeIfFree(fs, dir, () => {
    const names = fs.list(dir).filter((name) => name !== PARTITION_LOCK_NAME)
    const isEmpty = names.every(
      (name) =>
        parseFileName(name) !== undefined &&
        (!name.endsWith(LOG_SUFFIX) || fs.stat(join(dir, name))?.size === 0),
    )
    if (isEmpty) for (const name of names) fs.remove(join(dir, name))
  })
  if (!wasFree) return
  for (let current = dir; fs.list(current).length === 0; current = dirname(current)) {
    fs.removeDirectory(current)
    if (current === created) return
  }
}

/** Locks a partition directory. Returns undefined if another writer has it. */
function lockIfFree(fs: FileSystem, dir: string): PartitionLock | undefined {
  try {
    return PartitionLock.acquire(fs, dir)
  } catch (error) {
    if (error instanceof PartitionLockedError) return undefined
    throw error
  }
}

/**
 * Runs `change` under the lock of a partition directory. Returns false without running it if
 * another writer has the directory.
 */
function changeIfFree(fs: FileSystem, dir: string, change: () => void): boolean {
  const lock = lockIfFree(fs, dir)
  if (lock === undefined) return false
  try {
    change()
  } catch (error) {
    lock.abandon()
    throw error
  }
  lock.release()
  return true
}
