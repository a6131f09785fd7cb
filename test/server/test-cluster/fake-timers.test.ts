import { AsyncLocalStorage } from 'node:async_hooks'
import { expect, test, vi } from 'vitest'
import type * as Timers from '../../../src/base/platform/timers.ts'
import { atEndOfTest } from '../../support/cleanup.ts'
import { clusterOf, connectedTo, kafkaOf, senderOf } from '../../support/kafka/test-cluster.ts'
import { served } from '../../support/server/served.ts'

function fakeEverything(): void {
  vi.useFakeTimers({ now: new Date('2001-01-01') })
  atEndOfTest(() => void vi.useRealTimers())
}

/** Test files share a process, so a client of an earlier one may set a timer meanwhile. Only `work` and what it starts get the fakes. */
async function fakingEverythingFor<T>(work: () => Promise<T>): Promise<T> {
  const real = { setTimeout, setInterval, setImmediate }
  fakeEverything()
  const fake = { setTimeout, setInterval, setImmediate }
  const timers = new AsyncLocalStorage<typeof fake>()
  for (const name of ['setTimeout', 'setInterval', 'setImmediate'] as const) {
    const apply = (_: unknown, self: unknown, args: unknown[]): unknown =>
      Reflect.apply((timers.getStore() ?? real)[name], self, args)
    Reflect.set(globalThis, name, new Proxy(fake[name], { apply }))
  }
  try {
    return await timers.run(fake, work)
  } finally {
    timers.disable()
    Object.assign(globalThis, fake)
  }
}

test('a consumer joins and gets records under fake timers, and the broker keeps the real time', async () => {
  const startedAt = Date.now()
  fakeEverything()
  const config = { 'message.timestamp.type': 'LogAppendTime' }
  const brokerConfig = { 'group.initial.rebalance.delay.ms': '10' }
  const kafka = kafkaOf(await served({ brokerConfig, topics: { orders: { config } } }))
  const consumer = await connectedTo(kafka.consumer({ groupId: 'shop', maxWaitTimeInMs: 20 }))
  await consumer.subscribe({ topic: 'orders', fromBeginning: true })
  await (
    await senderOf(kafka)
  )('pear')
  const timestamp = await new Promise((done, fail) => {
    consumer
      .run({ eachMessage: ({ message }) => Promise.resolve(done(message.timestamp)) })
      .catch(fail)
  })
  expect(Number(timestamp)).toBeGreaterThanOrEqual(startedAt)
})

test('a cluster fails over under fake timers, and advancing them does nothing to it', async () => {
  const cluster = await fakingEverythingFor(() => clusterOf({ topics: { orders: {} } }))
  expect(vi.getTimerCount()).toBe(0)
  vi.advanceTimersByTime(3_600_000)
  await cluster.kill(1)
  await cluster.start(1)
  await cluster.settled()
  expect(cluster.partition('orders', 0)).toMatchObject({
    leader: 2,
    leaderEpoch: 1,
    isr: [1, 2, 3],
  })
})

test('the real timers are found if fake ones were installed before kafkats was loaded', async () => {
  fakeEverything()
  const url = new URL('../../../src/base/platform/timers.ts?loaded-again', import.meta.url).href
  const timers = (await import(url)) as typeof Timers
  await timers.sleep(1)
  await timers.nextTurn()
  expect(timers.wallClockMs()).toBeGreaterThan(Date.now())
})

const DAY_MS = 86_400_000

test.each([30, -30])('a Date moved by %d days is valid, and so is the real one', async (days) => {
  const real = Date.now()
  const config = { 'message.timestamp.before.max.ms': String(DAY_MS) }
  const kafka = kafkaOf(await served({ topics: { orders: { config } } }))
  const producer = await connectedTo(kafka.producer({ createPartitioner: () => () => 0 }))
  vi.useFakeTimers({ toFake: ['Date'], now: real + days * DAY_MS })
  atEndOfTest(() => void vi.useRealTimers())
  const sendAt = (ms: number): Promise<unknown> =>
    producer.send({ topic: 'orders', messages: [{ value: 'pear', timestamp: String(ms) }] })
  await sendAt(Date.now())
  await sendAt(real)
  await expect(sendAt(real + 2 * days * DAY_MS)).rejects.toMatchObject({
    type: 'INVALID_TIMESTAMP',
  })
})

test.each([served, clusterOf])(
  'groups and transactions work while the clock stands still in the future (%#)',
  async (start) => {
    const now = Date.now() + 30 * DAY_MS
    const clock = { now: () => now, after: () => () => undefined }
    const kafka = kafkaOf(await start({ clock, topics: { orders: {} } }))
    const producer = kafka.producer({ transactionalId: 'till', createPartitioner: () => () => 0 })
    const transaction = await (await connectedTo(producer)).transaction()
    await transaction.send({
      topic: 'orders',
      messages: [{ value: 'pear', timestamp: String(now) }],
    })
    await transaction.commit()
    const consumer = await connectedTo(kafka.consumer({ groupId: 'shop', maxWaitTimeInMs: 20 }))
    const committed = new Promise((done) => consumer.on('consumer.commit_offsets', done))
    await consumer.subscribe({ topic: 'orders', fromBeginning: true })
    await consumer.run({ eachMessage: () => Promise.resolve() })
    expect(await committed).toMatchObject({ payload: { topics: [{ topic: 'orders' }] } })
  },
)
