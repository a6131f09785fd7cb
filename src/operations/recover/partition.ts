/**
 * Recovers one partition for the `recover` command, as a broker does when it starts after a crash.
 * The work runs first in memory and then on the disk (operations/repair/run-repair.ts). The result also
 * reports the losses and the damage that a recovery does not repair.
 */
import { join } from 'node:path'
import {
  type Deferral,
  type FileSystem,
  type LoadFinding,
  logFileName,
  type Permitted,
  readingContext,
  readLogDirState,
  segmentBases,
  TXN_INDEX_SUFFIX,
  type VerifiedLogs,
} from '../../storage/index.ts'
import { ifIntact, throwIfMachineFailure } from '../../base/machine-failure.ts'
import {
  type Absence,
  absenceText,
  findOwnHint,
  absenceError,
} from '../../sources/losses/absence.ts'
import type { MissingOffsets } from '../../sources/losses/missing-offsets.ts'
import { WriterLosses } from '../../sources/losses/writer-losses.ts'
import type { Finding } from '../../sources/finding.ts'
import { endOfSegmentAt } from '../../sources/scan/segment-end.ts'
import { segmentEndOf } from '../../sources/scan/segment-probes.ts'
import {
  type RepairFinding,
  type RepairResult,
  type RepairTarget,
  displayPathOfFile,
} from '../repair/result.ts'
import {
  runRepair,
  type RepairOptions,
  type RepairOutcome,
  type RepairWork,
} from '../repair/run-repair.ts'
import { notLoadedError } from '../../sources/start-checks/not-loaded.ts'
import { throwIfNewerBatch } from '../../sources/start-checks/newer-kafka.ts'
import { isLoadRefusal, RepairRefusedError } from '../../sources/start-checks/refusal.ts'
import { isRoutine } from '../repair/routine-changes.ts'
import { firstError, remainingDamage, withUnrecoverableDamage } from './remaining-damage.ts'
import type { SideRepairKind } from '../repair/side-plan.ts'
import { needsThreads, ChecksumThreads } from '../repair/checksum-threads.ts'
import { ValidFiles } from '../repair/valid-files.ts'
import { withWriter } from '../repair/with-writer.ts'
import { refuseUnusableSnapshot } from '../repair/metadata-snapshots.ts'

export interface PartitionRecoveryOptions extends RepairOptions {
  /**
   * The offset from which batches are checked. The segments below it are trusted. The default is
   * the recovery point in the log directory's checkpoint, or 0 if there is none.
   */
  readonly recoveryPoint?: bigint | undefined
}

/**
 * The recovery of a partition in the form that can be planned ahead, when a command recovers many
 * (operations/repair/side-plan.ts).
 */
export const RECOVERY: SideRepairKind<PartitionRecoveryOptions> = {
  name: 'recover',
  repair: recoverPartition,
  needsWholeRepair: ({ dir }, { fs, recoveryPoint = checkpointedRecoveryPoint(fs, dir) }) =>
    needsThreads(dir, { fs, recoveryPoint, withoutIndexes: false }) ||
    segmentEndOf(fs, dir, segmentBases(fs, dir).at(-1) ?? 0n)?.isClean !== true,
  inspect: withUnrecoverableDamage,
}

/**
 * Does to a partition what a broker does when it starts after a crash, and then closes the log.
 *
 * Throws RepairRefusedError if a broker could not load the directory, and LossNotAcceptedError if
 * valid records or the evidence of a loss would be removed. Nothing is changed in either case.
 */
export function recoverPartition(
  target: RepairTarget,
  options: PartitionRecoveryOptions,
): RepairResult {
  const recoveryPoint = options.recoveryPoint ?? checkpointedRecoveryPoint(options.fs, target.dir)
  // The run in memory records in `verifiedLogs` which checksums are right, so that the run on disk
  // need not compute them again. A file that has changed in between is checked again.
  const threads = ChecksumThreads.start(target.dir, {
    fs: options.fs,
    threads: options.threads,
    recoveryPoint,
    withoutIndexes: false,
  })
  const { verifiedLogs } = threads
  const uncheckedBelow = firstCheckedBase(options.fs, target.dir, recoveryPoint)
  try {
    const log = { ...target, fs: options.fs }
    // `losses` knows the offsets that the log should have but lacks. Each `Absence` is such a
    // range, with a verdict (`fate`) on whether it is lost.
    const losses = new WriterLosses(log, options.config)
    refuseGzippedEnd(log, losses.missing)
    const lost = losses.absences.filter(isLost)
    const findings = lost.map((each) => ({
      file: target.displayPath,
      message: `${absenceText(each)}; ${findOwnHint(target.displayPath, each) ?? 'recovery does not bring records back, but --from can'}`,
    }))
    // A segment is lost from the middle of a log that has aborted transactions, so it may have held
    // a transaction marker.
    if (lost.some(({ where }) => where === 'between') && hasAborts(options.fs, target.dir)) {
      findings.push({
        file: target.displayPath,
        message:
          'as in a broker, recovery can change the outcome of a transaction whose marker is lost; --from and --salvage keep it',
      })
    }
    const work = recoveryWork(target, options, verifiedLogs)
    let remainingError: Finding | undefined
    const plan: RepairWork['plan'] = (trial) => {
      const outcome = work.plan(trial)
      // Recovery has kept a doubtful batch, so the recovered log is verified. That is done in
      // memory, so that a dry run reports the same.
      if (verifiedLogs.hasDoubtfulBatch)
        remainingError = firstError(target, { ...options, fs: trial.fs })
      return outcome
    }
    const result = runRepair(target, options, { ...work, losses, plan })
    const remainingFindings = uncheckedDamage(log, losses.missing, uncheckedBelow, result)
    if (remainingFindings.length === 0 && remainingError !== undefined)
      remainingFindings.push(remainingDamage(target.displayPath, remainingError))
    return {
      ...result,
      findings: [...result.findings, ...findings, ...remainingFindings],
      ...(remainingFindings.length > 0 && { isStillDamaged: true }),
      ...(uncheckedBelow !== undefined && { uncheckedBelow }),
    }
  } finally {
    threads.close()
  }
}

/**
 * Returns a finding for each unchecked segment that ends early. Recovery trusts the segments below
 * the recovery point, but their batch headers show without any checksum that one was cut short.
 */
function uncheckedDamage(
  log: RepairTarget & { readonly fs: FileSystem },
  missing: MissingOffsets | undefined,
  uncheckedBelow = 0n,
  { filesChanged }: RepairResult,
): RepairFinding[] {
  const { fs, dir, displayPath } = log
  const broken = ifIntact(() => missing?.brokenSegments()) ?? []
  return broken.flatMap((base) => {
    const file = displayPathOfFile(log, join(dir, logFileName(base)))
    if (base >= uncheckedBelow || filesChanged.some((each) => each.file === file)) return []
    const { early } = endOfSegmentAt(readingContext(fs, dir), base, {
      read: 'headers',
      isLast: false,
    })
    return early === undefined
      ? []
      : remainingDamage(displayPath, { message: early.error.message, file })
  })
}

/**
 * Throws RepairRefusedError if the last segment of the log has been gzipped in place. Recovery
 * would end the log before that segment, and may create an empty one in its place.
 */
function refuseGzippedEnd(
  log: Parameters<typeof absenceError>[0],
  missing: MissingOffsets | undefined,
): void {
  const absence = ifIntact(() => {
    if (missing?.expected.names.some((name) => name.endsWith('.gz')) !== true) return undefined
    return missing.atEnd(missing.expected.bases.length > 0 ? undefined : 0n)
  })
  const hint = absence && findOwnHint(log.displayPath, absence)
  if (absence === undefined || hint === undefined) return
  throw new RepairRefusedError('nothing was changed', absenceError(log, absence), hint)
}

/**
 * Whether missing offsets are reported as lost. Offsets between the log end and the high watermark
 * count too, although they prove no loss.
 */
function isLost({ fate, evidence }: Absence): boolean {
  return fate === 'lost' || evidence === 'high-watermark'
}

function hasAborts(fs: FileSystem, dir: string): boolean {
  return fs.list(dir).some((name) => name.endsWith(TXN_INDEX_SUFFIX))
}

/**
 * Returns the work of a recovery for `runRepair`: it opens the log as after a crash, and closes it.
 */
export function recoveryWork(
  target: RepairTarget,
  options: PartitionRecoveryOptions,
  verifiedLogs: VerifiedLogs,
): RepairWork {
  const recover = (files: Permitted): RepairOutcome =>
    withWriter(
      files,
      target,
      options,
      ({ log: { logStartOffset, logEndOffset, segments, loadFindings } }) => ({
        logStartOffset,
        loaded: loadFindings,
        findings: [],
        // The log's state is passed on only if loading found nothing to repair.
        ...(loadFindings.length === 0 && {
          state: { logStartOffset, logEndOffset, segments: segments.length },
        }),
      }),
      { cleanShutdown: false, recoveryPoint: options.recoveryPoint, verifiedLogs },
    )
  const validFiles = new ValidFiles()
  return {
    command: 'recover',
    plan: (trial) => {
      refuseUnusableSnapshot(trial.fs, target)
      try {
        return recover(trial)
      } catch (error) {
        throwIfNewerBatch(error, target.node)
        throw isLoadRefusal(error)
          ? notLoadedError(target.displayPath, error, 'nothing was changed', options.fs)
          : error
      }
    },
    act: recover,
    isRecovery: true,
    defers: (loaded) => deferralOfRecovery(target, options, loaded),
    isRoutine: (change, context) => isRoutine(change, context) || validFiles.has(change, context),
    verifiedLogs,
  }
}

/**
 * Returns what a recovery may defer to the end of a command on many partitions. Its syncs may wait
 * if a power loss would be followed by the same recovery. That is not so after a clean shutdown
 * marker, or for an index below the recovery point, which a broker trusts once it exists.
 */
function deferralOfRecovery(
  { dir }: RepairTarget,
  options: PartitionRecoveryOptions,
  loaded: readonly LoadFinding[],
): Deferral {
  const { recoveryPoint: checkpointed = 0n, cleanShutdown } = readLogDirState(options.fs, dir) ?? {}
  // A recovery from an earlier offset first lowers the recovery point, which cannot be deferred.
  if ((options.recoveryPoint ?? checkpointed) < checkpointed) return 'nothing'
  return cleanShutdown === true || loaded.length > 0 ? 'recovery-point' : 'syncs'
}

/**
 * Returns the base offset of the segment that contains the recovery point, from which on recovery
 * checks batches. Returns undefined if that is the first segment, so that no batch goes unchecked.
 */
function firstCheckedBase(fs: FileSystem, dir: string, recoveryPoint: bigint): bigint | undefined {
  const bases = segmentBases(fs, dir)
  const first = bases.findLastIndex((base) => base <= recoveryPoint)
  return first > 0 ? bases[first] : undefined
}

/**
 * Returns the partition's recovery point from the checkpoint of its log directory, or 0 if it is
 * unknown. A damaged checkpoint is reported later, when the partition is opened.
 */
export function checkpointedRecoveryPoint(fs: FileSystem, dir: string): bigint {
  try {
    return readLogDirState(fs, dir)?.recoveryPoint ?? 0n
  } catch (error) {
    throwIfMachineFailure(error)
    return 0n
  }
}
