/**
 * Finds the damage that is left after the `recover` command has repaired a partition, so that its
 * result does not claim a healthy log. It uses the checks of `verify`.
 */
import { join } from 'node:path'
import { ifIntact } from '../../base/machine-failure.ts'
import {
  type FileSystem,
  readLogDirState,
  readSnapshotFile,
  SNAPSHOT_SUFFIX,
  TXN_INDEX_SUFFIX,
} from '../../storage/index.ts'
import { shellQuoted } from '../../base/text/shell-quoted.ts'
import { type Finding, FindingReporter, isAtLeast } from '../../sources/finding.ts'
import { walkToEndSync } from '../../sources/operation.ts'
import { reportLosses } from '../verify/losses.ts'
import { verifyPartition } from '../verify/partition.ts'
import {
  hasWork,
  type RepairFinding,
  type RepairResult,
  type RepairTarget,
} from '../repair/result.ts'
import { isOfNewerKafka } from '../../sources/start-checks/newer-kafka.ts'
import type { RepairOptions } from '../repair/run-repair.ts'
import { lostLogStart, missingTopicId } from '../repair/side-files.ts'
import { opensAsTiered } from '../repair/tiered.ts'

/**
 * Verifies a repaired partition, and adds the first error to the result. `recover --from` needs
 * this, because batches from other logs do not repair the side files of an intact segment.
 */
export function withRemainingDamage(
  result: RepairResult,
  target: RepairTarget,
  options: RepairOptions,
): RepairResult {
  // After a dry run the damage is still on the disk, and a loss is already reported in `lacking`.
  if ((options.dryRun && hasWork(result)) || (result.lacking ?? []).length > 0) return result
  const error = firstError(target, options)
  if (error === undefined) return result
  const findings = [...result.findings, remainingDamage(target.displayPath, error)]
  return { ...result, findings, isStillDamaged: true }
}

export function remainingDamage(dir: string, { file, message }: RepairFinding): RepairFinding {
  const hint = `"kafkats verify ${shellQuoted(dir)}" says what repairs it`
  return { file, message: `damage remains: ${message}; ${hint}` }
}

/**
 * Adds to the result the damage that makes a broker hide records or serve wrong ones, even after it
 * has recovered the log: a lost topic id, a lost log start offset, or a wrong transaction index
 * below the recovery point. The last shows only in the batches, so a log with transactions and
 * unchecked segments is verified.
 */
export function withUnrecoverableDamage(
  result: RepairResult,
  target: RepairTarget,
  options: RepairOptions,
): RepairResult {
  const { fs } = options
  const hasRecords = result.logEndOffset > result.logStartOffset
  const stray = hasRecords ? missingTopicId(target, fs) : undefined
  if (stray !== undefined)
    return { ...result, findings: [...result.findings, stray], isStillDamaged: true }
  const lostStart = lostLogStart(target, fs)
  if (lostStart !== undefined)
    return { ...result, findings: [...result.findings, lostStart], isStillDamaged: true }
  const hasUncheckedTransactions =
    result.isStillDamaged !== true &&
    result.uncheckedBelow !== undefined &&
    hasTransactions(fs, target.dir)
  return hasUncheckedTransactions ? withRemainingDamage(result, target, options) : result
}

/**
 * Whether the side files show that the log has had transactions. A producer has a coordinator epoch
 * only after a transaction marker.
 */
function hasTransactions(fs: FileSystem, dir: string): boolean {
  const names = fs.list(dir)
  const hasMarker = (name: string): boolean =>
    ifIntact(() => readSnapshotFile(fs, join(dir, name)))?.some(
      ({ coordinatorEpoch }) => coordinatorEpoch >= 0,
    ) === true
  return (
    names.some((name) => name.endsWith(TXN_INDEX_SUFFIX)) ||
    names.some((name) => name.endsWith(SNAPSHOT_SUFFIX) && hasMarker(name))
  )
}

/** Returns the first error that `verify` finds in a partition, or undefined if there is none. */
export function firstError(target: RepairTarget, options: RepairOptions): Finding | undefined {
  const { fs } = options
  const { displayPath: dir, node } = target
  let error: Finding | undefined
  const reporter = new FindingReporter((finding) => {
    if (isAtLeast(finding.severity, 'error')) error ??= finding
  })
  const state = readLogDirState(fs, dir)
  const logDir = state && {
    ...state,
    isTiered: opensAsTiered(target, options),
    wasClosed: false,
    mayLackTimeIndexes: true,
  }
  const task = { dir, deep: false, load: false, isOfNewerKafka: isOfNewerKafka(node), logDir }
  const walk = verifyPartition(fs, task, reporter)
  reportLosses({ fs, dir, node }, walkToEndSync(walk), reporter)
  reporter.flush()
  return error
}
