import { Kafka, logLevel } from 'kafkajs'
import { expect, test } from 'vitest'
import { failNext, startBroker } from '../../src/server/index.ts'

test('the producer retries after an error', async () => {
  const broker = await startBroker({ topics: { orders: { partitions: 2 } } })
  const kafka = new Kafka({ brokers: broker.bootstrapServers, logLevel: logLevel.NOTHING })
  const producer = kafka.producer()
  try {
    await producer.connect()
    const produce = broker.intercept('Produce', failNext(1, 'NOT_LEADER_OR_FOLLOWER'))
    await producer.send({ topic: 'orders', messages: [{ value: 'pear' }] })
    expect(produce.calls).toBe(2)
  } finally {
    await producer.disconnect()
    await broker.close()
  }
})
