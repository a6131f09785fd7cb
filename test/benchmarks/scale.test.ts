import { spawnSync } from 'node:child_process'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { describe, expect, test } from 'vitest'
import type { CaseResult, Sample } from '../../benchmarks/peers/results.ts'
import {
  fillTopic,
  firstBatches,
  frameOf,
  produceRequest,
  putLoad,
  type LoadedBroker,
} from '../../benchmarks/scale/load.ts'
import { readTopic } from '../../benchmarks/scale/fetches.ts'
import { scalePlots } from '../../benchmarks/scale/plots.ts'
import { compareSweep, type ScaleResults } from '../../benchmarks/scale/results.ts'
import { caseName, SWEEPS, type Sweep } from '../../benchmarks/scale/sweeps.ts'
import { renderScalePage, renderScaleText } from '../../benchmarks/scale/tables.ts'
import { BatchBuilder } from '../../src/records/batch-builder.ts'
import { startBroker } from '../../src/server/index.ts'
import { bundledScript } from '../support/dirs/bundled-script.ts'
import { expectInside } from '../support/picture.ts'

const ROOT = fileURLToPath(new URL('../..', import.meta.url))
const read = (path: string): string => readFileSync(join(ROOT, path), 'utf8')
const recorded = existsSync(join(ROOT, 'benchmarks/scale/results.json'))
  ? (JSON.parse(read('benchmarks/scale/results.json')) as ScaleResults)
  : undefined
const ALL: readonly Sweep[] = SWEEPS

/** Kafka takes twice the time and CPU, and was not measured where it would take long. */
function sampleResults(of: readonly Sweep[] = ALL): ScaleResults {
  const samples = (seconds: number): Sample[] => [
    {
      ...{ seconds, cpuSeconds: seconds, bytes: 2 ** 34, maxRssBytes: 0, calls: 1e6 },
      latencyMs: Array.from({ length: 10 }, (_, i) => seconds * (i + 1) * 10),
    },
  ]
  const groups = of.map(({ id, steps, panels }) => {
    const cases = panels.flatMap(({ work }) =>
      steps.flatMap((step, i): [string, CaseResult][] => [
        [caseName(work, 'kafkats', step), { what: work, samples: samples(i + 1) }],
        ...(step.isLong === true
          ? []
          : [
              [
                caseName(work, 'kafka', step),
                { what: work, samples: samples(2 * (i + 1)) },
              ] satisfies [string, CaseResult],
            ]),
      ]),
    )
    const takenAt = '2026-01-02T03:04:05.000Z'
    return [id, { takenAt, loadAverage: [0, 1], cases: Object.fromEntries(cases) }]
  })
  return {
    command: 'npm run bench:scale',
    machine: {
      ...{ processor: 'p', cores: 2, memoryBytes: 2 ** 33, kernel: 'k', fileSystem: 'f' },
      ...{ node: 'v20', java: 'j', compiler: 'c', kafka: '4.1.0' },
    },
    groups: Object.fromEntries(groups) as ScaleResults['groups'],
  }
}

describe('plots and tables', () => {
  const results = sampleResults()

  test('ratios above 1 are in favour of kafkats, of rates and of times', () => {
    for (const sweep of ALL) {
      for (const { panel, step, ratio, cpuRatio } of compareSweep(results, sweep)) {
        expect(ratio).toBe(step.isLong === true ? undefined : 2)
        expect(cpuRatio).toBe(step.isLong === true || panel.figure === 'p99' ? undefined : 2)
      }
    }
  })

  test.each(Object.entries(scalePlots(results)))('%s: nothing lies outside', (_, svg) => {
    expectInside(svg)
  })

  test('a page has the plot and the table between marks, and says what is missing', async () => {
    const page = ALL.map(({ id }) => `<!-- bench:scale ${id} -->\n<!-- /bench:scale -->\n`).join('')
    const filled = await renderScalePage(page, sampleResults(ALL.slice(1)))
    expect(filled).toContain('![Producers, by their number](scale/connections.svg)')
    expect(filled).toMatch(/\| 1,000 +\| +250,000 \/s \| +2\.0 \| +2\.0 \|/)
    expect(filled.match(/Not measured yet/g)).toHaveLength(1)
    expect(await renderScalePage(filled, undefined)).not.toContain('.svg')
    expect(renderScaleText(results, 120)).toContain('One partition, by its size')
  })
})

test('the jobs on a log directory have their peer on the page, and a baseline only in the run', async () => {
  const sample = (seconds: number, counts = {}): CaseResult => ({
    what: 'job',
    samples: [{ seconds, cpuSeconds: 1, bytes: 3 * 2 ** 30, maxRssBytes: 0, ...counts }],
  })
  const counts = { partitionCount: 2007, syncCount: 5, readBytes: 2e9, waitCount: 300 }
  const cases = { kafkats: sample(2, counts), baseline: sample(9), peer: sample(3) }
  const group = { takenAt: '', loadAverage: [0, 0] as const, cases }
  const groups = { 'directory-recover': group, 'directory-topics': group }
  const results = { ...sampleResults([]), groups }
  const marks = '<!-- bench:scale directory -->\n<!-- /bench:scale -->\n'
  const page = (await renderScalePage(marks, results)).replace(/ +/g, ' ')
  expect(page.split('\n').slice(4, 8)).toEqual([
    "| `recover` after a kill of `serve` | Kafka's start | 2.00 | 3.00 | 1.5 | 5 | 2,000 | – |",
    '| `topics`, cold | `cat` | 2.00 | 3.00 | 1.5 | 5 | 2,000 | 300 |',
    '',
    expect.stringContaining('2,007 partitions with 3.0 GiB'),
  ])
  expect(renderScaleText(results, 200)).toMatch(/baseline +9\.00 .* s +4\.5 /)

  const elsewhere = { ...group, machine: { ...results.machine, node: 'v99.1.0' } }
  const apart = { ...groups, 'directory-recover-kafka': elsewhere, 'directory-recover': elsewhere }
  const mixed = { ...results, groups: { ...apart, 'directory-reindex': elsewhere } }
  expect((await renderScalePage(marks, mixed)).match(/^The directory .*/gm)).toEqual([
    expect.stringMatching(/^The directory of `recover` and `reindex` has 2,007 .* Node v?99/),
    expect.stringMatching(/^The directory of `topics` has (?!.*Node v?99)/),
  ])
})

describe('what was recorded', () => {
  test('docs/performance.md shows it', async () => {
    const page = read('docs/performance.md')
    expect(await renderScalePage(page, recorded)).toBe(page)
    for (const id of [...ALL.map((each) => each.id), 'directory'])
      expect(page).toContain(`<!-- bench:scale ${id} -->`)
  })

  test('the plots show it', () => {
    const plots = recorded === undefined ? {} : scalePlots(recorded)
    const dir = join(ROOT, 'docs/scale')
    const files = existsSync(dir) ? readdirSync(dir) : []
    expect(files.sort()).toEqual(Object.keys(plots).sort())
    for (const [name, svg] of Object.entries(plots)) expect(read(`docs/scale/${name}`)).toBe(svg)
  })
})

describe('load', () => {
  const builder = new BatchBuilder()
  builder.append(BigInt(Date.now()), { key: null, value: Buffer.alloc(1000) })
  const records = builder.build() ?? Buffer.alloc(0)
  const load = { connections: 3, recordBytes: 1000, seconds: 30, mostBytes: 50_000 }

  test('all partitions get requests until there are enough bytes', async () => {
    const broker = await startBroker({ topics: { orders: { partitions: 7 } } })
    try {
      const target: LoadedBroker = { port: broker.address.port, cpuSeconds: 0 }
      await firstBatches(target, 'orders', { partitions: 7, records })
      const frames = Array.from({ length: 7 }, (_, partition) =>
        frameOf(produceRequest('orders', [partition], { records, acks: 1 })),
      )
      const { calls, bytes, latencyMs } = await putLoad(target, { ...load, frames })
      expect([calls, bytes]).toEqual([50, 50_000])
      expect(latencyMs).toEqual([...(latencyMs ?? [])].sort((a, b) => a - b))
      for (const { log } of broker.logs.logs.values()) expect(log.logEndOffset).toBeGreaterThan(1n)
    } finally {
      await broker.close()
    }
  })

  test('consumers read each batch of a topic once, also where a response ends inside one', async () => {
    const broker = await startBroker({ topics: { orders: { partitions: 5 } } })
    try {
      const target: LoadedBroker = { port: broker.address.port, cpuSeconds: 0 }
      const builder = new BatchBuilder()
      for (const value of [Buffer.alloc(100_000), Buffer.alloc(200_000)])
        builder.append(BigInt(Date.now()), { key: null, value })
      const records = builder.build() ?? Buffer.alloc(0)
      const bytes = 5 * 8 * records.length
      await fillTopic(target, 'orders', { partitions: 5, records, bytes })
      expect((await readTopic(target, 'orders', 5)).bytes).toBe(bytes)
      await expect(readTopic(target, 'orders', 6)).rejects.toThrow('refused: error 3')
    } finally {
      await broker.close()
    }
  })

  test('a request that is refused ends it', async () => {
    const broker = await startBroker({})
    try {
      const target: LoadedBroker = { port: broker.address.port, cpuSeconds: 0 }
      const frames = [frameOf(produceRequest('orders', [5], { records, acks: 1 }))]
      await expect(putLoad(target, { ...load, frames })).rejects.toThrow('refused: error 3')
    } finally {
      await broker.close()
    }
  })
})

test('a name that there is not is refused before anything is measured', async () => {
  const script = await bundledScript('benchmarks/scale/run.ts')
  const argv = [script, '--only', 'records,nothing']
  const { status, stderr } = spawnSync(process.execPath, argv, { encoding: 'utf8' })
  expect({ status, stderr }).toEqual({
    status: 1,
    stderr: 'there is nothing named "nothing": see --help\n',
  })
})
