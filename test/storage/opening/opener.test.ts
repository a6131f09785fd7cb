import { statSync, truncateSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it, onTestFinished, vi } from 'vitest'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { OpeningFileSystem } from '../../../src/storage/files/opening-file-system.ts'
import { Log } from '../../../src/storage/log/log.ts'
import { permitForAnyLoss } from '../../../src/storage/opening/consent.ts'
import { FaultFileSystem } from '../../support/fault-file-system.ts'
import { copyFixture } from '../../support/fixtures.ts'

const LEDGER = { 'segment.bytes': '8192', 'index.interval.bytes': '512' }

it('opening looks up the oldest open transaction, so that closing trims that index to whole entries', () => {
  const dir = copyFixture('crash/ledger-0')
  const index = join(dir, '00000000000000000160.index')
  const { size } = statSync(index)
  truncateSync(index, size - 1)
  // Only the last segment is recovered, and the snapshot at its start has the transaction.
  const log = Log.open(dir, {
    config: LEDGER,
    cleanShutdown: false,
    recoveryPoint: 2n ** 40n,
    now: () => 1_767_225_600_000n,
  })
  expect(log.segments.map(({ baseOffset }) => baseOffset)).toContain(160n)
  log.close()
  expect(statSync(index).size).toBe(size - 8)
})

/** Returns the steps of the recovery of a log whose segments have a batch each. */
function recoveryOf(segments: number): ReturnType<typeof Log.openInSteps> {
  const options = { fs: new FaultFileSystem(), isLogDirLocked: true }
  const log = Log.open('/orders-0', options)
  for (let i = 0; i < segments; i++) {
    const builder = new BatchBuilder({})
    builder.append(1n, { key: null, value: null })
    log.appendAsLeader(builder.build() ?? Buffer.alloc(0))
    log.roll()
  }
  log.abandon()
  return Log.openInSteps('/orders-0', {
    ...options,
    cleanShutdown: false,
    permit: permitForAnyLoss(),
  })
}

it('a recovery goes through the names of its directory as often with many segments as with few', () => {
  const list = vi.spyOn(OpeningFileSystem.prototype, 'list')
  onTestFinished(() => list.mockRestore())
  const [few, many] = [3, 30].map((segments) => {
    const steps = recoveryOf(segments)
    list.mockClear()
    while (steps.next().done !== true);
    return list.mock.calls.length
  })
  expect(many).toBe(few)
})

it('a step of a recovery makes or removes few snapshots', () => {
  const steps = recoveryOf(30)
  const begin = vi.spyOn(FaultFileSystem.prototype, 'begin')
  onTestFinished(() => begin.mockRestore())
  const counts = []
  for (let isDone = false; !isDone; begin.mockClear()) {
    isDone = steps.next().done === true
    const paths = begin.mock.calls.map(([, path]) => path)
    counts.push(new Set(paths.filter((path) => path.endsWith('.snapshot'))).size)
  }
  expect(Math.max(...counts)).toBe(1)
})
