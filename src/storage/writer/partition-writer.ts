import { basename, dirname, join, resolve } from 'node:path'
import { lowest } from '../../base/collections/highest.ts'
import { PartitionLockedError } from '../../base/errors.ts'
import { lowerEndCheckpoints } from '../checkpoints/end-checkpoints.ts'
import type { LockProbe } from '../locks/data-root-guard.ts'
import { dataRootOf, readRootState, type RootState } from '../locks/data-root.ts'
import { LOG_SUFFIX, parseFileName, PARTITION_LOCK_NAME } from '../files/names.ts'
import { PartitionLock } from '../locks/partition-lock.ts'
import { againIfRemoved } from '../locks/racing.ts'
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
} from './opening-backup.ts'
import { RootSession } from './root-session.ts'
import { inStoredCase } from '../files/letter-case.ts'
import {
  storedOffsetsOf,
  RootOffsets,
  PartitionOffsets,
  type StoredOffsets,
  type OffsetChanges,
} from '../checkpoints/stored-offsets.ts'
import { recoveringFrom } from '../checkpoints/recovery-point.ts'

export interface PartitionWriterOptions extends OpeningOptions {
  /** Write in a log directory although its `.lock` may be a broker's. */
  readonly brokerIsStopped?: boolean | undefined
  readonly lockProbe?: LockProbe | undefined
  /**
   * What `lockLeftoversIn` has found in the log directory, from a caller that locks it many times.
   * @internal
   */
  readonly lockLeftovers?: readonly string[] | undefined
  /** From a caller that has made the trial. Otherwise the log is opened in memory first, so that a refusal keeps every byte. */
  readonly permit?: Permit | undefined
  /** What {@link PartitionWriter.ensureOpens} has returned for the same options, if the directory has not changed since. */
  readonly plan?: OpeningPlan | undefined
  /** Outside a log directory, recovery begins at the partition's own recovery point, and not at its start. */
  readonly usesOwnRecoveryPoint?: boolean | undefined
  /** The session of the log directory, if several of its partitions are written at once; its owner ends it. */
  readonly rootSession?: RootSession | undefined
  /** The writers of a thread that give this share the lock of their log directory, until the last has ended. */
  readonly sharesRoot?: boolean | undefined
}

interface OpenedFolder extends Partial<Pick<OpeningPlan, 'restore'>> {
  /** When its names changed last, before it was opened. */
  readonly mtimeMs: number | undefined
  readonly log: Log
  readonly cut: OpeningCut | undefined
  readonly created: string | undefined
  /** The log end, if the checkpointed high watermark lies beyond it. */
  readonly committedEnd?: bigint | undefined
}

/**
 * A partition opened for writing in place. In a log directory it takes log start, recovery point and clean state from
 * there, keeps brokers and other writers apart, and leaves the root as a broker expects it: the clean marker is gone
 * while something may be half written, and back only after everything was flushed and closed.
 */
export class PartitionWriter {
  readonly log: Log
  readonly offsets: StoredOffsets
  /** What opening the log had to cut. */
  readonly cut: OpeningCut | undefined
  readonly #fs: FileSystem
  /** The highest directory that opening created; undefined if the partition directory was there. */
  readonly #created: string | undefined
  readonly #restore: (() => void) | undefined
  readonly #mtimeMs: number | undefined
  readonly #root: RootSession | undefined
  readonly #committedEnd: bigint | undefined
  /** This writer has yet to end its use of the session. */
  #ownsRoot: boolean

  private constructor(
    fs: FileSystem,
    opened: OpenedFolder,
    root: RootSession | undefined,
    ownsRoot: boolean,
    ownOffsets: OffsetChanges = {},
  ) {
    this.offsets = root
      ? new RootOffsets(fs, root.dir, opened.log)
      : new PartitionOffsets(opened.log, ownOffsets)
    this.#ownsRoot = ownsRoot
    this.log = opened.log
    this.cut = opened.cut
    this.#fs = fs
    this.#created = opened.created
    this.#restore = opened.restore
    this.#mtimeMs = opened.mtimeMs
    this.#root = root
    this.#committedEnd = opened.committedEnd
  }

  /** Throws PartitionLockedError if a broker or another writer has the log directory, and what {@link Log.open} throws. */
  static open(dir: string, options: PartitionWriterOptions = {}): PartitionWriter {
    const fs = options.fs ?? diskFileSystem
    const path = inStoredCase(resolve(dir))
    const root = options.rootSession?.dir ?? dataRootOf(fs, path)
    if (root === undefined) {
      const { logOptions, offsets } = openingAlone(fs, path, options)
      const opened = openLog(fs, path, logOptions, planned(fs, path, logOptions))
      return new PartitionWriter(fs, opened, undefined, false, offsets)
    }
    const { sharesRoot = false } = options
    const { logOptions, noted, highWatermark } = openingInRoot(fs, root, path, options)
    const plan = planned(fs, path, logOptions)
    const session =
      options.rootSession ??
      (sharesRoot ? RootSession.share(fs, root, options) : RootSession.begin(fs, root, options))
    const ownsRoot = options.rootSession === undefined
    session.lock()
    const { spaceError } = session
    // An append cannot succeed then, and the clean marker could not be put back. A repair may still free space.
    if (spaceError !== undefined && options.keepCutsFor !== undefined) {
      if (ownsRoot) session.end()
      throw spaceError
    }
    const damaged = plan.permit.damagedEndOf(path)?.segment
    const recoveryPoint = lowest(options.recoveryPoint ?? noted, damaged)
    // If the recovery is interrupted, nobody may trust the indexes that it has emptied.
    const beforeLoad = (opening: FileSystem): void => {
      options.beforeLoad?.(opening)
      if (recoveryPoint < noted) session.writeRecoveryPoint(basename(path), recoveryPoint)
    }
    const beforeTruncation = (offset: bigint, lowestEnd = offset): void => {
      options.beforeTruncation?.(offset, lowestEnd)
      lowerEndCheckpoints(fs, { root, folder: basename(path) }, lowestEnd)
    }
    try {
      session.removeMarker()
      const opened = openLog(fs, path, { ...logOptions, beforeLoad, beforeTruncation }, plan)
      const { logEndOffset } = opened.log
      const committedEnd = highWatermark > logEndOffset ? logEndOffset : undefined
      return new PartitionWriter(fs, { ...opened, committedEnd }, session, ownsRoot)
    } catch (error) {
      // Another writer in the directory: nothing was changed, so the marker is still right.
      if (!(error instanceof PartitionLockedError)) session.keepMarkerAway()
      if (ownsRoot) session.end()
      throw error
    }
  }

  /**
   * Throws what {@link open} would refuse a directory with, and changes nothing.
   * @param state what the log directory records of it, from a caller that looks at many partitions
   */
  static ensureOpens(dir: string, options: PartitionWriterOptions, state?: RootState): OpeningPlan {
    const fs = options.fs ?? diskFileSystem
    const path = inStoredCase(resolve(dir))
    const root = options.rootSession?.dir ?? dataRootOf(fs, path)
    const { logOptions } =
      root === undefined
        ? openingAlone(fs, path, options)
        : openingInRoot(fs, root, path, options, state)
    return planned(fs, path, logOptions)
  }

  /** Where the partition is in a log directory. */
  get root(): string | undefined {
    return this.#root?.dir
  }

  /**
   * Closes the log. In a log directory everything is flushed, the recovery point is written, and the clean marker put back
   * if it was there; if that fails the marker stays away, so that the broker recovers.
   * @param options.isOnlyReplica no follower has to fetch the records, so the checkpointed high watermark becomes the log end
   */
  close(options: { readonly flush: boolean; readonly isOnlyReplica?: boolean }): void {
    const { log } = this
    const root = this.#root
    root?.keepMarkerAway()
    try {
      try {
        this.offsets.beforeClose()
        log.close({ flush: root !== undefined || options.flush })
      } catch (error) {
        log.abandon()
        throw error
      }
      // A power cut can leave the high watermark beyond the log end, and a broker lowers it when it starts.
      if (root !== undefined && this.#committedEnd !== undefined)
        lowerEndCheckpoints(
          this.#fs,
          { root: root.dir, folder: basename(log.dir) },
          this.#committedEnd,
        )
      root?.writeRecoveryPoint(basename(log.dir), log.logEndOffset)
      if (options.isOnlyReplica === true)
        root?.writeHighWatermark(basename(log.dir), log.logEndOffset)
      root?.bringMarkerBack()
    } finally {
      this.#endRoot()
    }
  }

  #endRoot(): void {
    if (!this.#ownsRoot) return
    this.#ownsRoot = false
    this.#root?.end()
  }

  /**
   * Closes a log to which nothing was appended, and leaves its directory as it was: without what opening created, and with the files
   * that it changed. What opening had to repair stays repaired, and a directory stays that another writer has taken meanwhile.
   */
  discard(): void {
    const { log } = this
    if (this.#created === undefined && this.#restore === undefined) {
      this.close({ flush: true })
      return
    }
    const root = this.#root
    root?.keepMarkerAway()
    try {
      const hasFailed = !log.isOpen
      try {
        log.close()
      } finally {
        log.abandon()
      }
      if (this.#created !== undefined) removeEmptyLog(this.#fs, log.dir, this.#created)
      else if (!hasFailed) this.#restoreFolder()
      // A failed append may have left bytes that only recovery can judge.
      if (!hasFailed || !this.#fs.exists(log.dir)) root?.bringMarkerBack()
    } finally {
      this.#endRoot()
    }
  }

  #restoreFolder(): void {
    if (!changeIfFree(this.#fs, this.log.dir, () => this.#restore?.())) return
    if (this.#mtimeMs !== undefined) restoreModified(this.#fs, this.log.dir, this.#mtimeMs)
  }

  /** Closes after a failure, as far as that is possible; the log is recovered when it is opened again. */
  abandon(): void {
    this.#root?.keepMarkerAway()
    try {
      this.log.abandon()
    } finally {
      this.#endRoot()
    }
  }
}

/** Outside a log directory, the partition has its offsets in a file of its own. */
function openingAlone(
  fs: FileSystem,
  path: string,
  options: PartitionWriterOptions,
): { readonly logOptions: PartitionWriterOptions; readonly offsets: OffsetChanges } {
  const { stored, ...confirmed } = storedOffsetsOf(fs, path, undefined)
  const point = options.usesOwnRecoveryPoint === true ? stored?.recoveryPoint : undefined
  const from = point && recoveringFrom(fs, path, point)
  const logStartOffset = options.logStartOffset ?? confirmed.logStartOffset
  return {
    logOptions: { ...options, ...from, logStartOffset },
    offsets: { ...confirmed, recoveryPoint: from?.syncedPart && point },
  }
}

/** @returns also the recovery point and the high watermark that the log directory has noted */
function openingInRoot(
  fs: FileSystem,
  root: string,
  path: string,
  options: PartitionWriterOptions,
  known?: RootState,
): {
  readonly logOptions: PartitionWriterOptions
  readonly noted: bigint
  readonly highWatermark: bigint
} {
  const existing =
    options.rootSession ??
    (options.sharesRoot === true ? RootSession.findShared(fs, root) : undefined)
  if (existing === undefined) RootSession.refuseBroker(fs, root, options)
  // The writers of a shared session change its checkpoints, so those are read anew.
  const state = known ?? options.rootSession?.stateOf(path) ?? readRootState(fs, path)
  const wasClean = existing?.wasClean ?? state?.cleanShutdown === true
  return {
    logOptions: {
      ...options,
      logStartOffset: options.logStartOffset ?? state?.logStartOffset,
      recoveryPoint: options.recoveryPoint ?? state?.recoveryPoint,
      cleanShutdown: options.cleanShutdown ?? wasClean,
    },
    noted: state?.recoveryPoint ?? 0n,
    highWatermark: state?.highWatermark ?? 0n,
  }
}

/** Refuses a directory before anything of it changes, and finds what opening it would cut. */
function planned(fs: FileSystem, path: string, options: PartitionWriterOptions): OpeningPlan {
  const { permit, plan } = options
  if (plan !== undefined) return plan
  if (permit !== undefined) return { permit, keep: () => undefined, restore: undefined }
  return againIfRemoved(() => planOpening(fs, path, options))
}

function openLog(
  fs: FileSystem,
  path: string,
  options: PartitionWriterOptions,
  { permit, keep, restore }: OpeningPlan,
): OpenedFolder {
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

/** @param created the highest directory to remove, `dir` or one above it */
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
  for (let folder = dir; fs.list(folder).length === 0; folder = dirname(folder)) {
    fs.removeDirectory(folder)
    if (folder === created) return
  }
}

/** Undefined if another writer has the directory. */
function lockIfFree(fs: FileSystem, dir: string): PartitionLock | undefined {
  try {
    return PartitionLock.acquire(fs, dir)
  } catch (error) {
    if (error instanceof PartitionLockedError) return undefined
    throw error
  }
}

/** @returns false if another writer has the directory */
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
