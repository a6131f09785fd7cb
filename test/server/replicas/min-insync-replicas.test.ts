import { expect, test } from 'vitest'
import { ZERO_UUID } from '../../../src/base/bytes/uuid.ts'
import { PRODUCE_REQUEST } from '../../../src/kafka/protocol/messages/produce-request.ts'
import { PRODUCE_RESPONSE } from '../../../src/kafka/protocol/messages/produce-response.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import type { BrokerOptions } from '../../../src/server/index.ts'
import { connected, served } from '../../support/server/served.ts'

const PRODUCE = { request: PRODUCE_REQUEST, response: PRODUCE_RESPONSE }
const TWO = { 'min.insync.replicas': '2' }

test.each<[string, Partial<BrokerOptions>]>([
  ['topic', { topics: { orders: { config: TWO } } }],
  ['broker', { topics: { orders: {} }, brokerConfig: TWO }],
])('min.insync.replicas of the %s counts only up to the one replica', async (_, options) => {
  const client = await connected(await served(options))
  const builder = new BatchBuilder()
  builder.append(BigInt(Date.now()), { value: Buffer.from('a') })
  const partitionData = [{ index: 0, records: builder.build() ?? null }]
  const { responses } = await client.call(PRODUCE, 9, {
    transactionalId: null,
    acks: -1,
    timeoutMs: 10_000,
    topicData: [{ name: 'orders', topicId: ZERO_UUID, partitionData }],
  })
  expect(responses[0]?.partitionResponses).toMatchObject([{ errorCode: 0, baseOffset: 0n }])
})
