const { Kafka, logLevel, Partitioners } = require('kafkajs')
const { KafkatsError } = require('kafkats')
const { startBroker, startCluster } = require('kafkats/server')

/* Run by Jest in its default mode, see jest.test.ts. */

test.each([startBroker, startCluster])('%p serves a client under fake timers', async (start) => {
  jest.useFakeTimers({ doNotFake: ['nextTick', 'setImmediate'] })
  const running = await start({ topics: { orders: {} } })
  const broker = running.broker?.(1) ?? running
  const produces = broker.intercept('Produce', async () => ({ delayMs: 1 }))
  const kafka = new Kafka({ brokers: running.bootstrapServers, logLevel: logLevel.NOTHING })
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner })
  await producer.connect()
  await producer.send({ topic: 'orders', messages: [{ value: 'pear' }] })
  expect(produces.calls).toBe(1)
  await producer.disconnect()
  await running.close()
})

test('both entry points have the same classes', async () => {
  await expect(startBroker({ brokers: 3 })).rejects.toBeInstanceOf(KafkatsError)
})
