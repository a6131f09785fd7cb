/**
 * The entry of the `recover` command's work, when it is run without `--from`, `--salvage` or
 * `--only-voter`. It recovers each partition that the user named (operations/recover/partition.ts),
 * and handles partitions whose whole directory is lost.
 */
import { dirname } from 'node:path'
import { absenceText } from '../../sources/losses/absence.ts'
import {
  findLostDirectory,
  forgetPartition,
  lostDirectories,
} from '../../sources/losses/lost-directories.ts'
import type { LostLog } from '../../sources/losses/loss-report.ts'
import { lostOffsetsOf } from '../../sources/losses/writer-losses.ts'
import type { PartitionPath } from '../../sources/locate/resolve-path.ts'
import type { Source } from '../../sources/locate/source.ts'
import { lockLogDir, OverlayFileSystem } from '../../storage/index.ts'
import { type OneOrList, repairEach, type RepairObservers } from '../repair/each-partition.ts'
import { type PartitionRecoveryOptions, recoverPartition, RECOVERY } from './partition.ts'
import { withUnrecoverableDamage } from './remaining-damage.ts'
import { changedFile, type RepairResult } from '../repair/result.ts'
import { runPartitionChange, type RepairOptions } from '../repair/run-repair.ts'
import { ensureAccepted } from '../repair/planned-losses.ts'
import { canRepair, repairTargets } from '../repair/target.ts'

/**
 * Recovers each partition of a source. A partition whose directory is lost is given up, with the
 * user's consent. `source` must have been opened with `takesLost`, so that it accepts the paths of
 * lost directories.
 */
export function recoverEach(
  source: Source,
  options: PartitionRecoveryOptions,
  observers: RepairObservers,
): Promise<OneOrList<RepairResult>> {
  const named = source.named.filter((found) => found.kind === 'partition')
  // A partition is lost if its directory is gone from a named log directory, or was named itself
  // and holds no log. One that can still be repaired is recovered like any other.
  const lostLogs = [
    ...lostDirectories(source),
    ...named.flatMap((path) => (path.hasLog ? [] : (findLostDirectory(path) ?? []))),
  ].filter(({ path }) => !canRepair(path))
  const lostByDir = new Map(lostLogs.map((each) => [each.path.dir, each]))
  const repair = (
    target: PartitionPath,
    partitionOptions: PartitionRecoveryOptions,
  ): RepairResult => {
    const lost = lostByDir.get(target.dir)
    if (lost !== undefined) return giveUpDirectory(lost, partitionOptions)
    return withUnrecoverableDamage(
      recoverPartition(target, partitionOptions),
      target,
      partitionOptions,
    )
  }
  const targets = repairTargets(
    source,
    [...lostByDir.values()].map(({ path }) => path),
  )
  return repairEach(source, options, repair, observers, { targets, kind: RECOVERY })
}

/**
 * Accepts the loss of a whole partition directory, by removing the partition from the checkpoints
 * of its log directory. A broker then creates the partition again, or fetches it from another
 * replica.
 */
function giveUpDirectory({ path, absence }: LostLog, options: RepairOptions): RepairResult {
  const { fs, dryRun } = options
  const { dir, displayPath: partition } = path
  const lost = [lostOffsetsOf(absence, partition)]
  if (!dryRun) ensureAccepted([{ partition, lost }], options)
  const plan = new OverlayFileSystem(fs)
  forgetPartition(plan, dir)
  const filesChanged = plan.changes().map((change) => changedFile(path, change))
  if (!dryRun) {
    options.beforeChange?.()
    runPartitionChange(path, options, 'nothing', () => {
      const lock = lockLogDir(fs, dirname(dir), options)
      try {
        forgetPartition(fs, dir)
      } finally {
        lock.release()
      }
    })
  }
  return {
    partition,
    logStartOffset: 0n,
    logEndOffsetBefore: 0n,
    logEndOffset: 0n,
    segments: 0,
    bytesRemoved: 0,
    lost,
    filesChanged,
    backup: null,
    findings: [{ file: partition, message: absenceText(absence) }],
    ...(dryRun && { dryRun }),
  }
}
