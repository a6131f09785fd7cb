import { Kafka, logLevel } from 'kafkajs'
import { expect, test } from 'vitest'
import { startCluster } from '../../src/server/index.ts'

test('an old leader gives up what only it had', async () => {
  const log: string[] = []
  await using cluster = await startCluster({
    topics: { orders: {} },
    onLog: (line) => log.push(line),
  })
  const send = async (brokerId: number, acks: number, ...values: string[]): Promise<void> => {
    const brokers = cluster.broker(brokerId).bootstrapServers
    const producer = new Kafka({ brokers, logLevel: logLevel.NOTHING }).producer()
    await producer.connect()
    await producer.send({ topic: 'orders', acks, messages: values.map((value) => ({ value })) })
    await producer.disconnect()
  }

  await send(1, -1, 'one', 'two', 'three')
  await cluster.isolate(1)
  await send(1, 1, 'four', 'five', 'six')
  await send(2, -1, 'seven', 'eight')
  await cluster.reconnect(1)
  await cluster.settled()

  expect(log.filter((line) => line.includes('orders-0'))).toEqual([
    'orders-0: leader 1 (epoch 0), ISR [1,2,3], replicas [1,2,3]',
    'orders-0: leader 1 -> 2 (epoch 1), ISR [1,2,3] -> [2,3]',
    'broker 1: orders-0: truncated offsets 3 to 5, which the log of leader 2 (epoch 1) does not have',
    'orders-0: ISR [2,3] -> [2,3,1]',
  ])
}, 60_000)
