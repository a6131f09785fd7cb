import { expect, it, vi } from 'vitest'
import { ERROR_CODES } from '../../../src/error-codes.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { SegmentLimit } from '../../../src/server/replicas/segment-limit.ts'
import type { Log } from '../../../src/storage/index.ts'
import { served } from '../../support/server/served.ts'

function batchAt(timestamp: bigint): Buffer {
  const builder = new BatchBuilder()
  builder.append(timestamp, { key: null, value: null })
  return builder.build() ?? expect.fail('no batch')
}

function many(log: Log, length: number): Log['segments'] {
  return Array.from({ length }, () => log.segments[0] ?? expect.fail('no segment'))
}

it('refuses a batch that needs a new segment, and takes those that do not', async () => {
  const { services } = await served({ topics: { orders: { config: { 'segment.ms': '1000' } } } })
  const partition = services.replicas.partition('orders', 0)
  if (typeof partition === 'string') return expect.fail(partition)
  const send = (timestamp: bigint): unknown =>
    Promise.resolve(services.replicas.appendFromClient(partition, batchAt(timestamp), {}))
  expect(await send(0n)).toMatchObject({ errorCode: 0 })
  const segments = many(partition.log, 5000)
  const crowded = vi.spyOn(partition.log, 'segments', 'get').mockReturnValue(segments)
  expect(await send(2000n)).toMatchObject({
    errorCode: ERROR_CODES.POLICY_VIOLATION,
    errorMessage: expect.stringContaining('raise segment.ms') as unknown,
  })
  expect(await send(500n)).toMatchObject({ errorCode: 0, baseOffset: 1n })
  crowded.mockRestore()
  expect(await send(2000n)).toMatchObject({ errorCode: 0, baseOffset: 2n })
  expect(partition.log.segments).toHaveLength(2)
})

it('leaves each partition its share when all together have too many, and does not count large ones', async () => {
  const { logs } = await served({ topics: { orders: { partitions: 2 } } })
  const [greedy, modest] = [...logs.logs.values()].map(({ log }) => log) as [Log, Log]
  for (let i = 0; i < 5; i++) {
    greedy.appendAsLeader(batchAt(0n))
    greedy.roll()
  }
  expect(() => new SegmentLimit(logs, 8).ensureRoom(greedy)).not.toThrow()
  const limit = new SegmentLimit(logs, 7)
  expect(() => limit.ensureRoom(greedy)).toThrow(/6 small segments/)
  expect(() => limit.ensureRoom(modest)).not.toThrow()
  expect(() => limit.ensureRoom({ segments: many(greedy, 5000), sizeInBytes: 1e11 })).not.toThrow()
})
