import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { once } from 'node:events'
import { join } from 'node:path'
import { describe, expect, test, vi } from 'vitest'
import { failNext, startBroker, startCluster } from '../../../src/server/index.ts'
import { atEndOfTest } from '../../support/cleanup.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import {
  clusterOf,
  connectedTo,
  kafkaOf,
  senderOf,
  valuesAt,
} from '../../support/kafka/test-cluster.ts'

const ORDERS = { orders: { partitions: 1 } }
const SEGMENT = 'orders-0/00000000000000000000.log'

test('starts with topics whose leaders are spread over the brokers, and leaves nothing', async () => {
  const cluster = await startCluster({
    topics: {
      orders: { partitions: 3 },
      single: { replicationFactor: 1, config: { 'cleanup.policy': 'compact' } },
    },
  })
  expect(cluster.bootstrapServers).toEqual(
    Array(3).fill(expect.stringMatching(/^127\.0\.0\.1:\d+$/)),
  )
  expect(cluster.broker(2).bootstrapServers).toEqual([cluster.bootstrapServers[1]])
  expect([0, 1, 2].map((index) => cluster.leaderOf('orders', index))).toEqual([1, 2, 3])
  expect([cluster.isrOf('orders', 1), cluster.isrOf('single', 0)]).toEqual([[1, 2, 3], [1]])
  expect(cluster.broker(1).logs.logs.get('single-0')?.log.config).toMatchObject({ compact: true })
  await cluster.close()
  expect(existsSync(cluster.dir)).toBe(false)
  await expect(cluster.start(1)).rejects.toThrow('the cluster is closed')
})

test.each(['kill', 'stop'] as const)(
  'kafkajs loses nothing through the %s of each broker in turn, and no task fails',
  async (end) => {
    const onTaskFailure = vi.fn()
    const config = { 'min.insync.replicas': '2' }
    const cluster = await clusterOf({ topics: ORDERS, config, onTaskFailure })
    const kafka = kafkaOf(cluster)
    const send = await senderOf(kafka)
    const consumer = await connectedTo(
      kafka.consumer({
        groupId: 'shop',
        maxWaitTimeInMs: 50,
        sessionTimeout: 2000,
        heartbeatInterval: 200,
      }),
    )
    const [sent, received] = [new Set<string>(), new Set<string>()]
    await consumer.subscribe({ topic: 'orders', fromBeginning: true })
    await consumer.run({
      eachMessage: ({ message }) => Promise.resolve(void received.add(String(message.value))),
    })
    const sendUntil = async (done: Promise<void>): Promise<void> => {
      let isDone = false
      const ended = done.finally(() => (isDone = true))
      do await send([...sent.add(`record ${sent.size}`)].at(-1) ?? '')
      while (!isDone)
      await ended
    }
    const addresses = cluster.bootstrapServers
    for (const id of [1, 2, 3]) {
      await cluster.moveLeader('orders', 0, id)
      await sendUntil(cluster[end](id))
      expect(cluster.isrOf('orders', 0)).toEqual([1, 2, 3].filter((each) => each !== id))
      expect(cluster.isrOf('orders', 0)).toContain(cluster.leaderOf('orders', 0))
      expect(existsSync(join(cluster.dir, `broker${id}`, '.kafka_cleanshutdown'))).toBe(
        end === 'stop',
      )
      await sendUntil(cluster.start(id).then(() => cluster.settled()))
      expect(cluster.broker(id).recovered).toBe(end === 'kill')
    }
    await expect.poll(() => received).toEqual(sent)
    await cluster.settled()
    const [first, ...others] = cluster.brokers.map(({ dir }) => readFileSync(join(dir, SEGMENT)))
    for (const other of others) expect(other.equals(first as Buffer)).toBe(true)
    expect(cluster.bootstrapServers).toEqual(addresses)
    expect(onTaskFailure.mock.calls).toEqual([])
  },
)

test('an isolated leader takes records that it gives up when it is reconnected', async () => {
  const lines: string[] = []
  const cluster = await clusterOf({ topics: ORDERS, onLog: (line) => lines.push(line) })
  const sendToOldLeader = await senderOf(kafkaOf(cluster), 1)
  await sendToOldLeader('one')
  await cluster.settled()
  await cluster.isolate(1)
  await sendToOldLeader('lost')
  await (
    await senderOf(kafkaOf(cluster.broker(2)))
  )('two')
  expect([valuesAt(cluster, 1), cluster.brokers[0]?.state]).toEqual([['one', 'lost'], 'isolated'])

  await cluster.reconnect(1)
  await cluster.settled()
  for (const id of [1, 2, 3]) expect(valuesAt(cluster, id)).toEqual(['one', 'two'])
  await cluster.electPreferredLeaders()
  expect(lines.filter((line) => line.includes('orders-0'))).toEqual([
    'orders-0: leader 1 (epoch 0), ISR [1,2,3], replicas [1,2,3]',
    'orders-0: leader 1 -> 2 (epoch 1), ISR [1,2,3] -> [2,3]',
    'broker 1: orders-0: truncated offsets 1 to 1, which the log of leader 2 (epoch 1) does not have',
    'orders-0: ISR [2,3] -> [2,3,1]',
    'orders-0: leader 2 -> 1 (epoch 2)',
  ])
})

test('a blocked event loop causes no election', async () => {
  const cluster = await clusterOf({
    topics: ORDERS,
    brokerConfig: { 'broker.session.timeout.ms': '10' },
  })
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 100)
  await (
    await senderOf(kafkaOf(cluster))
  )('one')
  expect(cluster.partition('orders', 0)).toMatchObject({ leaderEpoch: 0, isr: [1, 2, 3] })
})

test('hooks see the requests of clients, and not those of followers', async () => {
  const cluster = await clusterOf({ topics: ORDERS })
  const fetches = cluster.broker(1).intercept('Fetch', () => 'close')
  const produces = cluster.broker(1).intercept('Produce', failNext(1, 'NOT_LEADER_OR_FOLLOWER'))
  await (
    await senderOf(kafkaOf(cluster))
  )('one')
  expect([produces.calls, fetches.calls, valuesAt(cluster, 3)]).toEqual([2, 0, ['one']])
})

test('a transaction is committed although the leader of its partition is killed', async () => {
  const cluster = await clusterOf({ topics: ORDERS })
  const producer = await connectedTo(kafkaOf(cluster).producer({ transactionalId: 'till' }))
  const transaction = await producer.transaction()
  await transaction.send({ topic: 'orders', messages: [{ value: 'one' }] })
  await cluster.kill(1)
  await transaction.commit()
  const { log } = cluster.broker(2).logs.logs.get('orders-0') ?? {}
  await expect.poll(() => log?.lastStableOffset).toBe(2n)
})

describe('a directory', () => {
  test('keeps topics, records and leaders for the next cluster', async () => {
    const dir = temporaryDir()
    const first = await clusterOf({ dir, topics: { orders: { partitions: 3 } } })
    await (
      await senderOf(kafkaOf(first))
    )('one')
    await expect(startCluster({ dir })).rejects.toMatchObject({ code: 'KAFKATS_PARTITION_LOCKED' })
    await first.kill(3)
    await first.close()
    expect(readdirSync(dir).sort()).toEqual(['broker1', 'broker2', 'broker3', 'controller'])
    await expect(startCluster({ dir, brokers: 2 })).rejects.toThrow('holds a cluster of 3 brokers')

    const second = await clusterOf({ dir, topics: ORDERS })
    expect([0, 1, 2].map((index) => second.leaderOf('orders', index))).toEqual([1, 2, 3])
    expect(valuesAt(second, 3)).toEqual(['one'])
  })

  test('of a single broker is refused', async () => {
    const dir = temporaryDir()
    await (await startBroker({ dir })).close()
    await expect(startCluster({ dir })).rejects.toThrow('is the log directory of one broker')
    expect(existsSync(join(dir, 'controller'))).toBe(false)
  })
})

test('a start that fails stops the brokers that have started', async () => {
  const taken = createServer().listen(0, '127.0.0.1')
  atEndOfTest(() => void taken.close())
  await once(taken, 'listening')
  const { port } = taken.address() as { port: number }
  const dir = temporaryDir()
  await expect(startCluster({ dir, port, brokers: 2 })).rejects.toMatchObject({
    code: 'EADDRINUSE',
  })
  await expect(startCluster({ dir, topics: { 'a b': {} } })).rejects.toThrow(
    'not a valid topic name',
  )
  expect((await clusterOf({ dir })).brokers.map(({ state }) => state)).toEqual(
    Array(3).fill('running'),
  )
})

test('mistakes with the handle are named, and repeating an operation changes nothing', async () => {
  const cluster = await clusterOf({ brokers: 2, topics: ORDERS })
  expect(() => cluster.leaderOf('order', 0)).toThrow("there is no topic 'order'")
  expect(() => cluster.isrOf('orders', 1)).toThrow('orders has the partitions 0 to 0, not 1')
  await expect(cluster.kill(0)).rejects.toThrow('there is no broker 0')
  await cluster.isolate(2)
  await Promise.all([cluster.stop(2), cluster.kill(2), cluster.reconnect(2), cluster.start(1)])
  expect(() => cluster.broker(2)).toThrow('broker 2 is stopped')
  await expect(cluster.isolate(2)).rejects.toThrow('broker 2 is stopped')
  await expect(cluster.moveLeader('orders', 0, 2)).rejects.toThrow('broker 2 is not in the ISR')
  await cluster.stop(1)
  await cluster.start(2)
  await cluster.settled()
  expect(cluster.leaderOf('orders', 0)).toBe(-1)
  await cluster.start(1)
  expect(cluster.leaderOf('orders', 0)).toBe(1)
})
