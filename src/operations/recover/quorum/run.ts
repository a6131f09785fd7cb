/**
 * The work of `recover --only-voter`, which revives a dynamic KRaft quorum that has lost its
 * majority. It carries out a plan (operations/recover/quorum/plan.ts): one stopped controller gets
 * the newest copy of the metadata log, and a record that makes it the only voter.
 */
import { dirname } from 'node:path'
import { InvalidArgumentError, LossNotAcceptedError } from '../../../base/errors.ts'
import { shellQuoted } from '../../../base/text/shell-quoted.ts'
import { namesText } from '../../../kafka/internal-topics/placement/notes.ts'
import { absentCopyNotes } from '../../../sources/locate/metadata/find-copies.ts'
import { findConflict, findDivergence } from '../../../sources/locate/metadata/metadata-history.ts'
import { loadMetadata } from '../../../sources/start-checks/metadata-log.ts'
import {
  type FileSystem,
  makeDurableDirectory,
  offsetOfFileName,
  OverlayFileSystem,
} from '../../../storage/index.ts'
import {
  backupsOf,
  backupDisplayPath,
  isBackupUnfinished,
} from '../../../sources/locate/partition/backup-manifests.ts'
import type { RepairResult } from '../../repair/result.ts'
import { type RepairOptions, runRepair } from '../../repair/run-repair.ts'
import { withLocks } from '../../repair/locks.ts'
import { draftRevival, writeRevival } from './files.ts'
import { type PartitionImpact, partitionImpact } from './partition-impact.ts'
import { damagedCopy, type OnlyVoter, type RevivalPlan } from './plan.ts'

const COMMAND = 'recover --only-voter'

export interface RevivedQuorum extends PartitionImpact {
  readonly voter: OnlyVoter
  /** Whether the node was already the only voter, so that no record is appended. */
  readonly wasOnlyVoter: boolean
  /** The path of the copy of the metadata log that is used. */
  readonly source: string
  /** The last epoch of the log after the repair. */
  readonly epoch: number
  /** Sentences about the copies that were not seen, or that have a different history. */
  readonly warnings: readonly string[]
  /**
   * Sentences about the metadata that is given up. The repair needs `--accept-loss` if there are
   * any.
   */
  readonly losses: readonly string[]
}

/** The result of `recover --only-voter`. */
export interface QuorumRevival extends RepairResult {
  readonly quorum: RevivedQuorum
}

/**
 * Makes a stopped node the only voter of a dynamic quorum. Throws LossNotAcceptedError if the
 * metadata is known to be outdated, and RepairRefusedError if a controller cannot apply it. Nothing
 * is changed in either case.
 */
export function reviveQuorum(plan: RevivalPlan, options: RepairOptions): QuorumRevival {
  const { target, best, choice, voter, epoch, isOnlyVoter } = plan
  refuseHalfReplaced(plan)
  const impact = partitionImpact(plan)
  const losses = isOnlyVoter ? [] : lossesOf(plan, impact)
  if (losses.length > 0 && !options.dryRun && options.acceptLoss !== true) {
    throw new LossNotAcceptedError(`${losses.join('; ')}; nothing was changed`, {
      file: target.displayPath,
      hint: 'give --from the copies of all other nodes, brokers included; --dry-run shows the plan, and --accept-loss carries it out',
    })
  }
  const warnings = [
    ...choice.notes,
    ...absentCopyNotes({ copies: choice.copies.concat(plan.outdated ?? []), log: choice.log }),
  ]
  return {
    ...repairLog(plan, options),
    quorum: {
      voter,
      wasOnlyVoter: isOnlyVoter,
      source: best.path.displayPath,
      epoch,
      ...impact,
      warnings,
      losses,
    },
  }
}

function repairLog(plan: RevivalPlan, options: RepairOptions): RepairResult {
  const { target, best, log, epoch } = plan
  const createsDirectory = !options.fs.exists(target.dir)
  const fs = createsDirectory && options.dryRun ? new OverlayFileSystem(options.fs) : options.fs
  if (createsDirectory) makeDurableDirectory(fs, target.dir)
  // `quorum-state` is written last, so it has the new epoch only if an earlier repair was
  // completed.
  const isDone = plan.isOnlyVoter && (log.quorumState?.leaderEpoch ?? -1) >= epoch
  let draft: FileSystem = fs
  return runRepair(
    target,
    { ...options, fs },
    {
      command: COMMAND,
      losses: 'own',
      createsDirectory,
      plan: (trial) => {
        draft = trial.fs
        const logStartOffset = isDone ? best.logStartOffset : draftRevival(trial, plan, options)
        const { failure } = loadMetadata(draft, dirname(target.dir)) ?? {}
        if (failure !== undefined) throw damagedCopy(best, failure)
        return { logStartOffset, findings: [] }
      },
      concerns: ({ path }) => dirname(path) === target.dir,
      act: ({ fs: disk }, changes) =>
        withLocks(disk, target, options, () => writeRevival(disk, draft, changes, plan)),
    },
  )
}

function lossesOf(
  { choice, best, outdated }: RevivalPlan,
  { newerThanMetadata }: PartitionImpact,
): string[] {
  // A copy with a conflicting history counts as a loss, unless it is known to have no topics.
  const rivals = [...choice.conflicts.keys()].filter(
    ({ contents }) => contents.log?.state.topics.size !== 0,
  )
  // The copy of an earlier revival counts as a different history only if it differs in more than
  // the voters record of that revival.
  if (
    outdated !== undefined &&
    findDivergence(best, outdated) !== outdated.endOffset &&
    findConflict(best, outdated, (id) => choice.isOnDisk(id)) !== undefined
  )
    rivals.push(outdated)
  return [
    ...(newerThanMetadata.length === 0
      ? []
      : [
          `the metadata of ${best.path.displayPath} is older than the topic or the last leader epoch of ${namesText(newerThanMetadata)}`,
        ]),
    ...rivals.map(({ path }) => `the other history of ${path.displayPath} is given up`),
  ]
}

/**
 * Throws InvalidArgumentError if an earlier revival with newer metadata was interrupted. The
 * half-replaced log looks like an older copy, so the repair may continue only if the best copy is
 * at least as long as the one that was being written.
 */
function refuseHalfReplaced({ target: { fs, dir, displayPath }, log }: RevivalPlan): void {
  const unfinished = (fs.exists(dir) ? backupsOf(fs, dir) : []).find(
    ({ backupDir, manifest: { command, after } }) =>
      command === COMMAND &&
      isBackupUnfinished(fs, backupDir) &&
      (offsetOfFileName(after?.file ?? '') ?? 0n) > log.endOffset,
  )
  if (unfinished === undefined) return
  throw new InvalidArgumentError(
    `an earlier repair of ${displayPath} with newer metadata was interrupted`,
    {
      file: displayPath,
      hint: `give the same --from again, or undo it with "kafkats restore ${shellQuoted(backupDisplayPath({ dir, displayPath }, unfinished.backupDir))}"`,
    },
  )
}
