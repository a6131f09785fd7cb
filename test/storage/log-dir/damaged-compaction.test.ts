import { readFileSync, truncateSync, writeFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { runToCompletion } from '../../../src/base/concurrency/steps.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { type Log, LogManager } from '../../../src/storage/index.ts'
import { atEndOfTest } from '../../support/cleanup.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'

/** By default no two segments are merged, so the first is replaced before the second is copied. */
function broker(logDir = temporaryDir(), segmentBytes = '130') {
  const manager = LogManager.open(logDir, {
    configOf: () => ({
      'cleanup.policy': 'compact',
      'min.cleanable.dirty.ratio': '0',
      'segment.bytes': segmentBytes,
    }),
    now: () => 1n,
  })
  atEndOfTest(() => manager.close())
  return {
    manager,
    create: (topic: string) =>
      manager.create({ topic, partition: 0 }, 'AAECAwQFBgcICQoLDA0ODw').log,
    clean: () => runToCompletion(manager.cleanDirtyInSteps()),
  }
}

function appendSegment(log: Log, ...keys: string[]): void {
  const builder = new BatchBuilder()
  for (const key of keys)
    builder.append(1n, { key: Buffer.from(key), value: Buffer.from('paid-100') })
  log.appendAsLeader(builder.build() ?? expect.fail('no batch'))
  log.roll()
}

/** A segment of two batches of one size, whose time index names the second. */
function appendTwoBatches(log: Log): void {
  for (const time of [1n, 2n]) {
    const builder = new BatchBuilder()
    builder.append(time, { key: Buffer.from(`${time}`), value: Buffer.of(1) })
    log.appendAsLeader(builder.build() ?? expect.fail('no batch'))
  }
  log.roll()
}

function damage(log: Log, segment: number, from: string, to: string): void {
  const path = log.segments[segment]?.logPath ?? ''
  writeFileSync(path, readFileSync(path, 'latin1').replace(from, to), 'latin1')
}

const bytesOf = (log: Log) => log.segments.map(({ logPath }) => readFileSync(logPath))

it.each([
  ['a value in the dirty part', false, 0, 'paid-100', 'paid-900'],
  ['a value in the clean part', true, 0, 'paid-100', 'paid-900'],
  ['a key that would replace another', false, 1, 'eve', 'ada'],
] as const)('damage to %s leaves the log as it is', (_, isClean, segment, from, to) => {
  const { create, clean } = broker()
  const log = create('orders')
  appendSegment(log, 'ada', 'bob')
  if (isClean) clean()
  appendSegment(log, 'bob', 'eve')
  damage(log, segment, from, to)
  const before = bytesOf(log)
  expect(clean).toThrow('crc differs')
  expect(bytesOf(log)).toEqual(before)
  appendSegment(log, 'bob')
  expect(clean()).toEqual([])
})

it('each damaged log is reported once, and the others are compacted', () => {
  const { create, clean } = broker()
  const logs = ['first', 'second', 'intact'].map(create)
  for (const log of logs) appendSegment(log, 'ada', 'ada')
  for (const log of logs.slice(0, 2)) damage(log, 0, 'paid-100', 'paid-900')
  for (const { segments } of logs.slice(0, 2))
    expect(clean).toThrow(expect.objectContaining({ file: segments[0]?.logPath }))
  expect(clean()).toEqual([])
  expect(logs.map((log) => [...log.batches({ checkCrcs: false })][0]?.count)).toEqual([2, 2, 1])
})

it.each([
  ['emptied in the dirty part', 0, false],
  ['cut in the dirty part', 0.5, false],
  ['emptied in the clean part', 0, true],
  ['cut in the clean part', 0.5, true],
])('a segment that was %s keeps the index that proves it', (_, share, isClean) => {
  const logDir = temporaryDir()
  const first = broker(logDir, '1000')
  const log = first.create('orders')
  appendTwoBatches(log)
  if (isClean) first.clean()
  appendSegment(log, 'ada', 'ada')
  const { logPath, size } = log.segments[0] ?? expect.fail('no segment')
  const paths = log.segments.flatMap((each) => [each.logPath, each.timeIndex.path]).slice(0, 4)
  first.manager.close()
  truncateSync(logPath, size * share)
  const before = paths.map((path) => readFileSync(path))
  const { clean } = broker(logDir, '1000')
  expect(clean).toThrow('its index names offset 1')
  expect(clean()).toEqual([])
  expect(paths.map((path) => readFileSync(path))).toEqual(before)
})

it.each([
  [1n, 'refused'],
  [2n, 'compacted'],
  [3n, 'compacted'],
])('a log that has lost offset 1 and starts at offset %s is %s', (logStartOffset, expected) => {
  const logDir = temporaryDir()
  const first = broker(logDir, '1000')
  const written = first.create('orders')
  appendTwoBatches(written)
  appendSegment(written, 'ada', 'ada', 'ada')
  const { logPath, size } = written.segments[0] ?? expect.fail('no segment')
  first.manager.close()
  truncateSync(logPath, size / 2)
  const { manager, clean } = broker(logDir, '1000')
  const { log } = manager.logs.get('orders-0') ?? expect.fail('no log')
  log.updateHighWatermark(log.logEndOffset)
  log.incrementLogStartOffset(logStartOffset)
  if (expected === 'refused') return expect(clean).toThrow('its index names offset 1')
  clean()
  expect([...log.batches({ startOffset: 3n })].map(({ count }) => count)).toEqual([1])
})
