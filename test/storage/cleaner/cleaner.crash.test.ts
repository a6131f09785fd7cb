import { expect, test, vi } from 'vitest'
import { StorageIoError } from '../../../src/base/errors.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { storageIoError } from '../../../src/storage/files/io-errors.ts'
import { Log } from '../../../src/storage/log/log.ts'
import { LogSegment } from '../../../src/storage/segments/segment.ts'
import { FaultFileSystem } from '../../support/fault-file-system.ts'
import { isTaken } from '../../support/part.ts'

const DIR = '/data/keyed-0'
const KEYS = 7
const RECORDS = 120

function open(fs: FaultFileSystem, segmentBytes = 700): Log {
  return Log.open(DIR, {
    fs,
    now: () => 1767225600000n,
    lock: { owner: { pid: 1, host: 'test', startTime: '0' }, isAlive: () => false },
    config: {
      'cleanup.policy': 'compact',
      'segment.bytes': String(segmentBytes),
      'index.interval.bytes': '150',
      'segment.index.bytes': '512',
    },
  })
}

function fill(log: Log): void {
  for (let i = 0; i < RECORDS; i++) {
    const builder = new BatchBuilder()
    builder.append(1767225600000n, {
      // Only the oldest segment has some of the keys.
      key: Buffer.from(`k${i < KEYS ? -i : i % KEYS}`),
      value: Buffer.from(`value ${i}`),
    })
    log.appendAsLeader(builder.build() ?? Buffer.alloc(0))
  }
  log.flush()
}

function clean(log: Log): { readonly bytesBefore: number; readonly bytesAfter: number } {
  return log.clean({
    firstDirtyOffset: 0n,
    firstUncleanableOffset: log.segments.at(-1)?.baseOffset ?? 0n,
    dedupeBufferBytes: 4096,
  })
}

/** Offset and value of every record, by key the last one. */
function content(log: Log): { readonly offsets: bigint[]; readonly last: Map<string, string> } {
  const offsets: bigint[] = []
  const last = new Map<string, string>()
  for (const batch of log.batches()) {
    batch.ensureValid()
    for (const { offset, key, value } of batch.records()) {
      offsets.push(offset)
      last.set(String(key), String(value))
    }
  }
  return { offsets, last }
}

function isRising(offsets: readonly bigint[]): boolean {
  return offsets.every((offset, i) => i === 0 || offset > (offsets[i - 1] ?? 0n))
}

test('a compaction cut at any operation leaves the last value of every key, repaired or only read', () => {
  const fs = new FaultFileSystem()
  const log = open(fs)
  fill(log)
  const before = content(log)
  const end = log.logEndOffset
  let checks = 0
  fs.onOperation = (operation, n, path) => {
    // Renames and removals are where files change places.
    if (!isTaken(n, operation === 'rename' || operation === 'remove' ? 6 : 20)) return
    const crashes = [
      fs.processDeath(),
      fs.powerLoss({ data: 'all', names: 'all', seed: n }),
      fs.powerLoss({ data: 'none', names: 'all', seed: n }),
      fs.powerLoss({ data: 'none', names: 'none', seed: n }),
      fs.powerLoss({ data: 'subset', names: 'prefix', seed: n }),
    ]
    for (const [which, crashed] of crashes.entries()) {
      const where = `crash ${which} before operation ${n} (${operation} ${path})`
      const seen = Log.open(DIR, { fs: crashed, readOnly: true })
      const unrepaired = content(seen)
      seen.close()
      expect(unrepaired.last, where).toEqual(before.last)
      expect(isRising(unrepaired.offsets), where).toBe(true)
      const found = open(crashed)
      const after = content(found)
      expect(found.logEndOffset, where).toBe(end)
      expect(after.last, where).toEqual(before.last)
      expect(isRising(after.offsets), where).toBe(true)
      found.close()
      expect(crashed.list(DIR).filter((name) => /\.(cleaned|swap|deleted)$/.test(name))).toEqual([])
      checks++
    }
  }
  const { bytesBefore, bytesAfter } = clean(log)
  fs.onOperation = undefined
  expect(bytesAfter).toBeLessThan(bytesBefore)
  expect(content(log).last).toEqual(before.last)
  expect(checks).toBeGreaterThan(50)
  log.close()
})

test('a compaction that fails at any operation leaves no file open, and loses nothing', () => {
  const filled = new FaultFileSystem()
  const log = open(filled)
  fill(log)
  const before = content(log)
  log.close()
  /** How many operations a compaction made of which that one failed, and what it threw. */
  const cleanFailingAt = (
    fs: FaultFileSystem,
    failing: number,
  ): { readonly operations: number; readonly error: unknown } => {
    const log = open(fs)
    let operations = 0
    let error: unknown
    fs.failWhen(() => ++operations === failing)
    try {
      clean(log)
    } catch (thrown) {
      error = thrown
    }
    fs.failWhen(undefined)
    log.abandon()
    expect(fs.openFiles, `operation ${failing}`).toEqual([])
    return { operations, error }
  }
  const whole = cleanFailingAt(filled.processDeath(), 0)
  expect(whole.error).toBeUndefined()
  expect(whole.operations).toBeGreaterThan(100)
  for (let failing = 1; failing <= whole.operations; failing++) {
    if (!isTaken(failing, 5)) continue
    const fs = filled.processDeath()
    expect(cleanFailingAt(fs, failing).error, `operation ${failing}`).toBeInstanceOf(StorageIoError)
    const found = open(fs)
    expect(content(found).last, `operation ${failing}`).toEqual(before.last)
    found.close()
    expect(fs.openFiles).toEqual([])
  }
})

test('a compaction that something else interrupts leaves the log as it is', () => {
  const filled = new FaultFileSystem()
  const log = open(filled)
  fill(log)
  log.close()
  const interruptions: Readonly<Record<string, (log: Log) => unknown>> = {
    truncation: (log) => log.truncateTo(BigInt(RECORDS - 1)),
    retention: (log) => log.incrementLogStartOffset(30n) && log.deleteOldSegments(),
    'another policy': (log) => log.updateConfig({ ...log.config, compact: false }),
    'the end of the log': (log) => log.close(),
  }
  for (const [name, interrupt] of Object.entries(interruptions)) {
    let hasFinished = false
    for (let count = 1; !hasFinished; count += 29) {
      const fs = filled.processDeath()
      const log = open(fs)
      const firstUncleanableOffset = log.segments.at(-1)?.baseOffset ?? 0n
      const steps = log.cleanInSteps({
        ...{ firstDirtyOffset: 0n, firstUncleanableOffset, dedupeBufferBytes: 4096 },
      })
      for (let i = 0; i < count && !hasFinished; i++) hasFinished = steps.next().done === true
      const where = `${name} after ${count} steps`
      const before = content(log)
      interrupt(log)
      if (!hasFinished) expect(steps.next(), where).toEqual({ value: undefined, done: true })
      log.close()
      expect(fs.openFiles, where).toEqual([])
      expect(fs.list(DIR).filter((file) => /\.(cleaned|swap|deleted)$/.test(file))).toEqual([])
      const found = open(fs)
      const { offsets } = content(found)
      const [start, end] = [found.logStartOffset, found.logEndOffset]
      expect(
        offsets.filter((offset) => offset >= start),
        where,
      ).toEqual(before.offsets.filter((offset) => offset >= start && offset < end))
      found.close()
    }
  }
})

test('a compaction of a large batch is many short steps, and the log grows between them', () => {
  const log = open(new FaultFileSystem(), 1_000_000)
  const records = 20_000
  const builder = new BatchBuilder({ compressionType: 'gzip' })
  for (let i = 0; i < records; i++) {
    builder.append(1767225600000n, { key: Buffer.from(`k${i % 2}`), value: null })
  }
  log.appendAsLeader(builder.build() ?? Buffer.alloc(0))
  log.roll()
  const steps = log.cleanInSteps({ firstDirtyOffset: 0n, firstUncleanableOffset: BigInt(records) })
  let count = 0
  for (; steps.next().done !== true; count++) if (count % 10 === 0) fill(log)
  expect(count).toBeGreaterThan(100)
  expect(content(log).offsets.slice(0, 3)).toEqual([19_998n, 19_999n, 20_000n])
  log.close()
})

test.each<[string, (log: Log) => unknown]>([
  ['a flush', (log) => expect(() => log.flush()).toThrow(StorageIoError)],
  ['another policy', (log) => log.updateConfig({ ...log.config, compact: false })],
])('a log is unusable if %s ends a compaction whose files cannot be removed', (_, interrupt) => {
  const fs = new FaultFileSystem()
  const log = open(fs)
  fill(log)
  const builder = new BatchBuilder()
  builder.append(1767225600000n, { key: Buffer.from('last'), value: Buffer.from('unflushed') })
  log.appendAsLeader(builder.build() ?? Buffer.alloc(0))
  const firstUncleanableOffset = log.segments.at(-1)?.baseOffset ?? 0n
  const steps = log.cleanInSteps({ firstDirtyOffset: 0n, firstUncleanableOffset })
  while (!fs.list(DIR).some((name) => name.endsWith('.cleaned'))) steps.next()
  fs.failWhen(() => true)
  interrupt(log)
  fs.failWhen(undefined)
  // A second sync would succeed without the record, and what is left would undo a later swap after a crash.
  expect(log.isOpen).toBe(false)
  log.abandon()
  expect(fs.openFiles).toEqual([])
  open(fs).close()
  expect(fs.list(DIR).filter((name) => name.endsWith('.cleaned'))).toEqual([])
})

test.each([
  { refused: ['write'], isOpen: true },
  { refused: ['sync'], isOpen: true },
  { refused: ['write', 'remove'], isOpen: false },
  { refused: ['rename'], isOpen: false },
])(
  'after a compaction without space to $refused the log is open: $isOpen',
  ({ refused, isOpen }) => {
    const fs = new FaultFileSystem()
    const log = open(fs)
    fill(log)
    const before = content(log)
    let isFull = false
    fs.onOperation = (operation, _, path) => {
      isFull ||= operation === refused[0] && path.endsWith('.log.cleaned')
      if (isFull && refused.includes(operation))
        throw storageIoError(operation, path, Object.assign(new Error('full'), { code: 'ENOSPC' }))
    }
    expect(() => clean(log)).toThrow('ENOSPC')
    fs.onOperation = undefined
    expect(log.isOpen).toBe(isOpen)
    if (!isOpen) return
    expect(fs.list(DIR).filter((name) => name.endsWith('.cleaned'))).toEqual([])
    expect(content(log)).toEqual(before)
    clean(log)
    expect(content(log).last).toEqual(before.last)
  },
)

test('a compaction whose segment would outgrow 2 GiB leaves the log as it is', () => {
  const fs = new FaultFileSystem()
  const log = open(fs)
  fill(log)
  const before = [content(log), fs.list(DIR)]
  {
    using size = vi.spyOn(LogSegment.prototype, 'size', 'get')
    size.mockImplementation(function (this: LogSegment) {
      return this.logPath.endsWith('.cleaned') ? 2 ** 31 - 10 : this.file.size()
    })
    expect(() => clean(log)).toThrow('a segment of more than 2147483647 bytes')
  }
  expect([content(log), fs.list(DIR)]).toEqual(before)
  expect(log.isOpen).toBe(true)
})
