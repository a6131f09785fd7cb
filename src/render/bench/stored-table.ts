import { escapeLine } from '../../base/text/escape.ts'
import type { BenchResult } from '../../operations/bench/result.ts'
import { formatBytes, renderTable } from '../table.ts'
import { nameWith, type BenchTableOptions } from './layout.ts'

/**
 * Returns the table of how many bytes a replayed log takes now, and would take with each codec. The
 * list is empty if the benchmark did not replay a log.
 */
export function storedTables(runs: readonly BenchResult[], options: BenchTableOptions): string[] {
  const log = runs[0]?.log
  if (log === undefined) return []
  const predictions = new Map(
    runs.map((run) => [
      nameWith({ ...run, bench: '' }, ['compression', 'compressionLevel']),
      run.log?.predictedBytes ?? 0,
    ]),
  )
  const codecs = [...log.codecs, ...(log.otherCodecs ?? [])]
  const sizes = [[`now (${codecs.join(', ')})`, log.bytes] as const, ...predictions]
  const table = renderTable({
    ...options,
    head: [escapeLine(log.partition), 'stored', 'of now'],
    align: ['left', 'right', 'right'],
    rows: sizes.map(([name, bytes]) => [
      name,
      formatBytes(bytes),
      `${((100 * bytes) / log.bytes).toFixed(1)} %`,
    ]),
  })
  const caption = `The sizes are estimated from the first ${formatBytes(log.sampledBytes)} of the log.`
  return [log.sampledBytes < log.bytes ? `${caption}\n${table}` : table]
}
