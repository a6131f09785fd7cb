import { expect, test } from 'vitest'
import { Cluster } from '../../../src/kafka/client/cluster.ts'
import { METADATA } from '../../../src/kafka/client/exchanges.ts'
import { errorName, type ErrorName } from '../../../src/base/error-codes.ts'
import { ADD_OFFSETS_TO_TXN_REQUEST } from '../../../src/kafka/protocol/messages/add-offsets-to-txn-request.ts'
import { ADD_OFFSETS_TO_TXN_RESPONSE } from '../../../src/kafka/protocol/messages/add-offsets-to-txn-response.ts'
import { TXN_OFFSET_COMMIT_REQUEST } from '../../../src/kafka/protocol/messages/txn-offset-commit-request.ts'
import { TXN_OFFSET_COMMIT_RESPONSE } from '../../../src/kafka/protocol/messages/txn-offset-commit-response.ts'
import { ZERO_UUID } from '../../../src/kafka/protocol/reader.ts'
import { AutoTopicCreationManager } from '../../../src/server/cluster-broker/auto-topic-creation-manager.ts'
import type { CreateTopicsRequest } from '../../../src/kafka/protocol/messages/create-topics-request.ts'
import { BrokerConfig } from '../../../src/server/config/broker-config.ts'
import type { Broker } from '../../../src/server/broker.ts'
import { atEndOfTest } from '../../support/cleanup.ts'
import { FAST, NODE, started } from '../../support/kafka/mini-cluster.ts'
import { MiniController } from '../../support/kafka/mini-controller.ts'
import { callJson } from '../../support/protocol/json-requests.ts'
import { DENIED_REQUESTS } from '../../support/server/denied-requests.ts'
import { RawClient } from '../../support/server/raw-client.ts'

const ADD_OFFSETS = {
  request: ADD_OFFSETS_TO_TXN_REQUEST,
  response: ADD_OFFSETS_TO_TXN_RESPONSE,
  lastVersion: 4,
}
const COMMIT_OFFSETS = {
  request: TXN_OFFSET_COMMIT_REQUEST,
  response: TXN_OFFSET_COMMIT_RESPONSE,
  lastVersion: 4,
}

async function connected(broker: Broker): Promise<Cluster> {
  const cluster = await Cluster.connect({ bootstrap: `127.0.0.1:${broker.address.port}` })
  atEndOfTest(() => cluster.close())
  return cluster
}

/** What Metadata says of each topic. */
async function ask(
  cluster: Cluster,
  names: readonly string[],
  allowAutoTopicCreation = true,
): Promise<Record<string, ErrorName>> {
  const { topics } = await cluster.sendToAny(METADATA, {
    topics: names.map((name) => ({ topicId: ZERO_UUID, name })),
    allowAutoTopicCreation,
    includeClusterAuthorizedOperations: false,
    includeTopicAuthorizedOperations: false,
  })
  const errors = topics.map(({ name, errorCode }) => [name ?? '', errorName(errorCode)] as const)
  return Object.fromEntries(errors)
}

test('topics that clients ask for are created by the controllers, in the name of the client', async () => {
  const controller = await MiniController.start()
  const brokerConfig = { ...FAST, 'num.partitions': '3', 'default.replication.factor': '2' }
  const cluster = await connected(await started(controller, { brokerConfig }))
  expect(await ask(cluster, ['orders'], false)).toEqual({ orders: 'UNKNOWN_TOPIC_OR_PARTITION' })
  expect(controller.creations).toEqual([])
  expect(await ask(cluster, ['orders', 'no/name', 'constructor'])).toEqual({
    orders: 'UNKNOWN_TOPIC_OR_PARTITION',
    'no/name': 'INVALID_TOPIC_EXCEPTION',
    constructor: 'UNKNOWN_TOPIC_OR_PARTITION',
  })
  // Until the broker has heard of the topic, it would ask for it again.
  await expect.poll(() => ask(cluster, ['orders'], false)).toEqual({ orders: 'NONE' })
  const principal = expect.stringContaining('ANONYMOUS') as string
  const common = { numPartitions: 3, replicationFactor: 2, configs: [], principal }
  expect(controller.creations).toMatchObject([
    { name: 'orders', ...common },
    { name: 'constructor', ...common },
  ])
})

/** What the controllers are asked to create, and how they answer. */
function slowControllers(): {
  readonly missing: AutoTopicCreationManager
  readonly asked: readonly string[][]
  readonly answers: readonly (() => void)[]
} {
  const asked: string[][] = []
  const answers: (() => void)[] = []
  const channel = {
    lastVersionOf: () => undefined,
    send: (_exchange: unknown, value: unknown) => {
      const { topics } = value as CreateTopicsRequest
      asked.push(topics.map(({ name }) => name))
      return new Promise<never>((answer) => {
        answers.push(() => answer({ topics: [] } as never))
      })
    },
  }
  const missing = new AutoTopicCreationManager({
    channel,
    config: new BrokerConfig(),
    onFailure: () => undefined,
  })
  return { missing, asked, answers }
}

test('what is being created is not asked for again', async () => {
  const { missing, asked, answers } = slowControllers()
  missing.create(['a', 'b'])
  missing.create(['b', 'c'])
  missing.create(['c'])
  expect(asked).toEqual([['a', 'b'], ['c']])
  answers[0]?.()
  await new Promise(setImmediate)
  missing.create(['b', 'c'])
  expect(asked.slice(2)).toEqual([['b']])
})

test('a thousand topics are created at once, and the others when somebody asks again', async () => {
  const { missing, asked, answers } = slowControllers()
  const names = Array.from({ length: 1500 }, (_, i) => `topic-${i}`)
  missing.create(['first'])
  missing.create(names)
  missing.create(names)
  missing.create(['__consumer_offsets'])
  expect(asked.map(({ length }) => length)).toEqual([1, 999, 1])
  answers[1]?.()
  await new Promise(setImmediate)
  missing.create(names.slice(999))
  expect(asked[3]).toEqual(names.slice(999))
})

test('no topic is created for clients of a broker that must not', async () => {
  const controller = await MiniController.start()
  const brokerConfig = { ...FAST, 'auto.create.topics.enable': 'false' }
  const cluster = await connected(await started(controller, { brokerConfig }))
  expect(await ask(cluster, ['orders'])).toEqual({ orders: 'UNKNOWN_TOPIC_OR_PARTITION' })
  expect(await ask(cluster, ['orders'])).toEqual({ orders: 'UNKNOWN_TOPIC_OR_PARTITION' })
  expect(controller.creations).toEqual([])
})

test('offsets join a transaction before their topic exists, and wait for it', async () => {
  const controller = await MiniController.start()
  const broker = await started(controller)
  controller.createTopic('__transaction_state', [NODE])
  controller.createTopic('orders', [NODE])
  const { transactions } = broker.services
  const begin = { transactionalId: 'copy', timeoutMs: 10_000, expected: undefined }
  await expect.poll(() => transactions.initProducerId(begin)).toHaveProperty('producerId')
  const producer = transactions.describe('copy')
  if (typeof producer !== 'object') throw new Error(producer)
  const { producerId, producerEpoch } = producer
  const ids = { transactionalId: 'copy', producerId, producerEpoch, groupId: 'readers' }
  const cluster = await connected(broker)
  expect(await cluster.send(NODE, ADD_OFFSETS, ids)).toMatchObject({ errorCode: 0 })
  const partitions = [
    { partitionIndex: 0, committedOffset: 1n, committedLeaderEpoch: -1, committedMetadata: '' },
  ]
  const commit = async (): Promise<ErrorName> => {
    const { topics } = await cluster.send(NODE, COMMIT_OFFSETS, {
      ...ids,
      ...{ generationIdOrMemberEpoch: -1, memberId: '', groupInstanceId: null },
      topics: [{ name: 'orders', topicId: ZERO_UUID, partitions }],
    })
    return errorName(topics[0]?.partitions[0]?.errorCode ?? -1)
  }
  expect(await commit()).toBe('COORDINATOR_NOT_AVAILABLE')
  const [created] = controller.creations
  expect(created).toMatchObject({ name: '__consumer_offsets', numPartitions: 50 })
  expect(created?.principal).toBeUndefined()
})

test('every request is answered while the topics of coordinators are missing', async () => {
  const controller = await MiniController.start()
  const broker = await started(controller)
  controller.createTopic('orders', [NODE])
  await expect.poll(() => broker.logs.logs.size).toBe(1)
  const unanswered: string[] = []
  for (const { api, version, body } of DENIED_REQUESTS) {
    const client = await RawClient.connect(broker.address.port)
    await callJson(client, api, version, body).catch((error: unknown) => {
      unanswered.push(`${api}: ${String(error)}`)
    })
    client.close()
  }
  expect(unanswered).toEqual([])
})
