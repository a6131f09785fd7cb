import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { ERROR_CODES } from '../../src/base/error-codes.ts'
import { ALTER_CLIENT_QUOTAS_REQUEST } from '../../src/kafka/protocol/messages/alter-client-quotas-request.ts'
import { CONSUMER_GROUP_DESCRIBE_REQUEST } from '../../src/kafka/protocol/messages/consumer-group-describe-request.ts'
import { CONSUMER_GROUP_DESCRIBE_RESPONSE } from '../../src/kafka/protocol/messages/consumer-group-describe-response.ts'
import { DESCRIBE_CONFIGS_REQUEST } from '../../src/kafka/protocol/messages/describe-configs-request.ts'
import { DESCRIBE_CONFIGS_RESPONSE } from '../../src/kafka/protocol/messages/describe-configs-response.ts'
import { DESCRIBE_GROUPS_REQUEST } from '../../src/kafka/protocol/messages/describe-groups-request.ts'
import { DESCRIBE_GROUPS_RESPONSE } from '../../src/kafka/protocol/messages/describe-groups-response.ts'
import { DESCRIBE_PRODUCERS_REQUEST } from '../../src/kafka/protocol/messages/describe-producers-request.ts'
import { DESCRIBE_PRODUCERS_RESPONSE } from '../../src/kafka/protocol/messages/describe-producers-response.ts'
import { DESCRIBE_TRANSACTIONS_REQUEST } from '../../src/kafka/protocol/messages/describe-transactions-request.ts'
import { DESCRIBE_TRANSACTIONS_RESPONSE } from '../../src/kafka/protocol/messages/describe-transactions-response.ts'
import {
  FETCH_REQUEST,
  type FetchRequest,
} from '../../src/kafka/protocol/messages/fetch-request.ts'
import { FETCH_RESPONSE } from '../../src/kafka/protocol/messages/fetch-response.ts'
import { LIST_GROUPS_REQUEST } from '../../src/kafka/protocol/messages/list-groups-request.ts'
import { LIST_GROUPS_RESPONSE } from '../../src/kafka/protocol/messages/list-groups-response.ts'
import { INCREMENTAL_ALTER_CONFIGS_REQUEST } from '../../src/kafka/protocol/messages/incremental-alter-configs-request.ts'
import { INCREMENTAL_ALTER_CONFIGS_RESPONSE } from '../../src/kafka/protocol/messages/incremental-alter-configs-response.ts'
import { METADATA_REQUEST } from '../../src/kafka/protocol/messages/metadata-request.ts'
import { METADATA_RESPONSE } from '../../src/kafka/protocol/messages/metadata-response.ts'
import { OFFSET_FETCH_REQUEST } from '../../src/kafka/protocol/messages/offset-fetch-request.ts'
import { OFFSET_FETCH_RESPONSE } from '../../src/kafka/protocol/messages/offset-fetch-response.ts'
import { PRODUCE_REQUEST } from '../../src/kafka/protocol/messages/produce-request.ts'
import { PRODUCE_RESPONSE } from '../../src/kafka/protocol/messages/produce-response.ts'
import { ZERO_UUID } from '../../src/kafka/protocol/reader.ts'
import { BatchBuilder } from '../../src/records/batch-builder.ts'
import type { RawClient } from '../support/server/raw-client.ts'
import { callJson } from '../support/protocol/json-requests.ts'
import { connected, served } from '../support/server/served.ts'

const DESCRIBE = { request: DESCRIBE_CONFIGS_REQUEST, response: DESCRIBE_CONFIGS_RESPONSE }
const DESCRIBE_GROUPS = { request: DESCRIBE_GROUPS_REQUEST, response: DESCRIBE_GROUPS_RESPONSE }
const DESCRIBE_CONSUMERS = {
  request: CONSUMER_GROUP_DESCRIBE_REQUEST,
  response: CONSUMER_GROUP_DESCRIBE_RESPONSE,
}
const DESCRIBE_PRODUCERS = {
  request: DESCRIBE_PRODUCERS_REQUEST,
  response: DESCRIBE_PRODUCERS_RESPONSE,
}
const DESCRIBE_TRANSACTIONS = {
  request: DESCRIBE_TRANSACTIONS_REQUEST,
  response: DESCRIBE_TRANSACTIONS_RESPONSE,
}
const OFFSET_FETCH = { request: OFFSET_FETCH_REQUEST, response: OFFSET_FETCH_RESPONSE }
const FETCH = { request: FETCH_REQUEST, response: FETCH_RESPONSE }
const METADATA = { request: METADATA_REQUEST, response: METADATA_RESPONSE }
const PRODUCE = { request: PRODUCE_REQUEST, response: PRODUCE_RESPONSE }

/** Fetches partition 0 of `orders` at each offset. */
function fetchOf(offsets: readonly bigint[], maxWaitMs: number): FetchRequest {
  const partitions = offsets.map((fetchOffset) => ({
    ...{ partition: 0, currentLeaderEpoch: -1, fetchOffset, lastFetchedEpoch: -1 },
    ...{ logStartOffset: -1n, partitionMaxBytes: 1, replicaDirectoryId: ZERO_UUID },
    highWatermark: 0x7fffffffffffffffn,
  }))
  return {
    clusterId: null,
    replicaId: -1,
    replicaState: { replicaId: -1, replicaEpoch: -1n },
    ...{ maxWaitMs, minBytes: 1, maxBytes: 1, isolationLevel: 0 },
    ...{ sessionId: 0, sessionEpoch: -1, forgottenTopicsData: [], rackId: '' },
    topics: [{ topic: 'orders', topicId: ZERO_UUID, partitions }],
  }
}

async function metadata(
  client: RawClient,
  names: readonly string[],
): Promise<readonly (readonly [string | null, number])[]> {
  const { topics } = await client.call(METADATA, 12, {
    topics: names.map((name) => ({ name, topicId: ZERO_UUID })),
    allowAutoTopicCreation: true,
    includeClusterAuthorizedOperations: false,
    includeTopicAuthorizedOperations: false,
  })
  return topics.map(({ name, errorCode }) => [name, errorCode])
}

describe('what a request names more than once', () => {
  it('is one answer of DescribeConfigs, Metadata and Fetch', async () => {
    const broker = await served({ topics: { orders: {} } })
    const client = await connected(broker)
    const { results } = await client.call(DESCRIBE, 4, {
      resources: Array.from({ length: 1000 }, () => ({
        ...{ resourceType: 2, resourceName: 'orders', configurationKeys: null },
      })),
      includeSynonyms: true,
      includeDocumentation: true,
    })
    expect(results.map(({ resourceName }) => resourceName)).toEqual(['orders'])
    expect(
      await metadata(
        client,
        Array.from({ length: 1000 }, () => 'orders'),
      ),
    ).toEqual([['orders', 0]])
    // The last one counts, as in Kafka.
    const offsets = [...Array.from({ length: 1000 }, () => 99n), 0n]
    const { responses } = await client.call(FETCH, 12, fetchOf(offsets, 0))
    expect(responses[0]?.partitions.map(({ errorCode }) => errorCode)).toEqual([0])
  })
})

it('what may have a long answer is described once, a transaction twice, however often it is named', async () => {
  const broker = await served({ topics: { orders: {} } })
  const client = await connected(broker)
  const many = <Item>(item: Item): Item[] => Array.from({ length: 1000 }, () => item)
  const ids = [...many('a'), 'b']
  const { groups } = await client.call(DESCRIBE_GROUPS, 4, {
    ...{ groups: ids, includeAuthorizedOperations: false },
  })
  expect(groups).toHaveLength(2)
  const consumers = await client.call(DESCRIBE_CONSUMERS, 1, {
    ...{ groupIds: ids, includeAuthorizedOperations: false },
  })
  expect(consumers.groups).toHaveLength(2)
  const transactions = await client.call(DESCRIBE_TRANSACTIONS, 0, { transactionalIds: ids })
  expect(transactions.transactionStates).toHaveLength(3)
  const topic = { name: 'orders', partitionIndexes: many(0) }
  const producers = await client.call(DESCRIBE_PRODUCERS, 0, { topics: [topic, topic] })
  expect(producers.topics.map(({ partitions }) => partitions.length)).toEqual([1, 0])
  const group = { groupId: 'a', memberId: null, memberEpoch: -1, topics: null }
  const offsets = await client.call(OFFSET_FETCH, 8, {
    ...{ groupId: '', topics: [], requireStable: false, groups: many(group) },
  })
  expect(offsets.groups).toHaveLength(1)
})

it('Metadata answers a topic id once, whatever names come with it', async () => {
  const broker = await served({ topics: { orders: {} } })
  const topicId = broker.services.metadata.image.topics.get('orders')?.topicId ?? ''
  const { topics } = await (
    await connected(broker)
  ).call(METADATA, 12, {
    topics: ['a', 'b', null].map((name) => ({ name, topicId })),
    allowAutoTopicCreation: false,
    includeClusterAuthorizedOperations: false,
    includeTopicAuthorizedOperations: false,
  })
  expect(topics.map(({ name }) => name)).toEqual(['orders'])
})

it('DescribeConfigs answers the broker once, however its id is written', async () => {
  const broker = await served()
  const id = broker.services.metadata.image.nodeId
  const { results } = await (
    await connected(broker)
  ).call(DESCRIBE, 4, {
    resources: [`${id}`, `0${id}`, `+00${id}`, ''].map((resourceName) => {
      return { resourceType: 4, resourceName, configurationKeys: null }
    }),
    ...{ includeSynonyms: false, includeDocumentation: false },
  })
  expect(results.map(({ resourceName }) => resourceName)).toEqual([`${id}`, ''])
})

it('DescribeConfigs keeps a default once for all groups that have it', async () => {
  const broker = await served()
  const values = new Map([['consumer.session.timeout.ms', '50000']])
  broker.services.metadata.apply([
    { kind: 'configure', resource: { type: 'group', name: 'own' }, values },
  ])
  const written = vi.spyOn(DESCRIBE.response, 'write')
  onTestFinished(() => written.mockRestore())
  const names = ['a', 'own', 'b', 'c']
  const { results } = await (
    await connected(broker)
  ).call(DESCRIBE, 4, {
    resources: names.map((resourceName) => ({
      resourceType: 32,
      resourceName,
      configurationKeys: null,
    })),
    ...{ includeSynonyms: false, includeDocumentation: false },
  })
  expect(results.map(({ resourceName }) => resourceName)).toEqual(names)
  const isSet = results.map(({ configs }) => configs.some(({ value }) => value === '50000'))
  expect(isSet).toEqual([false, true, false, false])
  const entries = written.mock.calls[0]?.[1].results.flatMap(({ configs }) => configs)
  expect(new Set(entries).size).toBe((results[0]?.configs.length ?? 0) + 1)
})

it('the names of the settings that a request alters for one resource are bounded', async () => {
  const client = await connected(await served())
  const deleting = async (count: number): Promise<number | undefined> => {
    const configs = Array.from({ length: count }, (_, i) => ({
      ...{ name: String(i).padStart(1024, 'x'), configOperation: 1, value: null },
    }))
    const { responses } = await client.call(
      { request: INCREMENTAL_ALTER_CONFIGS_REQUEST, response: INCREMENTAL_ALTER_CONFIGS_RESPONSE },
      1,
      { resources: [{ resourceType: 4, resourceName: '', configs }], validateOnly: true },
    )
    return responses[0]?.errorCode
  }
  expect([await deleting(1024), await deleting(1025)]).toEqual([0, ERROR_CODES.POLICY_VIOLATION])
})

it('Produce answers each topic in its place, repeated ones too', async () => {
  const client = await connected(await served({ topics: { orders: {} } }))
  const names = Array.from({ length: 3000 }, (_, i) => (i % 3 === 0 ? 'orders' : `none-${i}`))
  const { responses } = await client.call(PRODUCE, 8, {
    ...{ transactionalId: null, acks: 1, timeoutMs: 1000 },
    topicData: names.map((name) => ({
      name,
      topicId: ZERO_UUID,
      partitionData: [0, 1].map((index) => ({ index, records: null })),
    })),
  })
  expect(responses.map(({ name }) => name)).toEqual(names)
  for (const { name, partitionResponses } of responses) {
    expect(partitionResponses.map(({ index, errorCode }) => [index, errorCode])).toEqual([
      [0, ERROR_CODES[name === 'orders' ? 'INVALID_RECORD' : 'UNKNOWN_TOPIC_OR_PARTITION']],
      [1, ERROR_CODES.UNKNOWN_TOPIC_OR_PARTITION],
    ])
  }
})

it('a request for too many new topics creates none of them', async () => {
  const broker = await served({ brokerConfig: { 'num.partitions': '6000' } })
  const client = await connected(broker)
  expect(await metadata(client, ['a', 'b'])).toEqual([
    ['a', ERROR_CODES.UNKNOWN_TOPIC_OR_PARTITION],
    ['b', ERROR_CODES.UNKNOWN_TOPIC_OR_PARTITION],
  ])
  expect(broker.services.metadata.image.topics.size).toBe(0)
})

it('a request with more elements than its api needs ends the connection', async () => {
  const broker = await served()
  const client = await connected(broker)
  const names = Array.from({ length: 25_000 }, (_, i) => `.${i}/`)
  expect(await metadata(client, names)).toHaveLength(25_000)
  await expect(metadata(client, [...names, 'one more'])).rejects.toThrow('closed the connection')
  expect(await metadata(await connected(broker), ['new'])).toHaveLength(1)
})

it('a batch that unpacks to 100 MB does not hold up other clients, and has time whatever its timeout', async () => {
  const broker = await served({ topics: { orders: {} } })
  const [heavy, light] = [await connected(broker), await connected(broker)]
  const builder = new BatchBuilder({ compressionType: 'gzip' })
  builder.append(BigInt(Date.now()), { key: null, value: Buffer.alloc(100_000_000) })
  const order: string[] = []
  const answered = heavy
    .call(PRODUCE, 8, {
      ...{ transactionalId: null, acks: 1, timeoutMs: 0 },
      topicData: [
        {
          name: 'orders',
          topicId: ZERO_UUID,
          partitionData: [{ index: 0, records: builder.build() ?? null }],
        },
      ],
    })
    .then(({ responses }) => {
      order.push('heavy')
      return responses[0]?.partitionResponses[0]
    })
  for (let i = 0; i < 5; i++) await metadata(light, ['orders'])
  order.push('light')
  expect(await answered).toMatchObject({ errorCode: 0, baseOffset: 0n })
  expect(order).toEqual(['light', 'heavy'])
})

it('a fetch for which there is no room is answered instead of waiting, and the next one a little later', async () => {
  const broker = await served({ topics: { orders: {} } })
  const client = await connected(broker)
  const { purgatory } = broker.services.replicas
  vi.spyOn(purgatory, 'keyCount', 'get').mockReturnValue(199_999)
  await client.call(FETCH, 12, fetchOf([0n], 60_000))
  const startedAt = performance.now()
  await client.call(FETCH, 12, fetchOf([0n], 60_000))
  expect(performance.now() - startedAt).toBeGreaterThan(300)
  expect(purgatory.size).toBe(0)
})

it('a fetch keeps only the beginning of a long client id and rack', async () => {
  const broker = await served({ topics: { orders: {} } })
  const client = await connected(broker)
  const concerns = vi.spyOn(broker.services.quotas.fetch, 'hasLimit')
  const read = vi.spyOn(broker.services.replicas, 'read')
  client.clientId = 'c'.repeat(32_000)
  await client.call(FETCH, 12, { ...fetchOf([0n], 0), rackId: 'r'.repeat(32_000) })
  expect(concerns.mock.calls[0]?.[0].clientId).toBe('c'.repeat(1025))
  expect(read.mock.calls[0]?.[0].rackId).toBe('r'.repeat(1025))
})

it('Metadata describes no partition before its new topics are created', async () => {
  const broker = await served({ topics: { orders: {} } })
  const { nodes, metadata: store } = broker.services
  const partitionRow = nodes.partitionRow.bind(nodes)
  const wasCreated: boolean[] = []
  vi.spyOn(nodes, 'partitionRow').mockImplementation((...asked) => {
    wasCreated.push(store.image.topics.has('new'))
    return partitionRow(...asked)
  })
  expect(await metadata(await connected(broker), ['orders', 'new'])).toEqual([
    ['orders', ERROR_CODES.NONE],
    ['new', ERROR_CODES.UNKNOWN_TOPIC_OR_PARTITION],
  ])
  expect(wasCreated).toEqual([true])
})

it('an entity of a quota with more than 20 parts ends the connection', async () => {
  const client = await connected()
  const answerTo = (length: number): Promise<Buffer | undefined> => {
    const entity = Array.from({ length }, (_, i) => ({ entityType: `${i}`, entityName: null }))
    const entries = [{ entity, ops: [] }]
    client.send(ALTER_CLIENT_QUOTAS_REQUEST, 1, { entries, validateOnly: true })
    return client.receive()
  }
  expect(await answerTo(20)).toBeDefined()
  expect(await answerTo(21)).toBeUndefined()
})

it('ListGroups does not lower the case of a long filter', async () => {
  const client = await connected()
  const long = 'İ'.repeat(1000)
  const lowering = vi.spyOn(String.prototype, 'toLowerCase')
  onTestFinished(() => lowering.mockRestore())
  const exchange = { request: LIST_GROUPS_REQUEST, response: LIST_GROUPS_RESPONSE }
  await client.call(exchange, 5, { statesFilter: [long], typesFilter: [long] })
  expect(lowering.mock.contexts).toContain(long.slice(0, 32))
  expect(lowering.mock.contexts).not.toContain(long)
})

const LONGEST = 'x'.repeat(32_767)
it.each([
  ['DescribeGroups', 6, { groups: [LONGEST], includeAuthorizedOperations: false }],
  ['ConsumerGroupDescribe', 0, { groupIds: [LONGEST], includeAuthorizedOperations: false }],
  [
    'ConsumerGroupHeartbeat',
    0,
    {
      ...{ groupId: LONGEST, memberId: 'm', memberEpoch: 1, instanceId: null, rackId: null },
      ...{ rebalanceTimeoutMs: -1, subscribedTopicNames: null, topicPartitions: null },
      subscribedTopicRegex: null,
      serverAssignor: null,
    },
  ],
] as const)(
  'an error of %s repeats only the start of a long name',
  async (api, version, request) => {
    const client = await connected(await served({}))
    await callJson(client, 'FindCoordinator', 0, { key: 'g', keyType: 0, coordinatorKeys: [] })
    const answer = await callJson(client, api, version, request)
    expect(JSON.stringify(answer)).toMatch(/"errorMessage":"[\w ]+ x{1025,10000}[^x]/)
  },
)
