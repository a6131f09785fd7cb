import { Kafka, logLevel } from 'kafkajs'
import { expect, onTestFinished, test } from 'vitest'
import { startCluster } from '../../src/server/index.ts'

test('no order is lost when the leader dies', async () => {
  const cluster = await startCluster({
    brokers: 3,
    topics: { orders: { replicationFactor: 3, config: { 'min.insync.replicas': '2' } } },
  })
  const kafka = new Kafka({ brokers: cluster.bootstrapServers, logLevel: logLevel.NOTHING })
  const producer = kafka.producer()
  const consumer = kafka.consumer({ groupId: 'shop', maxWaitTimeInMs: 100 })
  onTestFinished(async () => {
    await Promise.all([producer.disconnect(), consumer.disconnect()])
    await cluster.close()
  })

  await producer.connect()
  await producer.send({ topic: 'orders', messages: [{ value: 'before' }] })
  const leader = cluster.leaderOf('orders', 0)
  await cluster.kill(leader)
  expect(cluster.isrOf('orders', 0)).not.toContain(leader)
  await producer.send({ topic: 'orders', messages: [{ value: 'after' }] })

  await cluster.start(leader)
  await cluster.settled()
  const received: string[] = []
  await consumer.subscribe({ topic: 'orders', fromBeginning: true })
  await consumer.run({
    eachMessage: ({ message }) => Promise.resolve(void received.push(String(message.value))),
  })
  await expect.poll(() => received, { timeout: 20_000 }).toEqual(['before', 'after'])
}, 60_000)
