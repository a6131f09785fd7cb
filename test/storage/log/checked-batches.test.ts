import {
  appendFileSync,
  cpSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test, vi } from 'vitest'
import {
  BatchBuilder,
  CorruptBatchError,
  diskFileSystem,
  type IterateOptions,
  Log,
  type LogOptions,
  RecordBatch,
} from '../../../src/index.ts'
import { logFileName } from '../../../src/storage/files/names.ts'
import { atEndOfTest } from '../../support/cleanup.ts'
import { FIXTURES } from '../../support/fixtures.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'

const BATCH_BYTES = 100

function batchOf(n: number, baseOffset = 0n): Buffer {
  const builder = new BatchBuilder({ baseOffset, partitionLeaderEpoch: 0 })
  builder.append(BigInt(n + 1), { key: Buffer.of(n % 2), value: Buffer.alloc(31, n) })
  return builder.build() ?? expect.fail('no batch')
}

function opened(dir: string, options: LogOptions = { readOnly: true }): Log {
  const log = Log.open(dir, options)
  atEndOfTest(() => log.close())
  return log
}

/** Segments at 0, 4 and 8, each of four batches. */
function writer(config = {}): Log {
  const log = opened(join(temporaryDir(), 't-0'), {
    config: { 'retention.ms': '-1', ...config },
  })
  for (let n = 0; n < 12; n++) {
    if (n > 0 && n % 4 === 0) log.roll()
    log.appendAsLeader(batchOf(n))
  }
  return log
}

function closed(config = {}): string {
  const log = writer(config)
  log.close()
  return log.dir
}

/** The offsets, and last the message of the error that has ended the walk. */
function walked(log: Log, options: IterateOptions = {}): (number | string)[] {
  const found: (number | string)[] = []
  try {
    for (const { baseOffset } of log.batches(options)) found.push(Number(baseOffset))
  } catch (error) {
    if (!(error instanceof CorruptBatchError)) throw error
    found.push(error.message)
  }
  return found
}

const range = (from: number, to: number) => Array.from({ length: to - from }, (_, i) => from + i)
const error = (text: string): unknown => expect.stringContaining(text)
const pathOf = (dir: string, base: number) => join(dir, logFileName(BigInt(base)))

function change(dir: string, offset: number, at: number, byte: number): void {
  const path = pathOf(dir, offset - (offset % 4))
  const bytes = readFileSync(path)
  bytes[(offset % 4) * BATCH_BYTES + at] = byte
  writeFileSync(path, bytes)
}

describe('a changed value', () => {
  function damaged(): Log {
    const dir = closed()
    change(dir, 5, 80, 0xff)
    return opened(dir)
  }

  test('ends the walk, but not that of a range before or after it', () => {
    const log = damaged()
    expect(walked(log)).toEqual([...range(0, 5), error('crc differs')])
    expect(walked(log, { endOffset: 5n })).toEqual(range(0, 5))
    expect(walked(log, { startOffset: 6n })).toEqual(range(6, 12))
  })

  test('is left to ensureValid by checkCrcs: false', () => {
    const batches = [...damaged().batches({ checkCrcs: false })]
    expect(batches.map((batch) => batch.isValid()).indexOf(false)).toBe(5)
    expect(() => batches[5]?.ensureValid()).toThrow(CorruptBatchError)
  })
})

test.each([true, false])(
  'a checksum is not computed again, with reuseBuffer: %s',
  (reuseBuffer) => {
    const compute = vi.spyOn(RecordBatch.prototype, 'computeCrc')
    atEndOfTest(() => compute.mockRestore())
    const log = opened(closed())
    for (const batch of log.batches({ reuseBuffer })) {
      batch.ensureValid()
      expect(batch.isValid()).toBe(true)
    }
    expect(compute).not.toHaveBeenCalled()
    for (const batch of log.batches({ reuseBuffer, checkCrcs: false })) batch.ensureValid()
    expect(compute).toHaveBeenCalledTimes(12)
  },
)

describe.each<IterateOptions>([
  {},
  { checkCrcs: false },
  { isolation: 'read_committed' },
  { startOffset: 1n },
])('a walk with %o throws', (options) => {
  const upTo = (end: number) => range(Number(options.startOffset ?? 0), end)

  test.each([2, 9, 11])('at a size that reaches beyond the segment, at offset %d', (offset) => {
    const dir = closed()
    change(dir, offset, 9, 0x01)
    expect(walked(opened(dir), options)).toEqual([...upTo(offset), error('reaches beyond')])
  })

  test.each([
    [2, 3, 'overlap the next batch'],
    [6, 4, 'begin below 6'],
    [3, 4, 'reach into the next segment'],
    [11, 12, 'contradict the producer snapshot'],
  ])('at offset %d if it has become %d', (offset, byte, text) => {
    const dir = closed()
    change(dir, offset, 7, byte)
    expect(walked(opened(dir), options)).toEqual([...upTo(offset), error(text)])
  })

  test.each([
    [0, 'offsets 0 to 3 are lost'],
    [4, 'offsets 4 to 7 are lost'],
    [8, 'the offsets from 8 on are lost'],
  ])('where the segment at %d is lost', (base, text) => {
    const dir = closed()
    rmSync(pathOf(dir, base))
    expect(walked(opened(dir), options)).toEqual([...upTo(base), error(text)])
  })

  test.each([4, 8])('where the segment at %d has lost whole batches', (base) => {
    const dir = closed()
    truncateSync(pathOf(dir, base), BATCH_BYTES)
    expect(walked(opened(dir), options)).toEqual([...upTo(base + 1), error('are lost')])
  })
})

test('the last segment of a closed log has lost more than a part of one batch', () => {
  const dir = closed({ 'index.interval.bytes': '0' })
  truncateSync(pathOf(dir, 8), 150)
  expect(walked(opened(dir))).toEqual([...range(0, 9), error('are lost')])
})

test.each([1n, 99n])(
  'a batch of time %d after a truncation inside a batch has not moved',
  (time) => {
    const pair = new BatchBuilder()
    for (const at of [5n, 6n]) pair.append(at, { value: Buffer.of(1) })
    const first = writer()
    first.appendAsLeader(pair.build() ?? expect.fail('no batch'))
    first.truncateTo(13n)
    first.appendAsLeader(batchOf(Number(time)))
    const expected = [...range(0, 12), 13]
    const [early, late] = [opened(first.dir), opened(first.dir)]
    expect(readdirSync(first.dir)).toContain('00000000000000000013.snapshot')
    expect(walked(early)).toEqual(expected)
    first.abandon()
    const second = opened(first.dir, {})
    expect(walked(second)).toEqual(expected)
    second.close()
    expect(walked(late)).toEqual(expected)
  },
)

test('the snapshot and the index from before a truncation prove nothing after a power cut', () => {
  const dir = closed({ 'index.interval.bytes': '0' })
  const killed = join(temporaryDir(), 't-0')
  const log = opened(dir, { config: { 'segment.index.bytes': '64' } })
  cpSync(dir, killed, { recursive: true })
  log.close()
  truncateSync(pathOf(killed, 8), BATCH_BYTES)
  expect(walked(opened(killed))).toEqual(range(0, 9))
  expect(walked(opened(killed, { lock: { isAlive: () => false } }))).toEqual(range(0, 9))
})

test('a deletion that two crashes have interrupted is no loss', () => {
  const dir = closed()
  renameSync(pathOf(dir, 8), `${pathOf(dir, 8)}.deleted`)
  const remove = diskFileSystem.remove.bind(diskFileSystem)
  const spy = vi.spyOn(diskFileSystem, 'remove').mockImplementation((path) => {
    remove(path)
    if (path.endsWith('.log.deleted')) throw new Error('crash')
  })
  expect(() => Log.open(dir)).toThrow('crash')
  spy.mockRestore()
  expect(walked(opened(dir, {}))).toEqual(range(0, 8))
})

test('a first batch that has moved below the start of the walk is not passed', () => {
  const dir = closed()
  change(dir, 6, 7, 4)
  expect(walked(opened(dir), { startOffset: 6n })).toEqual([error('begin below 6')])
})

describe('a writer of a log with a lost segment', () => {
  function lacking(): string {
    const dir = closed()
    rmSync(pathOf(dir, 4))
    return dir
  }

  test('keeps the proof until the loss is accepted', () => {
    const dir = lacking()
    Log.open(dir).close()
    const log = opened(dir, {})
    expect(walked(log)).toEqual([...range(0, 4), error('offsets 4 to 7 are lost')])
    expect(walked(log, { startOffset: 8n })).toEqual(range(8, 12))
    log.close()
    Log.open(dir, { acceptLoss: true }).close()
    expect(walked(opened(dir))).toEqual([...range(0, 4), ...range(8, 12)])
  })

  test.each<[string, (log: Log) => unknown, number[]]>([
    ['retention', (log) => log.deleteRecords(8n) && log.deleteOldSegments(), range(8, 12)],
    ['a truncation', (log) => log.truncateTo(3n), range(0, 3)],
  ])('forgets it once %s has passed it', (_, pass, offsets) => {
    const log = opened(lacking(), { config: { 'retention.ms': '-1' } })
    pass(log)
    expect(walked(log)).toEqual(offsets)
    log.close()
    expect(walked(opened(log.dir, { logStartOffset: 0n }))).toEqual(offsets)
  })
})

describe('a walk ends without an error', () => {
  test.each([1, 16, 17, 60, 99])('at the first %d bytes of a batch', (length) => {
    const dir = closed()
    appendFileSync(pathOf(dir, 8), batchOf(12, 12n).subarray(0, length))
    expect(walked(opened(dir))).toEqual(range(0, 12))
  })

  test('at the zeros of a preallocated segment that is being written', () => {
    const log = writer({ preallocate: 'true', 'segment.bytes': '10000' })
    const reader = opened(log.dir)
    log.appendAsLeader(batchOf(12))
    expect(walked(reader)).toEqual(range(0, 12))
  })

  test('in a log whose offsets have gaps', () => {
    const log = opened(join(temporaryDir(), 't-0'), {})
    const offsets = [3, 5, 6, 20, 22, 40]
    for (const offset of offsets) {
      if (offset === 20) log.roll(10n)
      log.appendAsFollower(batchOf(offset, BigInt(offset)))
    }
    expect(walked(opened(log.dir))).toEqual(offsets)
    log.close()
    expect(walked(opened(log.dir, {}))).toEqual(offsets)
    expect(walked(opened(log.dir), { startOffset: 7n, endOffset: 30n })).toEqual([20, 22])
  })

  test.each(['broker-4.1.0', 'legacy'])('in each partition of %s', (fixture) => {
    const dirs = readdirSync(join(FIXTURES, fixture)).filter((name) => /-\d+$/.test(name))
    expect(dirs.length).toBeGreaterThan(3)
    for (const name of dirs) {
      const log = opened(join(FIXTURES, fixture, name))
      const all = Array.from(log.uncheckedBatches(), ({ baseOffset }) => Number(baseOffset))
      expect(walked(log), name).toEqual(all)
    }
  })

  const changes: [string, (log: Log) => unknown][] = [
    ['appends and rolls', (log) => [log.appendAsLeader(batchOf(12)), log.roll()]],
    ['deletes segments', (log) => log.deleteRecords(8n) && log.deleteOldSegments()],
    ['compacts', (log) => log.clean({ firstDirtyOffset: 0n, firstUncleanableOffset: 8n })],
  ]

  test.each(changes)('with all that a reader has opened, while the writer %s', (_, work) => {
    const log = writer({ 'cleanup.policy': 'compact,delete', 'index.interval.bytes': '0' })
    const reader = opened(log.dir)
    work(log)
    expect(walked(reader)).toEqual(range(0, 12))
  })

  test('if the writer deletes a segment that a reader has just listed', () => {
    const log = writer()
    const list = (dir: string): string[] => {
      const names = diskFileSystem.list(dir)
      if (log.deleteRecords(4n)) log.deleteOldSegments()
      return names
    }
    const fs = { ...diskFileSystem, entries: undefined, list }
    expect(walked(opened(log.dir, { readOnly: true, fs }))).toEqual(range(4, 12))
  })

  test.each([
    [0, range(0, 13)],
    [1, [...range(0, 4), ...range(8, 12)]],
    [2, [...range(0, 4), ...range(6, 12)]],
  ])('if its own loop changes the log, case %d', (at, expected) => {
    const log = writer({ 'cleanup.policy': 'compact,delete' })
    const offsets = Array.from(log.batches(), ({ baseOffset }) => {
      if (baseOffset === 3n) changes[at]?.[1](log)
      return Number(baseOffset)
    })
    expect(offsets).toEqual(expected)
  })
})
