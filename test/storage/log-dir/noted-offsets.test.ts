import { readFileSync, renameSync } from 'node:fs'
import { join } from 'node:path'
import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { type ConfigProperties, type Log, LogManager } from '../../../src/storage/index.ts'
import { runToCompletion } from '../../../src/base/concurrency/steps.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { EXHAUSTIVE, runs } from '../../support/part.ts'

const TOPIC_ID = 'AAECAwQFBgcICQoLDA0ODw'
const ORDERS = { topic: 'orders', partition: 0 }

/** Each look at the clock is an hour later. */
function opener(logDir: string, config: ConfigProperties = {}): () => LogManager {
  let now = 0n
  return () => LogManager.open(logDir, { configOf: () => config, now: () => (now += 3_600_000n) })
}

function orders(logs: LogManager): Log {
  return logs.logs.get('orders-0')?.log ?? expect.fail('no log')
}

/** A record for each letter, which is its key; a capital is a tombstone. Then a new segment. */
function append(log: Log, letters: string): void {
  for (const letter of letters) {
    const key = letter.toLowerCase()
    const builder = new BatchBuilder()
    builder.append(1n, { key: Buffer.from(key), value: key === letter ? Buffer.from('v') : null })
    log.appendAsLeader(builder.build() ?? Buffer.alloc(0))
  }
  log.roll()
}

const COMPACTED = {
  'cleanup.policy': 'compact',
  'min.cleanable.dirty.ratio': '0',
  'delete.retention.ms': '0',
}

/** Appends a value, its tombstone and four more keys, and compacts twice. @returns the keys that are left */
function compactedKeys(logs: LogManager): string {
  for (const letters of ['aAbcd', 'e']) {
    append(orders(logs), letters)
    runToCompletion(logs.cleanDirtyInSteps())
  }
  let left = ''
  for (const batch of orders(logs).batches()) {
    for (const { key } of batch.records()) left += String(key)
  }
  return left
}

it('what follows a truncation is compacted, after a crash too', () => {
  const open = opener(temporaryDir(), COMPACTED)
  const before = open()
  append(before.create(ORDERS, TOPIC_ID).log, 'xyz')
  runToCompletion(before.cleanDirtyInSteps())
  orders(before).truncateTo(1n)
  before.abandon()
  const logs = open()
  expect(compactedKeys(logs)).toBe('xbcde')
  logs.close()
})

it.each(['a checkpoint', 'a restart'])(
  'a log is compacted from its start if %s lies between it and its deleted namesake',
  async (between) => {
    const open = opener(temporaryDir(), COMPACTED)
    let logs = open()
    const restart = (): void => {
      logs.close()
      logs = open()
    }
    append(logs.create(ORDERS, TOPIC_ID).log, 'xyz')
    runToCompletion(logs.cleanDirtyInSteps())
    logs.delete([ORDERS])
    if (between === 'a checkpoint') await logs.checkpointAsync()
    else restart()
    logs.create(ORDERS, TOPIC_ID)
    restart()
    expect(compactedKeys(logs)).toBe('bcde')
    logs.close()
  },
)

it('a log that comes back from being offline does not begin where its deleted namesake did', () => {
  const logDir = temporaryDir()
  const open = opener(logDir)
  const before = open()
  append(before.create(ORDERS, TOPIC_ID).log, 'abcde')
  orders(before).deleteRecords(4n)
  before.close()
  const logs = open()
  logs.delete([ORDERS])
  append(logs.create(ORDERS, TOPIC_ID).log, 'abc')
  orders(logs).abandon()
  renameSync(join(logDir, 'orders-0'), join(logDir, 'elsewhere'))
  runToCompletion(logs.reopenFailedInSteps(() => undefined))
  renameSync(join(logDir, 'elsewhere'), join(logDir, 'orders-0'))
  runToCompletion(logs.reopenFailedInSteps(() => undefined))
  expect([orders(logs).logStartOffset, orders(logs).logEndOffset]).toEqual([0n, 3n])
  logs.close()
})

it('a new log does not find the high watermark of a namesake that lived between two checkpoints', async () => {
  const logDir = temporaryDir()
  const logs = opener(logDir)()
  append(logs.create(ORDERS, TOPIC_ID).log, 'abc')
  await logs.checkpointHighWatermarksAsync()
  logs.delete([ORDERS])
  logs.create(ORDERS, TOPIC_ID)
  expect(readFileSync(join(logDir, 'replication-offset-checkpoint'), 'utf8')).toBe('0\n0\n')
  logs.close()
})

it.each(['at once', 'after a restart'])(
  'deleted records stay deleted in a log that was offline and comes back %s',
  async (when) => {
    const logDir = temporaryDir()
    const open = opener(logDir)
    let logs = open()
    append(logs.create(ORDERS, TOPIC_ID).log, 'abcde')
    orders(logs).deleteRecords(4n)
    orders(logs).abandon()
    renameSync(join(logDir, 'orders-0'), join(logDir, 'elsewhere'))
    runToCompletion(logs.reopenFailedInSteps(() => undefined))
    await logs.checkpointAsync()
    renameSync(join(logDir, 'elsewhere'), join(logDir, 'orders-0'))
    if (when === 'at once') runToCompletion(logs.reopenFailedInSteps(() => undefined))
    else {
      logs.close()
      logs = open()
    }
    expect([orders(logs).logStartOffset, orders(logs).logEndOffset]).toEqual([4n, 5n])
    logs.close()
  },
)

/** The keys that have a value for who reads the log from its start. */
function keysOf(log: Log): Set<string> {
  const keys = new Set<string>()
  for (const batch of log.batches()) {
    for (const { key, value } of batch.records()) {
      if (value === null) keys.delete(String(key))
      else keys.add(String(key))
    }
  }
  return keys
}

it('whatever was noted of a log, only appends, deletions and truncations change what its readers get', async () => {
  const event = fc.constantFrom(
    ...(['append', 'append', 'clean', 'clean', 'trim', 'truncate', 'create again'] as const),
    ...(['checkpoint', 'restart', 'kill', 'offline'] as const),
  )
  const letters = fc.string({ unit: fc.constantFrom(...'abAB'), minLength: 1, maxLength: 4 })
  const events = fc.array(fc.tuple(event, letters), { minLength: 30, maxLength: 40 })
  const property = fc.property(events, async (all) => {
    const logDir = temporaryDir()
    const open = opener(logDir, { ...COMPACTED, 'cleanup.policy': 'compact,delete' })
    let logs = open()
    logs.create(ORDERS, TOPIC_ID)
    let expected = new Set<string>()
    for (const [what, keys] of all) {
      const log = orders(logs)
      const middle = (log.logStartOffset + log.logEndOffset) / 2n
      if (what === 'append') {
        append(log, keys)
        for (const key of keys) {
          if (key === key.toLowerCase()) expected.add(key)
          else expected.delete(key.toLowerCase())
        }
      } else if (what === 'clean') runToCompletion(logs.cleanDirtyInSteps())
      else if (what === 'trim') log.deleteRecords(middle)
      else if (what === 'truncate') log.truncateTo(middle)
      else if (what === 'create again') {
        logs.delete([ORDERS])
        logs.create(ORDERS, TOPIC_ID)
        expected.clear()
      } else if (what === 'offline') {
        log.abandon()
        for (const [from, to] of [
          ['orders-0', 'away'],
          ['away', 'orders-0'],
        ] as const) {
          renameSync(join(logDir, from), join(logDir, to))
          runToCompletion(logs.reopenFailedInSteps(() => undefined))
        }
      } else if (what !== 'checkpoint') {
        if (what === 'kill') logs.abandon()
        else logs.close()
        logs = open()
      }
      // As in Kafka, a log start is durable with the next checkpoint.
      if (what === 'checkpoint' || what === 'trim') await logs.checkpointAsync()
      if (what === 'trim' || what === 'truncate') expected = keysOf(log)
      expect(keysOf(orders(logs))).toEqual(expected)
    }
    logs.close()
  })
  await fc.assert(property, { numRuns: EXHAUSTIVE ? runs(20) : 8 })
})
