import { existsSync, mkdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs'
import { expect, it, vi } from 'vitest'
import { InvalidRecordError, KafkatsError, StorageIoError } from '../../../src/base/errors.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import type { Log } from '../../../src/storage/index.ts'
import { runToCompletion } from '../../../src/base/concurrency/steps.ts'
import { LogCleanerManager } from '../../../src/storage/log-dir/log-cleaner-manager.ts'
import { LogManager } from '../../../src/storage/log-dir/log-manager.ts'
import { atEndOfTest } from '../../support/cleanup.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'

const NOW = 1_767_225_600_000n

function open(config: Record<string, string>): LogManager {
  const manager = LogManager.open(temporaryDir(), { configOf: () => config, now: () => NOW })
  atEndOfTest(() => manager.abandon())
  return manager
}

function create(manager: LogManager, topic: string): Log {
  return manager.create({ topic, partition: 0 }, 'AAECAwQFBgcICQoLDA0ODw').log
}

/** One for each timestamp. */
function addSegments(log: Log, timestamps: readonly bigint[]): Log {
  for (const timestamp of timestamps) {
    const builder = new BatchBuilder()
    builder.append(timestamp, { key: Buffer.from('key'), value: Buffer.from('value') })
    log.appendAsLeader(builder.build() ?? expect.fail('no batch'))
    log.roll()
  }
  return log
}

it('compacts a log that is not dirty enough after max.compaction.lag.ms, once', () => {
  const manager = open({
    'cleanup.policy': 'compact',
    'min.cleanable.dirty.ratio': '1',
    'max.compaction.lag.ms': '1000',
  })
  addSegments(create(manager, 'young'), [NOW - 1000n])
  addSegments(create(manager, 'timeless'), [-1n, 0n])
  addSegments(create(manager, 'overdue'), [NOW, NOW - 1001n])
  expect(runToCompletion(manager.cleanDirtyInSteps())).toEqual(['overdue-0'])
  expect(runToCompletion(manager.cleanDirtyInSteps())).toEqual([])
})

it('retention reaches the next log while expired records keep coming', () => {
  const manager = open({})
  const busy = addSegments(create(manager, 'busy'), [1n])
  const other = addSegments(create(manager, 'other'), [1n])
  const steps = manager.deleteOldSegmentsInSteps()
  for (let i = 0; i < 20 && steps.next().done !== true; i++) addSegments(busy, [1n])
  expect(other.logStartOffset).toBe(1n)
})

it.each(['ends', 'fails'])('retention waits until a pass of compaction %s', (outcome) => {
  const manager = open({ 'cleanup.policy': 'compact,delete' })
  const log = addSegments(create(manager, 'state'), [1n, 2n, 3n])
  const steps = manager.cleanDirtyInSteps()
  for (let i = 0; i < 5; i++) steps.next()
  expect(runToCompletion(manager.deleteOldSegmentsInSteps())).toBe(0)
  if (outcome === 'ends') expect(runToCompletion(steps)).toEqual(['state-0'])
  else {
    steps.throw(new InvalidRecordError('unreadable'))
    expect(() => runToCompletion(steps)).toThrow('unreadable')
  }
  expect(log.logStartOffset).toBe(3n)
})

it("writes the cleaner's checkpoint less often if it is long, and at the end", () => {
  const manager = open({ 'cleanup.policy': 'compact' })
  const logs = new Map(
    ['a', 'b', 'c', 'd'].map((topic) => [
      `${topic}-0`,
      { log: addSegments(create(manager, topic), [NOW]) },
    ]),
  )
  const offsets = new Map(Array.from({ length: 250 }, (_, i) => [`other-${i}`, 1n]))
  const written: number[] = []
  const compaction = new LogCleanerManager(offsets, logs, undefined, function* (kind) {
    if (kind === 'cleaner') written.push(offsets.size)
    yield
  })
  runToCompletion(compaction.cleanDirty(NOW))
  expect(written).toEqual([253, 254])
})

it("a cut into what is compacted writes only the cleaner's checkpoint", () => {
  const manager = open({ 'cleanup.policy': 'compact' })
  const log = addSegments(create(manager, 'orders'), [NOW, NOW])
  runToCompletion(manager.cleanDirtyInSteps())
  log.truncateTo(1n)
  expect(readFileSync(`${manager.root}/cleaner-offset-checkpoint`, 'utf8')).toBe(
    '0\n1\norders 0 1\n',
  )
  expect(existsSync(`${manager.root}/replication-offset-checkpoint`)).toBe(false)
})

it("a stop writes what the cleaner's checkpoint lacks", () => {
  const manager = open({ 'cleanup.policy': 'compact' })
  addSegments(create(manager, 'orders'), [NOW, NOW])
  const obstacle = `${manager.root}/cleaner-offset-checkpoint.tmp`
  mkdirSync(obstacle)
  expect(() => runToCompletion(manager.cleanDirtyInSteps())).toThrow(obstacle)
  rmdirSync(obstacle)
  manager.close()
  expect(readFileSync(`${manager.root}/cleaner-offset-checkpoint`, 'utf8')).toContain('orders 0 2')
})

it('a compaction without space is tried again after pauses that double, up to an hour', () => {
  const log = addSegments(create(open({ 'cleanup.policy': 'compact' }), 'orders'), [NOW])
  vi.spyOn(log, 'cleanInSteps').mockImplementation(() => {
    throw new StorageIoError('full', { cause: Object.assign(new Error(), { code: 'ENOSPC' }) })
  })
  const compaction = new LogCleanerManager(
    new Map(),
    new Map([['orders-0', { log }]]),
    undefined,
    function* () {
      yield
    },
  )
  const tried: number[] = []
  for (let minute = 0; minute < 200; minute++) {
    try {
      runToCompletion(compaction.cleanDirty(NOW + BigInt(minute * 60_000)))
    } catch {
      tried.push(minute)
    }
  }
  expect(tried).toEqual([0, 1, 2, 4, 8, 16, 32, 64, 124, 184])
})

it('no wrong bit in the size of a batch lets a compaction drop the batches behind it', () => {
  const batches = ['a', 'b', 'last key'].map((key) => {
    const builder = new BatchBuilder()
    builder.append(NOW, { key: Buffer.from(key), value: Buffer.from('value') })
    return Buffer.from(builder.build() ?? [])
  })
  const at = (batches[0]?.length ?? 0) + 8
  for (let bit = 0; bit < 32; bit++) {
    const manager = open({ 'cleanup.policy': 'compact' })
    const log = create(manager, 'orders')
    for (const batch of batches) log.appendAsLeader(Buffer.from(batch))
    log.roll()
    const path = log.segments[0]?.logPath ?? ''
    const bytes = readFileSync(path)
    bytes.writeInt32BE(bytes.readInt32BE(at) ^ (1 << bit), at)
    writeFileSync(path, bytes)
    expect(() => runToCompletion(manager.cleanDirtyInSteps()), `bit ${bit}`).toThrow(KafkatsError)
    expect(readFileSync(path)).toEqual(bytes)
  }
})
