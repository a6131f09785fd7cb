import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { describe, expect, test } from 'vitest'
import { GROUPS } from '../../benchmarks/peers/groups.ts'
import { plotLatency, plotsOf } from '../../benchmarks/peers/plots.ts'
import {
  figureOf,
  type CaseResult,
  type Results,
  type Sample,
} from '../../benchmarks/peers/results.ts'
import { compareAll, memoryRows, ROWS } from '../../benchmarks/peers/rows.ts'
import { median, spreadOf, threeDigits, twoDigits } from '../../benchmarks/peers/statistics.ts'
import { renderPage, renderText, sectionsOf } from '../../benchmarks/peers/tables.ts'
import { expectInside } from '../support/picture.ts'

const ROOT = fileURLToPath(new URL('../..', import.meta.url))
const read = (path: string): string => readFileSync(join(ROOT, path), 'utf8')
const recorded = JSON.parse(read('benchmarks/peers/results.json')) as Results

const MIB = 2 ** 20

function sample(seconds: number, more: Partial<Sample> = {}): Sample {
  return { seconds, cpuSeconds: seconds, bytes: 1024 * MIB, maxRssBytes: 50e6, ...more }
}

function results(groups: Record<string, Record<string, readonly Sample[]>>): Results {
  const told = Object.entries(groups).map(([group, cases]) => {
    const named = Object.entries(cases).map(([name, samples]): [string, CaseResult] => [
      name,
      { what: `${group} ${name}`, samples },
    ])
    const takenAt = '2026-01-02T03:04:05.000Z'
    return [group, { takenAt, loadAverage: [0.1, 0.9], cases: Object.fromEntries(named) }]
  })
  return {
    command: 'npm run bench:peers',
    machine: {
      processor: 'p',
      cores: 2,
      memoryBytes: 2 ** 33,
      kernel: 'k',
      fileSystem: 'f',
      node: 'v20',
      java: 'j',
      compiler: 'c',
      kafka: '4.1.0',
    },
    data: { bytes: 2 ** 30, batchBytes: 16_000, recordBytes: 1000, bigBytes: 10 * 2 ** 30 },
    groups: Object.fromEntries(told) as Results['groups'],
  }
}

/** Ratio and verdict of one row. */
function row(id: string, of: Results): readonly [number, boolean | undefined, number | undefined] {
  const found = compareAll(of).find((each) => each.row.id === id)
  if (found === undefined) throw new Error(`no row ${id}`)
  return [found.ratio, found.isReached, found.toTarget]
}

describe('figures', () => {
  test('a median is the middle value, or the mean of two', () => {
    expect(median([9, 1, 5])).toBe(5)
    expect(median([4, 1, 2, 100])).toBe(3)
    expect(median([])).toBeNaN()
    expect(spreadOf([3, 1, 2])).toEqual({ median: 2, lowest: 1, highest: 3 })
  })

  test('three digits, whatever the size', () => {
    expect(
      [0, 0.0123, 0.00042, 1.2345, 48.34, 99.96, 512.4, 12_700, Number.NaN].map(threeDigits),
    ).toEqual(['0', '0.0123', '0.00042', '1.23', '48.3', '100', '512', '12,700', '–'])
  })

  test('a ratio has two digits, whatever its size', () => {
    const shown = [0.0123, 0.962, 0.996, 3, 9.96, 1234, Number.NaN].map(twoDigits)
    expect(shown).toEqual(['0.012', '0.96', '1.0', '3.0', '10', '1,200', '–'])
  })

  test('what is taken of a sample', () => {
    const half = sample(0.5, { cpuSeconds: 0.25, maxRssBytes: 90e6 })
    expect(figureOf(half, 'rate')).toBe(2048)
    expect(figureOf(half, 'time')).toBe(500)
    expect(figureOf(half, 'cpu')).toBe(0.25)
    expect(figureOf(half, 'memory')).toBe(90)
  })
})

describe('rows', () => {
  test('faster: times by one another, of medians', () => {
    const of = results({
      verify: { kafkats: [sample(1.25), sample(9), sample(1.25)], kafka: [sample(4), sample(4)] },
    })
    expect(row('verify', of)).toEqual([3.2, false, 0.8])
  })

  test('faster: rates by one another', () => {
    const of = results({
      append: { kafkats: [sample(1)], kafka: [sample(1.3)], 'c-write': [sample(0.25)] },
    })
    expect(row('append', of)).toEqual([1.3, true, 1])
    expect(row('append-writes', of)).toEqual([0.25, false, 0.5])
  })

  test('a share of CPU, a difference and a figure by itself have an upper bound', () => {
    const cpu = (cpuSeconds: number): Sample[] => [sample(1, { cpuSeconds })]
    const of = results({
      'stream-drop': { 'kafkats-sendfile': cpu(0.3), 'kafkats-copy': cpu(0.5) },
      start: { 'dump-index': [sample(0.24)], node: [sample(0.1)] },
      stalled: { 'delay-sendfile': [sample(0.005)] },
    })
    expect(row('sendfile-cpu', of)).toEqual([0.6, true, 0.8 / 0.6])
    expect(row('start-dump-index', of)[0]).toBeCloseTo(140)
    expect(row('start-dump-index', of)[1]).toBe(false)
    expect(row('stalled-readers', of)).toEqual([5, true, 2])
  })

  test('what was not measured is left out, and no target is no verdict', () => {
    const of = results({
      'verify-inside': { 'one-thread': [sample(2)], 'two-threads': [sample(1)] },
    })
    expect(compareAll(of).map((each) => [each.row.id, each.ratio, each.isReached])).toEqual([
      ['verify-threads', 2, undefined],
    ])
  })

  test('each comes from a group, and no two have one name', () => {
    const groups = new Set(GROUPS.map(({ id }) => id))
    expect(ROWS.filter(({ group }) => !groups.has(group))).toEqual([])
    expect(new Set(ROWS.map(({ id }) => id)).size).toBe(ROWS.length)
  })

  test('memory may neither be large nor grow', () => {
    const rss = (mb: number): Sample[] => [sample(1, { maxRssBytes: mb * 1e6 })]
    const of = results({
      memory: { a: rss(100), b: rss(100), c: rss(190), d: rss(100) },
      'memory-big': { a: rss(110), b: rss(120), c: rss(201) },
    })
    expect(memoryRows(of).map(({ isReached }) => isReached)).toEqual([
      true,
      false,
      false,
      undefined,
    ])
  })
})

describe('pages', () => {
  const of = results({
    verify: { kafkats: [sample(1)], kafka: [sample(5)] },
    limits: { memory: [sample(0.1)] },
    memory: { a: [sample(1)] },
  })

  test('the text between marks is replaced, the rest stays', async () => {
    const page = '# A\n\n<!-- bench:peers table -->\nold\n<!-- /bench:peers -->\n\nbehind\n'
    const shown = results({ 'verify-deep': { kafkats: [sample(1)], kafka: [sample(5)] } })
    const filled = await renderPage(page, shown)
    expect(filled).toContain('# A\n\n<!-- bench:peers table -->\n\n| work')
    expect(filled).toMatch(/1,000 ms \| +5,000 ms \| +5\.0 \|/)
    expect(filled).not.toContain('old')
    expect(filled.endsWith('<!-- /bench:peers -->\n\nbehind\n')).toBe(true)
    expect(await renderPage(filled, shown)).toBe(filled)
  })

  test('a mark with a wrong name, and a page without marks', async () => {
    const page = '<!-- bench:peers nothing -->\n<!-- /bench:peers -->\n'
    await expect(renderPage(page, of)).rejects.toThrow('there is no section "nothing"')
    await expect(renderPage('# A\n', of)).rejects.toThrow('no marks')
  })

  test.each([
    ['2 cores (p) with Node v20 and Kafka 4.1.0', []],
    ['2 cores (p) with Node v20 and Kafka 4.4.0', ['table']],
    ['2 cores (p) with Node v20.1 and Kafka 4.1.0', ['embedded', 'service', 'table']],
    ['4 cores (p) with Node v20 and Kafka 4.1.0', ['embedded', 'service', 'table']],
  ])('on a page for %s, these tables name their machine: %j', (usual, names) => {
    const page = `Unless a table names another machine, it was measured on ${usual}.`
    const naming = Object.entries(sectionsOf(page, of)).filter(([, text]) =>
      text.includes('Measured on 2 cores (p) with Node v20'),
    )
    expect(naming.map(([name]) => name)).toEqual(names)
  })

  test('the table names the machine on which its rows were recorded again', () => {
    const machine = { ...of.machine, node: 'v26' }
    const groups = Object.entries(recorded.groups).map(
      ([id, group]) => [id, { ...group, machine }] as const,
    )
    const { table } = sectionsOf('', { ...of, groups: Object.fromEntries(groups) })
    expect(table.match(/with Node \S+/g)).toEqual(['with Node v26'])
  })

  test('the human-readable table has no more columns than it is given', () => {
    const lines = renderText(of, 120).split('\n')
    expect(lines.some((line) => line.includes('5.0 ×'))).toBe(true)
    expect(Math.max(...lines.map((line) => line.length))).toBeLessThanOrEqual(120)
  })
})

describe('plots', () => {
  test('nothing lies outside', () => {
    expectInside(plotLatency(recorded) ?? '')
  })

  test('without latencies there is no plot of them', () => {
    const of = results({ append: { kafkats: [sample(1)], kafka: [sample(1)] } })
    expect(plotLatency(of)).toBeUndefined()
    expect(Object.keys(plotsOf(of))).toEqual([])
  })
})

describe('what was recorded', () => {
  test('docs/performance.md shows the results', async () => {
    const page = read('docs/performance.md')
    expect(await renderPage(page, recorded)).toBe(page)
  })

  test('the plots show it', () => {
    const plots = plotsOf(recorded)
    expect(readdirSync(join(ROOT, 'docs/performance')).sort()).toEqual(Object.keys(plots).sort())
    for (const [name, svg] of Object.entries(plots)) {
      expect(read(`docs/performance/${name}`)).toBe(svg)
      expect(read('docs/performance.md')).toContain(`(performance/${name})`)
    }
  })

  test('no row is missing', () => {
    expect(compareAll(recorded).map((each) => each.row.id)).toEqual(ROWS.map(({ id }) => id))
  })
})
