import type { BenchResult } from '../../operations/bench/result.ts'
import { keyBytesOf } from '../../operations/bench/workload.ts'
import { paint } from '../color.ts'
import { plural } from '../format.ts'
import { bar } from '../bars.ts'
import { formatBytes, formatCount, formatDuration, renderTable, textWidth } from '../table.ts'
import {
  benchSettingOf,
  formatMibRate,
  formatMs,
  formatRecordRate,
  nameWith,
  benchDirectoryText,
  barWidthFor,
  DISTINGUISHING_SETTINGS,
  type BenchTableOptions,
} from './layout.ts'
import { storedTables } from './stored-table.ts'

const RIGHT = 'right' as const
const LEFT = 'left' as const

/**
 * Renders the results of `bench`. A single run takes three lines. Several runs are shown in tables,
 * with bars of one scale. Benchmarks of opening a log always get a table of their times.
 */
export function renderBenches(runs: readonly BenchResult[], options: BenchTableOptions): string {
  const [first] = runs
  if (first === undefined) return ''
  const stored = storedTables(runs, options)
  if (runs.length === 1 && first.bench !== 'open')
    return `${[singleRunText(first), ...stored].join('\n\n')}\n`
  const differing = DISTINGUISHING_SETTINGS.filter(
    (key) => new Set(runs.map((run) => benchSettingOf(run, key))).size > 1,
  )
  const named = runs.map((run) => ({ ...run, name: nameWith(run, differing) }))
  const same = DISTINGUISHING_SETTINGS.filter((key) => !differing.includes(key))
  // If codecs are compared, rates count uncompressed bytes. Measured in bytes of the log, the codec
  // that compresses best would look slowest.
  const countsValues = differing.includes('compression') || differing.includes('compressionLevel')
  const tables = runs.every((run) => run.bench === 'open')
    ? [openingTable(named, options)]
    : [
        countsValues
          ? `MiB/s and the bars count the ${countedIn(runs)}, before compression.\n${throughputTable(named.map(withValueRates), options)}`
          : throughputTable(named, options),
        latencyTable(named, options),
        ...ratioTables(named, options),
      ]
  return `${[headline(runs, same, options), ...tables, ...stored].join('\n\n')}\n`
}

type NamedRun = BenchResult & { readonly name: string }

function singleRunText(run: BenchResult): string {
  const { recordSize, compression, compressionLevel, partitions, fsync } = run.config
  const level = compressionLevel === undefined ? '' : ` at level ${compressionLevel}`
  const rates = `${formatRecordRate(run.recordsPerSecond)} records/s, ${formatMibRate(run.mibPerSecond)} MiB/s`
  const load = [
    `${plural(run.records, 'record')} of ${formatBytes(recordSize)}`,
    ...keysAndHeaders(run),
    ...(compression === 'none' ? [] : [`${compression} ${ratioOf(run).toFixed(1)}:1${level}`]),
    ...(partitions === undefined ? [] : [plural(partitions, 'partition')]),
    ...(fsync === undefined ? [] : [fsync === 'never' ? 'no fsync' : `fsync ${fsync}`]),
  ]
  const { p50, p95, p99, p999, max } = run.latencyMs
  const latencies = Object.entries({ p50, p95, p99, 'p99.9': p999, max }).map(
    ([name, ms]) => `${name} ${formatMs(ms)}`,
  )
  return `${rates}: ${load.join(', ')}\nBatch latency (ms): ${latencies.join(', ')}\n${benchDirectoryText(run)}`
}

function keysAndHeaders({ config: { keys, headers } }: BenchResult): string[] {
  return [
    ...(keys === undefined ? [] : [plural(keys, 'key')]),
    ...(headers === undefined ? [] : [plural(headers, 'header')]),
  ]
}

/**
 * Returns the word for the bytes that {@link ratioOf} counts: whole records, or only their values.
 */
function countedIn(runs: readonly BenchResult[]): string {
  return runs.some((run) => run.log !== undefined || keysAndHeaders(run).length > 0)
    ? 'records'
    : 'values'
}

/**
 * Returns the compression ratio: the bytes of the keys, values and headers for each byte of the
 * log.
 */
function ratioOf({ payloadBytes, records, bytes, config }: BenchResult): number {
  const besideValue = keyBytesOf(config.keys) + (config.headerBytes ?? 0)
  return ((payloadBytes ?? records * config.recordSize) + records * besideValue) / bytes
}

function withValueRates(run: NamedRun): NamedRun {
  const ratio = ratioOf(run)
  return {
    ...run,
    mibPerSecond: run.mibPerSecond * ratio,
    rounds: run.rounds.map((rate) => rate * ratio),
  }
}

function throughputTable(runs: readonly NamedRun[], options: BenchTableOptions): string {
  const fastest = Math.max(...runs.map((run) => run.mibPerSecond))
  const withSpread = runs.some((run) => spreadOf(run) !== undefined)
  const columns = {
    rate: runs.map((run) => formatMibRate(run.mibPerSecond)),
    last: runs.map((run) => (withSpread ? spreadText(run) : formatDuration(run.seconds * 1000))),
    records: runs.map((run) => formatRecordRate(run.recordsPerSecond)),
  }
  const lastTitle = withSpread ? 'rounds, MiB/s' : 'time'
  const barWidth = barWidthFor(
    [
      runs.map((run) => run.name),
      ['MiB/s', ...columns.rate],
      ['records/s', ...columns.records],
      [lastTitle, ...columns.last],
    ],
    options.width,
  )
  return renderTable({
    ...options,
    head: ['run', 'MiB/s', '', 'records/s', lastTitle],
    align: [LEFT, RIGHT, LEFT, RIGHT, RIGHT],
    rows: runs.map((run, i) => [
      run.name,
      columns.rate[i] ?? '',
      paint('cyan', bar(run.mibPerSecond, fastest, barWidth).padEnd(barWidth), options.color),
      columns.records[i] ?? '',
      columns.last[i] ?? '',
    ]),
  })
}

function latencyTable(runs: readonly NamedRun[], options: BenchTableOptions): string {
  return renderTable({
    ...options,
    head: ['a batch takes, ms', 'p50', 'p95', 'p99', 'p99.9', 'max'],
    align: [LEFT, RIGHT, RIGHT, RIGHT, RIGHT, RIGHT],
    rows: runs.map((run) => {
      const { p50, p95, p99, p999, max } = run.latencyMs
      return [run.name, ...[p50, p95, p99, p999, max].map(formatMs)]
    }),
  })
}

function ratioTables(runs: readonly NamedRun[], options: BenchTableOptions): string[] {
  if (runs.every(({ config }) => config.compression === 'none')) return []
  const rows = runs.map((run) => [
    run.name,
    ratioOf(run).toFixed(2),
    ...[withValueRates(run), run].map(({ mibPerSecond }) => formatMibRate(mibPerSecond)),
  ])
  const head = ['compression', 'ratio', `MiB/s of ${countedIn(runs)}`, 'MiB/s of log']
  return [renderTable({ ...options, head, align: [LEFT, RIGHT, RIGHT, RIGHT], rows })]
}

/**
 * Returns the table for benchmarks of opening a log. It has no p99, because openings are few, so
 * the higher percentiles would all be the slowest one.
 */
function openingTable(runs: readonly NamedRun[], options: BenchTableOptions): string {
  const slowest = Math.max(...runs.map((run) => run.latencyMs.p50))
  const times = runs.map(({ latencyMs: { p50, p95, max } }) => [p50, p95, max].map(formatMs))
  const rates = runs.map((run) => formatCount(run.mibPerSecond))
  const barWidth = barWidthFor(
    [
      ['an opening takes, ms', ...runs.map((run) => run.name)],
      ...['p50', 'p95', 'max'].map((title, at) => [title, ...times.map((row) => row[at] ?? '')]),
      ['MiB/s', ...rates],
    ],
    options.width,
  )
  return renderTable({
    ...options,
    head: ['an opening takes, ms', 'p50', '', 'p95', 'max', 'MiB/s'],
    align: [LEFT, RIGHT, LEFT, RIGHT, RIGHT, RIGHT],
    rows: runs.map((run, i) => {
      const [p50 = '', p95 = '', max = ''] = times[i] ?? []
      const bars = bar(run.latencyMs.p50, slowest, barWidth).padEnd(barWidth)
      return [run.name, p50, paint('cyan', bars, options.color), p95, max, rates[i] ?? '']
    }),
  })
}

function headline(
  runs: readonly BenchResult[],
  same: readonly string[],
  { color, width }: BenchTableOptions,
): string {
  const [run] = runs
  if (run === undefined) return ''
  const { partitions, throughput, payloadDigest } = run.config
  const facts = [
    nameWith(run, same),
    run.config.records === undefined
      ? `${formatBytes(run.config.size)}${payloadDigest === undefined ? ' of log' : ''}`
      : plural(run.config.records, 'record'),
    `${String(benchSettingOf(run, 'recordsPerBatch'))} records of ${formatBytes(Number(benchSettingOf(run, 'recordSize')))} a batch`,
  ]
  const load = [
    ...(payloadDigest === undefined
      ? []
      : [
          run.log === undefined
            ? 'values of a payload file'
            : `batches of ${run.log.partition}; the sizes above are means`,
        ]),
    ...keysAndHeaders(run),
    ...(partitions === undefined ? [] : [plural(partitions, 'partition')]),
    ...(throughput === undefined ? [] : [`${formatRecordRate(throughput)} records/s offered`]),
  ]
  const rounds = runs.map((each) => each.rounds?.length ?? 1)
  const [fewest, most] = [Math.min(...rounds), Math.max(...rounds)]
  const machine = [
    ...(most > 1
      ? [`median of ${fewest < most ? `${fewest} to ` : ''}${most} rounds in turn`]
      : []),
    `Node ${run.node}, ${run.cpus} cpus`,
  ]
  const line = facts.join(' · ')
  const fitted = line.length > textWidth(width) ? line.replace(' · ', '\n') : line
  const lines = [fitted, load.join(' · '), machine.join(' · '), benchDirectoryText(run)].filter(
    (each) => each !== '',
  )
  return paint('dim', lines.join('\n'), color)
}

/**
 * Returns the rates of the slowest and the fastest round, or undefined if there were fewer than two
 * rounds.
 */
function spreadOf(run: {
  readonly rounds?: readonly number[] | undefined
}): readonly [number, number] | undefined {
  const { rounds = [] } = run
  return rounds.length > 1 ? [Math.min(...rounds), Math.max(...rounds)] : undefined
}

function spreadText(run: { readonly rounds?: readonly number[] | undefined }): string {
  const spread = spreadOf(run)
  if (spread === undefined) return ''
  const [lowest, highest] = spread.map((rate) =>
    rate < 100 ? formatMibRate(rate) : rate.toFixed(0),
  )
  return `${lowest ?? ''} – ${highest ?? ''}`
}
