import { type Admin, Kafka, logLevel } from 'kafkajs'
import { existsSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { ERROR_CODES } from '../../src/base/error-codes.ts'
import { coordinatorPartition } from '../../src/kafka/internal-topics/coordinator-partition.ts'
import { temporaryDir } from '../support/dirs/temporary.ts'
import { KafkaCluster } from '../support/kafka/cluster.ts'
import { Member } from '../support/kafka/member.ts'
import { KafkaNode } from '../support/kafka/node.ts'
import { classPath, KafkaOracle } from '../support/kafka/oracle.ts'
import { logDifference } from '../support/dirs/log-difference.ts'
import { BROKER_ALTERATIONS } from '../support/kafka/broker-alterations.ts'
import { callJson } from '../support/protocol/json-requests.ts'
import { RawClient } from '../support/server/raw-client.ts'

/** A broker of kafkats beside one of Kafka, under Kafka's controller. `npm run test:cluster` makes both of them fail. */
const [KAFKA, KAFKATS] = [1, 2]
let cluster: KafkaCluster
let clients: KafkaOracle
let member: Member

beforeAll(async () => {
  const dir = temporaryDir()
  const settings = ['offsets.topic.num.partitions=2', 'transaction.state.log.num.partitions=2']
  cluster = await KafkaCluster.start(dir, { controllers: 1, brokers: 1, settings })
  clients = await KafkaOracle.start('KafkaClients')
  member = await Member.start(cluster, KAFKATS, join(dir, String(KAFKATS)))
  // Each coordinates half of the groups and of the transactions.
  const replicas = [
    [KAFKATS, KAFKA],
    [KAFKA, KAFKATS],
  ]
  for (const topic of ['__consumer_offsets', '__transaction_state']) {
    await cluster.createTopic(topic, replicas, { 'cleanup.policy': 'compact' })
  }
}, 300_000)

afterAll(async () => {
  await member.kill()
  await clients.close()
  await cluster.kill()
})

const bootstrap = (): string => `${cluster.bootstrap},${member.address}`
const kafka = (): Kafka => new Kafka({ brokers: [member.address], logLevel: logLevel.NOTHING })

async function send(
  topic: string,
  value: string,
  compression: string,
  outcome?: 'ABORT' | 'COMMIT',
): Promise<void> {
  const records = Array.from({ length: 20 }, (_, i) => ({
    key: null,
    value: Buffer.from(`${value} ${i} `.repeat(20)).toString('base64'),
  }))
  const answer = await clients.call({
    cmd: 'send',
    bootstrap: bootstrap(),
    producer: `${topic}/${compression}/${outcome ?? ''}`,
    topic,
    compression,
    records,
    ...(outcome !== undefined && {
      transactionalId: `${topic}/${compression}/${outcome}`,
      outcome,
    }),
  })
  expect(answer).toMatchObject({ ok: true })
}

/** Compares both replicas once the follower has had time for the rest. */
async function expectEqual(topic: string): Promise<void> {
  const dirs = [member.root, cluster.broker(KAFKA).root].map((logDir) => join(logDir, `${topic}-0`))
  const [mine = '', theirs = ''] = dirs
  for (const end = Date.now() + 30_000; Date.now() < end; await sleep(200)) {
    if (logDifference(mine, theirs) === undefined) return
  }
  expect(logDifference(mine, theirs)).toBeUndefined()
}

test.each([
  ['led', [KAFKATS, KAFKA]],
  ['followed', [KAFKA, KAFKATS]],
])(
  'a partition that kafkats has %s is the same on both',
  async (topic, replicas) => {
    await cluster.createTopic(topic, [replicas])
    for (const compression of ['none', 'gzip', 'snappy', 'lz4', 'zstd']) {
      await send(topic, compression, compression)
      await send(topic, 'committed', compression, 'COMMIT')
      await send(topic, 'aborted', compression, 'ABORT')
    }
    await expectEqual(topic)
  },
  120_000,
)

test('both take and refuse the same settings for brokers', async () => {
  for (const address of [cluster.bootstrap, member.address]) {
    const client = await RawClient.connect(Number(address.split(':')[1]))
    for (const [configOperation, name, value, error] of BROKER_ALTERATIONS) {
      const resources = [
        { resourceType: 2, resourceName: 'missing', configs: [] },
        { resourceType: 4, resourceName: '', configs: [{ name, configOperation, value }] },
      ]
      const request = { resources, validateOnly: true }
      const answer = await callJson(client, 'IncrementalAlterConfigs', 1, request)
      const codes = [ERROR_CODES.UNKNOWN_TOPIC_OR_PARTITION, ERROR_CODES[error]]
      const responses = codes.map((errorCode) => ({ errorCode }))
      expect.soft(answer, `${address}: ${name}=${value}`).toMatchObject({ responses })
    }
    client.close()
  }
}, 120_000)

test('clients that know only kafkats create, describe, alter and delete topics, and read in groups', async () => {
  const admin = kafka().admin()
  await admin.connect()
  await admin.createTopics({
    topics: [{ topic: 'through', numPartitions: 2, replicationFactor: 2 }],
    waitForLeaders: true,
  })
  const { brokers } = await admin.describeCluster()
  expect(brokers.map(({ nodeId }) => nodeId).sort()).toEqual([KAFKA, KAFKATS])
  const producer = kafka().producer()
  await producer.connect()
  const messages = ['a', 'b', 'c'].map((value, i) => ({ value, partition: i % 2 }))
  await producer.send({ topic: 'through', acks: -1, messages })
  await producer.disconnect()
  const consumer = kafka().consumer({ groupId: 'readers', retry: { retries: 30 } })
  await consumer.connect()
  await consumer.subscribe({ topic: 'through', fromBeginning: true })
  const read: string[] = []
  await new Promise<void>((done, fail) => {
    consumer
      .run({
        eachMessage: ({ message }) => {
          read.push(String(message.value))
          if (read.length === messages.length) done()
          return Promise.resolve()
        },
      })
      .catch(fail)
  })
  await consumer.disconnect()
  expect(read.sort()).toEqual(['a', 'b', 'c'])
  await admin.deleteTopics({ topics: ['through'] })
  // A broker learns of it a moment after the controllers.
  await expect.poll(() => admin.listTopics(), { timeout: 30_000 }).not.toContain('through')
  await admin.disconnect()
}, 120_000)

/** A group whose offsets are in a partition that kafkats leads. */
async function groupOfKafkats(admin: Admin): Promise<string> {
  const { topics } = await admin.fetchTopicMetadata({ topics: ['__consumer_offsets'] })
  const partitions = topics[0]?.partitions ?? []
  const found = Array.from({ length: 50 }, (_, i) => `readers-${i}`).find((id) => {
    const place = coordinatorPartition(id, partitions.length)
    return partitions.find(({ partitionId }) => partitionId === place)?.leader === KAFKATS
  })
  if (found === undefined) throw new Error('kafkats coordinates no group')
  return found
}

test('offsets that are part of a transaction count when it is committed', async () => {
  const admin = kafka().admin()
  await admin.connect()
  const consumerGroupId = await groupOfKafkats(admin)
  const producer = kafka().producer({
    ...{ transactionalId: 'copies', idempotent: true, maxInFlightRequests: 1 },
  })
  await producer.connect()
  for (const [offset, isCommitted] of [
    ['3', true],
    ['9', false],
  ] as const) {
    const transaction = await producer.transaction()
    await transaction.send({ topic: 'led', messages: [{ value: 'copy' }] })
    const topics = [{ topic: 'led', partitions: [{ partition: 0, offset }] }]
    await transaction.sendOffsets({ consumerGroupId, topics })
    await (isCommitted ? transaction.commit() : transaction.abort())
  }
  const found = await admin.fetchOffsets({ groupId: consumerGroupId, topics: ['led'] })
  expect(found).toMatchObject([{ partitions: [{ partition: 0, offset: '3' }] }])
  await Promise.all([producer.disconnect(), admin.disconnect()])
}, 120_000)

test('another broker has the offsets of a group that kafkats coordinated', async () => {
  const admin = new Kafka({ brokers: [cluster.bootstrap], logLevel: logLevel.NOTHING }).admin()
  await admin.connect()
  await cluster.createTopic('read-on', [[KAFKA, KAFKATS]])
  await send('read-on', 'a', 'none')
  const groupId = await groupOfKafkats(admin)
  const offsets = [{ partition: 0, offset: '7' }]
  await admin.setOffsets({ groupId, topic: 'read-on', partitions: offsets })
  await member.stop()
  const found = await admin.fetchOffsets({ groupId, topics: ['read-on'] })
  expect(found).toMatchObject([{ partitions: offsets }])
  await member.start()
  await admin.disconnect()
}, 120_000)

test('an orderly stop loses nothing, and the broker catches up with what it missed', async () => {
  await cluster.createTopic('moved', [[KAFKATS, KAFKA]])
  await send('moved', 'before', 'none')
  expect(await member.stop()).toBe(0)
  await send('moved', 'while it is away', 'none')
  await member.start()
  await send('moved', 'after', 'none')
  await expectEqual('moved')
}, 120_000)

test('the id of a controller is refused', async () => {
  const [id = -1] = cluster.controllers.map((controller) => controller.id)
  await expect(Member.start(cluster, id, temporaryDir())).rejects.toThrow(
    `node id ${id} is that of a controller`,
  )
}, 120_000)

test('a Kafka broker continues on the directory of kafkats, and the other way round', async () => {
  await cluster.createTopic('shared', [[KAFKATS, KAFKA]])
  await send('shared', 'kafkats', 'none')
  await member.stop()
  const config = join(temporaryDir(), 'server.properties')
  const lines = [
    'process.roles=broker',
    `node.id=${KAFKATS}`,
    `listeners=PLAINTEXT://${member.address}`,
    `log.dirs=${member.root}`,
    `controller.quorum.bootstrap.servers=${cluster.controllers.map(({ address }) => address).join()}`,
    'controller.listener.names=CONTROLLER',
    'listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT',
  ]
  writeFileSync(config, lines.join('\n'))
  const other = new KafkaNode({ root: member.root, config, classPath: await classPath() })
  try {
    await other.start()
    await send('shared', 'kafka', 'gzip')
    await expectEqual('shared')
    // Each took the stop of the other for an orderly one, and found nothing to cut.
    expect(other.output).not.toMatch(/Recovering unflushed|Truncating partition shared-0/)
  } finally {
    await other.stop()
  }
  const { length } = member.said
  await member.start()
  expect(member.said.slice(length)).not.toContain('not shut down cleanly')
  await send('shared', 'kafkats again', 'lz4')
  await expectEqual('shared')
}, 180_000)

test('the server.properties of a Kafka broker starts one of kafkats, and a log directory that fails costs only its partitions', async () => {
  const [id, dir] = [3, temporaryDir()]
  const logDirs = ['a', 'b'].map((name) => join(dir, name))
  const { root: otherLogDir } = cluster.broker(KAFKA)
  const other = await Member.startLike(cluster, KAFKA, { id, folder: dir, roots: logDirs })
  const logDirOf = (topic: string): string => {
    const found = logDirs.filter((logDir) => existsSync(join(logDir, `${topic}-0`)))
    expect(found).toHaveLength(1)
    return found[0] ?? ''
  }
  const expectReplica = async (topic: string): Promise<void> => {
    const difference = (): string | undefined =>
      logDifference(join(logDirOf(topic), `${topic}-0`), join(otherLogDir, `${topic}-0`))
    await expect.poll(difference, { timeout: 60_000, interval: 200 }).toBeUndefined()
  }
  const admin = kafka().admin()
  await admin.connect()
  const leaderOf = async (topic: string): Promise<number | undefined> => {
    const { topics } = await admin.fetchTopicMetadata({ topics: [topic] })
    return topics[0]?.partitions[0]?.leader
  }
  try {
    for (const topic of ['kept', 'lost']) {
      await cluster.createTopic(topic, [[id, KAFKA]])
      await send(topic, 'a', 'none')
      await expectReplica(topic)
    }
    expect(logDirOf('kept')).not.toBe(logDirOf('lost'))
    rmSync(join(logDirOf('lost'), 'lost-0'), { recursive: true })
    await send('lost', 'b', 'none')
    await send('kept', 'b', 'none')
    expect(await Promise.all(['kept', 'lost'].map(leaderOf))).toEqual([id, KAFKA])
    await other.stop()
    await other.start()
    for (const topic of ['kept', 'lost']) await expectReplica(topic)
    expect(other.said).toMatch(/have no effect in kafkats: .*broker\.session\.timeout\.ms/)
  } finally {
    await Promise.all([other.stop(), admin.disconnect()])
  }
}, 240_000)
