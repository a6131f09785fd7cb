import { expect, it, onTestFinished } from 'vitest'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { LongWalks } from '../../../src/server/replicas/long-walks.ts'
import { inOneGo, Log } from '../../../src/storage/index.ts'
import { temporaryFolder } from '../../support/folders/temporary.ts'

function append(log: Log, count: number, valueBytes: number): void {
  for (let i = 0; i < count; i++) {
    const builder = new BatchBuilder()
    builder.append(1n, { key: null, value: Buffer.alloc(valueBytes) })
    log.appendAsLeader(builder.build() ?? expect.fail('no batch'))
  }
}

/** With 8000 batches in 3 MB. */
function logWithInterval(bytes: number): Log {
  const config = { 'index.interval.bytes': String(bytes) }
  const log = Log.open(`${temporaryFolder()}/orders-0`, { config })
  onTestFinished(() => log.abandon())
  append(log, 8000, 300)
  return log
}

it('a log with an ordinary index can be read at once', () => {
  expect(new LongWalks().canRead(logWithInterval(4096), 7990n, 'read_committed')).toBe(true)
})

it('a log with a sparse index is walked in the background, and can be read then', async () => {
  const [log, walks] = [logWithInterval(1e9), new LongWalks()]
  const canRead = (): boolean => walks.canRead(log, 7990n, 'read_committed')
  expect(canRead()).toBe(false)
  await expect.poll(canRead).toBe(true)
  expect(log.read(7990n).fetchOffset.position).toBe((log.sizeInBytes / 8000) * 7990)
})

it('a truncation ends what a walk has found, also during the walk', () => {
  const log = logWithInterval(1e9)
  const batchBytes = log.sizeInBytes / 8000
  const walk = log.segments[0]?.approach(7990n) ?? expect.fail('no segment')
  for (let i = 0; i < 6; i++) walk.next()
  log.truncateTo(1000n)
  append(log, 7000, 2 * batchBytes)
  const newBytes = (log.sizeInBytes - 1000 * batchBytes) / 7000
  try {
    inOneGo(walk)
  } catch {
    // Its position may lie inside a new batch.
  }
  expect(log.read(7990n).fetchOffset.position).toBe(1000 * batchBytes + 6990 * newBytes)
})
