import { expect, it, vi } from 'vitest'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { SYSTEM_CLOCK } from '../../../src/server/scheduling/clock.ts'
import type { PartitionAppendResult } from '../../../src/server/replicas/replica-appender.ts'
import { TransactionMarkers } from '../../../src/server/transactions/markers.ts'
import { ManualClock } from '../../support/manual-clock.ts'
import { served } from '../../support/server/served.ts'

it('a marker counts after the flush that flush.messages asks for, and the caller does not wait for the disk', async () => {
  const topics = { flushed: { config: { 'flush.messages': '1' } }, plain: {} }
  const { replicas, groups, logs } = (await served({ topics })).services
  const markers = new TransactionMarkers({ replicas, groups, clock: new ManualClock() })
  const partitions = Object.keys(topics).map((topic) => ({ topic, partition: 0 }))
  const log = logs.logs.get('flushed-0')?.log ?? expect.fail('no log')
  const changed = vi.spyOn(replicas.purgatory, 'check')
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
  expect(changed.mock.calls).toEqual([['plain-0'], ['flushed-0']])
})

it('a marker does not pass a batch that another thread writes, which readers of the file may have seen', async () => {
  const { replicas, groups, logs } = (await served({ topics: { orders: {} } })).services
  const markers = new TransactionMarkers({ replicas, groups, clock: new ManualClock() })
  const log = logs.logs.get('orders-0')?.log ?? expect.fail('no log')
  await markers.prepare([{ topic: 'orders', partition: 0 }])
  const writer = log.segments[0]?.file.writer ?? expect.fail('no writer')
  vi.spyOn(writer, 'shouldTake').mockReturnValueOnce(true)
  const builder = new BatchBuilder()
  builder.append(BigInt(Date.now()), { key: null, value: null })
  const appended = log.appendAsLeaderAsync(builder.build() ?? expect.fail('no batch'), {})
  const ids = { producerId: 7n, producerEpoch: 0, coordinatorEpoch: 0 }
  expect(await markers.write('orders', 0, { ...ids, outcome: 'COMMIT' })).toBe('NONE')
  expect([(await appended).firstOffset, log.logEndOffset]).toEqual([0n, 2n])
})

it('a marker that begins a segment in a flushed log does not wait for the disk', async () => {
  const { replicas, groups, logs } = (await served({ topics: { orders: {} } })).services
  const markers = new TransactionMarkers({ replicas, groups, clock: SYSTEM_CLOCK })
  const log = logs.logs.get('orders-0')?.log ?? expect.fail('no log')
  const builder = new BatchBuilder()
  builder.append(1n, { key: null, value: null })
  await log.appendAsLeaderAsync(builder.build() ?? expect.fail('no batch'), {})
  await expect.poll(() => log.pending === undefined).toBe(true)
  log.flush()
  const ids = { producerId: 7n, producerEpoch: 0, coordinatorEpoch: 0 }
  const written = markers.write('orders', 0, { ...ids, outcome: 'COMMIT' })
  expect(log.segments).toHaveLength(1)
  expect([await written, log.segments.length]).toEqual(['NONE', 2])
})

it('transactions share the wait for a partition while it lasts', async () => {
  const { replicas, groups } = (await served({ topics: { orders: {} } })).services
  const markers = new TransactionMarkers({ replicas, groups, clock: new ManualClock() })
  const prepare = vi.spyOn(replicas, 'prepareAppend')
  const partitions = [{ topic: 'orders', partition: 0 }]
  await Promise.all([markers.prepare(partitions), markers.prepare(partitions)])
  expect(prepare).toHaveBeenCalledOnce()
  await expect.poll(() => markers.prepare(partitions) === undefined).toBe(true)
})

const COMMIT = { producerId: 7n, producerEpoch: 0, coordinatorEpoch: 0, outcome: 'COMMIT' } as const

it('while thousands of markers wait for the disk, a transaction adds one at a time', async () => {
  const { replicas, groups } = (await served({ topics: { orders: {} } })).services
  const markers = new TransactionMarkers({ replicas, groups, clock: new ManualClock() })
  let end = (): void => undefined
  const flushed = new Promise<PartitionAppendResult>(
    (done) => (end = () => done({ errorCode: 0 } as PartitionAppendResult)),
  )
  const append = vi.spyOn(replicas, 'appendAndFlush').mockReturnValue(flushed)
  vi.spyOn(replicas, 'prepareAppend').mockReturnValue(undefined)
  const partitions = Array.from({ length: 100 }, () => ({ topic: 'orders', partition: 0 }))
  const all = Array.from({ length: 60 }, async () => markers.writeAll(partitions, COMMIT))
  await expect.poll(() => append.mock.calls.length, { timeout: 20_000 }).toBe(5109)
  end()
  expect((await Promise.all(all)).flat()).toEqual(new Array(6000).fill('NONE'))
})

it('markers for many partitions of offsets are written in steps', async () => {
  const { replicas, groups } = (await served({})).services
  const markers = new TransactionMarkers({ replicas, groups, clock: new ManualClock() })
  const partitions = [0, 1, 2, 3, 4].map((partition) => ({
    topic: '__consumer_offsets',
    partition,
  }))
  expect(markers.writeAll(partitions.slice(1), COMMIT)).toHaveLength(4)
  await expect(markers.writeAll(partitions, COMMIT)).resolves.toHaveLength(5)
})

it('markers that take long go on in later turns', async () => {
  const { replicas, groups } = (await served({ topics: { orders: {} } })).services
  const clock = new ManualClock()
  const markers = new TransactionMarkers({ replicas, groups, clock })
  const write = vi.spyOn(markers, 'write')
  vi.spyOn(clock, 'now').mockImplementation(() => 2 * write.mock.calls.length)
  const partitions = Array.from({ length: 20 }, () => ({ topic: 'orders', partition: 0 }))
  await markers.prepare(partitions)
  const written = markers.writeAll(partitions, COMMIT)
  expect(write).toHaveBeenCalledTimes(6)
  expect(await written).toEqual(partitions.map(() => 'NONE'))
  expect(write).toHaveBeenCalledTimes(20)
})
