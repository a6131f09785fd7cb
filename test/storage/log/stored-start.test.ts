import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { describe, expect, test } from 'vitest'
import {
  BatchBuilder,
  CorruptCheckpointError,
  InvalidArgumentError,
  Log,
  LogManager,
  type LogOptions,
  LossNotAcceptedError,
  openLog,
  PartitionLockedError,
  randomUuid,
} from '../../../src/index.ts'
import { atEndOfTest } from '../../support/cleanup.ts'
import { FIXTURES } from '../../support/fixtures.ts'
import { dirState } from '../../support/dirs/state.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'

const CHECKPOINT = 'log-start-offset-checkpoint'
const configOf = () => ({})

function append(log: Log, count: number): Log {
  for (let i = 0; i < count; i++) {
    const builder = new BatchBuilder()
    builder.append(BigInt(Date.now()), { value: Buffer.from(`job ${i}`) })
    log.appendAsLeader(builder.build() ?? expect.fail('no batch'))
  }
  return log
}

function offsetsIn(dir: string, options: LogOptions = {}): number[] {
  const log = Log.open(dir, { readOnly: true, ...options })
  try {
    return Array.from(log.batches({ startOffset: 0n }), ({ baseOffset }) => Number(baseOffset))
  } finally {
    log.close()
  }
}

function inLogDirectory(): string {
  const logDir = temporaryDir()
  LogManager.open(logDir, { configOf }).close()
  return join(logDir, 'jobs-0')
}

test('a log begins where openLog or Kafka has deleted', async () => {
  const dir = join(temporaryDir(), 'jobs-0')
  const writer = await openLog(dir)
  for (let i = 0; i < 5; i++) await writer.append({ value: `job ${i}` })
  await writer.deleteRecords({ beforeOffset: 3 })
  await writer.close()
  expect(offsetsIn(dir)).toEqual([3, 4])
  expect(offsetsIn(dir, { readOnly: false })).toEqual([3, 4])
  expect(offsetsIn(dir, { logStartOffset: 0n })).toEqual([0, 1, 2, 3, 4])
  const trimmed = Log.open(join(FIXTURES, 'broker-4.1.0/trimmed-0'), { readOnly: true })
  trimmed.close()
  expect(trimmed.logStartOffset).toBe(137n)
})

describe.each([
  ['by itself', () => join(temporaryDir(), 'jobs-0')],
  ['in a log directory', inLogDirectory],
])('a partition %s', (_, newDir) => {
  test('keeps the start of deleteRecords after a crash, also for openLog', async () => {
    const log = append(Log.open(newDir()), 5)
    expect(log.deleteRecords(3n)).toBe(true)
    log.abandon()
    expect(offsetsIn(log.dir, { readOnly: false })).toEqual([3, 4])
    const reader = await openLog(log.dir, { readOnly: true })
    expect(reader.logStartOffset).toBe(3n)
    await reader.close()
  })

  test('opens after all its records were deleted', () => {
    const log = append(Log.open(newDir()), 5)
    log.deleteRecords(-1n)
    log.close()
    append(Log.open(log.dir), 1).close()
    expect(offsetsIn(log.dir)).toEqual([5])
  })

  test.each([
    [4n, [3, 4, 5]],
    [3n, [3, 4]],
    [1n, [1, 2]],
  ])('neither revives nor hides records after a truncation to %d', (offset, offsets) => {
    const log = append(Log.open(newDir()), 5)
    log.deleteRecords(3n)
    log.truncateTo(offset)
    append(log, 2).close()
    expect(offsetsIn(log.dir)).toEqual(offsets)
  })

  test('stores nothing if deleteRecords is refused or has no effect', () => {
    const log = append(Log.open(newDir()), 5)
    const before = dirState(dirname(log.dir))
    expect(() => log.deleteRecords(6n)).toThrow('above the high watermark')
    expect(() => log.deleteRecords(3 as never)).toThrow(InvalidArgumentError)
    expect(log.deleteRecords(0n)).toBe(false)
    expect(dirState(dirname(log.dir))).toEqual(before)
    log.truncateTo(0n)
    log.close()
    expect(existsSync(join(log.dir, 'kafkats-checkpoint'))).toBe(false)
  })
})

test('deleteRecords changes no checkpoint of a log directory that another writer has', async () => {
  const log = append(Log.open(inLogDirectory()), 5)
  atEndOfTest(() => log.close())
  const other = await openLog(join(dirname(log.dir), 'other-0'))
  expect(() => log.deleteRecords(3n)).toThrow(PartitionLockedError)
  await other.close()
  expect(log.logStartOffset).toBe(0n)
})

test('the log of a manager stores its start at once, and a new log of that name does not get it', () => {
  const logs = LogManager.open(temporaryDir(), { configOf })
  atEndOfTest(() => logs.close())
  const jobs = { topic: 'jobs', partition: 0 }
  const log = append(logs.create(jobs, randomUuid()).log, 5)
  log.deleteRecords(3n)
  expect(offsetsIn(log.dir)).toEqual([3, 4])
  logs.delete(jobs)
  append(logs.create(jobs, randomUuid()).log, 2)
  expect(offsetsIn(log.dir)).toEqual([0, 1])
})

describe('a stored start beyond the end', () => {
  function withStart(recordCount: number): string {
    const dir = inLogDirectory()
    append(Log.open(dir), recordCount).close()
    writeFileSync(join(dirname(dir), CHECKPOINT), '0\n1\njobs 0 100\n')
    return dir
  }

  test.each([true, false])('of a log with records is refused, with readOnly: %s', (readOnly) => {
    const dir = withStart(2)
    const before = dirState(dir)
    expect(() => Log.open(dir, { readOnly })).toThrow(LossNotAcceptedError)
    expect(() => Log.open(dir, { readOnly })).toThrow('the log start 100 lies beyond the end')
    expect(dirState(dir)).toEqual(before)
    expect(offsetsIn(dir, { readOnly, logStartOffset: 0n })).toEqual([0, 1])
    expect(offsetsIn(dir, { readOnly, acceptLoss: true })).toEqual([])
  })

  test('keeps the log of a manager offline', () => {
    const logDir = dirname(withStart(2))
    const logs = LogManager.open(logDir, { configOf })
    logs.close()
    expect(logs.offline.get('jobs-0')?.error).toBeInstanceOf(LossNotAcceptedError)
    expect(readFileSync(join(logDir, CHECKPOINT), 'utf8')).toContain('jobs 0 100')
  })

  test('of an empty log is where it begins', () => {
    const dir = withStart(0)
    append(Log.open(dir), 1).close()
    expect(offsetsIn(dir)).toEqual([100])
  })
})

test.each<[string, (log: Log) => unknown]>([
  ['before', (log) => log.deleteRecords(3n) && log.truncateTo(3n)],
  ['after', (log) => log.truncateTo(3n) && log.deleteRecords(3n)],
])('a log opens whose start was moved into a batch %s that batch was truncated', (_, change) => {
  const logs = LogManager.open(temporaryDir(), { configOf })
  const log = append(logs.create({ topic: 'jobs', partition: 0 }, randomUuid()).log, 2)
  const builder = new BatchBuilder()
  for (const at of [1n, 2n]) builder.append(at, { value: null })
  log.appendAsLeader(builder.build() ?? expect.fail('no batch'))
  change(log)
  logs.close()
  append(Log.open(log.dir), 1).close()
  expect(offsetsIn(log.dir)).toEqual([3])
})

test('only the checkpoint of the log starts must be readable', () => {
  const dir = inLogDirectory()
  append(Log.open(dir), 1).close()
  writeFileSync(join(dirname(dir), 'recovery-point-offset-checkpoint'), 'damaged')
  expect(offsetsIn(dir)).toEqual([0])
  writeFileSync(join(dirname(dir), CHECKPOINT), 'damaged')
  expect(() => offsetsIn(dir)).toThrow(CorruptCheckpointError)
  expect(offsetsIn(dir, { logStartOffset: 0n })).toEqual([0])
})
