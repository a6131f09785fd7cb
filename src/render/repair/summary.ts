/**
 * Renders the summary after a repair of several partitions. A change of a file is routine if it is
 * no sign of damage: a broker makes it at every start, or a valid file is rebuilt.
 */
import { hasWork, type RepairResult } from '../../operations/repair/result.ts'
import { formatCount, plural } from '../format.ts'
import { closingText, linesText, type RepairTextOptions } from './result.ts'

/**
 * Whether a repair has made only routine changes. The output only counts such partitions, and does
 * not list them.
 */
export function isHealthy(result: RepairResult): boolean {
  const changed = new Set(result.filesChanged.map(({ file }) => file))
  return (
    !hasWork(result) &&
    !isStillDamaged(result) &&
    result.findings.every(({ file }) => changed.has(file))
  )
}

function isStillDamaged({ isStillDamaged, lacking = [] }: RepairResult): boolean {
  return isStillDamaged ?? lacking.length > 0
}

/**
 * Returns the closing lines for several partitions.
 *
 * @param failed the number of partitions whose repair has failed, and which have no result
 */
export function repairSummary(
  results: readonly RepairResult[],
  failed: number,
  options: RepairTextOptions = {},
): string {
  const folded = options.isVerbose === true ? [] : results.filter(isHealthy)
  const lines = [countsLine(results, failed), ...backupLines(folded)]
  const gap = folded.length < results.length ? '\n' : ''
  return `${gap}${linesText(lines, options)}${closingText(results, options)}`
}

function countsLine(results: readonly RepairResult[], failed: number): string {
  const isPlan = results.some(({ dryRun }) => dryRun === true)
  const repairedCount = results.filter(hasWork).length
  const routine = results.filter(isHealthy)
  // A partition whose older batches were not checksummed cannot be called healthy.
  const areChecked = routine.every(({ uncheckedBelow }) => uncheckedBelow === undefined)
  // These partitions have no file to truncate or rebuild, but are still damaged, or have a finding
  // about a file that did not change.
  const others = results.length - repairedCount - routine.length
  const records = results.reduce((sum, { recordsRemoved = 0 }) => sum + recordsRemoved, 0)
  const counts = [
    repairedCount > 0 && `${formatCount(repairedCount)} ${isPlan ? 'to repair' : 'repaired'}`,
    failed > 0 && `${formatCount(failed)} failed`,
    others > 0 && `${formatCount(others)} with notes`,
    routine.length > 0 &&
      `${formatCount(routine.length)} ${areChecked ? 'healthy' : 'with nothing to repair'}`,
  ].filter((part) => part !== false)
  const all = results.length + failed
  const lost = plural(records, 'valid record')
  const losses = records === 0 ? '' : `. ${lost} ${isPlan ? 'would be lost' : 'were removed'}`
  const damaged = results.filter(isStillDamaged).length
  const left = damaged === 0 ? '' : `. Logs that are still damaged: ${formatCount(damaged)}`
  return `${plural(all, 'partition')}: ${counts.join(', ')}${losses}${left}`
}

/** Returns a line on the backups of the healthy partitions, which have no text of their own. */
function backupLines(healthy: readonly RepairResult[]): string[] {
  const [first, ...others] = healthy.flatMap(({ backup }) => backup ?? [])
  const similar = plural(others.length, 'similar directory', 'similar directories')
  if (first === undefined) return []
  return [`The old files are in ${first}${others.length === 0 ? '' : ` and ${similar}`}.`]
}
