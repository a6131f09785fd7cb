import { readRootState } from '../../../storage/index.ts'
import { shellQuoted } from '../../../base/text/shell-quoted.ts'
import { type Finding, FindingReporter, isAtLeast } from '../../../sources/finding.ts'
import { resultOf } from '../../../sources/operation.ts'
import { reportLosses } from '../../verify/losses.ts'
import { verifyPartition } from '../../verify/partition.ts'
import { hasWork, type RepairResult, type RepairTarget } from '../result.ts'
import { isOfNewerKafka } from '../../../sources/start-checks/newer-kafka.ts'
import type { RepairOptions } from '../run.ts'
import { opensAsTiered } from '../tiered.ts'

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
  const message = `damage remains: ${error.message}; "kafkats verify ${shellQuoted(target.shown)}" says what repairs it`
  return {
    ...result,
    findings: [...result.findings, { file: error.file, message }],
    isStillDamaged: true,
  }
}

function firstError(target: RepairTarget, options: RepairOptions): Finding | undefined {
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
