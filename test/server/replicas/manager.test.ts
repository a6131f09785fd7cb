import { describe, expect, it } from 'vitest'
import { ERROR_CODES } from '../../../src/error-codes.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import type { CompressionType } from '../../../src/records/compression.ts'
import { served } from '../../support/server/served.ts'

function batchOf(
  count: number,
  options: { readonly valueBytes?: number; readonly codec?: CompressionType } = {},
): Buffer {
  const { valueBytes = 0, codec } = options
  const builder = new BatchBuilder({ compressionType: codec })
  const now = BigInt(Date.now())
  const record = { key: Buffer.from('k'), value: Buffer.alloc(valueBytes) }
  for (let i = 0; i < count; i++) builder.append(now, record)
  return builder.build() ?? expect.fail('no batch')
}

describe('a batch of a client', () => {
  it('is left to another thread if it has many records, or is large and has to be compressed', async () => {
    const topics = { kept: {}, packed: { config: { 'compression.type': 'lz4' } } }
    const { replicas } = (await served({ topics })).services
    const outcomes = async (topic: string, records: Buffer): Promise<unknown> => {
      const partition = replicas.partition(topic, 0)
      if (typeof partition === 'string') expect.fail(partition)
      const result = replicas.appendFromClient(partition, records, {})
      const isSlow = typeof result === 'function'
      const { errorCode, baseOffset } = isSlow ? await result() : await result
      return { isSlow, errorCode, baseOffset }
    }
    const quick = { isSlow: false, errorCode: 0 }
    const slow = { isSlow: true, errorCode: 0 }
    const large = { valueBytes: 100_000 }
    expect(await outcomes('kept', batchOf(4000))).toEqual({ ...quick, baseOffset: 0n })
    expect(await outcomes('kept', batchOf(4001))).toEqual({ ...slow, baseOffset: 4000n })
    expect(await outcomes('kept', batchOf(1, large))).toEqual({ ...quick, baseOffset: 8001n })
    expect(await outcomes('packed', batchOf(1))).toEqual({ ...quick, baseOffset: 0n })
    expect(await outcomes('packed', batchOf(1, large))).toEqual({ ...slow, baseOffset: 1n })
    const packed = batchOf(10_001, { codec: 'gzip' })
    expect(packed.length).toBeLessThan(65_536)
    expect(await outcomes('packed', packed)).toEqual({ ...slow, baseOffset: 2n })
    expect(await outcomes('packed', batchOf(1, { valueBytes: 2_000_000 }))).toEqual({
      ...{ isSlow: false, baseOffset: -1n },
      errorCode: ERROR_CODES.MESSAGE_TOO_LARGE,
    })
  })
})

describe('a batch that waits for the disk', () => {
  it('is answered in its order, once consumers can read it', async () => {
    const config = { 'segment.bytes': '1048576', 'flush.messages': '1' }
    const { replicas } = (await served({ topics: { orders: { config } } })).services
    const partition = replicas.partition('orders', 0)
    if (typeof partition === 'string') expect.fail(partition)
    const offsets = [700_000, 700_000, 1, 700_000].map(async (valueBytes) => {
      const result = replicas.appendFromClient(partition, batchOf(1, { valueBytes }), {})
      if (!(result instanceof Promise)) expect.fail('it does not wait')
      const { baseOffset } = await result
      expect(partition.log.recoveryPoint).toBeGreaterThan(baseOffset)
      expect(partition.log.highWatermark).toBeGreaterThan(baseOffset)
      return baseOffset
    })
    expect(await Promise.all(offsets)).toEqual([0n, 1n, 2n, 3n])
    expect(partition.log.segments.map(({ baseOffset }) => baseOffset)).toEqual([0n, 1n, 3n])
  })

  it('is refused if its topic is deleted meanwhile', async () => {
    const { replicas, topics } = (await served()).services
    const topic = topics.create('orders', 1, new Map())
    const partition = replicas.partition('orders', 0)
    if (typeof partition === 'string') expect.fail(partition)
    const result = replicas.appendFromClient(partition, batchOf(1), {})
    topics.delete(topic)
    expect(await result).toMatchObject({ errorCode: ERROR_CODES.NOT_LEADER_OR_FOLLOWER })
  })
})
