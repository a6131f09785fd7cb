import type {
  BenchComparisons,
  ComparedRun,
  SettingDifference,
} from '../../operations/bench/compare.ts'
import { paint } from '../color.ts'
import { bar } from '../bars.ts'
import { formatBytes, renderTable } from '../table.ts'
import {
  formatMibRate,
  formatMs,
  nameWith,
  barWidthFor,
  DISTINGUISHING_SETTINGS,
  type BenchTableOptions,
} from './layout.ts'

/** The settings whose values are numbers of bytes. */
const SIZES = ['size', 'recordSize', 'segmentSize', 'warmUpBytes']

/**
 * Compares two files of benchmark results, A and B, run by run: throughput, then latencies, then
 * notes. A bar shows the throughput of B, on a scale in which A is half of the width.
 */
export function renderComparison(files: BenchComparisons, options: BenchTableOptions): string {
  const pairs = files.pairs.map((pair) => ({
    ...pair,
    name: nameWith(pair, DISTINGUISHING_SETTINGS),
  }))
  const barWidth = barWidthFor(
    [
      pairs.map((pair) => pair.name),
      ['A MiB/s', ...pairs.map(({ a }) => formatMibRate(a.mibPerSecond))],
      ['B MiB/s', ...pairs.map(({ b }) => formatMibRate(b.mibPerSecond))],
      ['B to A', ...pairs.map(({ speedup }) => ratioText(speedup, true))],
    ],
    options.width,
  )
  const rates = renderTable({
    ...options,
    head: ['run', 'A MiB/s', 'B MiB/s', 'B to A', ''],
    align: ['left', 'right', 'right', 'right', 'left'],
    rows: pairs.map(({ name, a, b, speedup, roundsOverlap }) => {
      const style = roundsOverlap ? 'yellow' : speedup >= 1 ? 'green' : 'red'
      return [
        name,
        formatMibRate(a.mibPerSecond),
        formatMibRate(b.mibPerSecond),
        paint(style, ratioText(speedup, roundsOverlap), options.color),
        paint(style, bar(speedup, 2, barWidth).padEnd(barWidth), options.color),
      ]
    }),
  })
  const percentiles = ['p50', 'p99', 'max'] as const
  const latencies = renderTable({
    ...options,
    head: ['ms, A → B', ...percentiles],
    align: ['left', 'right', 'right', 'right'],
    rows: pairs.map(({ name, a, b }) => [
      name,
      ...percentiles.map((p) => `${formatMs(a.latencyMs[p])} → ${formatMs(b.latencyMs[p])}`),
    ]),
  })
  const notes = comparisonNotes({ ...files, pairs }).map((note) =>
    paint('yellow', note, options.color),
  )
  return `${[rates, latencies, ...(notes.length > 0 ? [notes.join('\n')] : [])].join('\n\n')}\n`
}

function ratioText(speedup: number, isVague: boolean): string {
  return `${isVague ? '~ ' : ''}${speedup.toFixed(2)} ×`
}

/**
 * Returns the caveats of a comparison, one a line: noise, differing settings or machines, and runs
 * that only one file has.
 */
export function comparisonNotes(files: BenchComparisons): readonly string[] {
  const { pairs, onlyA, onlyB } = files
  const texts = pairs.map((pair) => pair.differences.map(differenceText))
  const [common = []] = texts
  const areAllTheSame = pairs.length > 1 && new Set(texts.map((each) => each.join('\n'))).size === 1
  const differing = areAllTheSame
    ? common.map((text) => `all: ${text}`)
    : pairs.flatMap((pair, i) =>
        (texts[i] ?? []).map((text) => `${nameWith(pair, DISTINGUISHING_SETTINGS)}: ${text}`),
      )
  const machines = new Set(
    pairs
      .filter(({ a, b }) => a.node !== b.node || a.cpus !== b.cpus)
      .map(({ a, b }) => `A ran on ${machineText(a)}, B on ${machineText(b)}`),
  )
  const lone = [
    ...onlyA.map((run) => ['A', run] as const),
    ...onlyB.map((run) => ['B', run] as const),
  ]
  return [
    ...(pairs.some((pair) => pair.roundsOverlap)
      ? ['~ the rounds of A and B overlap, so the difference may be noise']
      : []),
    ...differing,
    ...machines,
    ...lone.map(([file, run]) => `${nameWith(run, DISTINGUISHING_SETTINGS)} is only in ${file}`),
  ]
}

function machineText(run: ComparedRun): string {
  return `Node ${run.node} with ${run.cpus} cpus`
}

function differenceText({ name, a, b }: SettingDifference): string {
  return `${name} is ${settingText(name, a)} in A, ${settingText(name, b)} in B`
}

function settingText(name: string, value: unknown): string {
  if (value === undefined) return name === 'partitions' ? '1' : 'not set'
  return SIZES.includes(name) ? formatBytes(Number(value)) : JSON.stringify(value)
}
