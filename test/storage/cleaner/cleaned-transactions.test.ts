import { expect, it, vi } from 'vitest'
import { BatchBuilder, buildEndTransactionMarker } from '../../../src/records/batch-builder.ts'
import { heldLog } from '../flush/manual-syncs.ts'

const OPEN = 800n

it('aborted transactions that are open where a segment begins are noted in steps, and never by their numbers', () => {
  const config = { 'cleanup.policy': 'compact', 'segment.index.bytes': '10000' }
  const { log } = heldLog(config, { backgroundSync: undefined })
  const idOf = (i: bigint): bigint => (1n << 40n) + i
  for (let i = 0n; i < OPEN; i++) {
    const producer = { producerId: idOf(i), producerEpoch: 0 }
    const builder = new BatchBuilder({ ...producer, baseSequence: 0, isTransactional: true })
    builder.append(1000n, { key: Buffer.from('key'), value: Buffer.of(1) })
    log.appendAsLeader(builder.build() ?? expect.fail('no batch'))
  }
  log.roll()
  for (let i = 0n; i < OPEN; i++) {
    const producer = { producerId: idOf(i), producerEpoch: 0, timestamp: 1000n }
    const marker = buildEndTransactionMarker({ type: 'ABORT', coordinatorEpoch: 0 }, producer)
    log.appendAsLeader(marker, { origin: 'coordinator' })
  }
  log.roll()

  const steps = log.cleanInSteps({ firstDirtyOffset: OPEN, firstUncleanableOffset: 2n * OPEN })
  const sets = vi.spyOn(Map.prototype, 'set')
  let most = 0
  let hasNumbers = false
  while (steps.next().done !== true) {
    most = Math.max(most, sets.mock.calls.length)
    hasNumbers ||= sets.mock.calls.some(([key]) => key === idOf(1n))
    sets.mock.calls.length = 0
  }
  sets.mockRestore()
  expect(most).toBeLessThan(600)
  expect(hasNumbers).toBe(false)
  const hasData = Array.from(log.batches(), ({ isControl, count }) => !isControl && count !== 0)
  expect(hasData.includes(true)).toBe(false)
})
