import type { Consumer } from 'kafkajs'
import { describe, expect, test } from 'vitest'
import { FETCH_REQUEST } from '../../../src/kafka/protocol/messages/fetch-request.ts'
import { FETCH_RESPONSE } from '../../../src/kafka/protocol/messages/fetch-response.ts'
import {
  Broker,
  type ClusterOptions,
  startBroker,
  type TestCluster,
} from '../../../src/server/index.ts'
import { ControlEndpoint } from '../../../src/server/test-cluster/control-endpoint.ts'
import { atEndOfTest } from '../../support/cleanup.ts'
import { clusterOf, connectedTo, kafkaOf } from '../../support/kafka/test-cluster.ts'
import { processWarnings } from '../../support/process-warnings.ts'
import { connected } from '../../support/server/served.ts'

type Served = Broker | TestCluster

const topics = { orders: {} }

async function brokerOf(options: ClusterOptions): Promise<Broker> {
  const broker = await startBroker(options)
  atEndOfTest(() => broker.close())
  return broker
}

function leaderOf(served: Served): Broker {
  return served instanceof Broker ? served : served.broker(served.leaderOf('orders'))
}

/** Starts a consumer at the log end, which is the default of kafkajs. */
async function consume(
  served: Served,
  groupId = 'shop',
): Promise<{ consumer: Consumer; received: string[] }> {
  const received: string[] = []
  const consumer = await connectedTo(kafkaOf(served).consumer({ groupId, maxWaitTimeInMs: 20 }))
  await consumer.subscribe({ topic: 'orders' })
  await consumer.run({
    eachMessage: ({ message }) => Promise.resolve(void received.push(String(message.value))),
  })
  return { consumer, received }
}

async function deliver(served: Served, value: string): Promise<void> {
  await served.seed('orders', [{ value }])
  await served.groupCaughtUp('shop')
}

async function expectFetchFromZero(served: Served, errorCode: number): Promise<void> {
  const client = await connected(leaderOf(served))
  const response = await client.call({ request: FETCH_REQUEST, response: FETCH_RESPONSE }, 4, {
    replicaState: { replicaId: -1, replicaEpoch: -1n },
    ...{ clusterId: null, sessionId: 0, sessionEpoch: -1, rackId: '', forgottenTopicsData: [] },
    ...{ replicaId: -1, maxWaitMs: 0, minBytes: 0, maxBytes: 1000, isolationLevel: 0 },
    topics: [
      {
        topic: 'orders',
        topicId: '',
        partitions: [
          {
            partition: 0,
            fetchOffset: 0n,
            lastFetchedEpoch: -1,
            currentLeaderEpoch: -1,
            logStartOffset: -1n,
            replicaDirectoryId: '',
            highWatermark: -1n,
            partitionMaxBytes: 1000,
          },
        ],
      },
    ],
  })
  expect(response).toMatchObject({ responses: [{ partitions: [{ errorCode }] }] })
}

describe.each([
  ['a broker', brokerOf],
  ['a cluster', clusterOf],
])('%s', (_, start: (options: ClusterOptions) => Promise<Served>) => {
  test('waits for the first fetch, although another group with the same client id fetches', async () => {
    const served = await start({ topics })
    await consume(served, 'audit')
    await served.groupAssigned('audit')
    leaderOf(served).intercept('ListOffsets', () => ({ delayMs: 100 }))
    const { received } = await consume(served)
    await served.groupAssigned('shop')
    await deliver(served, 'first')
    expect(received).toEqual(['first'])
  })

  test('lets a consumer continue after a reset, but not after DeleteRecords', async () => {
    const served = await start({ topics })
    await served.seed('orders', [{ value: 'old' }])
    await served.reset()
    if (!(served instanceof Broker)) {
      const id = served.leaderOf('orders')
      await served.stop(id)
      await expectFetchFromZero(served, 0)
      await served.start(id)
      await served.settled()
      await served.electPreferredLeaders()
    }
    await served.seed('orders', [{ value: 'new' }])
    await expectFetchFromZero(served, 0)
    const admin = await connectedTo(kafkaOf(served).admin())
    expect(await admin.fetchTopicOffsets('orders')).toMatchObject([{ low: '1', high: '2' }])
    await admin.deleteTopicRecords({ topic: 'orders', partitions: [{ partition: 0, offset: '2' }] })
    await expectFetchFromZero(served, 1)
  })

  test('reads a topic from offset 0 that was created again after a reset', async () => {
    const served = await start({ topics })
    await served.seed('orders', [{ value: 'old' }, { value: 'old' }])
    await served.reset()
    const admin = await connectedTo(kafkaOf(served).admin())
    await admin.deleteTopics({ topics: ['orders'] })
    await admin.createTopics({ topics: [{ topic: 'orders' }] })
    await served.seed('orders', [{ value: 'new' }])
    await expectFetchFromZero(served, 0)
  })

  test("empties the application's topic with keepTopics, and otherwise warns of its readers", async () => {
    const served = await start({})
    const admin = await connectedTo(kafkaOf(served).admin())
    await admin.createTopics({ topics: [{ topic: 'orders' }, { topic: 'unread' }] })
    const { received } = await consume(served)
    const warnings = processWarnings()
    for (const value of ['one', 'two']) {
      await served.reset({ keepTopics: true })
      await deliver(served, value)
    }
    expect(received).toEqual(['one', 'two'])
    expect(await served.records('orders')).toMatchObject([{ offset: 1n }])
    await served.reset()
    expect(warnings.filter((text) => text.includes('reset()'))).toEqual([
      expect.stringContaining("deletes orders, which the group 'shop' is reading"),
    ])
    await expect(served.records('unread')).rejects.toThrow('there is no topic')
  })
})

test('a group that does not fetch counts as assigned', async () => {
  const broker = await brokerOf({ topics })
  const { consumer } = await consume(broker)
  consumer.pause([{ topic: 'orders' }])
  await expect(broker.groupAssigned('shop', { timeoutMs: 50 })).resolves.toBeUndefined()
})

test('the control endpoint takes keepTopics', async () => {
  const broker = await brokerOf({})
  await (await connectedTo(kafkaOf(broker).admin())).createTopics({ topics: [{ topic: 'own' }] })
  const endpoint = await ControlEndpoint.open(broker, { host: '127.0.0.1', port: 0 })
  atEndOfTest(() => endpoint.close())
  for (const [value, status] of [
    ['maybe', 400],
    ['true', 200],
  ]) {
    const response = await fetch(`${endpoint.url}/reset?keepTopics=${value}`, { method: 'POST' })
    expect(response.status).toBe(status)
  }
  expect(await broker.records('own')).toEqual([])
})
