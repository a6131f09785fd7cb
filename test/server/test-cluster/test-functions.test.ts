import { ConfigResourceTypes, type Consumer } from 'kafkajs'
import { describe, expect, test, vi } from 'vitest'
import { runSteps } from '../../../src/base/concurrency/run-steps.ts'
import {
  Broker,
  type ClusterOptions,
  type SeedRecord,
  startBroker,
  type TestCluster,
} from '../../../src/server/index.ts'
import { LANES } from '../../../src/server/scheduling/lanes.ts'
import { ControlEndpoint } from '../../../src/server/test-cluster/control-endpoint.ts'
import { atEndOfTest } from '../../support/cleanup.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { clusterOf, connectedTo, kafkaOf, senderOf } from '../../support/kafka/test-cluster.ts'

type Served = Broker | TestCluster

const topics = { orders: { partitions: 3 }, prices: { config: { 'cleanup.policy': 'compact' } } }
const AT_ONCE = { timeoutMs: 0 }

async function brokerOf(options: ClusterOptions & { readOnly?: boolean }): Promise<Broker> {
  const broker = await startBroker(options)
  atEndOfTest(() => broker.close())
  return broker
}

async function valuesOf(served: Served): Promise<string[]> {
  return (await served.records('orders')).map(({ value }) => String(value))
}

async function coordinator(
  served: Served,
  ...key: Parameters<Served['coordinatorOf']>
): Promise<Broker> {
  const id = await served.coordinatorOf(...key)
  return served instanceof Broker ? served : served.broker(id)
}

async function consume(
  served: Served,
  received: string[] = [],
  groupId = 'shop',
): Promise<Consumer> {
  const consumer = await connectedTo(
    kafkaOf(served).consumer({ groupId, maxWaitTimeInMs: 20, heartbeatInterval: 50 }),
  )
  await consumer.subscribe({ topic: 'orders', fromBeginning: true })
  await consumer.run({
    eachMessage: ({ message }) => Promise.resolve(void received.push(String(message.value))),
  })
  return consumer
}

describe.each([
  ['a broker', brokerOf],
  ['a cluster', clusterOf],
])('%s', (_, start: (options: ClusterOptions) => Promise<Served>) => {
  test('seeds records as a producer would write them, and reads them', async () => {
    const served = await start({ topics: { ...topics, sent: { partitions: 3 } } })
    const headers = { one: 'é', two: ['a', 'b', 'c'] }
    const messages = Array.from({ length: 50 }, (_, i) => ({
      key: `key ${i}`,
      value: i === 0 ? null : Buffer.alloc(2000, 200 + i),
      headers,
    }))
    const timestamp = Date.now()
    await served.seed(
      'orders',
      messages.map((each) => ({ ...each, timestamp })),
    )
    const producer = await connectedTo(kafkaOf(served).producer())
    await producer.send({
      topic: 'sent',
      acks: 1,
      messages: messages.map((each) => ({ ...each, timestamp: String(timestamp) })),
    })
    const sent = await served.records('sent')
    expect(sent).toHaveLength(50)
    expect(sent[0]?.headers).toEqual({
      one: Buffer.from('é'),
      two: headers.two.map((each) => Buffer.from(each)),
    })
    expect(await served.records('orders')).toEqual(sent)
  })

  test('seeds a timestamp that is a number, a Date or digits', async () => {
    const served = await start({ topics })
    const ms = Date.now() - 1000
    const forms = [ms, BigInt(ms), new Date(ms), String(ms)]
    await served.seed(
      'orders',
      forms.map((timestamp) => ({ timestamp })),
    )
    expect(await served.records('orders')).toMatchObject(
      forms.map(() => ({ timestamp: BigInt(ms) })),
    )
  })

  test('names a wrong record, and writes none of the others', async () => {
    const served = await start({ topics })
    for (const [record, message] of [
      ['pear', 'record 1 must be an object'],
      [{ vaule: 'pear' }, "not { vaule: 'pear' }"],
      [{ value: { id: 1 } }, 'the value of record 1 must be a string, a Buffer or null'],
      [{ partition: 3 }, 'must be from 0 to 2, not 3'],
      [{ timestamp: 'now' }, 'whole milliseconds'],
      [{ timestamp: '' }, 'whole milliseconds'],
      [{ timestamp: '9'.repeat(19) }, 'whole milliseconds'],
      [{ timestamp: new Date(NaN) }, 'not Invalid Date'],
      [{ headers: [] }, 'an object of values by name'],
      [{ partition: 2, value: Buffer.alloc(2 ** 21) }, 'max.message.bytes of orders'],
    ] as const) {
      await expect(served.seed('orders', [{}, record as SeedRecord])).rejects.toThrow(message)
    }
    await expect(served.seed('prices', [{}])).rejects.toThrow('each record needs a key')
    await expect(served.records('order')).rejects.toThrow("there is no topic 'order'")
    expect(await served.records('orders')).toEqual([])
  })

  test('waits for a number of records, also in a topic that does not exist yet', async () => {
    const served = await start({ topics })
    const waiting = served.records('late', { count: 2 })
    const admin = await connectedTo(kafkaOf(served).admin())
    await admin.createTopics({ topics: [{ topic: 'late', numPartitions: 2 }] })
    await served.seed('late', [{ partition: 1, value: 'one' }])
    await served.records('late', { count: 1 })
    await expect(served.records('late', { count: 2, ...AT_ONCE })).rejects.toThrow(
      "after 0 ms, the topic 'late' has 1 record, not 2",
    )
    await served.seed('late', [{ value: 'two' }, { value: 'three' }])
    expect((await waiting).map(({ value }) => String(value))).toEqual(['two', 'three', 'one'])
    await expect(served.records('none', { count: 1, ...AT_ONCE })).rejects.toThrow(
      "after 0 ms, there is no topic 'none'",
    )
    const ended = expect(served.records('late', { count: 4 })).rejects.toThrow('is closed')
    await served.close()
    await ended
  })

  test('counts no record that is aborted, deleted or in an open transaction', async () => {
    const served = await start({ topics })
    await served.seed('orders', [{ value: 'old' }])
    const waiting = served.records('orders', { count: 2 })
    await served.reset({ keepTopics: true })
    const producer = await connectedTo(kafkaOf(served).producer({ transactionalId: 'till' }))
    for (const end of ['abort', 'commit'] as const) {
      const transaction = await producer.transaction()
      const messages = [end, end].map((value) => ({ partition: 0, value }))
      await transaction.send({ topic: 'orders', messages })
      await expect(served.records('orders', { count: 1, ...AT_ONCE })).rejects.toThrow(
        'has 0 records, not 1 (a transaction is open)',
      )
      await transaction[end]()
    }
    expect((await waiting).map(({ value }) => String(value))).toEqual(['commit', 'commit'])
  })

  test('refuses wrong options of records, and times out under fake timers', async () => {
    const served = await start({ topics })
    for (const [options, message] of [
      [3, 'an object such as { count }'],
      [{ timeout: 5 }, 'records has no option timeout'],
      [{ count: -1 }, 'a whole number'],
    ] as const)
      await expect(served.records('orders', options as never)).rejects.toThrow(message)
    vi.useFakeTimers()
    atEndOfTest(() => void vi.useRealTimers())
    await expect(served.records('orders', { count: 1, timeoutMs: 10 })).rejects.toThrow(
      'after 10 ms',
    )
    vi.useRealTimers()
  })

  test('waits for a group, and says what its state was', async () => {
    const served = await start({ topics })
    await expect(served.groupCaughtUp('shop', AT_ONCE)).rejects.toThrow("group 'shop'")
    await served.seed('orders', [{ value: 'one' }])
    const received: string[] = []
    const joined = Promise.all([consume(served, received), consume(served, received)])
    await served.groupAssigned('shop', { members: 2 })
    await expect(served.groupAssigned('shop', { members: 3, ...AT_ONCE })).rejects.toThrow(
      "after 0 ms, the group 'shop' is Stable with 2 members, not 3",
    )
    await served.groupCaughtUp('shop')
    expect(received).toContain('one')
    await Promise.all((await joined).map((consumer) => consumer.disconnect()))
    await served.seed('orders', [{ partition: 0 }, { partition: 2 }])
    await expect(served.groupCaughtUp('shop', AT_ONCE)).rejects.toThrow(
      'is Empty with 0 members; orders-0 ends at 2, and offset 1 is committed; orders-2 ends at 1, and no offset is committed',
    )
    const ended = expect(served.groupAssigned('shop')).rejects.toThrow('is closed')
    await served.close()
    await ended
  })

  test('waits for a group of the consumer protocol, which a reset deletes once it is empty', async () => {
    const served = await start({ topics })
    const { groups } = (await coordinator(served, 'shop')).services
    await (await connectedTo(kafkaOf(served).admin())).fetchOffsets({ groupId: 'shop' })
    const request = {
      ...{ groupId: 'shop', memberId: 'first', memberEpoch: 0, instanceId: 'static', rackId: null },
      ...{ subscribedTopicNames: ['orders'], subscribedTopicRegex: null, serverAssignor: null },
      ...{ rebalanceTimeoutMs: 60_000, topicPartitions: [], clientId: 'test', clientHost: '' },
    }
    await runSteps(LANES.background, groups.consumerHeartbeat(request, 1))
    await served.groupAssigned('shop', { members: 1 })
    await served.groupCaughtUp('shop')
    await served.reset()
    expect(groups.describe('shop')).toBe('consumer')
    groups.leave('shop', [{ memberId: 'first', groupInstanceId: null }])
    await served.reset()
    expect(groups.describe('shop')).toBeUndefined()
  })

  test('takes markers and aborted records neither for records nor for lag', async () => {
    const served = await start({ topics })
    const producer = await connectedTo(kafkaOf(served).producer({ transactionalId: 'till' }))
    await served.coordinatorOf('shop')
    for (const end of ['commit', 'abort'] as const) {
      const transaction = await producer.transaction()
      await transaction.send({ topic: 'orders', messages: [{ partition: 0, value: end }] })
      await transaction.sendOffsets({
        consumerGroupId: 'shop',
        topics: [{ topic: 'orders', partitions: [{ partition: 0, offset: '1' }] }],
      })
      if (end === 'abort')
        await expect(served.groupCaughtUp('shop', AT_ONCE)).rejects.toThrow('a transaction is open')
      await transaction[end]()
      expect(await valuesOf(served)).toEqual(['commit'])
      await served.groupCaughtUp('shop')
    }
  })

  test('is as new after a reset, also for clients that stay connected', async () => {
    const onTaskFailure = vi.fn()
    const served = await start({ topics, onTaskFailure })
    const kafka = kafkaOf(served)
    const [admin, send] = [await connectedTo(kafka.admin()), await senderOf(kafka)]
    const received: string[] = []
    await consume(served, received)
    await send('old')
    await served.groupCaughtUp('shop')
    await admin.createTopics({ topics: [{ topic: 'extra' }] })
    await admin.createPartitions({ topicPartitions: [{ topic: 'prices', count: 2 }] })
    const transaction = await (
      await connectedTo(kafka.producer({ transactionalId: 'till' }))
    ).transaction()
    await transaction.send({ topic: 'orders', messages: [{ partition: 1, value: 'open' }] })
    const broker = await coordinator(served, 'till', 'transaction')
    broker.holdMarkers()
    const hook = broker.intercept('Produce', () => 'close')

    await served.reset()
    await expect(served.records('extra')).rejects.toThrow('there is no topic')
    await expect(served.seed('prices', [{ partition: 1 }])).rejects.toThrow('from 0 to 0')
    await expect(served.seed('prices', [{}])).rejects.toThrow('is compacted')
    await served.groupAssigned('shop')
    await send('new')
    await served.groupCaughtUp('shop')
    expect(await valuesOf(served)).toEqual(['new'])
    expect([received, hook.calls, onTaskFailure.mock.calls]).toEqual([['old', 'new'], 0, []])
  })

  test('restores changed configs in a reset, and the offsets continue', async () => {
    const served = await start({ topics })
    await served.seed('prices', [{ key: 'old' }])
    const admin = await connectedTo(kafkaOf(served).admin())
    // AlterConfigs also removes the cleanup.policy that it does not name.
    const configEntries = [{ name: 'max.message.bytes', value: '10' }]
    await admin.alterConfigs({
      validateOnly: false,
      resources: [{ type: ConfigResourceTypes.TOPIC, name: 'prices', configEntries }],
    })
    await served.reset()
    await expect(served.seed('prices', [{}])).rejects.toThrow('is compacted')
    await served.seed('prices', [{ key: 'new' }])
    expect(await served.records('prices')).toMatchObject([{ offset: 1n }])
  })

  test.for([
    ['a delay', () => ({ delayMs: Infinity })],
    ['a promise', () => new Promise<never>(() => undefined)],
  ] as const)('lets no request that %s holds outlast a reset', async ([, hold]) => {
    const served = await start({ topics: { orders: {} } })
    const leader = served instanceof Broker ? served : served.broker(served.leaderOf('orders'))
    const send = await senderOf(kafkaOf(served))
    const older = leader.intercept('Produce', () => 'close')
    const isHeld = new Promise<void>((resolve) => {
      leader.intercept('Produce', () => {
        resolve()
        return hold()
      })
    })
    const sent = send('old')
    await isHeld
    await served.reset()
    await sent
    await send('new')
    expect([await valuesOf(served), older.calls]).toEqual([['new'], 0])
  })

  test('never resets what an earlier run has stored', async () => {
    const dir = temporaryDir()
    const first = await start({ dir, topics })
    await first.seed('orders', [{ value: 'gone' }])
    await first.seed('prices', [{ key: 'gone' }])
    await first.reset()
    await first.seed('orders', [{ value: 'kept' }])
    await first.close()
    const second = await start({ dir, topics })
    await expect(second.reset()).rejects.toThrow('that the directory had before this start')
    expect(await second.records('prices')).toEqual([])
    expect(await valuesOf(second)).toEqual(['kept'])
  })

  test('offers the waits and the reset over HTTP', async () => {
    const served = await start({ topics })
    const endpoint = await ControlEndpoint.open(served, { host: '127.0.0.1', port: 0 })
    atEndOfTest(() => endpoint.close())
    const group = `${endpoint.url}/groups/my%20shop%2F1`
    await served.seed('orders', [{ value: 'one' }])
    await consume(served, [], 'my shop/1')
    for (const wait of ['assigned', 'caught-up'])
      expect((await fetch(`${group}/${wait}`)).status).toBe(200)
    const late = await fetch(`${group}/assigned?members=2&timeoutMs=0`)
    expect([late.status, await late.text()]).toEqual([
      504,
      expect.stringContaining('1 member, not 2'),
    ])
    expect((await fetch(`${endpoint.url}/reset`, { method: 'POST' })).status).toBe(200)
    expect(await valuesOf(served)).toEqual([])
  })
})

test('the coordinator follows a failover, and a reset brings back brokers and leaders', async () => {
  const cluster = await clusterOf({ topics })
  const before = cluster.partitions.map(({ leader, isr }) => ({ leader, isr }))
  const first = await cluster.coordinatorOf('shop')
  await cluster.isolate(first)
  const second = await cluster.coordinatorOf('shop')
  expect(second).toBe(cluster.leaderOf('__consumer_offsets', 0))
  await cluster.kill(second)
  await cluster.seed('orders', [{ value: 'one' }])
  expect(await valuesOf(cluster)).toEqual(['one'])
  await cluster.reset()
  expect(cluster.partitions.filter(({ topic }) => topic in topics)).toMatchObject(before)
  await expect(cluster.broker(1).reset()).rejects.toThrow('only a part of its cluster')
})

test('records that a reset has deleted do not come back after a kill', async () => {
  const cluster = await clusterOf({ topics, brokers: 1 })
  await cluster.seed('orders', [{ value: 'gone' }])
  await cluster.reset()
  await cluster.kill(1)
  await cluster.start(1)
  expect(await valuesOf(cluster)).toEqual([])
})

test('a read-only broker can be read, but not changed', async () => {
  const dir = temporaryDir()
  const first = await brokerOf({ dir, topics })
  await first.seed('orders', [{ value: 'kept' }])
  await first.close()
  const broker = await brokerOf({ dir, readOnly: true })
  await expect(broker.seed('orders', [{}])).rejects.toThrow('read-only')
  await expect(broker.reset()).rejects.toThrow('read-only')
  expect([await valuesOf(broker), await broker.coordinatorOf('shop')]).toEqual([['kept'], 1])
})
