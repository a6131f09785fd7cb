import { afterEach, expect, onTestFinished, test, vi } from 'vitest'
import { StorageIoError } from '../../../src/base/errors.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import type { OpenFile } from '../../../src/storage/files/file-system.ts'
import {
  BatchScanner,
  type BatchScannerOptions,
} from '../../../src/storage/segments/batch-scanner.ts'
import { replaceProperty } from '../../support/run-command.ts'

const PAGE = 4096

afterEach(() => vi.restoreAllMocks())

function logOf(batchCount: number, valueBytesOf: (n: number) => number): Buffer {
  const batches = Array.from({ length: batchCount }, (_, n) => {
    const builder = new BatchBuilder({ baseOffset: BigInt(n) })
    builder.append(1n, { key: null, value: Buffer.alloc(valueBytesOf(n), n) })
    return builder.build() ?? Buffer.alloc(0)
  })
  return Buffer.concat(batches)
}

interface Disk extends Partial<BatchScannerOptions> {
  /** The pages before this position are in the page cache. */
  readonly cachedBytes: number
  readonly badPosition?: number
  readonly platform?: string
}

/** Walks the headers on a disk that reads only the pages that are asked for. */
function walk(log: Buffer, { cachedBytes, badPosition = -1, platform, ...options }: Disk) {
  onTestFinished(replaceProperty(process, 'platform', platform ?? 'linux'))
  const cached = new Set<number>()
  const cost = { waits: 0, reads: 0, bytes: 0, probes: 0, largestRead: 0, end: 0, failures: 0 }
  vi.spyOn(process, 'resourceUsage').mockImplementation(() => {
    cost.probes++
    return { fsRead: cost.waits } as NodeJS.ResourceUsage
  })
  const read: OpenFile['read'] = (target, targetStart, length, position) => {
    const end = position + length
    if (position <= badPosition && badPosition < end) {
      cost.failures++
      throw new StorageIoError('bad sector')
    }
    const before = cached.size
    for (let page = Math.floor(position / PAGE); page * PAGE < end; page++) {
      if (page * PAGE >= cachedBytes) cached.add(page)
    }
    if (cached.size > before) cost.waits++
    cost.reads++
    cost.bytes += length
    cost.largestRead = Math.max(cost.largestRead, length)
    cost.end = Math.max(cost.end, end)
    return log.copy(target, targetStart, position, end)
  }
  const file = { path: '0.log', read } as OpenFile
  const scanner = new BatchScanner(file, { read: 'headers', end: log.length, ...options })
  const seen: string[] = []
  while (scanner.position < (options.readTo ?? log.length)) {
    const batch = scanner.next()
    seen.push(`${batch?.baseOffset} ${batch?.sizeInBytes} ${batch?.isComplete}`)
  }
  scanner.close()
  return { seen, ...cost }
}

const EVEN = logOf(1000, () => 16_000)
const WARM = { cachedBytes: Infinity }
const COLD = { cachedBytes: 0 }

test('a warm walk reads only headers, and seldom asks the system', () => {
  const { reads, bytes, probes } = walk(EVEN, WARM)
  // The first read has two headers.
  expect(reads).toBe(999)
  expect(bytes).toBeLessThan(300 * 1000)
  expect(probes).toBeLessThan(15)
})

test('a cold walk waits once for many batches', () => {
  expect(walk(EVEN, COLD).waits).toBeLessThan(30)
})

test('a walk notices that the rest of a file is cold', () => {
  const { waits, bytes } = walk(EVEN, { cachedBytes: EVEN.length / 4 })
  expect(waits).toBeLessThan(30)
  expect(bytes).toBeLessThan(0.8 * EVEN.length)
})

test.each([
  ['of one size', EVEN],
  ['of all sizes', logOf(200, (n) => [9000, 30_000, 9000, 200_000, 20_000, 9000, 50][n % 7] ?? 0)],
])('batches %s are the same, whatever is cached', (_, log) => {
  const { seen } = walk(log, WARM)
  for (const share of [0, 0.01, 0.1, 0.5, 0.9]) {
    expect(walk(log, { cachedBytes: share * log.length }).seen).toEqual(seen)
  }
})

test.each([
  ['a lookup', logOf(4, () => 16_000), COLD],
  ['a walk over large batches', logOf(20, () => 200_000), COLD],
  ['a walk on Windows, which counts every read', EVEN, { ...COLD, platform: 'win32' }],
])('%s does not read ahead', (_, log, disk) => {
  const { bytes, probes } = walk(log, disk)
  expect({ bytes, probes }).toEqual({ bytes: walk(log, WARM).bytes, probes: 0 })
})

test('reading ahead keeps to the limits of the walk', () => {
  const limits = { readTo: 1_000_000, readAheadBytes: 65_536 }
  expect(walk(EVEN, { ...COLD, ...limits })).toMatchObject({ end: 1_000_000, largestRead: 65_536 })
})

test('a bad sector between two headers is tried once, and does not end the walk', () => {
  const { seen, failures } = walk(EVEN, { ...COLD, badPosition: EVEN.length / 2 + 8000 })
  expect([seen.length, failures]).toEqual([1000, 1])
})
