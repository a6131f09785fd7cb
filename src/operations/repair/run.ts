import { dirname, join } from 'node:path'
import { closeAfter } from '../../base/close-after.ts'
import { PartitionLockedError } from '../../base/errors.ts'
import { fingerprint } from '../../sources/start-checks/fingerprint.ts'
import { RepairRefusedError } from '../../sources/start-checks/refusal.ts'
import {
  type ConfigProperties,
  type Consent,
  type Deferral,
  diskFileSystem,
  ensureRoomToUnshare,
  type FileChange,
  type FileSystem,
  foreignName,
  type KafkaVersion,
  type LoadFinding,
  type LockedRoot,
  type LockProbe,
  Log,
  logFileName,
  type LogOptions,
  OverlayFileSystem,
  parseKafkaVersion,
  PARTITION_LOCK_NAME,
  type Permit,
  permitFor,
  type Permitted,
  replaceFile,
  segmentBases,
  Trial,
  truncatedPaths,
  type VerifiedLogs,
} from '../../storage/index.ts'
import { DryRunDisk } from '../../sources/dry-run/disk.ts'
import { refuseLinkOutOfRoot } from '../../sources/locate/links.ts'
import { WriterLosses } from '../../sources/losses/writer-losses.ts'
import { segmentEndOf } from '../../sources/scan/segment-probes.ts'
import {
  changedFile,
  hasWork,
  isReported,
  logBytesRemoved,
  repairFinding,
  type RepairFinding,
  type RepairResult,
  type RepairTarget,
  shownPath,
} from './result.ts'
import { followsAnyCrash } from './after-crash.ts'
import { type BackupPlan, beginBackup, isCheckpoint } from './backup.ts'
import { changesOnlySideFiles, deferralOf } from './deferral.ts'
import { endOfBatches } from './end-of-batches.ts'
import { changesToKeep } from './needs-backup.ts'
import { isRoutine, type RoutineContext } from './routine.ts'
import { opensAsTiered } from './tiered.ts'
import { removedOffsets, withRecordCount } from './removed-records.ts'
import { transactionsLeftOpen } from './left-open.ts'
import { refuseLostStart } from './metadata-snapshots.ts'
import { judgePlan, type Removal } from './planned-losses.ts'
import { isWritersOwn } from './beside-writer.ts'
import { withLocks } from './locks.ts'

/** Options of all commands that repair. */
export interface RepairOptions extends Consent {
  readonly fs: FileSystem
  readonly config: ConfigProperties
  /**
   * The part of it that the user has given.
   * @internal
   */
  readonly givenConfig?: ConfigProperties | undefined
  /** Milliseconds since 1970. */
  readonly now: bigint
  readonly dryRun: boolean
  /** Keep what is removed. */
  readonly backup: boolean
  /** The directory for it, instead of the partition directory. */
  readonly backupDir?: string | undefined
  readonly brokerIsStopped: boolean
  /** The release whose engine is followed; see `LogOptions`. */
  readonly kafkaVersion?: KafkaVersion | undefined
  /** Work on a partition that is a symbolic link out of its log directory. */
  readonly followLinks?: boolean | undefined
  readonly lockProbe?: LockProbe | undefined
  /** Called when the plan is complete, before the first file changes. */
  readonly beforeChange?: (() => void) | undefined
  /**
   * Takes what a partition has lost, each time that its repair is planned.
   * @internal
   */
  readonly onLoss?: ((text: string) => void) | undefined
  /** Threads that may plan partitions or compute checksums; by default as many as the cores and the memory allow. */
  readonly threads?: number | undefined
  /**
   * The lock that a command on many partitions takes once.
   * @internal
   */
  readonly lockedRoot?: LockedRoot | undefined
  /**
   * Takes the plan, which is then not carried out.
   * @internal
   */
  readonly takePlan?: ((plan: RepairPlan) => void) | undefined
}

/** Options for a dry run over several partitions, each of which finds what the ones before it would leave in the log directory. */
export function carryingDryRun<O extends RepairOptions>(options: O): O {
  return options.dryRun ? { ...options, fs: new OverlayFileSystem(options.fs) } : options
}

/**
 * Options for work on the disk, which a dry run can only read. The owner calls {@link leaveDisk}.
 * @param onNote is told what the real run needs first
 */
export function onDisk(
  options: Omit<RepairOptions, 'fs' | 'kafkaVersion'> & {
    /** As on the command line: `4.4` or `4.4.0`. */
    readonly kafkaVersion?: string | undefined
  },
  onNote?: (text: string) => void,
): RepairOptions {
  const { kafkaVersion: version } = options
  const kafkaVersion = version === undefined ? undefined : parseKafkaVersion(version)
  const fs = options.dryRun ? new DryRunDisk({ onNote, isRepair: true }) : diskFileSystem
  return { fs, ...options, kafkaVersion, givenConfig: options.config }
}

/** Closes the files that a dry run has held beside a writer. */
export function leaveDisk({ fs }: RepairOptions): void {
  if (fs instanceof DryRunDisk) fs.close()
}

/** What the work reports when it is done. */
export interface RepairOutcome extends Removal {
  /** What the work itself found. */
  readonly findings: readonly RepairFinding[]
  /** What the log is afterwards; by default it is loaded again. Work whose files in the plan have only their sizes must give it. */
  readonly state?: FolderState
  /** The work has found nothing to do. Unless the log needs recovery, no file changes, and a broker does its own cleanup. */
  readonly isNeedless?: boolean
  /** See {@link RepairResult}. */
  readonly isStillDamaged?: true
}

/** One piece of work on a partition that can be done on any file system with the same result. */
export interface RepairWork {
  readonly command: string
  /** What the log has lost; by default that is looked up. It is `own` if the work answers for that itself. */
  readonly losses?: WriterLosses | 'own'
  /** Finds out what to do and does it in memory. */
  readonly plan: (trial: Permitted<OverlayFileSystem>) => RepairOutcome
  /** Does it; `changes` are those of the plan. */
  readonly act: (disk: Permitted, changes: readonly FileChange[]) => void
  /** The most that it may leave to the end of a command on many partitions; by default nothing. */
  readonly defers?: (loaded: readonly LoadFinding[]) => Deferral
  /** It flushes the log. If it may defer its syncs, a broker does the same work after a crash, and trusts no index or snapshot that it writes. */
  readonly isRecovery?: true
  /** Whether a change of the plan will be made; by default every one is. */
  readonly concerns?: (change: FileChange) => boolean
  /** Whether a broker makes the change at every start; by default that is not known. */
  readonly isRoutine?: (change: FileChange, context: RoutineContext) => boolean
  /** Whether the number of removed records is shown for this result; by default it is. */
  readonly isShownInFull?: (plan: RepairResult) => boolean
  /** The fingerprint of the partition, if the work has read it before its plan. */
  readonly planned?: string
  /** The log fetches from its leader afterwards, markers included, so no transaction is left open. */
  readonly isOfFollower?: true
  /** The partition directory was created for this work, so undoing it removes the directory. */
  readonly createsDirectory?: boolean
  /** What the plan learns of the logs. */
  readonly verifiedLogs?: VerifiedLogs | undefined
}

/** Some work that was done in memory. */
interface TriedWork {
  readonly work: RepairWork
  readonly judged: ReturnType<typeof judgePlan>
  /** Has the partition as it will be. */
  readonly overlay: OverlayFileSystem
  readonly outcome: RepairOutcome
  readonly losses: WriterLosses | undefined
  /** The fingerprint of the partition before. */
  readonly planned: string
  /** Gives up the proven losses before the work. */
  readonly giveUp: ((fs: FileSystem) => void) | undefined
}

/** What a repair is going to do. */
export interface RepairPlan extends TriedWork {
  /** Undefined in a dry run. */
  readonly permit: Permit | undefined
  /** Those that will be made. */
  readonly changes: readonly FileChange[]
  /** The last writer has failed or was killed. What it has left may not be on the disk, so the work is done in any case. */
  readonly isRepeated: boolean
  /** Undefined if nothing is to be kept. */
  readonly backup: BackupPlan | undefined
  readonly deferral: (hasBackup: boolean) => Deferral
  /** It changes only side files of the partition, and may raise its recovery point. */
  readonly isSideOnly: () => boolean
}

/**
 * Does some work first in memory, over the partition as it is, which shows what would change and whether it can be done
 * at all; then keeps what will be removed; then does it. With `dryRun` the first step is all.
 */
export function runRepair(
  target: RepairTarget,
  options: RepairOptions,
  work: RepairWork,
): RepairResult {
  const { result, plan } = describe(target, options, tryInMemory(target, options, work))
  if (options.takePlan === undefined)
    return { ...result, backup: apply(target, options, plan) ?? null }
  options.takePlan(plan)
  return result
}

function tryInMemory(target: RepairTarget, options: RepairOptions, work: RepairWork): TriedWork {
  const { fs, followLinks } = options
  if (followLinks !== true) refuseLinkOutOfRoot(fs, target)
  const foreign = foreignName(fs, target.dir)
  if (foreign !== undefined) {
    const message = `a broker could not load ${target.shown}, so nothing was changed`
    throw new RepairRefusedError(message, foreign, foreign.hint ?? '')
  }
  const planned = work.planned ?? fingerprint(fs, target.dir)
  const losses =
    work.losses === 'own' ? undefined : (work.losses ?? new WriterLosses({ ...target, fs }))
  const trial = new Trial(fs, { endCheck: 'none' })
  const overlay = trial.fs
  const hasLosses = losses !== undefined && losses.proven.length > 0
  const giveUp = hasLosses
    ? (on: FileSystem): void => withLocks(on, target, options, () => losses.giveUp(on))
    : undefined
  giveUp?.(overlay)
  const outcome = work.plan(trial)
  refuseLostStart({ before: fs, after: overlay }, target)
  const judged = judgePlan(trial, target, outcome, losses)
  return { work, overlay, outcome, judged, losses, planned, giveUp }
}

/** Throws LossNotAcceptedError if the work needs a consent that it lacks. */
function describe(
  target: RepairTarget,
  options: RepairOptions,
  trial: TriedWork,
): { readonly result: RepairResult; readonly plan: RepairPlan } {
  const { fs, dryRun, onLoss } = options
  const { work, overlay, outcome, judged, losses, giveUp } = trial
  const {
    loaded,
    logStartOffset,
    logStartOffsetBefore,
    isNeedless,
    isStillDamaged,
    findings: found,
    state,
  } = outcome
  // Read from the overlay before the disk below it changes.
  const after =
    state ??
    folderState(overlay, target.dir, {
      logStartOffset,
      isTiered: opensAsTiered(target, options),
    })
  const permit = dryRun ? undefined : permitFor(judged, options)
  for (const text of losses?.notes ?? []) onLoss?.(text)
  const all = overlay.changes()
  const context = { dir: target.dir, before: fs, after: overlay, ...after, now: options.now }
  const writers = new Set(all.filter((change) => isWritersOwn(change, context)))
  const writersFiles = new Set(Array.from(writers, ({ path }) => shownPath(target, path)))
  const reported = all.filter(
    (change) =>
      isReported(target, change) && !writers.has(change) && work.concerns?.(change) !== false,
  )
  const before = readableEnd(fs, target.dir, {
    isIntact: loaded?.length === 0,
    reached: (path, size) =>
      all.some((change) => change.path === path)
        ? undefined
        : work.verifiedLogs?.lastKept(path, size),
  })
  const logEndOffsetBefore = before ?? after.logStartOffset
  const removed =
    logStartOffsetBefore === undefined
      ? undefined
      : removedOffsets(
          { logStartOffset: logStartOffsetBefore, logEndOffset: logEndOffsetBefore },
          after,
        )
  const isRepeated = all.some(({ path }) => path === join(target.dir, PARTITION_LOCK_NAME))
  const isLeft =
    isNeedless === true && !isRepeated && reported.every((change) => isRoutine(change, context))
  const changes = isLeft ? [] : reported
  const loadFindings = isLeft ? [] : (loaded ?? [])
  const findings = [
    ...loadFindings.map((finding) => repairFinding(target, finding)),
    ...found,
  ].filter(({ file }) => !writersFiles.has(file))
  const filesChanged = changes.map((change) => ({
    ...changedFile(target, change),
    ...(work.isRoutine?.(change, context) === true && { isRoutine: true as const }),
  }))
  const isRecovered =
    loadFindings.some(({ isLoss }) => isLoss) ||
    (work.command === 'recover' &&
      (hasWork({ filesChanged }) || changes.some((change) => followsAnyCrash(change, context))))
  const leftOpen =
    work.isOfFollower !== true && (isRecovered || after.logEndOffset < logEndOffsetBefore)
      ? transactionsLeftOpen(context, target, { ...after, isIntact: !isRecovered })
      : undefined
  const plan: RepairResult = {
    partition: target.shown,
    logStartOffset: after.logStartOffset,
    logEndOffsetBefore,
    logEndOffset: after.logEndOffset,
    segments: after.segments,
    bytesRemoved: logBytesRemoved(changes),
    ...judged.unnamed,
    ...(removed !== undefined && { removed }),
    ...(leftOpen !== undefined && { transactionsLeftOpen: leftOpen }),
    filesChanged,
    backup: null,
    findings,
    ...(isStillDamaged && { isStillDamaged }),
    ...(dryRun && { dryRun: true }),
  }
  const result = work.isShownInFull?.(plan) === false ? plan : withRecordCount(fs, target.dir, plan)
  const facts = { dir: target.dir, changes, before: fs, after: overlay }
  const deferral = (hasBackup: boolean): Deferral =>
    deferralOf({ ...facts, hasBackup }, work.defers?.(loadFindings) ?? 'nothing')
  const isSideOnly = (): boolean => giveUp === undefined && changesOnlySideFiles(facts)
  const { command, createsDirectory } = work
  const keeps = options.backup && !dryRun
  const kept =
    keeps && giveUp === undefined && changes.length > 0
      ? changesToKeep(plan, changes, context, options.backupDir)
      : changes
  const backup =
    keeps && (giveUp !== undefined || kept.length > 0)
      ? { command, changes: kept, findings, createsDirectory }
      : undefined
  return { result, plan: { ...trial, permit, changes, isRepeated, backup, deferral, isSideOnly } }
}

/** Does the work a second time, on the disk. @returns the directory of the backup, as it is shown */
function apply(target: RepairTarget, options: RepairOptions, plan: RepairPlan): string | undefined {
  const { fs, dryRun } = options
  const { work, overlay, changes, giveUp, permit } = plan
  if (dryRun && fs instanceof OverlayFileSystem) carryRootChanges(target, overlay, fs)
  // The mark of an accepted gap may change no more than the time of a file.
  const givesUp = giveUp !== undefined && plan.outcome.loaded !== undefined
  if (permit === undefined || (changes.length === 0 && !givesUp && !plan.isRepeated))
    return undefined
  options.beforeChange?.()
  const backup = plan.backup && beginBackup(target, options, plan.backup)
  if (backup === undefined) ensureRoomToUnshare(fs, truncatedPaths(changes))
  const keeping = backup?.keeping
  try {
    requireUnchanged(fs, target, plan)
    changePartition(target, options, plan.deferral(keeping?.hasBegun === true), () => {
      giveUp?.(keeping ?? fs)
      work.act({ fs: keeping ?? fs, permit }, changes)
    })
  } catch (error) {
    // Work that locks the partition twice may be refused after it has changed segments.
    if (error instanceof PartitionLockedError && keeping?.hasReplacedLog === false)
      keeping.discard()
    throw error
  }
  return backup?.finish()
}

function requireUnchanged(
  fs: FileSystem,
  target: RepairTarget,
  { planned, work }: TriedWork,
): void {
  if (fingerprint(fs, target.dir) === planned) return
  throw new PartitionLockedError(
    `${target.shown} was written to while "${work.command}" was being planned`,
    {
      file: target.dir,
      hint: 'nothing was changed; run the command again when nothing else writes there',
    },
  )
}

/** The next partition of a dry run finds the files of the log directory as this one would leave them. */
function carryRootChanges(
  target: RepairTarget,
  from: OverlayFileSystem,
  to: OverlayFileSystem,
): void {
  const root = dirname(target.dir)
  for (const { path, sizeAfter } of from.changes()) {
    if (dirname(path) !== root || !isCheckpoint(path) || sizeAfter === undefined) continue
    replaceFile(to, path, from.readFile(path, sizeAfter))
  }
}

/** Makes the changes of a repair, under the lock that a command on many partitions takes once. */
export function changePartition(
  { dir }: RepairTarget,
  options: RepairOptions,
  deferral: Deferral,
  work: () => void,
): void {
  if (options.lockedRoot === undefined) work()
  else options.lockedRoot.change({ dir, deferral }, options, work)
}

interface FolderState {
  readonly logStartOffset: bigint
  readonly logEndOffset: bigint
  readonly segments: number
}

function folderState(
  fs: FileSystem,
  dir: string,
  start: Pick<LogOptions, 'logStartOffset' | 'isTiered'>,
): FolderState {
  return closeAfter(Log.load(dir, { fs, readOnly: true, ...start }), (log) => {
    return {
      logStartOffset: log.logStartOffset,
      logEndOffset: log.logEndOffset,
      segments: log.segments.length,
    }
  })
}

/** The end of the last batch of the last segment, as far as its headers can be followed; undefined without a segment. */
function readableEnd(
  fs: FileSystem,
  dir: string,
  {
    isIntact,
    reached,
  }: {
    /** Opening the log has found nothing to repair, so the headers before the last index entry need not be followed. */
    readonly isIntact: boolean
    /** Where a batch begins that the walk over a log reaches, as late as possible. */
    readonly reached: (path: string, size: number) => number | undefined
  },
): bigint | undefined {
  const base = segmentBases(fs, dir).at(-1)
  if (base === undefined) return undefined
  const path = join(dir, logFileName(base))
  if (fs.stat(path)?.isFile !== true) return undefined
  const end = isIntact ? segmentEndOf(fs, dir, base) : undefined
  if (end?.isClean === true) return end.nextOffset
  return endOfBatches(fs, path, (size) => reached(path, size) ?? 0) ?? base
}
