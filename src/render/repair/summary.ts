/**
 * Renders the summary after a repair of several partitions. A change of a file is routine if it is
 * no sign of damage: a broker makes it at every start, or a valid file is rebuilt.
 */
import { escapeLine } from '../../base/text/escape.ts'
import { hasWork, type RepairResult } from '../../operations/repair/result.ts'
import { formatCount, plural } from '../format.ts'
import { wrap } from '../wrap.ts'
import type { RepairTextOptions } from './result.ts'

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
  { isVerbose = false, width = 80 }: RepairTextOptions = {},
): string {
  const folded = isVerbose ? [] : results.filter(isHealthy)
  const lines = [countsLine(results, failed), ...foldedLines(folded)]
  const gap = folded.length < results.length ? '\n' : ''
  return `${gap}${lines.map((line) => `${wrap(line, width)}\n`).join('')}`
}

function countsLine(results: readonly RepairResult[], failed: number): string {
  const isPlan = results.some(({ dryRun }) => dryRun === true)
  const repairedCount = results.filter(hasWork).length
  const routine = results.filter(isHealthy)
  const healthy = routine.filter(({ uncheckedBelow }) => uncheckedBelow === undefined).length
  // A partition whose older batches were not checksummed cannot be called healthy, so it counts as
  // recovered.
  const recovered = routine.length - healthy
  // These partitions have no file to truncate or rebuild, but are still damaged, or have a finding
  // about a file that did not change.
  const others = results.length - repairedCount - routine.length
  const records = results.reduce((sum, { recordsRemoved = 0 }) => sum + recordsRemoved, 0)
  const counts = [
    repairedCount > 0 &&
      `${formatCount(repairedCount)} ${isPlan ? 'with files to truncate or rebuild' : 'repaired'}`,
    failed > 0 && `${formatCount(failed)} failed`,
    others > 0 &&
      `${formatCount(others)} without${repairedCount === 0 || !isPlan ? ' files to truncate or rebuild' : ''}`,
    recovered > 0 && `${formatCount(recovered)} ${isPlan ? 'recoverable' : 'recovered'}`,
    healthy > 0 && `${formatCount(healthy)} healthy`,
  ].filter((part) => part !== false)
  const all = results.length + failed
  const lost = plural(records, 'valid record')
  const losses = records === 0 ? '' : `. ${lost} ${isPlan ? 'would be lost' : 'were removed'}`
  const damaged = results.filter(isStillDamaged).length
  const left = damaged === 0 ? '' : `. Logs that are still damaged: ${formatCount(damaged)}`
  return `${plural(all, 'partition')}: ${counts.join(', ')}${losses}${left}`
}

/** Returns the lines that summarize the healthy partitions in place of their own texts. */
function foldedLines(healthy: readonly RepairResult[]): string[] {
  const lines: string[] = []
  const changed = healthy.filter(({ filesChanged }) => filesChanged.length > 0)
  if (changed.length > 0) {
    const count = changed.reduce((sum, { filesChanged }) => sum + filesChanged.length, 0)
    const files = `${plural(count, 'file')} of ${plural(changed.length, 'partition')}`
    lines.push(
      changed.some(({ dryRun }) => dryRun === true)
        ? `${files} would change, which is routine; --verbose lists them. Nothing was touched.`
        : `${files} changed, which is routine.`,
    )
  }
  const backups = healthy.flatMap(({ backup }) => backup ?? [])
  if (backups.length > 0) {
    const others =
      backups.length === 1
        ? ''
        : ` and ${plural(backups.length - 1, 'similar directory', 'similar directories')}`
    lines.push(`The old files are in ${escapeLine(backups[0] ?? '')}${others}.`)
  }
  if (healthy.some(({ uncheckedBelow }) => uncheckedBelow !== undefined)) {
    lines.push(
      'Offsets below the recovery points were not checked, as a broker trusts them. "--recovery-point 0" checks them, too.',
    )
  }
  return lines
}
