import { Kafka } from 'kafkajs'
import { expect, test } from 'vitest'
import { failNext, startBroker } from '../../src/server/index.ts'

test('the producer retries after an error', async () => {
  await using broker = await startBroker({ topics: { orders: { partitions: 2 } } })
  const produce = broker.intercept('Produce', failNext(1, 'NOT_LEADER_OR_FOLLOWER'))
  const producer = new Kafka({ brokers: broker.bootstrapServers, logLevel: 0 }).producer()
  await producer.connect()
  await producer.send({ topic: 'orders', messages: [{ value: 'pear' }] })
  await producer.disconnect()
  expect(produce.calls).toBe(2)
  expect(await broker.records('orders')).toHaveLength(1)
})
