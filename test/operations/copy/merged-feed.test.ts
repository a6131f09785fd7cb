import { join } from 'node:path'
import { expect, test } from 'vitest'
import { walkFeed } from '../../../src/operations/append/sink.ts'
import { mergedFeedOf } from '../../../src/operations/copy/merged-feed.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import type { InputRecord } from '../../../src/records/input-table.ts'
import { Source } from '../../../src/sources/locate/source.ts'
import { partitionSourcesOf } from '../../../src/read/partition-source.ts'
import { diskFileSystem, logFileName } from '../../../src/storage/index.ts'
import { openDescriptors, openedSince } from '../../support/descriptors.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { needLinux } from '../../support/linux.ts'
import { mkdirSync, writeFileSync } from 'node:fs'

type Timed = InputRecord & { readonly timestamp: bigint }

/** Writes a segment with seven records in each batch, and returns its path. */
function segment(dir: string, records: readonly Timed[], base = 0): string {
  const batches: Buffer[] = []
  for (let at = 0; at < records.length; at += 7) {
    const compressionType = at % 2 === 0 ? 'none' : 'lz4'
    const builder = new BatchBuilder({ baseOffset: BigInt(base + at), compressionType })
    for (const record of records.slice(at, at + 7)) builder.append(record.timestamp, record)
    batches.push(builder.build() ?? Buffer.alloc(0))
  }
  const path = join(dir, logFileName(BigInt(base)))
  mkdirSync(dir, { recursive: true })
  writeFileSync(path, Buffer.concat(batches))
  return path
}

async function merged(paths: string[], onRows = (): void => undefined): Promise<InputRecord[]> {
  const feed = mergedFeedOf(partitionSourcesOf(new Source(diskFileSystem, paths)), {
    skipDamaged: false,
    onNote: (text) => expect.unreachable(text),
    yieldToEventLoop: () => undefined,
  })
  const records: InputRecord[] = []
  await walkFeed(feed, ({ table, start, end }) => {
    for (let row = start; row < end; row++) records.push(table.recordAt(row))
    onRows()
  })
  return records
}

const timed = (value: string, timestamp: number | bigint): Timed => ({
  key: null,
  value: Buffer.from(value),
  timestamp: BigInt(timestamp),
})
const valuesOf = (records: readonly InputRecord[]) => records.map(({ value }) => String(value))

test('partitions are merged by time, each in its own order, and the first wins a tie', async () => {
  const logDir = temporaryDir()
  segment(join(logDir, 't-0'), [timed('a', 2), timed('b', 5), timed('c', 1)])
  segment(join(logDir, 't-1'), [])
  segment(join(logDir, 't-2'), [timed('d', 1), timed('e', 2), timed('f', 6)])
  expect(valuesOf(await merged([logDir])).join('')).toBe('daebcf')
})

test('the named files of one log keep their order, whatever their times are', async () => {
  const dir = join(temporaryDir(), 't-0')
  const files = [segment(dir, [timed('old', 9)]), segment(dir, [timed('new', 1)], 1)]
  expect(valuesOf(await merged(files))).toEqual(['old', 'new'])
})

test.each([1n, 2n ** 60n + 1n])('a record of the time %d stays as it is', async (timestamp) => {
  const dir = join(temporaryDir(), 't-0')
  const [empty, text] = [Buffer.alloc(0), Buffer.from('text')]
  const headers = [null, empty, text].map((value) => ({ key: text, value }))
  const records = [
    { key: null, value: empty, headers, timestamp },
    { key: empty, value: null, headers: [], timestamp: timestamp + 1n },
    { key: text, value: text, headers: headers.slice(1), timestamp },
  ]
  segment(dir, records)
  expect(await merged([dir])).toEqual(records.map((each) => ({ ...each, partition: 't-0' })))
})

test('many partitions, each longer than its queue, have few files open', async () => {
  needLinux()
  const [logDir, partitions, count] = [temporaryDir(), 41, 40]
  const at = (time: number): Timed => timed(String(time).padEnd(10_000), time)
  for (let n = 0; n < partitions; n++) {
    const times = Array.from({ length: count }, (_, i) => i * partitions + ((n * 7) % partitions))
    segment(join(logDir, `t-${n}`), times.map(at))
  }
  const before = openDescriptors()
  const logsOpen = () => openedSince(before).filter((each) => each.includes(logDir)).length
  let mostOpen = 0
  const records = await merged([logDir], () => void (mostOpen = Math.max(mostOpen, logsOpen())))
  expect(valuesOf(records).map(Number)).toEqual([...Array(partitions * count).keys()])
  // Eight logs stay open, each with a segment and its index.
  expect(mostOpen).toBeLessThanOrEqual(2 * 8)
  expect(logsOpen()).toBe(0)
})
