/**
 * Carries out `recover --from` for one partition. It writes the segments that the plan
 * (operations/recover/refill/plan.ts) assembles from the damaged log and its other copies, and then
 * recovers the log. Like every repair, it runs first in memory and then on the disk
 * (operations/repair/run-repair.ts).
 */
import { join } from 'node:path'
import { closeAfter } from '../../../base/close-after.ts'
import { InvalidInputError } from '../../../base/errors.ts'
import {
  CLEANED_SUFFIX,
  type FileSystem,
  LEADER_EPOCH_CHECKPOINT_NAME,
  LeaderEpochs,
  LOG_SUFFIX,
  makeDurableDirectory,
  offsetIndexFileName,
  replaceFile,
  restoreModified,
  SWAP_SUFFIX,
  VerifiedLogs,
} from '../../../storage/index.ts'
import { shellQuoted } from '../../../base/text/shell-quoted.ts'
import { fingerprint } from '../../../sources/start-checks/fingerprint.ts'
import { WriterLosses } from '../../../sources/losses/writer-losses.ts'
import { salvageHint } from '../../../sources/start-checks/remedy.ts'
import { findMisnamedSegments } from '../../../sources/scan/misnamed-segments.ts'
import {
  type PartitionRecoveryOptions,
  recoveryWork,
  checkpointedRecoveryPoint,
} from '../partition.ts'
import type { RepairResult, RepairTarget } from '../../repair/result.ts'
import { withSharedDryRunOverlay, type RepairWork, runRepair } from '../../repair/run-repair.ts'
import { refuseRunningBrokers } from '../../repair/target.ts'
import { withLocks } from '../../repair/locks.ts'
import { segmentsWithMarkers } from './lost-markers.ts'
import { planRefill, type RefillPlan } from './plan.ts'
import { type LostDirectory, planRebuild } from './rebuild.ts'
import type { RefilledSegment } from './refilled-segment.ts'
import { LogCopy } from './log-copy.ts'
import { refilledRanges, refillFindings, refuseIncomplete, refuseUnrelated } from './report.ts'
import { repairSnapshots } from '../../repair/metadata-snapshots.ts'

/**
 * Replaces the damaged and missing batches of a partition by those of other logs. It then recovers
 * the partition from the first changed segment on, which rebuilds the side files.
 *
 * Throws InvalidInputError if the other logs have a different history, LossNotAcceptedError if they
 * cannot fill every hole, and the errors of `recoverPartition`. Nothing is changed in these cases.
 */
export function refillPartition(
  target: RepairTarget,
  others: readonly LogCopy[],
  options: PartitionRecoveryOptions,
): RepairResult {
  refuseRunningBrokers([target], options)
  const fingerprintBefore = fingerprint(options.fs, target.dir)
  const log = new LogCopy(options.fs, target)
  return carryOut(target, { log, others, plan: planRefill(log, others, options) }, options, {
    fingerprintBefore,
  })
}

/**
 * Does the same as {@link refillPartition} for a directory that is gone or emptied. The directory
 * also gets its topic id and its leader epochs.
 */
export function rebuildPartition(
  lost: LostDirectory,
  others: readonly LogCopy[],
  options: PartitionRecoveryOptions,
): RepairResult {
  const { path: target } = lost
  const { dir } = target
  refuseRunningBrokers([target], options)
  const createsDirectory = !options.fs.exists(dir)
  const fingerprintBefore = createsDirectory ? '' : fingerprint(options.fs, dir)
  const refill = { ...planRebuild(lost, others, options), others }
  if (!options.dryRun && options.acceptLoss !== true) refuseIncomplete(target, refill.plan)
  const { fs } = withSharedDryRunOverlay(options)
  if (createsDirectory) makeDurableDirectory(fs, dir)
  try {
    return carryOut(target, refill, { ...options, fs }, { fingerprintBefore, createsDirectory })
  } catch (error) {
    if (createsDirectory && fs.list(dir).length === 0) fs.removeDirectory(dir)
    throw error
  }
}

interface Refill {
  readonly log: LogCopy
  readonly others: readonly LogCopy[]
  readonly plan: RefillPlan
}

function carryOut(
  target: RepairTarget,
  { log, others, plan }: Refill,
  options: PartitionRecoveryOptions,
  before: Pick<RepairWork, 'fingerprintBefore' | 'createsDirectory'>,
): RepairResult {
  const { segments, findings } = segmentsWithMarkers(log, plan)
  if (segments.length > 0) refuseUnsettled(options.fs, target, plan)
  refuseUnrelated(target, plan)
  if (!options.dryRun && options.acceptLoss !== true) refuseIncomplete(target, plan)

  const verifiedLogs = new VerifiedLogs()
  // The plan has already checked every batch of these segments, so recovery need not.
  for (const { baseOffset, size } of segments)
    verifiedLogs.recordVerified(log.logPath(baseOffset), size, size)
  const recoveryPoint = recoveryPointOf(log, segments, options)
  const recovery = recoveryWork(target, { ...options, recoveryPoint }, verifiedLogs)
  // The offsets that no source has are given up: the evidence of them is removed, so that they are
  // not reported as lost again.
  const giveUpLacking = (fs: FileSystem): void => {
    if (plan.lacking.length > 0) new WriterLosses({ ...target, fs }, options.config).giveUp(fs)
  }
  const result = runRepair(target, options, {
    ...recovery,
    ...before,
    // With `own`, `runRepair` leaves the consent for lost offsets to this repair, which has asked
    // for it above.
    losses: 'own',
    plan: (trial) => {
      const overlay = trial.fs
      plan.prepare(overlay)
      for (const segment of segments) {
        emptyStaleIndex(overlay, log, segment)
        overlay.place(log.logPath(segment.baseOffset), segment)
      }
      dropFalseEpochs(overlay, log, plan)
      const snapshotFindings = repairSnapshots(overlay, target, others)
      giveUpLacking(overlay)
      return {
        ...recovery.plan(trial),
        findings: [...refillFindings(target, plan), ...findings, ...snapshotFindings],
        ...(plan.falseEpochs.length > 0 && { isStillDamaged: true }),
      }
    },
    act: ({ fs, permit }, changes) => {
      withLocks(fs, target, options, () => {
        replaceSegments(fs, log, segments, plan)
        dropFalseEpochs(fs, log, plan)
        repairSnapshots(fs, target, others)
        giveUpLacking(fs)
      })
      recovery.act({ fs, permit }, changes)
    },
  })
  return { ...result, refilled: refilledRanges(target, plan), lacking: plan.lacking }
}

/**
 * Throws InvalidInputError if the log has renamed segments or an unfinished compaction. It must be
 * certain which offsets belong in which file before one is rewritten.
 */
function refuseUnsettled(
  fs: FileSystem,
  { dir, displayPath }: RepairTarget,
  { lacking }: RefillPlan,
): void {
  const refuse = (what: string, hint: string): never => {
    throw new InvalidInputError(`${displayPath} has ${what}, so nothing was changed`, {
      file: displayPath,
      hint,
    })
  }
  // The batches of a renamed segment count as damage, and would be lost.
  if (lacking.length > 0 && findMisnamedSegments(fs, dir).size > 0)
    refuse('segments that were renamed', salvageHint(displayPath).hint)
  if (fs.list(dir).some((name) => name.endsWith(LOG_SUFFIX + SWAP_SUFFIX))) {
    refuse(
      'an unfinished compaction',
      `"kafkats recover ${shellQuoted(displayPath)} --dry-run" shows what finishing it would do`,
    )
  }
}

function recoveryPointOf(
  log: LogCopy,
  [first]: readonly RefilledSegment[],
  options: PartitionRecoveryOptions,
): bigint {
  const usual = options.recoveryPoint ?? checkpointedRecoveryPoint(options.fs, log.dir)
  if (first === undefined) return usual
  // A log without leader epochs is recovered from its start, because recovery records only the
  // epochs of the batches that it reads.
  if (log.epochs.length === 0) return 0n
  return first.baseOffset < usual ? first.baseOffset : usual
}

/**
 * Removes the leader epochs from the first refilled batch on that contradicts them. An earlier
 * recovery may have recorded the wrong epoch of a damaged batch, and the next one records the right
 * epochs from there.
 */
function dropFalseEpochs(fs: FileSystem, log: LogCopy, { fills }: RefillPlan): void {
  const batch = fills
    .flatMap(({ runs }) => runs.map(({ first }) => first))
    .find(({ epoch, baseOffset }) => epoch >= 0 && epoch < (log.listedEpoch(baseOffset) ?? epoch))
  if (batch === undefined) return
  LeaderEpochs.open(fs, join(log.dir, LEADER_EPOCH_CHECKPOINT_NAME)).truncateFromEnd(
    batch.baseOffset,
  )
}

/**
 * Empties the offset index of a segment whose batches move. An empty index is valid for both the
 * old and the new segment, until recovery rebuilds it.
 */
function emptyStaleIndex(fs: FileSystem, log: LogCopy, segment: RefilledSegment): void {
  const path = join(log.dir, offsetIndexFileName(segment.baseOffset))
  if (!segment.fitsIndexes && fs.exists(path)) replaceFile(fs, path, new Uint8Array())
}

/**
 * Writes all segments under temporary names that a loader removes, and then renames them, so that a
 * crash leaves each segment either unchanged or repaired. The clean shutdown marker stays
 * meanwhile, because without it a broker would truncate the log at damage that is still there.
 */
function replaceSegments(
  fs: FileSystem,
  log: LogCopy,
  segments: readonly RefilledSegment[],
  { prepare }: RefillPlan,
): void {
  const draftOf = ({ baseOffset }: RefilledSegment): string =>
    log.logPath(baseOffset) + CLEANED_SUFFIX
  try {
    for (const segment of segments) {
      fs.remove(draftOf(segment))
      closeAfter(fs.open(draftOf(segment), 'create-new'), (file) => {
        segment.writeTo(file)
        file.sync()
      })
    }
  } catch (error) {
    for (const segment of segments) fs.remove(draftOf(segment))
    throw error
  }
  prepare(fs)
  // Segments with gaps are renamed last, because after a crash they would make the other holes look
  // like the work of compaction.
  for (const segment of segments.toSorted(
    (a, b) => Number(b.fitsIndexes) - Number(a.fitsIndexes),
  )) {
    const path = log.logPath(segment.baseOffset)
    emptyStaleIndex(fs, log, segment)
    // The modification time is kept, because retention uses it if the records have no timestamps.
    const modified = fs.stat(path)?.mtimeMs
    if (modified !== undefined) restoreModified(fs, draftOf(segment), modified)
    fs.rename(draftOf(segment), path)
    fs.syncDirectory(log.dir)
  }
}
