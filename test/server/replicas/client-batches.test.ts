import { expect, it, onTestFinished, vi } from 'vitest'
import { PRODUCE_REQUEST } from '../../../src/kafka/protocol/messages/produce-request.ts'
import { PRODUCE_RESPONSE } from '../../../src/kafka/protocol/messages/produce-response.ts'
import { ZERO_UUID } from '../../../src/kafka/protocol/reader.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import type { CompressionType } from '../../../src/records/compression.ts'
import { PreparationQueue } from '../../../src/storage/append/preparation-queue.ts'
import { connected, served } from '../../support/server/served.ts'

const PRODUCE = { request: PRODUCE_REQUEST, response: PRODUCE_RESPONSE }

function batch(compressionType: CompressionType, valueBytes: number, headerCount = 0): Buffer {
  const builder = new BatchBuilder({ compressionType })
  const headers = Array.from({ length: headerCount }, () => ({ key: Buffer.of(), value: null }))
  for (let i = 0; i < 25; i++)
    builder.append(0n, { key: null, value: Buffer.alloc(valueBytes), headers })
  return builder.build() ?? expect.fail('no batch')
}

it.each([
  [
    'before 5 MB of an incomplete one',
    'quick',
    () => Buffer.concat([batch('none', 1), batch('none', 200_000).subarray(0, -1)]),
  ],
  ['that unpacks to a thousand times its size', 'huge', () => batch('zstd', 100_000)],
  ['that unpacks to 500 KB of zeros', 'ordinary', () => batch('zstd', 20_000)],
  ['of 250,000 headers', 'huge', () => batch('none', 0, 10_000)],
])('a batch %s is appended as %s', async (_, kind, recordsOf) => {
  const broker = await served({ topics: { orders: {} } })
  const run = vi.spyOn(PreparationQueue.prototype, 'run')
  onTestFinished(() => run.mockRestore())
  const topicData = [
    { name: 'orders', topicId: ZERO_UUID, partitionData: [{ index: 0, records: recordsOf() }] },
  ]
  const client = await connected(broker)
  await client.call(PRODUCE, 9, { transactionalId: null, acks: 1, timeoutMs: 30_000, topicData })
  expect(broker.logs.logs.get('orders-0')?.log.logEndOffset).toBe(25n)
  const { lastCall } = run.mock
  expect(lastCall === undefined ? 'quick' : (lastCall[2] ?? 'huge')).toBe(kind)
})

it('wide requests that wait for the thread keep no other wide request out', async () => {
  const broker = await served({ topics: { orders: {} } })
  const waiting: (() => void)[] = []
  const run = vi
    .spyOn(PreparationQueue.prototype, 'run')
    .mockImplementation(() => new Promise((done) => waiting.push(() => done(undefined))))
  onTestFinished(() => run.mockRestore())
  const records = batch('zstd', 100_000)
  const partitionData = Array.from({ length: 1100 }, (_, index) => ({ index, records }))
  const topicData = [{ name: 'orders', topicId: ZERO_UUID, partitionData }]
  const request = { transactionalId: null, acks: 1, timeoutMs: 30_000, topicData }
  const answers = Array.from({ length: 9 }, async () =>
    (await connected(broker)).call(PRODUCE, 9, request),
  )
  await expect.poll(() => waiting.length, { timeout: 20_000 }).toBe(9)
  for (const end of waiting) end()
  await Promise.all(answers)
})
