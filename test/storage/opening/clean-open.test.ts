import { describe, expect, test } from 'vitest'
import {
  CorruptIndexError,
  NotAPartitionError,
  OutOfOrderSequenceError,
} from '../../../src/base/errors.ts'
import { BatchBuilder, buildEndTransactionMarker } from '../../../src/records/batch-builder.ts'
import {
  LAST_OFFSET_DELTA_POSITION,
  LOG_OVERHEAD_BYTES,
  OFFSET_POSITION,
} from '../../../src/records/layout.ts'
import { Log } from '../../../src/storage/log/log.ts'
import { FaultFileSystem } from '../../support/fault-file-system.ts'

/** What Kafka 4.1.0 does with directories that are marked as closed cleanly and are not; test/campaigns/opening-campaign.ts compares. */

const DIR = '/data/t-0'
const NOW = 1_767_225_600_000n
const MAX_INDEX_BYTES = 1024
const CONFIG = { 'segment.bytes': '1024', 'segment.index.bytes': `${MAX_INDEX_BYTES}` }

function open(fs: FaultFileSystem, config: Record<string, string> = {}): Log {
  return Log.open(DIR, {
    fs,
    config: { ...CONFIG, ...config },
    cleanShutdown: true,
    // These tests compare the loader with Kafka's.
    acceptLoss: true,
    now: () => NOW,
    random: () => 0,
    lock: { isAlive: () => false },
  })
}

function batch(options: ConstructorParameters<typeof BatchBuilder>[0] = {}): Buffer {
  const builder = new BatchBuilder(options)
  builder.append(NOW, { key: null, value: Buffer.alloc(80) })
  return builder.build() ?? Buffer.alloc(0)
}

/** A log of 12 batches in two segments, closed. */
function closedLog(): { fs: FaultFileSystem; last: string } {
  const fs = new FaultFileSystem()
  const log = open(fs)
  for (let i = 0; i < 12; i++) log.appendAsLeader(batch())
  const last = log.segments.at(-1)?.logPath.replace(/\.log$/, '') ?? ''
  expect(log.segments).toHaveLength(2)
  log.close()
  return { fs, last }
}

function change(fs: FaultFileSystem, path: string, bytes: Uint8Array, position = 0): void {
  const file = fs.open(path, 'create')
  file.write(bytes, position)
  file.close()
}

const namesIn = (fs: FaultFileSystem): string[] => fs.list(DIR).filter((name) => name !== '.lock')

test('a time index that is full of zeros does no harm until a timestamp rises above it', () => {
  const { fs, last } = closedLog()
  const full = MAX_INDEX_BYTES - (MAX_INDEX_BYTES % 12)
  change(fs, `${last}.timeindex`, Buffer.alloc(full))
  const log = open(fs)
  expect(log.logEndOffset).toBe(12n)
  expect(log.truncateTo(11n)).toBe(true)
  expect(log.logEndOffset).toBe(11n)
  log.close()
  expect(fs.stat(`${last}.timeindex`)?.size).toBe(full)
  expect(fs.openFiles).toEqual([])
})

test.each([
  ['.index', MAX_INDEX_BYTES],
  ['.timeindex', MAX_INDEX_BYTES - (MAX_INDEX_BYTES % 12)],
])('a %s longer than segment.index.bytes is refused, and stays as it is', (suffix, position) => {
  const { fs, last } = closedLog()
  change(fs, `${last}${suffix}`, Buffer.alloc(MAX_INDEX_BYTES + 9))
  let thrown: unknown
  try {
    open(fs)
  } catch (error) {
    thrown = error
  }
  expect(thrown).toBeInstanceOf(CorruptIndexError)
  expect(thrown).toMatchObject({
    file: `${last}${suffix}`,
    position,
    hint: expect.stringContaining('segment.index.bytes') as string,
  })
  expect(fs.stat(`${last}${suffix}`)?.size).toBe(MAX_INDEX_BYTES + 9)
  expect(fs.openFiles).toEqual([])
  const log = open(fs, { 'segment.index.bytes': '4096' })
  log.close()
})

test.each([
  ['.index', 8],
  ['.timeindex', 12],
])('closing cuts a part of an entry off a %s, also if nobody has read it', (suffix, entryBytes) => {
  const { fs, last } = closedLog()
  const { size = 0 } = fs.stat(`${last}${suffix}`) ?? {}
  change(fs, `${last}${suffix}`, Buffer.alloc(entryBytes + 1), size)
  open(fs).close()
  expect(fs.stat(`${last}${suffix}`)?.size).toBe(size + entryBytes)
})

test('if no batch ends at or above the index, the log ends at the base offset, and nothing is removed', () => {
  const { fs, last } = closedLog()
  const before = namesIn(fs)
  // A base offset below the segment's.
  change(fs, `${last}.log`, Buffer.alloc(8), OFFSET_POSITION)
  const { size = 0 } = fs.stat(`${last}.log`) ?? {}
  const log = open(fs)
  const base = log.segments.at(-1)?.baseOffset ?? 0n
  expect(log.segments.at(-1)?.size).toBe(size)
  expect(size).toBe(batch().length * Number(12n - base))
  log.close()
  expect(namesIn(fs).filter((name) => name.endsWith('.log'))).toEqual(
    before.filter((name) => name.endsWith('.log')),
  )
})

test('a negative position in an index means the start of the log', () => {
  const { fs, last } = closedLog()
  const entry = Buffer.alloc(8)
  entry.writeInt32BE(0, 0)
  entry.writeInt32BE(-1_737_134_080, 4)
  change(fs, `${last}.index`, entry)
  const log = open(fs)
  expect(log.logEndOffset).toBe(12n)
  // Kafka takes it as it is here, and fails.
  expect(() => log.offsetForTimestamp(NOW)).not.toThrow(RangeError)
  log.close()
})

test('a segment that is split while it is loaded without its index stays beside the new ones', () => {
  const fs = new FaultFileSystem()
  const log = open(fs)
  log.appendAsLeader(batch())
  log.close()
  const name = '00000000000000000000'
  change(fs, `${DIR}/${name}.log`, Buffer.from([0, 0, 0x80, 0, 0, 0, 0, 0]), OFFSET_POSITION)
  fs.remove(`${DIR}/${name}.index`)
  const split = open(fs)
  expect(split.segments.map(({ baseOffset }) => baseOffset)).toEqual([0n, 2n ** 47n])
  expect(split.logEndOffset).toBe(2n ** 47n + 1n)
  split.close()
  expect(fs.openFiles).toEqual([])
})

test('a last batch that ends before the log start empties the log', () => {
  const { fs } = closedLog()
  const only = new FaultFileSystem()
  const log = open(only)
  log.appendAsLeader(batch())
  log.close()
  const delta = Buffer.alloc(4)
  delta.writeInt32BE(-(2 ** 31))
  change(only, `${DIR}/00000000000000000000.log`, delta, LAST_OFFSET_DELTA_POSITION)
  const found = open(only)
  expect([found.logEndOffset, found.sizeInBytes]).toEqual([0n, 0])
  found.close()
  expect(fs.openFiles).toEqual([])
})

test.each([
  'segment.log',
  'copy.index',
  '00000000000000000000 (copy).timeindex',
  'x.txnindex',
  'partition.metadata.swap',
  'leader-epoch-checkpoint.cleaned',
])('%s is refused before anything is touched', (name) => {
  const { fs } = closedLog()
  change(fs, `${DIR}/${name}`, Buffer.alloc(LOG_OVERHEAD_BYTES))
  change(fs, `${DIR}/00000000000000000000.log.deleted`, Buffer.alloc(0))
  const before = namesIn(fs)
  expect(() => open(fs)).toThrow(NotAPartitionError)
  expect(namesIn(fs)).toEqual(before)
  expect(fs.openFiles).toEqual([])
})

describe('leader-epoch-checkpoint.tmp', () => {
  test.each([
    ['is removed if an epoch begins at or below the log start', 0n, false],
    ['stays if none does', 3n, true],
  ])('%s', (_name, firstEpochStart, stays) => {
    const { fs } = closedLog()
    const checkpoint = `${DIR}/leader-epoch-checkpoint`
    fs.remove(checkpoint)
    change(fs, checkpoint, Buffer.from(`0\n1\n0 ${firstEpochStart}\n`))
    change(fs, `${checkpoint}.tmp`, Buffer.from('0\n'))
    open(fs).close()
    expect(namesIn(fs).includes('leader-epoch-checkpoint.tmp')).toBe(stays)
  })
})

test('a new segment whose first append is refused has no indexes yet', () => {
  const fs = new FaultFileSystem()
  const log = open(fs)
  const producer = { producerId: 7n, producerEpoch: 0 }
  for (let n = 0; n < 6; n++) log.appendAsLeader(batch({ ...producer, baseSequence: n }))
  expect(() => log.appendAsLeader(batch({ ...producer, baseSequence: 9 }))).toThrow(
    OutOfOrderSequenceError,
  )
  expect(namesIn(fs).filter((name) => name.startsWith('00000000000000000006'))).toEqual([
    '00000000000000000006.log',
    '00000000000000000006.snapshot',
  ])
  log.close()
})

test('a snapshot of a segment that recovery deletes is removed, even if recovery has just written it', () => {
  const fs = new FaultFileSystem()
  const log = open(fs)
  const producer = { producerId: 7n, producerEpoch: 0, isTransactional: true }
  const marker = { type: 'COMMIT' as const, coordinatorEpoch: 3 }
  log.appendAsLeader(batch({ ...producer, baseSequence: 0 }))
  log.appendAsLeader(buildEndTransactionMarker(marker, { ...producer, timestamp: NOW }), {
    origin: 'coordinator',
  })
  log.appendAsLeader(batch({ ...producer, baseSequence: 1 }))
  log.roll()
  log.appendAsLeader(batch())
  log.close()
  const first = `${DIR}/00000000000000000000.log`
  const { size = 0 } = fs.stat(first) ?? {}
  change(fs, first, Buffer.alloc(20, 1), size)
  const recovered = Log.open(DIR, {
    fs,
    config: CONFIG,
    cleanShutdown: false,
    acceptLoss: true,
    logStartOffset: 2n,
    now: () => NOW,
    lock: { isAlive: () => false },
  })
  expect(recovered.logEndOffset).toBe(3n)
  // Replayed from the log start on, where the marker is no longer seen.
  expect(recovered.producerState.producer(7n)?.coordinatorEpoch).toBe(-1)
  recovered.close()
})
