import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { startBroker, type Broker } from '../../../src/server/index.ts'
import { KafkaBroker } from '../../support/kafka/broker.ts'
import {
  classPath,
  JUDGE_VERSION,
  KafkaOracle,
  type OracleAnswer,
} from '../../support/kafka/oracle.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'

/** Java's consumers with `group.protocol=consumer` against kafkats, and a real Kafka that takes their groups over. */
const PARTITIONS = 6
const ALL = Array.from({ length: PARTITIONS }, (_, i) => `orders-${i}`)
const WAIT = { timeout: 40_000, interval: 100 }
const RANGE = 'org.apache.kafka.clients.consumer.RangeAssignor'
const CONSUMER = { protocol: 'consumer', topic: 'orders' }

const directory = temporaryDir()
const dir = join(directory, 'data')
let broker: Broker
let port = 0
let bootstrap = ''
let clients: KafkaOracle

async function start(): Promise<void> {
  broker = await startBroker({
    dir,
    port,
    releaseVersion: JUDGE_VERSION, // a Kafka of that release opens the directory at the end
    brokerConfig: {
      'num.partitions': String(PARTITIONS),
      'offsets.topic.num.partitions': '5',
      'group.consumer.heartbeat.interval.ms': '200',
    },
  })
  port = broker.address.port
  bootstrap = `127.0.0.1:${port}`
}

function ask(cmd: string, fields: Record<string, unknown> = {}): Promise<OracleAnswer> {
  return clients.ask({ cmd, bootstrap, ...fields })
}

interface State {
  readonly generation: number
  readonly memberId: string
  readonly assigned: readonly string[]
  readonly values: readonly string[]
}

async function state(name: string): Promise<State> {
  return (await ask('state', { name })) as unknown as State
}

async function counts(...names: readonly string[]): Promise<number[]> {
  return Promise.all(names.map(async (name) => (await state(name)).assigned.length))
}

async function offsets(group: string): Promise<Record<string, number>> {
  return (await ask('offsets', { group }))['offsets'] as Record<string, number>
}

beforeAll(async () => {
  clients = await KafkaOracle.start('GroupClients')
  await start()
  await ask('produce', { topic: 'orders', partitions: PARTITIONS, count: 10 })
}, 180_000)

afterAll(async () => {
  await clients.close()
  await broker.close()
})

test.each(['uniform', 'range'])(
  'two consumers share a topic: %s',
  async (assignor) => {
    const group = `g-${assignor}`
    const [a, b] = [`${assignor}-a`, `${assignor}-b`]
    await ask('start', { ...CONSUMER, name: a, group, assignor })
    await expect.poll(async () => (await state(a)).values.length, WAIT).toBe(60)
    await ask('start', { ...CONSUMER, name: b, group, assignor })
    await expect.poll(() => counts(a, b), WAIT).toEqual([3, 3])
    const { assigned } = await state(a)
    expect([...assigned, ...(await state(b)).assigned].sort()).toEqual(ALL)
    expect(await ask('describe', { group })).toMatchObject({
      type: 'Consumer',
      state: 'Stable',
      assignor,
    })
    await ask('stop', { name: b })
    await expect.poll(() => counts(a), WAIT).toEqual([6])
    await ask('stop', { name: a })
    expect(await ask('describe', { group })).toMatchObject({ state: 'Empty', members: {} })
    expect(Object.values(await offsets(group))).toEqual([10, 10, 10, 10, 10, 10])
  },
  120_000,
)

test('a static member comes back to what it had', async () => {
  const group = 'g-static'
  await ask('start', { ...CONSUMER, name: 's1', instance: 'i1', group })
  await ask('start', { ...CONSUMER, name: 's2', instance: 'i2', group })
  await expect.poll(() => counts('s1', 's2'), WAIT).toEqual([3, 3])
  const { assigned } = await state('s1')
  await ask('stop', { name: 's1' })
  expect(await counts('s2')).toEqual([3])
  await ask('start', { ...CONSUMER, name: 's1', instance: 'i1', group })
  await expect.poll(async () => (await state('s1')).assigned, WAIT).toEqual(assigned)
  await ask('stop', { name: 's1' })
  await ask('stop', { name: 's2' })
}, 120_000)

test('a regular expression finds topics that are there, and those that come', async () => {
  await ask('start', { protocol: 'consumer', name: 'regex', group: 'g-regex', pattern: 'ord.*' })
  await expect.poll(async () => (await state('regex')).assigned, WAIT).toEqual(ALL)
  await ask('stop', { name: 'regex' })
}, 120_000)

test('members of both protocols share a group, which changes with them', async () => {
  const group = 'g-mixed'
  const typeOf = async (): Promise<unknown> => (await ask('describe', { group }))['type']
  await ask('start', { name: 'old', group, topic: 'orders', assignor: RANGE })
  await expect.poll(() => counts('old'), WAIT).toEqual([6])
  expect(await typeOf()).toBe('Classic')
  await ask('start', { ...CONSUMER, name: 'new', group })
  await expect.poll(() => counts('old', 'new'), WAIT).toEqual([3, 3])
  expect(await typeOf()).toBe('Consumer')
  await ask('stop', { name: 'new' })
  await expect.poll(() => counts('old'), WAIT).toEqual([6])
  expect(await typeOf()).toBe('Classic')
  await ask('stop', { name: 'old' })
}, 120_000)

test('kafka-console-consumer', async () => {
  const tool = 'org.apache.kafka.tools.consumer.ConsoleConsumer'
  const options = ['--topic', 'orders', '--group', 'g-console', '--max-messages', '5']
  const { stdout } = await promisify(execFile)('java', [
    ...['-cp', await classPath(), tool, '--bootstrap-server', bootstrap, ...options],
    ...['--from-beginning', '--consumer-property', 'group.protocol=consumer'],
  ])
  expect(stdout.trim().split('\n')).toHaveLength(5)
}, 120_000)

test('a real Kafka on the directory continues with a group whose members are there, and kafkats after it', async () => {
  const group = 'g-handover'
  const names = ['h1', 'h2']
  for (const name of names) await ask('start', { ...CONSUMER, name, group })
  await expect.poll(() => counts(...names), WAIT).toEqual([3, 3])
  await expect.poll(async () => Object.values(await offsets(group)).length, WAIT).toBe(6)
  const described = await ask('describe', { group })
  const { memberId, generation } = await state('h1')
  const read = async (): Promise<number> =>
    (await Promise.all(names.map(state))).reduce((sum, { values }) => sum + values.length, 0)
  const before = await read()
  await broker.close()

  const kafka = await KafkaBroker.over(join(directory, 'kafka'), dir, undefined, { port })
  try {
    await kafka.start()
    await expect.poll(() => ask('describe', { group }), WAIT).toEqual(described)
    await ask('produce', { topic: 'orders', partitions: PARTITIONS, count: 1, prefix: 'kafka' })
    await expect.poll(read, WAIT).toBe(before + 6)
    expect(await state('h1')).toMatchObject({ memberId, generation })
    await kafka.stop()
  } finally {
    await kafka.kill()
    await start()
  }
  expect(await ask('describe', { group })).toEqual(described)
  await ask('produce', { topic: 'orders', partitions: PARTITIONS, count: 1, prefix: 'again' })
  await expect.poll(read, WAIT).toBe(before + 12)
  expect(await state('h1')).toMatchObject({ memberId, generation })
  for (const name of names) await ask('stop', { name })
}, 180_000)
