import { join } from 'node:path'
import {
  type Deferral,
  type FileSystem,
  type LoadFinding,
  logFileName,
  type Permitted,
  readingContext,
  readRootState,
  segmentBases,
  TXN_INDEX_SUFFIX,
  type VerifiedLogs,
} from '../../storage/index.ts'
import { ifIntact, throwIfMachineFailure } from '../../base/machine-failure.ts'
import { type Absence, absenceText, findOwnHint, lossError } from '../../sources/losses/absence.ts'
import type { MissingOffsets } from '../../sources/losses/missing-offsets.ts'
import { WriterLosses } from '../../sources/losses/writer-losses.ts'
import type { Finding } from '../../sources/finding.ts'
import { endOfSegmentAt } from '../../sources/scan/segment-end.ts'
import { segmentEndOf } from '../../sources/scan/segment-probes.ts'
import { type RepairFinding, type RepairResult, type RepairTarget, shownPath } from './result.ts'
import { runRepair, type RepairOptions, type RepairOutcome, type RepairWork } from './run.ts'
import { notLoaded } from '../../sources/start-checks/not-loaded.ts'
import { throwIfNewerBatch } from '../../sources/start-checks/newer-kafka.ts'
import { isRefusal, RepairRefusedError } from '../../sources/start-checks/refusal.ts'
import { isRoutine } from './routine.ts'
import { firstError, remainingDamage, withUnmendedDamage } from './remaining-damage.ts'
import type { SideRepairKind } from './side-plan.ts'
import { needsThreads, RepairThreads } from './threads.ts'
import { ValidFiles } from './valid-files.ts'
import { withWriter } from './writer-pass.ts'
import { refuseUnusableSnapshot } from './metadata-snapshots.ts'

export interface RecoverOptions extends RepairOptions {
  /** Offsets below it are trusted; by default the log directory's recovery point, else 0. */
  readonly recoveryPoint?: bigint | undefined
}

/** `recover` of one partition among many. */
export const RECOVERY: SideRepairKind<RecoverOptions> = {
  name: 'recover',
  repair: recoverPartition,
  needsWholeRepair: ({ dir }, { fs, recoveryPoint = rootsRecoveryPoint(fs, dir) }) =>
    needsThreads(dir, { fs, recoveryPoint, withoutIndexes: false }) ||
    segmentEndOf(fs, dir, segmentBases(fs, dir).at(-1) ?? 0n)?.isClean !== true,
  inspect: withUnmendedDamage,
}

/**
 * Does to a partition what a broker does when it starts after a crash, and closes it.
 *
 * Throws, with nothing changed, RepairRefusedError if a broker could not load the directory, LossNotAcceptedError if valid records
 * or the proof of a loss would go.
 */
export function recoverPartition(target: RepairTarget, options: RecoverOptions): RepairResult {
  const recoveryPoint = options.recoveryPoint ?? rootsRecoveryPoint(options.fs, target.dir)
  // The plan learns which checksums are right; a file that has changed since is checked again.
  const threads = RepairThreads.start(target.dir, {
    fs: options.fs,
    threads: options.threads,
    recoveryPoint,
    withoutIndexes: false,
  })
  const { verifiedLogs } = threads
  const uncheckedBelow = firstChecked(options.fs, target.dir, recoveryPoint)
  try {
    const log = { ...target, fs: options.fs }
    const losses = new WriterLosses(log, options.config)
    refuseGzippedEnd(log, losses.missing)
    const lost = losses.absences.filter(isLost)
    const findings = lost.map((each) => ({
      file: target.shown,
      message: `${absenceText(each)}; ${findOwnHint(target.shown, each) ?? 'recovery does not bring records back, but --from can'}`,
    }))
    if (lost.some(({ where }) => where === 'between') && hasAborts(options.fs, target.dir)) {
      findings.push({
        file: target.shown,
        message:
          'as in a broker, recovery can change the outcome of a transaction whose marker is lost; --from and --salvage keep it',
      })
    }
    const work = recoveryWork(target, options, verifiedLogs)
    let kept: Finding | undefined
    const plan: RepairWork['plan'] = (trial) => {
      const outcome = work.plan(trial)
      // The log is checked in memory, so that a dry run tells the same.
      if (verifiedLogs.hasDoubtfulBatch) kept = firstError(target, { ...options, fs: trial.fs })
      return outcome
    }
    const result = runRepair(target, options, { ...work, losses, plan })
    const left = trustedDamage(log, losses.missing, uncheckedBelow, result)
    if (left.length === 0 && kept !== undefined) left.push(remainingDamage(target.shown, kept))
    return {
      ...result,
      findings: [...result.findings, ...findings, ...left],
      ...(left.length > 0 && { isStillDamaged: true }),
      ...(uncheckedBelow !== undefined && { uncheckedBelow }),
    }
  } finally {
    threads.close()
  }
}

/** Recovery trusts the segments below the recovery point, but their ends show without a checksum that one was cut short. */
function trustedDamage(
  log: RepairTarget & { readonly fs: FileSystem },
  missing: MissingOffsets | undefined,
  uncheckedBelow = 0n,
  { filesChanged }: RepairResult,
): RepairFinding[] {
  const { fs, dir, shown } = log
  const broken = ifIntact(() => missing?.brokenSegments()) ?? []
  return broken.flatMap((base) => {
    const file = shownPath(log, join(dir, logFileName(base)))
    if (base >= uncheckedBelow || filesChanged.some((each) => each.file === file)) return []
    const { early } = endOfSegmentAt(readingContext(fs, dir), base, {
      read: 'headers',
      isLast: false,
    })
    return early === undefined ? [] : remainingDamage(shown, { message: early.error.message, file })
  })
}

/** Recovery would end the log before such a segment, and may create an empty one in its place. */
function refuseGzippedEnd(
  log: Parameters<typeof lossError>[0],
  missing: MissingOffsets | undefined,
): void {
  const absence = ifIntact(() => {
    if (missing?.former.names.some((name) => name.endsWith('.gz')) !== true) return undefined
    return missing.atEnd(missing.former.bases.length > 0 ? undefined : 0n)
  })
  const hint = absence && findOwnHint(log.shown, absence)
  if (absence === undefined || hint === undefined) return
  throw new RepairRefusedError('nothing was changed', lossError(log, absence), hint)
}

/** Committed offsets beyond the log end count too, although they prove no loss. */
function isLost({ fate, evidence }: Absence): boolean {
  return fate === 'lost' || evidence === 'high-watermark'
}

function hasAborts(fs: FileSystem, dir: string): boolean {
  return fs.list(dir).some((name) => name.endsWith(TXN_INDEX_SUFFIX))
}

/** Opens the log as after a crash, and closes it. */
export function recoveryWork(
  target: RepairTarget,
  options: RecoverOptions,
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
        throw isRefusal(error)
          ? notLoaded(target.shown, error, 'nothing was changed', options.fs)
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
 * Syncs may wait if a power loss would be followed by the same recovery. That is not so after a
 * clean marker, or for an index below the recovery point, which a broker trusts once it exists.
 */
function deferralOfRecovery(
  { dir }: RepairTarget,
  options: RecoverOptions,
  loaded: readonly LoadFinding[],
): Deferral {
  const { recoveryPoint: noted = 0n, cleanShutdown } = readRootState(options.fs, dir) ?? {}
  // Recovery from an earlier offset first lowers the recovery point.
  if ((options.recoveryPoint ?? noted) < noted) return 'nothing'
  return cleanShutdown === true || loaded.length > 0 ? 'recovery-point' : 'syncs'
}

/**
 * Where the segment with the recovery point begins, from which on recovery checks batches; undefined if that is the first
 * segment, so that nothing is left out.
 */
function firstChecked(fs: FileSystem, dir: string, recoveryPoint: bigint): bigint | undefined {
  const bases = segmentBases(fs, dir)
  const first = bases.findLastIndex((base) => base <= recoveryPoint)
  return first > 0 ? bases[first] : undefined
}

/** 0 if it is not known: damage of the root is reported when the partition is opened. */
export function rootsRecoveryPoint(fs: FileSystem, dir: string): bigint {
  try {
    return readRootState(fs, dir)?.recoveryPoint ?? 0n
  } catch (error) {
    throwIfMachineFailure(error)
    return 0n
  }
}
