import { expect, it } from 'vitest'
import { ERROR_CODES } from '../../../src/base/error-codes.ts'
import { PRODUCE_REQUEST } from '../../../src/kafka/protocol/messages/produce-request.ts'
import { PRODUCE_RESPONSE } from '../../../src/kafka/protocol/messages/produce-response.ts'
import { ZERO_UUID } from '../../../src/kafka/protocol/reader.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { callJson } from '../../support/protocol/json-requests.ts'
import { connected, served } from '../../support/server/served.ts'

const name = '__consumer_offsets'

it('no client id may write to the topic of a coordinator, and its log compresses nothing', async () => {
  const broker = await served()
  broker.services.topics.create(name, 1, new Map([['compression.type', 'gzip']]))
  const builder = new BatchBuilder()
  builder.append(0n, { key: Buffer.of(1), value: null })
  const partitionData = [{ index: 0, records: builder.build() ?? null }]
  const topicData = [{ name, topicId: ZERO_UUID, partitionData }]
  const client = await connected(broker)
  client.clientId = '__admin_client'
  const { responses } = await client.call(
    { request: PRODUCE_REQUEST, response: PRODUCE_RESPONSE },
    9,
    { transactionalId: null, acks: 1, timeoutMs: 1000, topicData },
  )
  expect(responses[0]?.partitionResponses[0]?.errorCode).toBe(ERROR_CODES.INVALID_TOPIC_EXCEPTION)
  expect(broker.logs.logs.get(`${name}-0`)?.log.config.compressionType).toBe('producer')
})

it.each([name, '__transaction_state'])('%s gets no more partitions', async (name) => {
  const broker = await served()
  broker.services.topics.create(name, 1, new Map())
  const request = { topics: [{ name, count: 2, assignments: null }], timeoutMs: 1000 }
  expect(await callJson(await connected(broker), 'CreatePartitions', 3, request)).toMatchObject({
    results: [{ errorCode: ERROR_CODES.INVALID_PARTITIONS }],
  })
  expect(broker.services.metadata.image.topics.get(name)?.partitions).toHaveLength(1)
})
