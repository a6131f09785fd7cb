const { mkdtempSync, rmSync } = require('node:fs')
const { tmpdir } = require('node:os')
const { join } = require('node:path')
const { Kafka, logLevel, Partitioners } = require('kafkajs')
const { KafkatsError, openLog } = require('kafkats')
const { startBroker, startCluster } = require('kafkats/server')

/* Run by Jest in its default mode, see jest.test.ts. */

test.each([startBroker, startCluster])('%p serves a client under fake timers', async (start) => {
  jest.useFakeTimers({ doNotFake: ['nextTick', 'setImmediate'] })
  const running = await start({ topics: { orders: {} } })
  const broker = running.broker?.(1) ?? running
  const produces = broker.intercept('Produce', async () => ({ delayMs: 1 }))
  const kafka = new Kafka({ brokers: running.bootstrapServers, logLevel: logLevel.NOTHING })
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner })
  const records = running.records('orders', { count: 1 })
  await producer.connect()
  await producer.send({ topic: 'orders', messages: [{ value: 'pear' }] })
  expect(await records).toHaveLength(1)
  expect(produces.calls).toBe(1)
  await producer.disconnect()
  await running.close()
})

test('both entry points have the same classes', async () => {
  await expect(startBroker({ brokers: 3 })).rejects.toBeInstanceOf(KafkatsError)
})

test("openLog takes the sandbox's bytes and dates under fake timers", async () => {
  jest.useFakeTimers()
  const folder = mkdtempSync(join(tmpdir(), 'kafkats-jest-'))
  const log = await openLog(join(folder, 'events-0'))
  await log.append([{ value: Uint8Array.of(97), timestamp: new Date(5), headers: { a: 'b' } }])
  const { value: record } = await log.read().next()
  await log.close()
  rmSync(folder, { recursive: true })
  expect(`${record.timestamp} ${record.value}`).toBe('5 a')
})
