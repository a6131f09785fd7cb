import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test, vi } from 'vitest'
import { BatchBuilder, BROKER_ERROR_NAMES, Log, LogManager, randomUuid } from '../../src/index.ts'
import { atEndOfTest } from '../support/cleanup.ts'
import { temporaryFolder } from '../support/folders/temporary.ts'

const CONFIGS: Record<string, Record<string, string>> = {
  old: { 'retention.bytes': '1' },
  table: { 'cleanup.policy': 'compact' },
  other: { 'cleanup.policy': 'compact' },
  gone: {},
}

/** Each log has three segments of one record. */
function opened(): LogManager {
  const logs = LogManager.open(temporaryFolder(), { configOf: (topic) => CONFIGS[topic] ?? {} })
  atEndOfTest(() => logs.close())
  for (const topic of Object.keys(CONFIGS)) {
    const { log } = logs.create({ topic, partition: 0 }, randomUuid())
    for (const i of [0, 1, 2]) {
      if (i > 0) log.roll()
      const builder = new BatchBuilder()
      builder.append(BigInt(Date.now()), { key: Buffer.from('k'), value: Buffer.of(i) })
      log.appendAsLeader(builder.build() ?? expect.fail('no batch'))
    }
  }
  return logs
}

test('retention acts when it is called, and its steps deliver the result', () => {
  const logs = opened()
  const steps = logs.deleteOldSegments()
  expect(logs.logs.get('old-0')?.log.logStartOffset).toBe(2n)
  expect(steps.next()).toEqual({ done: true, value: 2 })
})

test('compaction acts when it is called: on one log, or on all', () => {
  const logs = opened()
  expect(['table-0', 'other-0']).toContain(logs.cleanDirtiest())
  expect(logs.logs.get('other-0')?.log.segments).toHaveLength(3)
  logs.cleanDirty()
  expect(logs.logs.get('other-0')?.log.segments).toHaveLength(2)
  expect(logs.cleanDirtiest()).toBeUndefined()
})

test('one partition is deleted, and removed after its delay or with all', () => {
  const logs = opened()
  const remains = (): string[] => readdirSync(logs.root).filter((name) => name.startsWith('gone'))
  logs.delete({ topic: 'gone', partition: 0 })
  logs.removeDeleted()
  expect(remains()).toEqual([expect.stringMatching(/-delete$/)])
  logs.removeDeleted({ all: true })
  expect(remains()).toEqual([])
})

test('checkpoints are on the disk when the call returns', () => {
  const logs = opened()
  void logs.checkpointHighWatermarks()
  expect(readFileSync(join(logs.root, 'replication-offset-checkpoint'), 'utf8')).toContain(
    'old 0 3',
  )
  void logs.checkpoint()
  expect(existsSync(join(logs.root, 'recovery-point-offset-checkpoint'))).toBe(true)
})

test('a segment says whether an append fits', () => {
  const segment = opened().logs.get('gone-0')?.log.segments.at(-1)
  const append = { appendBytes: 1, maxTimestamp: -1n, lastOffset: 3n }
  expect(segment?.shouldRoll(append)).toBe(false)
  expect(segment?.shouldRoll({ ...append, appendBytes: 2 ** 30 })).toBe(true)
  expect(segment?.shouldRoll({ ...append, lastOffset: 2n ** 32n })).toBe(true)
})

test('the names of the errors of brokers are exported', () => {
  expect(BROKER_ERROR_NAMES).toContain('NOT_LEADER_OR_FOLLOWER')
})

test('options and methods work under their former names', async () => {
  const [run, isCrowded] = [vi.fn((job: () => Promise<void>) => job()), vi.fn(() => true)]
  const log = Log.open(join(temporaryFolder(), 'orders-0'), {
    config: { 'segment.ms': '1' },
    aside: { run, onFailure: () => undefined },
    isCrowded,
  })
  atEndOfTest(() => log.close())
  for (const timestamp of [1n, 5n]) {
    const builder = new BatchBuilder()
    builder.append(timestamp, {})
    await log.appendPatiently(builder.build() ?? expect.fail('no batch'), {})
  }
  expect([log.logEndOffset, log.segments.length]).toEqual([2n, 1])
  expect(run).toHaveBeenCalled()
})
