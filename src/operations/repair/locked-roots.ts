import { dirname } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import type { StorageIoError } from '../../base/errors.ts'
import { fingerprint } from '../../sources/start-checks/fingerprint.ts'
import {
  type FileChange,
  LockedRoot,
  MANY_PARTITIONS,
  readRootState,
  RisingPoints,
} from '../../storage/index.ts'
import { beginBackup } from './backup.ts'
import { changedFile, type RepairResult, type RepairTarget } from './result.ts'
import type { RepairOptions } from './run.ts'
import type { SidePlan } from './side-plan.ts'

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

  get isLocked(): boolean {
    return this.#locked?.isLocked === true
  }

  get hasDrafts(): boolean {
    return this.#locked?.hasDrafts === true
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
   * The log directory as a partition finds it that was not planned ahead.
   * @param dir undefined if the partition is in no log directory
   */
  settled(dir: string | undefined): LockedRoot | undefined {
    this.#enter(dir)
    this.#dryPoints?.write()
    this.#locked?.settle()
    return this.#locked
  }

  /**
   * Carries out a plan. Some of its files may wait for {@link nameDrafts}.
   * @returns undefined, with nothing changed, if the partition has changed since it was planned
   */
  apply(target: RepairTarget, { result, write, point }: SidePlan): RepairResult | undefined {
    this.#enter(dirname(target.dir))
    const root = this.#locked
    let backup: string | undefined
    if (root !== undefined && write !== undefined) {
      const options = { ...this.#options, fs: root }
      options.beforeChange?.()
      root.lock(options)
      const isAsPlanned =
        fingerprint(this.#options.fs, target.dir) === write.fingerprint &&
        isDeepStrictEqual(readRootState(root, target.dir), write.rootState)
      if (!isAsPlanned) return undefined
      const begun = write.backup && beginBackup(target, options, write.backup)
      // A backup says whether its repair was finished, so the repair must be durable first.
      root.changeSideFiles(
        write.change,
        begun?.keeping.hasBegun === true ? 'recovery-point' : 'syncs',
      )
      backup = begun?.finish()
    }
    const raised = point && (root ?? this.#dryPoints)?.raise(point)
    return { ...withPoints(result, target, raised), backup: backup ?? null }
  }

  nameDrafts(): void {
    this.#locked?.nameDrafts()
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
