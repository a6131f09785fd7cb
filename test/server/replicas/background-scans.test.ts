import { rmSync, writeFileSync } from 'node:fs'
import { expect, it, onTestFinished, vi } from 'vitest'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { loadProducers, BackgroundScans } from '../../../src/server/replicas/background-scans.ts'
import { Log, type LogOptions } from '../../../src/storage/index.ts'
import { runToCompletion } from '../../../src/base/concurrency/steps.ts'
import { BatchScanner } from '../../../src/storage/segments/batch-scanner.ts'
import { ABORTED_TXN_BYTES, writeAbortedTxn } from '../../../src/storage/segments/txn-index.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'

function append(log: Log, count: number, valueBytes: number): void {
  for (let i = 0; i < count; i++) {
    const builder = new BatchBuilder()
    builder.append(1n, { key: null, value: Buffer.alloc(valueBytes) })
    log.appendAsLeader(builder.build() ?? expect.fail('no batch'))
  }
}

const SPARSE = { 'index.interval.bytes': '1000000000' }

function opened(dir: string, options: LogOptions): Log {
  const log = Log.open(dir, options)
  onTestFinished(() => log.abandon())
  return log
}

/** With 8000 batches in 3 MB. */
function written(config: Readonly<Record<string, string>>): Log {
  const log = opened(`${temporaryDir()}/orders-0`, { config })
  append(log, 8000, 300)
  return log
}

function reopened(): Log {
  const log = written(SPARSE)
  log.close()
  return opened(log.dir, { config: SPARSE })
}

/** The most batches that one of the steps looks at. */
function longestStep(steps: Iterator<unknown>): number {
  const next = vi.spyOn(BatchScanner.prototype, 'advance')
  onTestFinished(() => next.mockRestore())
  let most = 0
  for (let isDone = false; !isDone; next.mockClear()) {
    isDone = steps.next().done === true
    most = Math.max(most, next.mock.calls.length)
  }
  return most
}

it('a segment with a sparse index is compacted in short steps', () => {
  const log = written(SPARSE)
  log.roll()
  const steps = log.cleanInSteps({ firstDirtyOffset: 0n, firstUncleanableOffset: 8000n })
  expect(longestStep(steps)).toBeLessThan(1100)
  expect(log.sizeInBytes).toBeLessThan(1000)
})

it.each([{}, SPARSE])('what was appended with %o can be read at once', (config) => {
  expect(new BackgroundScans().canRead(written(config), 7990n, 'read_committed')).toBe(true)
})

it('a segment with a sparse index is walked to its end in the background', async () => {
  const [log, walks] = [reopened(), new BackgroundScans()]
  const batchBytes = log.sizeInBytes / 8000
  expect(walks.canRead(log, 3000n, 'read_committed')).toBe(false)
  await expect
    .poll(() => log.segments[0]?.waypoints?.positionFor(7990n))
    .toBeGreaterThan(6000 * batchBytes)
  expect(walks.canRead(log, 7990n, 'read_committed')).toBe(true)
  expect(log.read(7990n).fetchOffset.position).toBe(7990 * batchBytes)
})

it('a log opens although its sparse index has a negative position', () => {
  const log = reopened()
  append(log, 20, 100_000)
  log.close()
  rmSync(`${log.dir}/00000000000000008020.snapshot`)
  writeFileSync(`${log.dir}/00000000000000000000.index`, Buffer.from('00000005ffffffff', 'hex'))
  const options = { config: SPARSE, cleanShutdown: true, recoveryPoint: 8020n }
  expect(opened(log.dir, options).logEndOffset).toBe(8020n)
})

it('a truncation ends what a walk has found, also during the walk', () => {
  const log = reopened()
  const batchBytes = log.sizeInBytes / 8000
  const walk = log.segments[0]?.approach(7990n) ?? expect.fail('no segment')
  for (let i = 0; i < 6; i++) walk.next()
  log.truncateTo(1000n)
  append(log, 7000, 2 * batchBytes)
  const newBytes = (log.sizeInBytes - 1000 * batchBytes) / 7000
  try {
    runToCompletion(walk)
  } catch {
    // Its position may lie inside a new batch.
  }
  expect(log.read(7990n).fetchOffset.position).toBe(1000 * batchBytes + 6990 * newBytes)
})

it('a large transaction index of a log that is only read is read in the background', async () => {
  const log = written({})
  log.close()
  const aborts = Buffer.alloc(20_000 * ABORTED_TXN_BYTES)
  for (let i = 0; i < 20_000; i++) {
    const txn = { producerId: 1n, firstOffset: 7000n, lastOffset: 7001n, lastStableOffset: 0n }
    writeAbortedTxn(aborts, i * ABORTED_TXN_BYTES, txn)
  }
  writeFileSync(`${log.dir}/00000000000000000000.txnindex`, aborts)
  const [mounted, walks] = [opened(log.dir, { readOnly: true }), new BackgroundScans()]
  expect(walks.canRead(mounted, 0n, 'read_uncommitted')).toBe(true)
  expect(walks.canRead(mounted, 0n, 'read_committed')).toBe(false)
  await expect.poll(() => walks.canRead(mounted, 0n, 'read_committed')).toBe(true)
  // No entry is read again.
  writeFileSync(`${log.dir}/00000000000000000000.txnindex`, Buffer.alloc(aborts.length, 1))
  const read = mounted.read(0n, { maxBytes: 1000, isolation: 'read_committed' })
  expect(read.abortedTransactions).toEqual([])
})

it('a transaction that is open below the log start leaves no long walk for the last stable offset', () => {
  const log = opened(`${temporaryDir()}/orders-0`, { config: SPARSE })
  const producer = { producerId: 1n, producerEpoch: 0, baseSequence: 0 }
  const builder = new BatchBuilder({ ...producer, isTransactional: true })
  builder.append(1n, { key: null, value: null })
  log.appendAsLeader(builder.build() ?? expect.fail('no batch'))
  append(log, 8000, 300)
  log.roll()
  log.close()
  const mounted = opened(log.dir, { readOnly: true, logStartOffset: 7990n })
  function* stableOffset(): Generator<unknown> {
    yield* loadProducers(mounted)
    expect(mounted.lastStableOffset).toBe(7990n)
  }
  expect(longestStep(stableOffset())).toBeLessThan(2100)
})
