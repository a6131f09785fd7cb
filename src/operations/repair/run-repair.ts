/**
 * The procedure that every repair of a partition follows, in `recover`, `reindex`, `truncate`,
 * `retain`, `compact` and `erase`. A command describes its work as a `RepairWork`, and `runRepair`
 * takes it through these steps:
 *
 * 1. It runs the work in a trial, on an overlay of the disk that keeps all changes in memory
 *    (storage/opening/trial.ts). The changes in the overlay are the plan, and a dry run ends with
 *    them.
 * 2. It refuses the losses that the user has not accepted, and gets a permit, which allows the log
 *    to be truncated only as the trial has shown (storage/opening/permit.ts).
 * 3. It saves what will be removed in a backup (operations/repair/backup.ts).
 * 4. It checks that nobody has written to the partition meanwhile, and runs the work again on the
 *    disk.
 */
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
  foreignNameError,
  type KafkaVersion,
  type LoadFinding,
  type LockedLogDir,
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
import { refuseLinkOutOfLogDir } from '../../sources/locate/destinations/links.ts'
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
  displayPathOfFile,
} from './result.ts'
import { followsAnyCrash } from './after-crash.ts'
import { type BackupPlan, beginBackup, isCheckpoint } from './backup.ts'
import { changesOnlySideFiles, deferralOf } from './deferral.ts'
import { endOfBatches } from './end-of-batches.ts'
import { changesToBackUp } from './needs-backup.ts'
import { isRoutine, type RoutineContext } from './routine-changes.ts'
import { opensAsTiered } from './tiered.ts'
import { removedOffsets, withRecordCount } from './removed-records.ts'
import { transactionsLeftOpen } from './transactions-left-open.ts'
import { refuseLostStart } from './metadata-snapshots.ts'
import { judgePlan, type Removal } from './planned-losses.ts'
import { isMadeByClosingWriter } from './beside-writer.ts'
import { withLocks } from './locks.ts'

/** The options that all repair commands share. */
export interface RepairOptions extends Consent {
  readonly fs: FileSystem
  /** The topic configs with which the log is opened. */
  readonly config: ConfigProperties
  /**
   * The configs that the user gave, without those from the metadata log.
   * @internal
   */
  readonly givenConfig?: ConfigProperties | undefined
  /** The current time, in milliseconds since 1970. */
  readonly now: bigint
  readonly dryRun: boolean
  /** Whether to save what is removed in a backup. */
  readonly backup: boolean
  /** The directory for backups. By default a backup is made in the partition directory. */
  readonly backupDir?: string | undefined
  readonly brokerIsStopped: boolean
  /** The Kafka release whose behaviour the engine follows. See `LogOptions`. */
  readonly kafkaVersion?: KafkaVersion | undefined
  /**
   * Whether to repair a partition directory that is a symbolic link to a place outside its log
   * directory.
   */
  readonly followLinks?: boolean | undefined
  readonly lockProbe?: LockProbe | undefined
  /** Called when the plan is complete, before the first file changes. */
  readonly beforeChange?: (() => void) | undefined
  /**
   * Receives a note for each range of offsets that a partition has already lost, each time that its
   * repair is planned.
   * @internal
   */
  readonly onLoss?: ((text: string) => void) | undefined
  /**
   * The number of threads that may plan partitions or compute checksums. By default it is as many
   * as the cores and the memory allow.
   */
  readonly threads?: number | undefined
  /**
   * The lock of the log directory, if a command on many partitions has taken it once for all of
   * them.
   * @internal
   */
  readonly lockedLogDir?: LockedLogDir | undefined
  /**
   * If this is set, the plan is passed to it, and is not carried out.
   * @internal
   */
  readonly takePlan?: ((plan: RepairPlan) => void) | undefined
}

/**
 * Returns the options for a dry run over several partitions. They share one overlay, so that each
 * partition sees the checkpoints that the earlier ones would leave in the log directory. The
 * options of a real run are returned unchanged.
 */
export function withSharedDryRunOverlay<O extends RepairOptions>(options: O): O {
  return options.dryRun ? { ...options, fs: new OverlayFileSystem(options.fs) } : options
}

/**
 * Completes the options of a command with its file system: the disk, or for a dry run a view of the
 * disk that can only be read. The owner must call {@link closeRepairOptions}.
 * @param onNote receives notes on what must happen before the real run
 */
export function openRepairOptions(
  options: Omit<RepairOptions, 'fs' | 'kafkaVersion'> & {
    /** The Kafka release as it is written on the command line: `4.4` or `4.4.0`. */
    readonly kafkaVersion?: string | undefined
  },
  onNote?: (text: string) => void,
): RepairOptions {
  const { kafkaVersion: version } = options
  const kafkaVersion = version === undefined ? undefined : parseKafkaVersion(version)
  const fs = options.dryRun ? new DryRunDisk({ onNote, isRepair: true }) : diskFileSystem
  return { fs, ...options, kafkaVersion, givenConfig: options.config }
}

/** Closes the files that a dry run has kept open because a writer was running. */
export function closeRepairOptions({ fs }: RepairOptions): void {
  if (fs instanceof DryRunDisk) fs.close()
}

/** The facts that the work of a command reports after its run in memory. */
export interface RepairOutcome extends Removal {
  /** The findings of the work itself, without those of opening the log. */
  readonly findings: readonly RepairFinding[]
  /**
   * The state of the log after the work. By default the log is loaded again to find it. Work whose
   * planned files have only a size and no content must give it.
   */
  readonly state?: LogSummary
  /**
   * Whether the work found nothing to do. No file changes then, unless the log needs recovery. The
   * routine cleanup is left to a broker.
   */
  readonly isNeedless?: boolean
  /** See {@link RepairResult.isStillDamaged}. */
  readonly isStillDamaged?: true
}

/**
 * The work of one command on one partition. It must have the same result on any file system,
 * because it runs in memory first and then on the disk.
 */
export interface RepairWork {
  readonly command: string
  /**
   * The offsets that the log has already lost. By default `runRepair` looks them up. The value is
   * `own` if the work deals with them itself.
   */
  readonly losses?: WriterLosses | 'own'
  /** Does the work in memory, on the overlay of the trial. */
  readonly plan: (trial: Permitted<OverlayFileSystem>) => RepairOutcome
  /** Does the work on the disk. `changes` are the changes that `plan` made in memory. */
  readonly act: (disk: Permitted, changes: readonly FileChange[]) => void
  /**
   * Returns the most that the work may defer to the end of a command on many partitions, given the
   * findings of opening the log. By default nothing is deferred.
   */
  readonly defers?: (loaded: readonly LoadFinding[]) => Deferral
  /**
   * Present if the work is a recovery, which flushes the log. If it may defer its syncs, a broker
   * would repeat the same work after a crash, and trust no index or snapshot that it has written.
   */
  readonly isRecovery?: true
  /**
   * Whether a change that was made in memory belongs to the repair, and will be made on the disk.
   * By default every change does.
   */
  readonly concerns?: (change: FileChange) => boolean
  /**
   * Whether a change is no sign of damage, such as one that a broker makes at every start. By
   * default no change is marked so.
   */
  readonly isRoutine?: (change: FileChange, context: RoutineContext) => boolean
  /**
   * Whether this result is shown with the number of removed records, which must be read to be
   * counted. By default it is.
   */
  readonly isShownInFull?: (plan: RepairResult) => boolean
  /**
   * The fingerprint of the partition (the names, sizes and times of its files), if the work has
   * read the partition before `plan`. The repair is refused if the fingerprint has changed by the
   * time it writes.
   */
  readonly fingerprintBefore?: string
  /**
   * Present if the log will fetch from its leader afterwards, markers included, so that no
   * transaction is left open.
   */
  readonly isOfFollower?: true
  /**
   * Whether the partition directory was created for this work, so that undoing the work removes it.
   */
  readonly createsDirectory?: boolean
  /** The record of the batches whose checksums the run in memory has verified. */
  readonly verifiedLogs?: VerifiedLogs | undefined
}

/** The state of a repair after its run in memory. */
interface TriedWork {
  readonly work: RepairWork
  readonly judged: ReturnType<typeof judgePlan>
  /** The file system that has the partition as it will be after the repair. */
  readonly overlay: OverlayFileSystem
  readonly outcome: RepairOutcome
  readonly losses: WriterLosses | undefined
  /** The fingerprint of the partition before the repair. */
  readonly fingerprintBefore: string
  /**
   * Removes the evidence of the log's proven losses, so that accepted losses are not reported
   * again. It runs before the work, and is undefined if there are none.
   */
  readonly giveUp: ((fs: FileSystem) => void) | undefined
}

/** Everything that is needed to carry out a repair on the disk. */
export interface RepairPlan extends TriedWork {
  /** The permit with which the log may be opened on the disk, or undefined in a dry run. */
  readonly permit: Permit | undefined
  /** The changes that will be made on the disk. */
  readonly changes: readonly FileChange[]
  /**
   * Whether the last writer failed or was killed, and left its lock file. Its changes may not be
   * durable, so the work is done even if the plan has no changes.
   */
  readonly followsFailedWriter: boolean
  /** The backup to make, or undefined if none is needed. */
  readonly backup: BackupPlan | undefined
  /** Returns what the repair may defer to the end of a command on many partitions. */
  readonly deferral: (hasBackup: boolean) => Deferral
  /**
   * Whether the repair changes only side files of the partition (indexes, snapshots and
   * checkpoints), and at most raises its recovery point.
   */
  readonly isSideOnly: () => boolean
}

/**
 * Repairs one partition, in the steps that the top of this file describes. The run in memory shows
 * what would change, and whether the work can be done at all. With `dryRun`, nothing more happens.
 */
export function runRepair(
  target: RepairTarget,
  options: RepairOptions,
  work: RepairWork,
): RepairResult {
  const { result, plan } = buildPlan(target, options, tryInMemory(target, options, work))
  if (options.takePlan === undefined)
    return { ...result, backup: applyPlan(target, options, plan) ?? null }
  options.takePlan(plan)
  return result
}

function tryInMemory(target: RepairTarget, options: RepairOptions, work: RepairWork): TriedWork {
  const { fs, followLinks } = options
  if (followLinks !== true) refuseLinkOutOfLogDir(fs, target)
  const foreign = foreignNameError(fs, target.dir)
  if (foreign !== undefined) {
    const message = `a broker could not load ${target.displayPath}, so nothing was changed`
    throw new RepairRefusedError(message, foreign, foreign.hint ?? '')
  }
  const fingerprintBefore = work.fingerprintBefore ?? fingerprint(fs, target.dir)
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
  return { work, overlay, outcome, judged, losses, fingerprintBefore, giveUp }
}

/**
 * Builds the result and the plan from the run in memory. Unless this is a dry run, it throws
 * LossNotAcceptedError if the work needs a consent that the user has not given.
 */
function buildPlan(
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
    findings: workFindings,
    state,
  } = outcome
  // The state is read from the overlay now, before the disk below it changes.
  const after =
    state ??
    loadLogSummary(overlay, target.dir, {
      logStartOffset,
      isTiered: opensAsTiered(target, options),
    })
  const permit = dryRun ? undefined : permitFor(judged, options)
  for (const text of losses?.notes ?? []) onLoss?.(text)
  const overlayChanges = overlay.changes()
  const context = { dir: target.dir, before: fs, after: overlay, ...after, now: options.now }
  // In a dry run beside a running writer, the changes that this writer will make itself are left
  // out.
  const writerChanges = new Set(
    overlayChanges.filter((change) => isMadeByClosingWriter(change, context)),
  )
  const writerFiles = new Set(
    Array.from(writerChanges, ({ path }) => displayPathOfFile(target, path)),
  )
  const reportedChanges = overlayChanges.filter(
    (change) =>
      isReported(target, change) && !writerChanges.has(change) && work.concerns?.(change) !== false,
  )
  const before = readableEnd(fs, target.dir, {
    isIntact: loaded?.length === 0,
    knownBatchPosition: (path, size) =>
      overlayChanges.some((change) => change.path === path)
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
  // The trial changes the lock file only if an earlier writer has left one behind.
  const followsFailedWriter = overlayChanges.some(
    ({ path }) => path === join(target.dir, PARTITION_LOCK_NAME),
  )
  // If the work has nothing to do and all changes are routine, the partition is not touched.
  const isLeftUntouched =
    isNeedless === true &&
    !followsFailedWriter &&
    reportedChanges.every((change) => isRoutine(change, context))
  const changes = isLeftUntouched ? [] : reportedChanges
  const loadFindings = isLeftUntouched ? [] : (loaded ?? [])
  const findings = [
    ...loadFindings.map((finding) => repairFinding(target, finding)),
    ...workFindings,
  ].filter(({ file }) => !writerFiles.has(file))
  const filesChanged = changes.map((change) => ({
    ...changedFile(target, change),
    ...(work.isRoutine?.(change, context) === true && { isRoutine: true as const }),
  }))
  // The log counts as recovered if opening it lost data, or if `recover` has repaired it or found
  // signs of a crash. Such a log may end earlier than its clients think, as may one that the repair
  // shortens, so its open transactions are reported.
  const isRecovered =
    loadFindings.some(({ isLoss }) => isLoss) ||
    (work.command === 'recover' &&
      (hasWork({ filesChanged }) || changes.some((change) => followsAnyCrash(change, context))))
  const leftOpen =
    work.isOfFollower !== true && (isRecovered || after.logEndOffset < logEndOffsetBefore)
      ? transactionsLeftOpen(context, target, { ...after, isIntact: !isRecovered })
      : undefined
  const plan: RepairResult = {
    partition: target.displayPath,
    logStartOffset: after.logStartOffset,
    logEndOffsetBefore,
    logEndOffset: after.logEndOffset,
    segments: after.segments,
    bytesRemoved: logBytesRemoved(changes),
    ...judged.unrequested,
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
  const makesBackup = options.backup && !dryRun
  // A repair that accepts lost offsets (`giveUp`) always gets a backup of all its changes. Any
  // other gets one only if its changes need it.
  const backedUpChanges =
    makesBackup && giveUp === undefined && changes.length > 0
      ? changesToBackUp(plan, changes, context, options.backupDir)
      : changes
  const backup =
    makesBackup && (giveUp !== undefined || backedUpChanges.length > 0)
      ? { command, changes: backedUpChanges, findings, createsDirectory }
      : undefined
  return {
    result,
    plan: { ...trial, permit, changes, followsFailedWriter, backup, deferral, isSideOnly },
  }
}

/**
 * Makes the backup, and does the work a second time, on the disk.
 * @returns the display path of the backup directory, or undefined if none was made
 */
function applyPlan(
  target: RepairTarget,
  options: RepairOptions,
  plan: RepairPlan,
): string | undefined {
  const { fs, dryRun } = options
  const { work, overlay, changes, giveUp, permit } = plan
  if (dryRun && fs instanceof OverlayFileSystem) carryLogDirChanges(target, overlay, fs)
  // Accepting a loss counts as work even without changes, because the mark of an accepted gap may
  // change only the time of a file.
  const givesUp = giveUp !== undefined && plan.outcome.loaded !== undefined
  // Nothing is written in a dry run, which has no permit, or if there is nothing to do.
  if (permit === undefined || (changes.length === 0 && !givesUp && !plan.followsFailedWriter))
    return undefined
  options.beforeChange?.()
  const backup = plan.backup && beginBackup(target, options, plan.backup)
  if (backup === undefined) ensureRoomToUnshare(fs, truncatedPaths(changes))
  const backupFs = backup?.backupFs
  try {
    requireUnchanged(fs, target, plan)
    runPartitionChange(target, options, plan.deferral(backupFs?.hasBegun === true), () => {
      giveUp?.(backupFs ?? fs)
      work.act({ fs: backupFs ?? fs, permit }, changes)
    })
  } catch (error) {
    // Another writer has the lock, so the backup is discarded, unless segments have changed
    // already. That can happen in work that locks the partition twice.
    if (error instanceof PartitionLockedError && backupFs?.hasReplacedLog === false)
      backupFs.discard()
    throw error
  }
  return backup?.finish()
}

function requireUnchanged(
  fs: FileSystem,
  target: RepairTarget,
  { fingerprintBefore, work }: TriedWork,
): void {
  if (fingerprint(fs, target.dir) === fingerprintBefore) return
  throw new PartitionLockedError(
    `${target.displayPath} was written to while "${work.command}" was being planned`,
    {
      file: target.dir,
      hint: 'nothing was changed; run the command again when nothing else writes there',
    },
  )
}

/**
 * Copies the changed checkpoints of the log directory into the shared overlay of a dry run, so that
 * the next partition sees them as this one would leave them.
 */
function carryLogDirChanges(
  target: RepairTarget,
  from: OverlayFileSystem,
  to: OverlayFileSystem,
): void {
  const logDir = dirname(target.dir)
  for (const { path, sizeAfter } of from.changes()) {
    if (dirname(path) !== logDir || !isCheckpoint(path) || sizeAfter === undefined) continue
    replaceFile(to, path, from.readFile(path, sizeAfter))
  }
}

/**
 * Runs `work`, which changes a partition. If the command holds the lock of the log directory for
 * many partitions, the work runs under that lock and may defer what `deferral` allows.
 */
export function runPartitionChange(
  { dir }: RepairTarget,
  options: RepairOptions,
  deferral: Deferral,
  work: () => void,
): void {
  if (options.lockedLogDir === undefined) work()
  else options.lockedLogDir.change({ dir, deferral }, options, work)
}

/** The offsets of a partition's log, and its number of segments. */
export interface LogSummary {
  readonly logStartOffset: bigint
  readonly logEndOffset: bigint
  readonly segments: number
}

function loadLogSummary(
  fs: FileSystem,
  dir: string,
  start: Pick<LogOptions, 'logStartOffset' | 'isTiered'>,
): LogSummary {
  return closeAfter(Log.load(dir, { fs, readOnly: true, ...start }), (log) => {
    return {
      logStartOffset: log.logStartOffset,
      logEndOffset: log.logEndOffset,
      segments: log.segments.length,
    }
  })
}

/**
 * Returns the log end offset before a repair: the end of the last batch that can be reached through
 * the headers of the last segment. Returns undefined if there is no segment.
 */
function readableEnd(
  fs: FileSystem,
  dir: string,
  {
    isIntact,
    knownBatchPosition,
  }: {
    /**
     * Whether opening the log found nothing to repair, so that the walk may start at the last index
     * entry.
     */
    readonly isIntact: boolean
    /**
     * Returns the byte position of the latest batch that is already known to be reachable, at which
     * the walk can start, or undefined if none is known.
     */
    readonly knownBatchPosition: (path: string, size: number) => number | undefined
  },
): bigint | undefined {
  const base = segmentBases(fs, dir).at(-1)
  if (base === undefined) return undefined
  const path = join(dir, logFileName(base))
  if (fs.stat(path)?.isFile !== true) return undefined
  const end = isIntact ? segmentEndOf(fs, dir, base) : undefined
  if (end?.isClean === true) return end.nextOffset
  return endOfBatches(fs, path, (size) => knownBatchPosition(path, size) ?? 0) ?? base
}
