import { randomBytes, randomUUID } from 'node:crypto'
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Cluster } from '../../src/kafka/client/cluster.ts'
import type { Exchange } from '../../src/kafka/client/exchanges.ts'
import { DESCRIBE_TOPIC_PARTITIONS_REQUEST } from '../../src/kafka/protocol/messages/describe-topic-partitions-request.ts'
import {
  DESCRIBE_TOPIC_PARTITIONS_RESPONSE,
  type DescribeTopicPartitionsResponsePartition as PartitionRow,
} from '../../src/kafka/protocol/messages/describe-topic-partitions-response.ts'
import { ELECT_LEADERS_REQUEST } from '../../src/kafka/protocol/messages/elect-leaders-request.ts'
import { ELECT_LEADERS_RESPONSE } from '../../src/kafka/protocol/messages/elect-leaders-response.ts'
import { logDifference } from '../support/dirs/log-difference.ts'
import { temporaryDir } from '../support/dirs/temporary.ts'
import { KafkaCluster } from '../support/kafka/cluster.ts'
import { Member } from '../support/kafka/member.ts'
import { KafkaOracle } from '../support/kafka/oracle.ts'

/** Kafka's controller moves partitions between a broker of Kafka and one of kafkats. */
const [KAFKA, KAFKATS] = [1, 2]
const SELECTOR = 'replica.selector.class=org.apache.kafka.common.replica.RackAwareReplicaSelector'
let cluster: KafkaCluster
let clients: KafkaOracle
let member: Member

beforeAll(async () => {
  const dir = temporaryDir()
  cluster = await KafkaCluster.start(dir, { controllers: 1, brokers: 1, settings: [SELECTOR] })
  clients = await KafkaOracle.start('KafkaClients')
  const rack = ['--rack', `rack-${KAFKATS}`, '--broker-config', SELECTOR]
  member = await Member.start(cluster, KAFKATS, join(dir, String(KAFKATS)), rack)
}, 300_000)

afterAll(async () => {
  await member.kill()
  await clients.close()
  await cluster.kill()
})

async function ask<Q, A>(request: Exchange<Q, A>, value: Q): Promise<A> {
  const client = await Cluster.connect({ bootstrap: `${cluster.bootstrap},${member.address}` })
  try {
    return await client.sendToAny(request, value)
  } finally {
    await client.close()
  }
}

const DESCRIBE = {
  request: DESCRIBE_TOPIC_PARTITIONS_REQUEST,
  response: DESCRIBE_TOPIC_PARTITIONS_RESPONSE,
  lastVersion: 0,
}

/** What the cluster says of the only partition of a topic. */
async function partitionOf(name: string): Promise<Partial<PartitionRow>> {
  const limits = { responsePartitionLimit: 10, cursor: null }
  const { topics } = await ask(DESCRIBE, { topics: [{ name }], ...limits })
  return topics[0]?.partitions[0] ?? {}
}

const within = { timeout: 60_000, interval: 250 }

async function send(topic: string, count = 20): Promise<void> {
  const records = Array.from({ length: count }, () => {
    return { key: null, value: randomBytes(500).toString('base64') }
  })
  const bootstrap = `${cluster.bootstrap},${member.address}`
  // One that knows nothing of what a new leader may have lost.
  const producer = randomUUID()
  const answer = await clients.call({ cmd: 'send', bootstrap, producer, topic, records })
  expect(answer).toMatchObject({ ok: true })
  await clients.call({ cmd: 'closeProducer', producer })
}

const dirOf = (id: number, topic: string): string =>
  join(id === KAFKA ? cluster.broker(KAFKA).root : member.root, `${topic}-0`)

async function expectEqual(topic: string): Promise<void> {
  const [mine, theirs] = [dirOf(KAFKATS, topic), dirOf(KAFKA, topic)]
  for (const end = Date.now() + 30_000; Date.now() < end; await sleep(200)) {
    if (logDifference(mine, theirs) === undefined) return
  }
  expect(logDifference(mine, theirs)).toBeUndefined()
}

async function reassign(name: string, replicas: readonly number[]): Promise<void> {
  await cluster.reassign(name, replicas)
  const moved = { replicaNodes: replicas, isrNodes: replicas, leaderId: replicas[0] }
  await expect.poll(() => partitionOf(name), within).toMatchObject(moved)
}

test('consumers read from the replica in their rack', async () => {
  await cluster.createTopic('near-kafkats', [[KAFKA, KAFKATS]])
  await cluster.createTopic('near-kafka', [[KAFKATS, KAFKA]])
  for (const [topic, follower] of [
    ['near-kafkats', KAFKATS],
    ['near-kafka', KAFKA],
  ] as const) {
    await send(topic)
    const question = { cmd: 'consume', bootstrap: cluster.bootstrap, topic }
    const answer = await clients.call({ ...question, rack: `rack-${follower}` })
    expect(answer).toMatchObject({ ok: true, readReplica: follower })
    expect(answer['records']).toHaveLength(20)
  }
}, 120_000)

test('a partition moves to kafkats with its records, and away again', async () => {
  const topic = 'moving'
  await cluster.createTopic(topic, [[KAFKA]])
  await send(topic)
  await reassign(topic, [KAFKATS])
  await send(topic)
  // The old replica is removed, some time after it was renamed.
  const left = (id: number): string[] =>
    readdirSync(join(dirOf(id, topic), '..')).filter((name) => name === `${topic}-0`)
  await expect.poll(() => left(KAFKA), within).toEqual([])
  await reassign(topic, [KAFKATS, KAFKA])
  await expectEqual(topic)
  await reassign(topic, [KAFKA])
  await expect.poll(() => left(KAFKATS), within).toEqual([])
  const answer = await clients.call({ cmd: 'consume', bootstrap: cluster.bootstrap, topic })
  expect(answer['records']).toHaveLength(40)
}, 180_000)

test('a topic that is deleted while kafkats follows it can be created again', async () => {
  const topic = 'again'
  for (const replicas of [
    [KAFKA, KAFKATS],
    [KAFKATS, KAFKA],
    [KAFKA, KAFKATS],
  ]) {
    await cluster.createTopic(topic, [replicas])
    await send(topic)
    const sending = clients.call({ cmd: 'deleteTopic', bootstrap: cluster.bootstrap, topic })
    expect(await sending).toMatchObject({ ok: true })
  }
  await cluster.createTopic(topic, [[KAFKA, KAFKATS]])
  await send(topic)
  await expectEqual(topic)
  expect(member.said).not.toMatch(/again-0/)
}, 120_000)

const ELECT = {
  request: ELECT_LEADERS_REQUEST,
  response: ELECT_LEADERS_RESPONSE,
  lastVersion: 2,
}

test('the preferred leader leads again when that is asked for', async () => {
  const topic = 'preferred'
  await cluster.createTopic(topic, [[KAFKATS, KAFKA]])
  await send(topic)
  await member.stop()
  expect(await partitionOf(topic)).toMatchObject({ leaderId: KAFKA, isrNodes: [KAFKA] })
  await send(topic)
  await member.start()
  await expect
    .poll(() => partitionOf(topic), within)
    .toMatchObject({ leaderId: KAFKA, isrNodes: [KAFKA, KAFKATS] })
  await ask(ELECT, {
    ...{ electionType: 0, timeoutMs: 30_000 },
    topicPartitions: [{ topic, partitions: [0] }],
  })
  await expect.poll(() => partitionOf(topic), within).toMatchObject({ leaderId: KAFKATS })
  await send(topic)
  await expectEqual(topic)
}, 120_000)

const UNCLEAN = { 'unclean.leader.election.enable': 'true', 'min.insync.replicas': '1' }

test('kafkats leads what it may lead, and Kafka cuts what kafkats does not have', async () => {
  await cluster.createTopic('eligible', [[KAFKA, KAFKATS]], { 'min.insync.replicas': '2' })
  await cluster.createTopic('cut-by-kafka', [[KAFKA, KAFKATS]], UNCLEAN)
  await send('eligible')
  await send('cut-by-kafka')
  await member.stop()
  await expect
    .poll(() => partitionOf('eligible'), within)
    .toMatchObject({ isrNodes: [KAFKA], eligibleLeaderReplicas: [KAFKATS] })
  await send('cut-by-kafka')
  await cluster.broker(KAFKA).kill()
  await member.start()
  const led = { leaderId: KAFKATS, isrNodes: [KAFKATS] }
  await expect.poll(() => partitionOf('eligible'), within).toMatchObject(led)
  await expect.poll(() => partitionOf('cut-by-kafka'), within).toMatchObject(led)
  await send('cut-by-kafka', 5)
  await cluster.broker(KAFKA).start()
  await send('eligible')
  for (const [topic, count] of [
    ['eligible', 40],
    ['cut-by-kafka', 25],
  ] as const) {
    await expectEqual(topic)
    const answer = await clients.call({ cmd: 'consume', bootstrap: cluster.bootstrap, topic })
    expect(answer['records']).toHaveLength(count)
  }
}, 240_000)

test('kafkats cuts what an unclean leader does not have', async () => {
  const topic = 'cut-by-kafkats'
  await cluster.createTopic(topic, [[KAFKATS, KAFKA]], UNCLEAN)
  await send(topic)
  await cluster.broker(KAFKA).stop()
  await send(topic)
  await member.kill()
  await cluster.broker(KAFKA).start()
  await expect.poll(() => partitionOf(topic), within).toMatchObject({ leaderId: KAFKA })
  await send(topic, 5)
  await member.start()
  await expectEqual(topic)
  const answer = await clients.call({ cmd: 'consume', bootstrap: member.address, topic })
  expect(answer['records']).toHaveLength(25)
}, 240_000)
