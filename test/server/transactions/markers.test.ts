import { expect, it, vi } from 'vitest'
import { TransactionMarkers } from '../../../src/server/transactions/markers.ts'
import { ManualClock } from '../../support/manual-clock.ts'
import { served } from '../../support/server/served.ts'

it('a marker counts after the flush that flush.messages asks for, and the caller does not wait for the disk', async () => {
  const topics = { flushed: { config: { 'flush.messages': '1' } }, plain: {} }
  const { replicas, groups, logs } = (await served({ topics })).services
  const markers = new TransactionMarkers({ replicas, groups, clock: new ManualClock() })
  const partitions = Object.keys(topics).map((topic) => ({ topic, partition: 0 }))
  const log = logs.logs.get('flushed-0')?.log ?? expect.fail('no log')
  const changed = vi.spyOn(replicas, 'changed')
  await markers.prepare(partitions)
  const marker = {
    producerId: 7n,
    producerEpoch: 0,
    coordinatorEpoch: 0,
    outcome: 'COMMIT',
  } as const
  const written = markers.writeAll(partitions, marker)
  expect([log.logEndOffset, log.recoveryPoint, log.highWatermark]).toEqual([1n, 0n, 0n])
  expect(await written).toEqual(['NONE', 'NONE'])
  expect([log.recoveryPoint, log.highWatermark]).toEqual([1n, 1n])
  expect(changed.mock.calls.map(([{ topic }]) => topic)).toEqual(['plain', 'flushed'])
})
