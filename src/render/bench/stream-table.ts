import type { StreamBenchResult } from '../../operations/bench/stream.ts'
import { paint } from '../color.ts'
import { bar } from '../bars.ts'
import { formatBytes, formatDuration, renderTable } from '../table.ts'
import { benchDirectoryText } from './layout.ts'

const DISTINGUISHING_SETTINGS = ['method', 'to', 'reader', 'compression'] as const
const BAR_WIDTH = 16

/**
 * Renders the runs of a streaming benchmark side by side: throughput with bars of one scale, CPU
 * time per GiB, and the longest delay of the event loop.
 */
export function renderStreamBenches(
  runs: readonly StreamBenchResult[],
  options: { readonly width: number; readonly color: boolean },
): string {
  const [first] = runs
  if (first === undefined) return ''
  const differing = DISTINGUISHING_SETTINGS.filter(
    (key) => new Set(runs.map(({ config }) => config[key])).size > 1,
  )
  const rowSettings = differing.length > 0 ? differing : (['method'] as const)
  const fastest = Math.max(...runs.map((run) => run.mibPerSecond))
  const table = renderTable({
    ...options,
    head: ['stream', 'MiB/s', '', 'rounds', 'CPU s/GiB', 'delay'],
    align: ['left', 'right', 'left', 'right', 'right', 'right'],
    rows: runs.map((run) => [
      rowSettings.map((key) => run.config[key]).join(', '),
      run.mibPerSecond.toFixed(0),
      paint('cyan', bar(run.mibPerSecond, fastest, BAR_WIDTH).padEnd(BAR_WIDTH), options.color),
      run.rounds.length > 1
        ? `${Math.min(...run.rounds).toFixed(0)} – ${Math.max(...run.rounds).toFixed(0)}`
        : '',
      run.cpuSecondsPerGib.toFixed(2),
      run.eventLoopDelayMs < 100
        ? `${run.eventLoopDelayMs.toFixed(1)} ms`
        : formatDuration(run.eventLoopDelayMs),
    ]),
  })
  const same = DISTINGUISHING_SETTINGS.filter((key) => !rowSettings.includes(key as never))
  const facts = [
    ['stream', same.map((key) => first.config[key]).join(', ')].join(' '),
    `${formatBytes(first.bytes)} of log`,
  ]
  const machine = [
    ...(first.rounds.length > 1 ? [`median of ${first.rounds.length} rounds in turn`] : []),
    `Node ${first.node}, ${first.cpus} cpus`,
  ]
  const head = paint(
    'dim',
    `${facts.join(' · ')}\n${machine.join(' · ')}\n${benchDirectoryText(first)}`,
    options.color,
  )
  const foot = `delay: the longest event-loop delay, with ${first.config.stalledReaders} stalled readers connected`
  return `${head}\n\n${table}\n\n${paint('dim', foot, options.color)}\n`
}
