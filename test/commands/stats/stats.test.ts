import { appendFileSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { parseJsonExact } from '../../../src/render/json.ts'
import Stats from '../../../src/commands/stats.ts'
import { DistinctCounter } from '../../../src/operations/stats/distinct-counter.ts'
import { FrequentKeys } from '../../../src/operations/stats/frequent-keys.ts'
import {
  addSize,
  mergeSizes,
  newSizes,
  sizeStats,
} from '../../../src/operations/stats/size-histogram.ts'
import { expectedBatches } from '../../support/expected.ts'
import { copyFixture, FIXTURES, PARTITIONS } from '../../support/fixtures.ts'
import { runCommand } from '../../support/run-command.ts'

interface Result {
  partition: string
  segments: number
  bytes: number
  batches: number
  records: number
  firstTimestamp: number | null
  lastTimestamp: number | null
  batchBytes: { count: number; min: number; max: number; total: number } | null
  nullKeys: number
  keys: { count: number; approximate: boolean }
  producers: { count: number }
  frequentKeys: readonly { key: string | { base64: string }; records: number }[]
  compression: Record<string, { batches: number; records: number; ratio: number }>
}

async function statsOf(...argv: string[]): Promise<Result> {
  const { stdout } = await runCommand(Stats, [...argv, '--json'])
  return parseJsonExact(stdout) as Result
}

describe.each(PARTITIONS)('stats of $path', ({ path, folder: dir }) => {
  it('are those of what Kafka reads', async () => {
    const batches = expectedBatches(path)
    const stats = await statsOf(dir)
    expect(stats.batches).toBe(batches.length)
    const recordsOf = (of: typeof batches): number =>
      of.reduce((sum, { records, v2 }) => sum + (v2?.isControl === true ? 0 : records.length), 0)
    expect(stats.records).toBe(recordsOf(batches))
    const codecs = [...new Set(batches.map(({ compression }) => compression))].sort()
    expect(Object.keys(stats.compression).sort()).toEqual(codecs)
    for (const [codec, { records }] of Object.entries(stats.compression)) {
      const of = batches.filter(({ compression }) => compression === codec)
      expect(records).toBe(recordsOf(of))
    }
    const keys = new Map<string, number>()
    for (const { records, v2 } of batches) {
      for (const { key } of v2?.isControl === true ? [] : records) {
        if (key === null) continue
        const name = Buffer.from(key, 'base64').toString('latin1', 0, 64)
        keys.set(name, (keys.get(name) ?? 0) + 1)
      }
    }
    const most = [...keys.values()].filter((count) => count > 1).sort((a, b) => b - a)
    expect(stats.frequentKeys.map(({ records }) => records)).toEqual(most.slice(0, 10))
    for (const { key, records } of stats.frequentKeys) {
      const bytes = typeof key === 'string' ? Buffer.from(key) : Buffer.from(key.base64, 'base64')
      expect(keys.get(bytes.toString('latin1'))).toBe(records)
    }
  })
})

it('stats of every partition are the same with threads', async () => {
  const dirs = PARTITIONS.map(({ folder: dir }) => dir)
  const { stdout: one } = await runCommand(Stats, [...dirs, '--json', '--threads', '1'])
  const { stdout: three } = await runCommand(Stats, [...dirs, '--json', '--threads', '3'])
  expect(parseJsonExact(three)).toEqual(parseJsonExact(one))
})

describe('stats', () => {
  it('prints sums, codecs and bars', async () => {
    const { stdout, exitStatus } = await runCommand(Stats, [
      join(FIXTURES, 'broker-4.1.0/orders-zstd-0'),
    ])
    expect(stdout.split('\n').slice(0, 10)).toEqual([
      'orders-zstd-0: 140.4 KiB in 3 segments, 80 batches, 2,000 records',
      'from 2026-01-01T00:00:00.000Z to 2026-01-01T00:08:19.750Z',
      'different keys 50, producers 1, null keys 200, null values 117',
      '',
      'records over time, at most 50 in 10.0 s',
      '▄█▄██▄█▄██▄█▄██▄█▄██▄█▄██▄█▄██▄█▄██▄█▄██▄█▄██▄█▄██',
      '',
      'codec  batches    on disk  uncompressed  ratio',
      '─────  ───────  ─────────  ────────────  ─────',
      'zstd        80  135.6 KiB     273.7 KiB  2.02x',
    ])
    expect(stdout).toMatch(/256 B +1,883 +█{24} +94.2 %/)
    expect(exitStatus).toBe(0)
  })

  it('prints a list for a log directory', async () => {
    const { stdout } = await runCommand(Stats, [join(FIXTURES, 'broker-4.1.0'), '--json'])
    const results = parseJsonExact(stdout) as Result[]
    expect(results.map(({ partition }) => partition)).toContain('orders-gzip-0')
    expect(results.length).toBeGreaterThan(5)
  })

  it.each(['1', '2'])(
    'sums up what precedes damage, and reports it (threads: %s)',
    async (threads) => {
      const dir = copyFixture('broker-4.1.0/orders-none-0')
      const log = join(dir, '00000000000000000000.log')
      const bytes = readFileSync(log)
      const second = bytes.readInt32BE(8) + 12
      bytes[second + 100] = (bytes[second + 100] ?? 0) ^ 1
      writeFileSync(log, bytes)
      const { stdout, stderr, exitStatus } = await runCommand(Stats, [log, '--threads', threads])
      expect(stdout).toContain('1 batch, 25 records')
      expect(stderr).toContain('crc differs')
      expect(exitStatus).toBe(3)
    },
  )

  it('takes a torn end for what it is', async () => {
    const dir = copyFixture('broker-4.1.0/orders-none-0')
    const before = await statsOf(dir)
    appendFileSync(join(dir, '00000000000000000000.log'), Buffer.alloc(10))
    expect(await statsOf(dir)).toEqual({ ...before, bytes: before.bytes + 10 })
  })
})

describe('different values', () => {
  const counted = (from: number, to: number): DistinctCounter => {
    const counter = new DistinctCounter()
    for (let i = from; i < to; i++) counter.add(Buffer.from(`customer-${i}`))
    return counter
  }

  it('are counted exactly up to 50,000, repeated or not', () => {
    const counter = counted(0, 50_000)
    counter.merge(counted(10, 4000).state())
    expect(counter.result()).toEqual({ count: 50_000, approximate: false })
  })

  it.each([50_001, 300_000])('are estimated above: %i', (n) => {
    const { count, approximate } = counted(0, n).result()
    expect(approximate).toBe(true)
    expect(Math.abs(count - n) / n).toBeLessThan(0.03)
  })

  it('are the same counted at once or in parts, whatever the order', () => {
    const whole = counted(0, 120_000).result()
    const parts = [counted(0, 20_000), counted(20_000, 100_000), counted(90_000, 120_000)]
    for (const order of [parts, [...parts].reverse()]) {
      const merged = new DistinctCounter()
      for (const part of order) merged.merge(part.state())
      expect(merged.result()).toEqual(whole)
    }
  })
})

describe('sizes', () => {
  it('fall into buckets whose upper end is included', () => {
    const sums = newSizes()
    for (const bytes of [3, 4, 5, 8, 9, 1024, 1025]) addSize(sums, bytes)
    const stats = sizeStats(sums)
    expect(stats?.histogram.filter(({ count }) => count > 0)).toEqual([
      { upTo: 4, count: 2 },
      { upTo: 8, count: 2 },
      { upTo: 16, count: 1 },
      { upTo: 1024, count: 1 },
      { upTo: 2048, count: 1 },
    ])
    expect(stats).toMatchObject({ count: 7, min: 3, max: 1025, mean: 296.9 })
    expect(sizeStats(newSizes())).toBeNull()
  })

  it('add up', () => {
    const a = newSizes()
    const b = newSizes()
    const both = newSizes()
    for (const [sums, sizes] of [
      [a, [1, 7]],
      [b, [100, 0]],
    ] as const) {
      for (const bytes of sizes) {
        addSize(sums, bytes)
        addSize(both, bytes)
      }
    }
    mergeSizes(a, b)
    expect(a).toEqual(both)
  })
})

it('finds frequent keys among any number of others', () => {
  const [all, other] = [new FrequentKeys(), new FrequentKeys()]
  for (let i = 0; i < 100_000; i++) {
    const into = i % 2 === 0 ? all : other
    into.add(i + 10, Buffer.from(`once ${i}`))
    if (i % 10 === 0) into.add(1, Buffer.from('often'))
    if (i % 20 === 1) into.add(2, Buffer.from([0xff]))
  }
  all.merge(other.state())
  const [first, second, ...others] = all.result()
  expect([first?.key, second?.key, others]).toEqual(['often', { base64: '/w==' }, []])
  expect(first?.records).toBeGreaterThan(9_900)
  expect(first?.records).toBeLessThanOrEqual(10_000)
})
