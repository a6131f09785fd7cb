import { isDeepStrictEqual } from 'node:util'
import type { StorageIoError } from '../../base/errors.ts'
import type { PartitionPath } from '../../sources/locate/resolve-path.ts'
import { fingerprint } from '../../sources/start-checks/fingerprint.ts'
import {
  changeSideFiles,
  type FileChange,
  LockedRoot,
  MANY_PARTITIONS,
  readRootState,
  RisingPoints,
} from '../../storage/index.ts'
import { beginBackup } from './backup.ts'
import { withLocks } from './locks.ts'
import { changedFile, type RepairResult, type RepairTarget } from './result.ts'
import type { RepairOptions } from './run.ts'
import type { SidePlan, SideWrite } from './side-plan.ts'

/**
 * The log directories of a command that repairs several partitions. It has one at a time, because
 * two paths may name the same directory. A dry run locks none, and keeps their recovery points in
 * its overlay. The owner calls {@link close}.
 */
export class LockedRoots {
  readonly #options: RepairOptions
  readonly #partitionCount: number
  readonly #failures = new Map<string, StorageIoError>()
  #dir: string | undefined
  #locked: LockedRoot | undefined
  #dryPoints: RisingPoints | undefined

  /** @param partitionCount a single partition takes the lock itself */
  constructor(options: RepairOptions, partitionCount: number) {
    this.#options = options
    this.#partitionCount = partitionCount
  }

  /** That of the present partition. It takes the lock at the first change. */
  get locked(): LockedRoot | undefined {
    return this.#locked
  }

  /** Why the repair of a partition directory may not be on the disk. */
  failureOf(dir: string): StorageIoError | undefined {
    return this.#failures.get(dir) ?? this.#locked?.failures.get(dir)
  }

  #enter(dir: string | undefined): void {
    if (dir === this.#dir) return
    this.close()
    if (dir === undefined || this.#partitionCount === 1) return
    const { fs, dryRun } = this.#options
    const defersSyncs = this.#partitionCount >= MANY_PARTITIONS
    this.#dir = dir
    if (dryRun) this.#dryPoints = new RisingPoints(fs, dir)
    else this.#locked = new LockedRoot(fs, dir, { defersSyncs })
  }

  /**
   * Brings a log directory up to date for a partition that has no plan.
   * @param dir undefined if the partition is in no log directory
   */
  settle(dir: string | undefined): void {
    this.#enter(dir)
    this.#dryPoints?.write()
    this.#locked?.settle()
  }

  /**
   * Carries out a plan. Some of its files may wait for `LockedRoot.nameDrafts`.
   * @returns undefined, with nothing changed, if the partition has changed since it was planned
   */
  apply(target: PartitionPath, { result, write, point }: SidePlan): RepairResult | undefined {
    this.#enter(target.root)
    const backup = write === undefined ? null : this.#write(target, write)
    if (backup === undefined) return undefined
    const raised = point && (this.#locked ?? this.#dryPoints)?.raise(point)
    return { ...withPoints(result, target, raised), backup }
  }

  /** @returns the `backup` of the result; undefined if the plan does not hold any more */
  #write(target: RepairTarget, write: SideWrite): string | null | undefined {
    const root = this.#locked
    const options = { ...this.#options, fs: root ?? this.#options.fs }
    const { fs } = options
    const change = (): string | null | undefined => {
      const isAsPlanned =
        fingerprint(fs, target.dir) === write.fingerprint &&
        isDeepStrictEqual(readRootState(fs, target.dir), write.rootState)
      if (!isAsPlanned) return undefined
      const backup = write.backup && beginBackup(target, options, write.backup)
      // A backup says whether its repair was finished, so the repair must be durable first.
      const deferral = backup?.keeping.hasBegun === true ? 'recovery-point' : 'syncs'
      if (root === undefined) changeSideFiles(fs, write.change)
      else root.changeSideFiles(write.change, deferral)
      return backup?.finish() ?? null
    }
    options.beforeChange?.()
    if (root === undefined) return withLocks(fs, target, options, change)
    // Every writer of a partition first takes the lock of its log directory.
    root.lock(options)
    return change()
  }

  close(): void {
    const root = this.#locked
    this.#dryPoints?.write()
    this.#dir = this.#locked = this.#dryPoints = undefined
    root?.close()
    for (const [dir, failure] of root?.failures ?? []) this.#failures.set(dir, failure)
  }
}

/** A plan has not seen the recovery points of the other partitions, so it lacks the size of their file. */
function withPoints(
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
