import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest'
import Append from '../../src/commands/append.ts'
import Erase from '../../src/commands/erase.ts'
import Groups from '../../src/commands/groups.ts'
import Read from '../../src/commands/read.ts'
import Verify from '../../src/commands/verify.ts'
import { COMPRESSION_TYPES } from '../../src/records/compression.ts'
import { batchesOf } from '../support/dirs/log-difference.ts'
import { temporaryDir } from '../support/dirs/temporary.ts'
import { KafkaCluster } from '../support/kafka/cluster.ts'
import { KafkaOracle } from '../support/kafka/oracle.ts'
import { runCommand } from '../support/run-command.ts'
import { succeeds } from '../support/succeeds.ts'

/** Kafka writes records and offsets, and is stopped. `erase` and `groups --reset-offsets` work on its directory, and it starts again. */

const SECRET = 'personal-data'
const TOPICS = [...COMPRESSION_TYPES, 'transactions'] as const
const ISOLATIONS = ['read_uncommitted', 'read_committed'] as const
const SETTINGS = [
  ...['offsets.topic', 'transaction.state.log'].flatMap((topic) => [
    `${topic}.replication.factor=1`,
    `${topic}.num.partitions=3`,
  ]),
  'transaction.state.log.min.isr=1',
  'group.initial.rebalance.delay.ms=0',
]
const WITHIN = { timeout: 90_000, interval: 250 }

interface Consumed {
  readonly records: readonly { offset: number; key: string; timestamp: number }[]
  readonly endOffset: number
}

const base64 = (text: string): string => Buffer.from(text).toString('base64')

let cluster: KafkaCluster
let clients: KafkaOracle
let consumers: KafkaOracle
let bootstrap: string
let logDir: string
const before = new Map<string, Consumed>()

/** Every group has read all 10 records of `events`, and is reset in one way. `TIME` stands for the time of the first of the two that follow. */
const RESETS = [
  { name: 'earliest', flags: ['--to-earliest'], offset: 0 },
  { name: 'latest', flags: ['--to-latest'], offset: 12 },
  { name: 'offset', flags: ['--to-offset', '4'], offset: 4 },
  { name: 'shift', flags: ['--shift-by', '-3'], offset: 7 },
  { name: 'time', flags: ['--to-datetime', 'TIME'], offset: 10 },
].flatMap((reset) =>
  ['classic', 'consumer'].map((protocol) => ({
    ...reset,
    protocol,
    group: `${protocol}-${reset.name}`,
  })),
)

async function send(topic: string, keys: readonly string[], own: object = {}): Promise<unknown> {
  const records = keys.map((key) => ({
    key: base64(key),
    value: base64(`${key} ${'x'.repeat(40)}`),
  }))
  const how =
    topic === 'transactions'
      ? { transactionalId: topic }
      : { compression: topic === 'events' ? 'none' : topic }
  const answer = await clients.ask({
    cmd: 'send',
    bootstrap,
    producer: topic,
    topic,
    records,
    ...how,
    ...own,
  })
  return answer['offsets']
}

async function consume(topic: string, isolation = 'read_uncommitted'): Promise<Consumed> {
  const { records, endOffset } = await clients.ask({ cmd: 'consume', bootstrap, topic, isolation })
  return { records, endOffset } as Consumed
}

async function joinGroup(group: string, protocol: string): Promise<void> {
  const assignor =
    protocol === 'classic' ? { assignor: 'org.apache.kafka.clients.consumer.RangeAssignor' } : {}
  await consumers.ask({
    cmd: 'start',
    bootstrap,
    name: group,
    group,
    topic: 'events',
    protocol,
    ...assignor,
  })
}

async function valuesOf(name: string): Promise<unknown> {
  return (await consumers.ask({ cmd: 'state', name }))['values']
}

/** Batches of several records with the secret among them, which the Java client of the tests does not make. */
async function appendBatches(topic: string): Promise<void> {
  const codec = topic === 'transactions' ? 'none' : topic
  const flags = [
    '--bootstrap-server',
    bootstrap,
    '--topic',
    topic,
    '--key-separator',
    ':',
    '--compression',
    codec,
  ]
  const stdin = ['a', SECRET, 'b', 'c', SECRET].map((key) => `${key}:${'y'.repeat(200)}\n`).join('')
  expect(await runCommand(Append, flags, { stdin })).toMatchObject({ exitStatus: 0 })
}

async function writeEverything(): Promise<void> {
  for (const topic of TOPICS) {
    // Room for the largest batch, and not for all.
    const segmentBytes = topic === 'none' || topic === 'transactions' ? '1500' : '600'
    await cluster.createTopic(topic, [[1]], { 'internal.segment.bytes': segmentBytes })
    await send(topic, [SECRET, 'a', 'b'])
    await appendBatches(topic)
    await send(topic, ['c', SECRET, 'd'], { outcome: 'ABORT' })
    await appendBatches(topic)
    // The last batch of the producer, at the end of the active segment.
    await send(topic, ['e', SECRET])
    for (const isolation of ISOLATIONS)
      before.set(`${topic} ${isolation}`, await consume(topic, isolation))
  }
  await cluster.createTopic('events', [[1]])
  await send(
    'events',
    Array.from({ length: 10 }, (_, i) => String(i)),
  )
  for (const { group, protocol } of RESETS) await joinGroup(group, protocol)
  for (const { group } of RESETS) {
    const offsets = async (): Promise<unknown> =>
      (await consumers.ask({ cmd: 'offsets', bootstrap, group }))['offsets']
    await vi.waitFor(async () => expect(await offsets()).toEqual({ 'events-0': 10 }), WITHIN)
    await consumers.ask({ cmd: 'stop', name: group })
  }
  await send('events', ['10', '11'])
}

beforeAll(async () => {
  cluster = await KafkaCluster.start(temporaryDir(), {
    brokers: 2,
    idle: [2],
    settings: SETTINGS,
  })
  ;[clients, consumers] = [
    await KafkaOracle.start('KafkaClients'),
    await KafkaOracle.start('GroupClients'),
  ]
  const kafka = cluster.broker(1)
  bootstrap = cluster.brokers[0]?.address ?? ''
  logDir = kafka.root
  await writeEverything()
  const time = String((await consume('events')).records[10]?.timestamp)
  await kafka.stop()
  for (const topic of TOPICS)
    await succeeds(Erase, join(logDir, `${topic}-0`), '--key', SECRET, '--no-backup')
  for (const { group, flags } of RESETS) {
    const goal = flags.map((flag) => (flag === 'TIME' ? time : flag))
    await succeeds(
      Groups,
      logDir,
      '--group',
      group,
      '--reset-offsets',
      '--topic',
      'events',
      ...goal,
      '--execute',
    )
  }
  await succeeds(Verify, logDir, '--deep', '--fail-on', 'warning')
  await kafka.start()
  await cluster.broker(2).start()
}, 500_000)

afterAll(async () => {
  await clients.close()
  await consumers.close()
  await cluster.kill()
})

describe.each(TOPICS)('after erase in a topic with %s', (topic) => {
  test('the erased bytes are in no file, compressed or not', async () => {
    const dir = join(logDir, `${topic}-0`)
    expect(readdirSync(dir).filter((name) => name.endsWith('.log')).length).toBeGreaterThan(1)
    for (const name of readdirSync(dir))
      expect(readFileSync(join(dir, name)).includes(SECRET), name).toBe(false)
    expect(await succeeds(Read, dir, '--key', SECRET)).toBe('')
  })

  test.each(ISOLATIONS)(
    'Kafka serves exactly the other records with %s',
    async (isolation) => {
      const { records = [], endOffset } = before.get(`${topic} ${isolation}`) ?? {}
      const others = records.filter(({ key }) => key !== base64(SECRET))
      expect(others.length).toBeLessThan(records.length)
      expect(await consume(topic, isolation)).toEqual({ records: others, endOffset })
    },
    120_000,
  )

  test('the producer from before continues', async () => {
    expect(await send(topic, ['next'])).toEqual([
      before.get(`${topic} read_uncommitted`)?.endOffset,
    ])
    expect(cluster.broker(1).output).not.toMatch(/OutOfOrderSequence|UnknownProducerId/)
  }, 120_000)

  test('a new follower replicates the partition', async () => {
    await cluster.reassign(topic, [1, 2])
    const batchesAt = (id: number): string[] =>
      Array.from(
        batchesOf(join(cluster.broker(id).root, `${topic}-0`)),
        ({ buffer, sizeInBytes }) => buffer.toString('hex', 0, sizeInBytes),
      )
    // The leader is read each time, because the marker of the last transaction may still be on its way.
    await vi.waitFor(() => expect(batchesAt(2)).toEqual(batchesAt(1)), WITHIN)
  }, 120_000)
})

describe('after a reset', () => {
  beforeAll(async () => {
    await send('events', ['12'])
    for (const { group, protocol } of RESETS) await joinGroup(group, protocol)
  }, 120_000)

  test.each(RESETS)(
    'the consumer of $group continues at offset $offset',
    async ({ group, offset }) => {
      const rest = Array.from({ length: 13 - offset }, (_, i) => `${offset + i} ${'x'.repeat(40)}`)
      await expect.poll(() => valuesOf(group), WITHIN).toEqual(rest)
    },
    120_000,
  )
})
