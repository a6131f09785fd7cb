import { join } from 'node:path'
import { ifIntact } from '../../base/machine-failure.ts'
import {
  type FileSystem,
  readRootState,
  readSnapshotFile,
  SNAPSHOT_SUFFIX,
  TXN_INDEX_SUFFIX,
} from '../../storage/index.ts'
import { shellQuoted } from '../../base/text/shell-quoted.ts'
import { type Finding, FindingReporter, isAtLeast } from '../../sources/finding.ts'
import { resultOf } from '../../sources/operation.ts'
import { reportLosses } from '../verify/losses.ts'
import { verifyPartition } from '../verify/partition.ts'
import { hasWork, type RepairFinding, type RepairResult, type RepairTarget } from './result.ts'
import { isOfNewerKafka } from '../../sources/start-checks/newer-kafka.ts'
import type { RepairOptions } from './run.ts'
import { lostLogStart, missingTopicId } from './side-files.ts'
import { opensAsTiered } from './tiered.ts'

/** Adds the first error that `verify` finds after a repair. Batches of other logs do not mend the files beside an intact segment. */
export function withRemainingDamage(
  result: RepairResult,
  target: RepairTarget,
  options: RepairOptions,
): RepairResult {
  // A dry run has left the damage on the disk, and a loss is already named.
  if ((options.dryRun && hasWork(result)) || (result.lacking ?? []).length > 0) return result
  const error = firstError(target, options)
  if (error === undefined) return result
  const findings = [...result.findings, remainingDamage(target.shown, error)]
  return { ...result, findings, isStillDamaged: true }
}

export function remainingDamage(dir: string, { file, message }: RepairFinding): RepairFinding {
  const hint = `"kafkats verify ${shellQuoted(dir)}" says what repairs it`
  return { file, message: `damage remains: ${message}; ${hint}` }
}

/**
 * Adds what makes a broker hide or wrongly serve records although it has recovered their log: a lost
 * topic id or log start, and a wrong transaction index below the recovery point. Only the batches show the last.
 */
export function withUnmendedDamage(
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
  const isTrusted =
    result.isStillDamaged !== true &&
    result.uncheckedBelow !== undefined &&
    hasTransactions(fs, target.dir)
  return isTrusted ? withRemainingDamage(result, target, options) : result
}

/** Only a marker gives a producer a coordinator epoch. */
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

/** The first error that `verify` finds in a partition. */
export function firstError(target: RepairTarget, options: RepairOptions): Finding | undefined {
  const { fs } = options
  const { shown: dir, node } = target
  let error: Finding | undefined
  const reporter = new FindingReporter((finding) => {
    if (isAtLeast(finding.severity, 'error')) error ??= finding
  })
  const state = readRootState(fs, dir)
  const root = state && {
    ...state,
    isTiered: opensAsTiered(target, options),
    wasClosed: false,
    mayLackTimeIndexes: true,
  }
  const task = { dir, deep: false, load: false, isOfNewerKafka: isOfNewerKafka(node), root }
  const walk = verifyPartition(fs, task, reporter)
  reportLosses({ fs, dir, node }, resultOf(walk), reporter)
  reporter.flush()
  return error
}
