import { describe, expect, it } from 'vitest'
import { ERROR_CODES, errorName } from '../../../src/base/error-codes.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import type { CompressionType } from '../../../src/records/compression.ts'
import { ReopeningMetadataStore } from '../../../src/server/metadata/reopening-metadata-store.ts'
import type { Partition } from '../../../src/server/replicas/partition.ts'
import { runToCompletion } from '../../../src/base/concurrency/steps.ts'
import { served } from '../../support/server/served.ts'
import { deleteTopic } from '../../support/whole-steps.ts'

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
    const topics = {
      kept: { config: { 'max.message.bytes': '5000000' } },
      packed: { config: { 'compression.type': 'lz4', 'compression.zstd.level': '13' } },
      dense: { config: { 'compression.type': 'zstd', 'compression.zstd.level': '13' } },
    }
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
    expect(await outcomes('dense', batchOf(1))).toEqual({ ...slow, baseOffset: 0n })
    expect(await outcomes('packed', batchOf(1))).toEqual({ ...quick, baseOffset: 0n })
    expect(await outcomes('packed', batchOf(1, large))).toEqual({ ...slow, baseOffset: 1n })
    const packed = batchOf(10_001, { codec: 'gzip' })
    expect(packed.length).toBeLessThan(65_536)
    expect(await outcomes('packed', packed)).toEqual({ ...slow, baseOffset: 2n })
    const small = (): Buffer => batchOf(1, { valueBytes: 20_000, codec: 'gzip' })
    expect(await outcomes('kept', small())).toEqual({ ...quick, baseOffset: 8002n })
    expect(await outcomes('packed', small())).toEqual({ ...slow, baseOffset: 10_003n })
    expect(await outcomes('kept', batchOf(1, { valueBytes: 4_500_000 }))).toEqual({
      ...slow,
      baseOffset: 8003n,
    })
    expect(await outcomes('packed', batchOf(1, { valueBytes: 2_000_000 }))).toEqual({
      ...{ isSlow: false, baseOffset: -1n },
      errorCode: ERROR_CODES.MESSAGE_TOO_LARGE,
    })
  })
})

describe('a batch beyond the bounds of the broker', () => {
  function withHeaders(records: number, headers: number, codec?: 'zstd', keyBytes = 1): Buffer {
    const builder = new BatchBuilder({ compressionType: codec })
    const header = { key: Buffer.alloc(0), value: null }
    const record = {
      key: Buffer.alloc(keyBytes),
      value: null,
      headers: Array.from({ length: headers }, () => header),
    }
    for (let i = 0; i < records; i++) builder.append(BigInt(Date.now()), record)
    return builder.build() ?? expect.fail('no batch')
  }

  async function appender() {
    const topics = { kept: {}, packed: { config: { 'compression.type': 'lz4' } } }
    const { replicas } = (await served({ topics })).services
    return async (topic: string, records: Buffer, signal = new AbortController().signal) => {
      const partition = replicas.partition(topic, 0)
      if (typeof partition === 'string') expect.fail(partition)
      const result = replicas.appendFromClient(partition, records, {}, { signal })
      const isSlow = typeof result === 'function'
      const { errorCode } = isSlow ? await result() : await result
      return [errorName(errorCode), isSlow ? 'slow' : 'quick']
    }
  }

  it.each([undefined, 'zstd'] as const)(
    'is refused for the headers of a record, with codec %s',
    async (codec) => {
      const append = await appender()
      expect(await append('kept', withHeaders(1, 10_000, codec))).toEqual(['NONE', 'quick'])
      for (const topic of ['kept', 'packed']) {
        expect(await append(topic, withHeaders(1, 10_001, codec))).toEqual([
          'INVALID_RECORD',
          'quick',
        ])
      }
    },
  )

  it('is refused for a key', async () => {
    const append = await appender()
    const withKey = (bytes: number) => append('kept', withHeaders(1, 0, 'zstd', bytes))
    expect(await withKey(8 * 1024 * 1024)).toEqual(['NONE', 'slow'])
    expect(await withKey(8 * 1024 * 1024 + 1)).toEqual(['INVALID_RECORD', 'slow'])
  })

  it('is rebuilt in the other thread if it has many headers, unless its client has gone', async () => {
    const append = await appender()
    expect(await append('packed', withHeaders(7, 1000))).toEqual(['NONE', 'quick'])
    expect(await append('packed', withHeaders(8, 1000))).toEqual(['NONE', 'slow'])
    expect(await append('packed', withHeaders(8, 1000), AbortSignal.abort())).toEqual([
      'REQUEST_TIMED_OUT',
      'slow',
    ])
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
    deleteTopic(topics, topic)
    expect(await result).toMatchObject({ errorCode: ERROR_CODES.NOT_LEADER_OR_FOLLOWER })
  })
})

it('a batch that waits for the thread does not follow one of a later leader epoch', async () => {
  const { replicas, metadata } = (await served({ topics: { orders: {} } })).services
  const current = (): Partition => {
    const partition = replicas.partition('orders', 0)
    return typeof partition === 'string' ? expect.fail(partition) : partition
  }
  const before = current()
  const slowly = replicas.appendFromClient(before, batchOf(4001), {})
  if (typeof slowly !== 'function' || !(metadata instanceof ReopeningMetadataStore)) expect.fail()
  metadata.log?.abandon()
  runToCompletion(metadata.retry())
  expect(current().leaderEpoch).toBe(before.leaderEpoch + 2)
  expect(replicas.append(current(), batchOf(1)).errorCode).toBe(0)
  expect((await slowly()).errorCode).toBe(ERROR_CODES.NOT_LEADER_OR_FOLLOWER)
  expect(before.log.logEndOffset).toBe(1n)
})
