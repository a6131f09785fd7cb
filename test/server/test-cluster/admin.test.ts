import { expect, test } from 'vitest'
import type { TestCluster } from '../../../src/server/index.ts'
import {
  clusterOf,
  connectedTo,
  kafkaOf,
  senderOf,
  valuesAt,
} from '../../support/kafka/test-cluster.ts'
import { callJson, type JsonObject } from '../../support/protocol/json-requests.ts'
import { connected } from '../../support/server/served.ts'

/** Sends a request to one broker, which forwards it to the controller. */
async function forward(
  cluster: TestCluster,
  id: number,
  api: string,
  version: number,
  body: JsonObject,
): Promise<JsonObject> {
  const response = await callJson(await connected(cluster.broker(id)), api, version, {
    timeoutMs: 1000,
    ...body,
  })
  await cluster.settled()
  return response
}

const topic = (name: string, more: JsonObject): JsonObject => ({
  name,
  numPartitions: -1,
  replicationFactor: -1,
  assignments: [],
  configs: [],
  ...more,
})

test('topics are created, grown and deleted, also while a broker is down', async () => {
  const cluster = await clusterOf()
  await cluster.kill(1)
  const assigned = (...lists: number[][]): JsonObject => ({
    assignments: lists.map((brokerIds, partitionIndex) => ({ partitionIndex, brokerIds })),
  })
  const topics = [
    topic('orders', { numPartitions: 2 }),
    topic('manual', assigned([1, 3], [3, 2])),
    topic('many', { replicationFactor: 4 }),
    topic('unequal', assigned([1, 2], [3])),
    topic('stranger', assigned([4])),
    topic('fenced', assigned([1])),
  ]
  expect(
    await forward(cluster, 2, 'CreateTopics', 7, { topics, validateOnly: false }),
  ).toMatchObject({
    topics: [
      { errorCode: 0, replicationFactor: 3 },
      ...[0, 38, 39, 39, 39].map((errorCode) => ({ errorCode })),
    ],
  })
  const grown = [{ name: 'manual', count: 3, assignments: [{ brokerIds: [2, 1] }] }]
  await forward(cluster, 3, 'CreatePartitions', 3, { topics: grown, validateOnly: false })
  expect(
    cluster.partitions.map(({ replicas, leader }) => `${replicas.join('')} led by ${leader}`),
  ).toEqual([...['231 led by 2', '321 led by 3'], ...['13 led by 3', '32 led by 3', '21 led by 2']])
  await forward(cluster, 2, 'DeleteTopics', 5, { topicNames: ['manual'] })
  await cluster.start(1)
  await cluster.settled()
  for (const id of [1, 2, 3])
    expect([...cluster.broker(id).logs.logs.keys()]).toEqual(['orders-0', 'orders-1'])
})

test('a reassignment waits for the new replica, can be cancelled, and moves the records', async () => {
  const cluster = await clusterOf({ topics: { orders: { replicationFactor: 1 } } })
  await (
    await senderOf(kafkaOf(cluster))
  )('one')
  const reassign = (replicas: number[] | null): Promise<JsonObject> =>
    forward(cluster, 2, 'AlterPartitionReassignments', 0, {
      allowReplicationFactorChange: true,
      topics: [{ name: 'orders', partitions: [{ partitionIndex: 0, replicas }] }],
    })
  await cluster.stop(3)
  await reassign([3])
  expect(
    await forward(cluster, 2, 'ListPartitionReassignments', 0, { topics: null }),
  ).toMatchObject({
    topics: [{ partitions: [{ replicas: [3, 1], addingReplicas: [3], removingReplicas: [1] }] }],
  })
  await reassign(null)
  expect(cluster.partition('orders', 0).replicas).toEqual([1])
  await reassign([2])
  expect(cluster.partition('orders', 0)).toMatchObject({ leader: 2, replicas: [2] })
  expect([valuesAt(cluster, 1), valuesAt(cluster, 2)]).toEqual([[], ['one']])
})

test('configs reach the brokers, and one of them allows an unclean election', async () => {
  const cluster = await clusterOf({ brokers: 2, topics: { orders: {} } })
  const set = (
    resourceType: number,
    resourceName: string,
    name: string,
    value: string,
  ): Promise<JsonObject> =>
    forward(cluster, 2, 'IncrementalAlterConfigs', 1, {
      resources: [{ resourceType, resourceName, configs: [{ name, value, configOperation: 0 }] }],
      validateOnly: false,
    })
  await set(4, '2', 'log.retention.ms', '5000000')
  const retentionAt = (id: number): unknown =>
    cluster.broker(id).logs.logs.get('orders-0')?.log.config.retentionMs
  await expect.poll(() => [1, 2].map(retentionAt)).toEqual([604_800_000n, 5_000_000n])
  expect(await set(2, 'orders', 'retention.ms', 'soon')).toMatchObject({
    responses: [{ errorCode: 40 }],
  })

  await cluster.stop(2)
  await cluster.kill(1)
  await cluster.start(2)
  const election = { electionType: 0, topicPartitions: [{ topic: 'orders', partitions: [0] }] }
  expect(await forward(cluster, 2, 'ElectLeaders', 2, election)).toMatchObject({
    replicaElectionResults: [{ partitionResult: [{ errorCode: 80 }] }],
  })
  await set(2, 'orders', 'unclean.leader.election.enable', 'true')
  expect(cluster.partition('orders', 0)).toMatchObject({ leader: 2, isr: [2] })
})

test('every broker knows a topic when its creation is confirmed', async () => {
  const cluster = await clusterOf()
  const admin = await connectedTo(kafkaOf(cluster, { retry: { retries: 0 } }).admin())
  await admin.createTopics({ topics: [{ topic: 'orders', numPartitions: 3 }] })
  for (const id of [1, 2, 3]) {
    const led = cluster.broker(id).services.replicas.partition('orders', id - 1)
    expect(led).toMatchObject({ leaderEpoch: 0 })
  }
})
