import { Kafka, logLevel, type Message, Partitioners } from 'kafkajs'
import { expect, onTestFinished, test } from 'vitest'
import Copy from '../../src/commands/copy.ts'
import { temporaryDir } from '../support/dirs/temporary.ts'
import { KafkaBroker } from '../support/kafka/broker.ts'
import { succeeds } from '../support/succeeds.ts'

const START = Date.now() - 3_600_000

function failedOrder(id: number): Message & { readonly key: string; readonly value: string } {
  return {
    key: `k${id % 7}`,
    value: JSON.stringify({ id, error: { code: id % 3 === 0 ? 7 : 5 } }),
    headers: { attempt: String(id) },
    timestamp: String(START + id),
  }
}

test('another client finds exactly the selected committed records after a replay in Kafka', async () => {
  const broker = await KafkaBroker.format(temporaryDir(), {
    settings: ['auto.create.topics.enable=false', 'group.initial.rebalance.delay.ms=0'],
  })
  onTestFinished(() => broker.kill())
  await broker.start()
  const kafka = new Kafka({ brokers: [broker.bootstrap], logLevel: logLevel.NOTHING })
  const admin = kafka.admin()
  const producer = kafka.producer({
    transactionalId: 'failing',
    maxInFlightRequests: 1,
    createPartitioner: Partitioners.DefaultPartitioner,
  })
  const consumer = kafka.consumer({ groupId: 'g', maxWaitTimeInMs: 50 })
  onTestFinished(async () => {
    await Promise.all([admin, producer, consumer].map((each) => each.disconnect()))
  })
  await admin.createTopics({ topics: [{ topic: 'dlq', numPartitions: 3 }], waitForLeaders: false })
  await producer.connect()
  const wanted: Message[] = []
  for (const [round, end] of (['commit', 'abort', 'commit', 'open'] as const).entries()) {
    const messages = Array.from({ length: 300 }, (_, at) => failedOrder(300 * round + at))
    const transaction = await producer.transaction()
    await transaction.send({ topic: 'dlq', messages })
    if (end !== 'open') await transaction[end]()
    if (end === 'commit') wanted.push(...messages.filter(({ value }) => value.includes('"code":5')))
  }

  const replay = [
    '--bootstrap-server',
    broker.bootstrap,
    '--from-topic',
    'dlq',
    '--topic',
    'orders',
  ]
  const flags = ['--partitions', '5', '--where', 'error.code = 5']
  expect(await succeeds(Copy, ...replay, ...flags, '--dry-run')).toContain('400 records would be')
  expect(await admin.listTopics()).not.toContain('orders')
  expect(await succeeds(Copy, ...replay, ...flags)).toContain('where a transaction is open')

  const ends = await admin.fetchTopicOffsets('orders')
  expect([ends.length, ends.reduce((sum, { high }) => sum + Number(high), 0)]).toEqual([5, 400])
  const found: Message[] = []
  await consumer.subscribe({ topic: 'orders', fromBeginning: true })
  await consumer.run({
    eachMessage: ({ message: { key, value, headers, timestamp } }) => {
      const attempt = String(headers?.['attempt'])
      found.push({ key: String(key), value: String(value), headers: { attempt }, timestamp })
      return Promise.resolve()
    },
  })
  await expect.poll(() => found.length, { timeout: 60_000 }).toBe(wanted.length)
  const byKey = (all: Message[]) =>
    all.toSorted((a, b) => String(a.key).localeCompare(String(b.key)))
  expect(byKey(found)).toEqual(byKey(wanted))
})
