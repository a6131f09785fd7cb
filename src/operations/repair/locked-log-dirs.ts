import { isDeepStrictEqual } from 'node:util'
import type { StorageIoError } from '../../base/errors.ts'
import type { PartitionPath } from '../../sources/locate/resolve-path.ts'
import { fingerprint } from '../../sources/start-checks/fingerprint.ts'
import {
  changeSideFiles,
  type FileChange,
  LockedLogDir,
  MANY_PARTITIONS,
  readLogDirState,
  PendingRecoveryPoints,
} from '../../storage/index.ts'
import { beginBackup } from './backup.ts'
import { withLocks } from './locks.ts'
import { changedFile, type RepairResult, type RepairTarget } from './result.ts'
import type { RepairOptions } from './run-repair.ts'
import type { SidePlan, SideWrite } from './side-plan.ts'

/**
 * Holds the lock of the current log directory for a command that repairs several partitions, and
 * applies the plans that were made ahead for them (operations/repair/side-plan.ts). The partitions
 * of a log directory then share one lock, their syncs, and one rewrite of the recovery point
 * checkpoint.
 *
 * Only one log directory is locked at a time, because two paths may name the same directory. A dry
 * run locks nothing, and writes the recovery points to its in-memory file system. The owner must
 * call {@link close}.
 */
export class LockedLogDirs {
  readonly #options: RepairOptions
  readonly #partitionCount: number
  readonly #failures = new Map<string, StorageIoError>()
  #dir: string | undefined
  #locked: LockedLogDir | undefined
  #dryRunRecoveryPoints: PendingRecoveryPoints | undefined

  /**
   * @param partitionCount the number of partitions to repair. If it is 1, nothing is locked here, and
   * the repair takes the locks itself.
   */
  constructor(options: RepairOptions, partitionCount: number) {
    this.#options = options
    this.#partitionCount = partitionCount
  }

  /**
   * The log directory of the current partition, which takes its lock at the first change. It is
   * undefined in a dry run, for a single partition, and outside a log directory.
   */
  get locked(): LockedLogDir | undefined {
    return this.#locked
  }

  /**
   * Returns the error of a deferred write or sync, because of which the repair of a partition
   * directory may not be on disk. Returns undefined if there was none.
   */
  failureOf(dir: string): StorageIoError | undefined {
    return this.#failures.get(dir) ?? this.#locked?.failures.get(dir)
  }

  /** Makes `dir` the current log directory, and closes the previous one. */
  #enter(dir: string | undefined): void {
    if (dir === this.#dir) return
    this.close()
    if (dir === undefined || this.#partitionCount === 1) return
    const { fs, dryRun } = this.#options
    const defersSyncs = this.#partitionCount >= MANY_PARTITIONS
    this.#dir = dir
    if (dryRun) this.#dryRunRecoveryPoints = new PendingRecoveryPoints(fs, dir)
    else this.#locked = new LockedLogDir(fs, dir, { defersSyncs })
  }

  /**
   * Completes the deferred writes of a log directory, before a partition without a plan is repaired
   * in it.
   * @param dir the log directory, or undefined if the partition is in none
   */
  settle(dir: string | undefined): void {
    this.#enter(dir)
    this.#dryRunRecoveryPoints?.write()
    this.#locked?.settle()
  }

  /**
   * Carries out a plan. Some of its files may keep temporary names until `LockedLogDir.renameDrafts` is
   * called.
   * @returns the result of the repair, or undefined, with nothing changed, if the partition has
   * changed since it was planned
   */
  apply(
    target: PartitionPath,
    { result, write, recoveryPoint }: SidePlan,
  ): RepairResult | undefined {
    this.#enter(target.logDir)
    const backup = write === undefined ? null : this.#write(target, write)
    if (backup === undefined) return undefined
    const raised =
      recoveryPoint && (this.#locked ?? this.#dryRunRecoveryPoints)?.raise(recoveryPoint)
    return { ...withCheckpointChange(result, target, raised), backup }
  }

  /**
   * Makes the backup and writes the planned side files.
   * @returns the display path of the backup, null if none was made, or undefined if the plan is out
   * of date
   */
  #write(target: RepairTarget, write: SideWrite): string | null | undefined {
    const lockedLogDir = this.#locked
    const options = { ...this.#options, fs: lockedLogDir ?? this.#options.fs }
    const { fs } = options
    const change = (): string | null | undefined => {
      const isAsPlanned =
        fingerprint(fs, target.dir) === write.fingerprint &&
        isDeepStrictEqual(readLogDirState(fs, target.dir), write.logDirState)
      if (!isAsPlanned) return undefined
      const backup = write.backup && beginBackup(target, options, write.backup)
      // A backup records that its repair has finished, so the repair must be durable first, and
      // only the recovery point may be deferred.
      const deferral = backup?.backupFs.hasBegun === true ? 'recovery-point' : 'syncs'
      if (lockedLogDir === undefined) changeSideFiles(fs, write.change)
      else lockedLogDir.changeSideFiles(write.change, deferral)
      return backup?.finish() ?? null
    }
    options.beforeChange?.()
    if (lockedLogDir === undefined) return withLocks(fs, target, options, change)
    // The partition needs no lock of its own, because every writer first takes the lock of the log
    // directory.
    lockedLogDir.lock(options)
    return change()
  }

  close(): void {
    const lockedLogDir = this.#locked
    this.#dryRunRecoveryPoints?.write()
    this.#dir = this.#locked = this.#dryRunRecoveryPoints = undefined
    lockedLogDir?.close()
    for (const [dir, failure] of lockedLogDir?.failures ?? []) this.#failures.set(dir, failure)
  }
}

/**
 * Corrects the result's entry for the recovery point checkpoint. A plan has not seen the recovery
 * points of the other partitions, so it cannot know the size of that file.
 */
function withCheckpointChange(
  result: RepairResult,
  target: RepairTarget,
  change: FileChange | undefined,
): RepairResult {
  if (change === undefined) return result
  const points = changedFile(target, change)
  const filesChanged = result.filesChanged.map((each) =>
    each.file === points.file ? { ...each, ...points } : each,
  )
  return { ...result, filesChanged }
}
