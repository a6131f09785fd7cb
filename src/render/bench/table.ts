import type { BenchResult } from '../../operations/bench/result.ts'
import { paint } from '../color.ts'
import { plural } from '../format.ts'
import { bar } from '../bars.ts'
import { formatBytes, formatCount, formatDuration, renderTable } from '../table.ts'
import { fieldOf, formatMs, nameWith, roomFor, TELLING, type TableOptions } from './layout.ts'

const RIGHT = 'right' as const
const LEFT = 'left' as const

/** Runs side by side: throughput with bars of one scale, then latencies; of openings the time with bars. */
export function renderBenches(runs: readonly BenchResult[], options: TableOptions): string {
  const [first] = runs
  if (first === undefined) return ''
  const differing = TELLING.filter((key) => new Set(runs.map((run) => fieldOf(run, key))).size > 1)
  const named = runs.map((run) => ({ ...run, name: nameWith(run, differing) }))
  const same = TELLING.filter((key) => !differing.includes(key))
  const tables = runs.every((run) => run.bench === 'open')
    ? [openingTable(named, options)]
    : [
        throughputTable(named, options),
        latencyTable(named, options),
        ...ratioTables(named, options),
      ]
  return `${[headline(runs, same, options), ...tables].join('\n\n')}\n`
}

type NamedRun = BenchResult & { readonly name: string }

function throughputTable(runs: readonly NamedRun[], options: TableOptions): string {
  const fastest = Math.max(...runs.map((run) => run.mibPerSecond))
  const withSpread = runs.some((run) => spreadOf(run) !== undefined)
  const columns = {
    rate: runs.map((run) => run.mibPerSecond.toFixed(1)),
    last: runs.map((run) => (withSpread ? spreadText(run) : formatDuration(run.seconds * 1000))),
    records: runs.map((run) => formatCount(run.recordsPerSecond)),
  }
  const lastTitle = withSpread ? 'rounds, MiB/s' : 'time'
  const barWidth = roomFor(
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

function latencyTable(runs: readonly NamedRun[], options: TableOptions): string {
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

/** The throughput counts compressed bytes, by which the codec that compresses best would look slowest. */
function ratioTables(runs: readonly NamedRun[], options: TableOptions): string[] {
  if (runs.every(({ config }) => config.compression === 'none')) return []
  const rows = runs.map(({ name, records, bytes, mibPerSecond, config }) => {
    const ratio = (records * config.recordSize) / bytes
    return [name, ratio.toFixed(2), (mibPerSecond * ratio).toFixed(1)]
  })
  const head = ['compression', 'ratio of values to log', 'MiB/s of values']
  return [renderTable({ ...options, head, align: [LEFT, RIGHT, RIGHT], rows })]
}

/** Openings are few, so their higher percentiles would all be the slowest one. */
function openingTable(runs: readonly NamedRun[], options: TableOptions): string {
  const slowest = Math.max(...runs.map((run) => run.latencyMs.p50))
  const times = runs.map(({ latencyMs: { p50, p95, max } }) => [p50, p95, max].map(formatMs))
  const rates = runs.map((run) => formatCount(run.mibPerSecond))
  const barWidth = roomFor(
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
  { color, width }: TableOptions,
): string {
  const [run] = runs
  if (run === undefined) return ''
  const facts = [
    nameWith(run, same),
    run.config.records === undefined
      ? `${formatBytes(run.config.size)} of log`
      : plural(run.config.records, 'record'),
    `${String(fieldOf(run, 'recordsPerBatch'))} records of ${formatBytes(Number(fieldOf(run, 'recordSize')))} a batch`,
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
  const fitted = line.length > width ? line.replace(' · ', '\n') : line
  return paint('dim', `${fitted}\n${machine.join(' · ')}`, color)
}

/** The slowest and the fastest round; undefined if there were not two. */
function spreadOf(run: {
  readonly rounds?: readonly number[] | undefined
}): readonly [number, number] | undefined {
  const { rounds = [] } = run
  return rounds.length > 1 ? [Math.min(...rounds), Math.max(...rounds)] : undefined
}

function spreadText(run: { readonly rounds?: readonly number[] | undefined }): string {
  const spread = spreadOf(run)
  if (spread === undefined) return ''
  const [lowest, highest] = spread.map((rate) => rate.toFixed(rate < 100 ? 1 : 0))
  return `${lowest ?? ''} – ${highest ?? ''}`
}
