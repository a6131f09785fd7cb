import { expect, test, vi } from 'vitest'
import { PartitionCopy } from '../../../src/kafka/client/replica-fetcher/partition-copy.ts'
import { MetadataState } from '../../../src/kafka/internal-topics/metadata/metadata-state.ts'
import { ERROR_CODES } from '../../../src/base/error-codes.ts'
import { BrokerUnreachableError } from '../../../src/base/errors.ts'
import type { ControllerChannel } from '../../../src/server/cluster-broker/controller-channel.ts'
import { AlterPartitionManager } from '../../../src/server/cluster-broker/alter-partition-manager.ts'
import { BrokerConnections } from '../../../src/server/cluster-broker/broker-connections.ts'
import { LeaderPartition } from '../../../src/server/cluster-broker/leader-partition.ts'
import { markersToLeaders } from '../../../src/server/cluster-broker/transaction-markers.ts'
import type { ObservedMetadata } from '../../../src/server/cluster-broker/observed-metadata.ts'
import { clusterCoordinator } from '../../../src/server/cluster-broker/transaction-verification.ts'
import type { AlterPartitionRequest } from '../../../src/kafka/protocol/messages/alter-partition-request.ts'
import { DELETE_RECORDS_REQUEST } from '../../../src/kafka/protocol/messages/delete-records-request.ts'
import type { FetchRequest } from '../../../src/kafka/protocol/messages/fetch-request.ts'
import { OFFSET_FETCH_REQUEST } from '../../../src/kafka/protocol/messages/offset-fetch-request.ts'
import { PRODUCE_RESPONSE } from '../../../src/kafka/protocol/messages/produce-response.ts'
import {
  PRODUCE_REQUEST,
  type ProduceRequest,
} from '../../../src/kafka/protocol/messages/produce-request.ts'
import {
  WRITE_TXN_MARKERS_REQUEST,
  type WriteTxnMarkersRequest,
} from '../../../src/kafka/protocol/messages/write-txn-markers-request.ts'
import { ZERO_UUID } from '../../../src/kafka/protocol/reader.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { batchesIn } from '../../../src/records/batches.ts'
import type { Broker } from '../../../src/server/broker.ts'
import { RequestMemoryPool } from '../../../src/server/memory/request-memory-pool.ts'
import { ResponseBudget } from '../../../src/server/memory/response-budget.ts'
import { whenReplicated } from '../../../src/server/replicas/delayed-produce.ts'
import type { Partition } from '../../../src/server/replicas/partition.ts'
import type { Transaction } from '../../../src/server/transactions/transaction.ts'
import { ProducerAppendInfo } from '../../../src/storage/producers/producer-append-info.ts'
import { LogSegment } from '../../../src/storage/segments/segment.ts'
import { atEndOfTest } from '../../support/cleanup.ts'
import { NODE, recordAt, started } from '../../support/kafka/mini-cluster.ts'
import { MiniController } from '../../support/kafka/mini-controller.ts'
import { callJson } from '../../support/protocol/json-requests.ts'
import { connected } from '../../support/server/served.ts'

const range = (count: number): number[] => Array.from({ length: count }, (_, i) => i)

/** Counts pieces of work, each of which moves the broker's time on by a millisecond. */
function meter(): { readonly count: (pieces?: number) => void; readonly mostInATurn: number } {
  let [all, inTurn] = [0, 0]
  const now = performance.now.bind(performance)
  const time = vi.spyOn(performance, 'now').mockImplementation(() => now() + all)
  atEndOfTest(() => time.mockRestore())
  const counted = {
    mostInATurn: 0,
    count: (pieces = 1): void => {
      if (inTurn === 0) setImmediate(() => (inTurn = 0))
      all += pieces
      inTurn += pieces
      counted.mostInATurn = Math.max(counted.mostInATurn, inTurn)
    },
  }
  return counted
}

/** Beside broker 3, which stays in sync without fetching. */
async function member(): Promise<{ controller: MiniController; broker: Broker }> {
  const controller = await MiniController.start()
  controller.addBroker(3, 1)
  const brokerConfig = { 'broker.heartbeat.interval.ms': '50', 'replica.lag.time.max.ms': '600000' }
  return { controller, broker: await started(controller, { brokerConfig }) }
}

/** Partition `index` of `orders`, when the broker leads it. */
function led({ services }: Broker, index: number): Promise<Partition> {
  return vi.waitUntil(() => {
    const partition = services.replicas.partition('orders', index)
    return typeof partition !== 'string' && partition
  }, 60_000)
}

test.each([
  { partitions: 50, batches: 1, most: 10 },
  { partitions: 1, batches: 1500, most: 600 },
])('copies $batches batches of $partitions partitions in turns', async (sizes) => {
  const { controller, broker } = await member()
  const records = Buffer.concat(range(sizes.batches).map((offset) => recordAt(BigInt(offset))))
  const highWatermark = BigInt(sizes.batches)
  using ask = vi.spyOn(BrokerConnections.prototype, 'send')
  ask.mockImplementationOnce((_leader, _exchange, request) => {
    const responses = (request as FetchRequest).topics.map(({ topicId, partitions }) => ({
      topicId,
      partitions: partitions.map(({ partition: partitionIndex }) => {
        return { partitionIndex, errorCode: 0, highWatermark, records }
      }),
    }))
    return Promise.resolve({ responses })
  })
  const work = meter()
  using prepare = vi.spyOn(PartitionCopy.prototype, 'prepare').mockImplementation((data) => {
    work.count([...batchesIn(data.records as Buffer)].length)
    return undefined
  })
  controller.createTopic('orders', [3, NODE], undefined, sizes.partitions)
  const copied = (): unknown =>
    Array.from(broker.logs.logs.values(), ({ log }) => log.highWatermark)
  await expect.poll(copied).toEqual(range(sizes.partitions).map(() => highWatermark))
  expect(prepare).toHaveBeenCalled()
  expect(work.mostInATurn).toBeLessThanOrEqual(sizes.most)
})

test('replays a large change of the metadata in turns, and shows it as a whole', async () => {
  const { controller, broker } = await member()
  const { metadata } = broker.services
  const work = meter()
  let isShownEarly = false
  const replay = vi.spyOn(MetadataState.prototype, 'replay')
  atEndOfTest(() => replay.mockRestore())
  const firstOffset = controller.write()
  replay.mockImplementation(function (this: MetadataState, record) {
    work.count()
    isShownEarly ||=
      metadata.image.topics.has('orders') || (metadata.lastOffset ?? 0n) >= firstOffset
    const counting = replay.getMockImplementation() ?? expect.fail('no mock')
    replay.mockReset().call(this, record)
    replay.mockImplementation(counting)
  })
  controller.createTopic('orders', [3], undefined, 300)
  await expect.poll(() => metadata.image.topics.get('orders')?.partitions.length).toBe(300)
  expect(work.mostInATurn).toBeLessThan(10)
  expect(isShownEarly).toBe(false)
})

test('asks a leader for the markers of large transactions in pieces', async () => {
  const { controller, broker } = await member()
  const { replicas } = broker.services
  const metadata = broker.services.metadata as ObservedMetadata
  controller.createTopic('orders', [3], undefined, 4500)
  controller.createTopic('__transaction_state', [NODE])
  await expect.poll(() => replicas.partition('__transaction_state', 0)).toHaveProperty('log')
  const connections = new BrokerConnections(() => metadata.now, 'PLAINTEXT', {})
  const sizes: number[] = []
  vi.spyOn(connections, 'send').mockImplementation((_leader, _exchange, request) => {
    const markers = (request as WriteTxnMarkersRequest).markers.map(({ producerId, topics }) => ({
      producerId,
      topics: topics.map(({ name, partitionIndexes }) => ({
        name,
        partitions: partitionIndexes.map((partitionIndex) => ({ partitionIndex, errorCode: 0 })),
      })),
    }))
    sizes.push(markers.flatMap(({ topics }) => topics.flatMap((each) => each.partitions)).length)
    return Promise.resolve({ markers })
  })
  const { write } = markersToLeaders({
    now: () => metadata.now,
    connections,
    nodeId: NODE,
    own: () => broker.services,
  })
  const places = range(4500).map((partition) => ({ topic: 'orders', partition }))
  const prepared = { transactionalId: 't', clientVersion: 0 } as Transaction
  const marker = { producerEpoch: 0, coordinatorEpoch: 0, outcome: 'COMMIT' } as const
  const errors = await Promise.all(
    [1n, 2n, 3n].map(async (producerId) => write(prepared, places, { ...marker, producerId })),
  )
  expect(errors).toEqual(range(3).map(() => places.map(() => 'NONE')))
  expect(Math.max(...sizes)).toBe(2000)
  expect(sizes.reduce((sum, size) => sum + size)).toBe(3 * 4500)
})

test('a wait for replicas looks only at the partition that has got on', async () => {
  const { controller, broker } = await member()
  const { replicas } = broker.services
  controller.createTopic('orders', [NODE, 3], undefined, 50)
  const partitions = await Promise.all(range(50).map((index) => led(broker, index)))
  for (const partition of partitions) replicas.append(partition, recordAt(0n))
  const appends = [...partitions, ...partitions].map((partition) => ({ partition, endOffset: 1n }))
  using looks = vi.spyOn(LeaderPartition.prototype, 'replicationOf')
  const errors = whenReplicated(replicas, appends, 60_000)
  for (const { followers } of partitions) {
    followers?.fetched({ brokerId: 3, brokerEpoch: -1n, fetchOffset: 1n, logStartOffset: 0n })
    await Promise.resolve()
  }
  expect(await errors).toEqual(appends.map(() => 'NONE'))
  expect(looks).toHaveBeenCalledTimes(2 * appends.length)
})

test('a wait for the replicas of many partitions begins in turns', async () => {
  const { controller, broker } = await member()
  controller.createTopic('orders', [NODE, 3])
  const partition = await led(broker, 0)
  const work = meter()
  using looks = vi
    .spyOn(LeaderPartition.prototype, 'replicationOf')
    .mockImplementation((offset) => {
      work.count()
      return offset % 7n === 0n ? 'NONE' : 'NOT_ENOUGH_REPLICAS_AFTER_APPEND'
    })
  const appends = range(3500).map((offset) => ({ partition, endOffset: BigInt(offset) }))
  const errors = await whenReplicated(broker.services.replicas, appends, 60_000)
  expect(errors.map((error) => error === 'NONE')).toEqual(range(3500).map((i) => i % 7 === 0))
  expect(looks).toHaveBeenCalledTimes(3500)
  expect(work.mostInATurn).toBeLessThanOrEqual(2000)
})

test('tells many partitions in turns how far a follower is', async () => {
  const { controller, broker } = await member()
  controller.createTopic('orders', [NODE, 3], undefined, 50)
  await led(broker, 49)
  const work = meter()
  using fetched = vi.spyOn(LeaderPartition.prototype, 'fetched').mockImplementation(() => {
    work.count()
    return undefined
  })
  const partitions = range(50).map((partition) => ({
    partition,
    fetchOffset: 0,
    partitionMaxBytes: 1000,
    currentLeaderEpoch: -1,
    lastFetchedEpoch: -1,
    logStartOffset: 0,
  }))
  const request = {
    replicaId: 3,
    maxWaitMs: 0,
    forgottenTopicsData: [],
    rackId: '',
    topics: [{ topic: 'orders', partitions }],
  }
  await callJson(await connected(broker), 'Fetch', 12, request)
  expect(fetched).toHaveBeenCalledTimes(50)
  expect(work.mostInATurn).toBeLessThan(10)
})

test('looks for followers that lag in turns', async () => {
  const controller = await MiniController.start()
  controller.createTopic('orders', [NODE], undefined, 50)
  await led(await started(controller), 49)
  const work = meter()
  using checks = vi
    .spyOn(LeaderPartition.prototype, 'checkLag')
    .mockImplementation(() => work.count())
  await expect.poll(() => new Set(checks.mock.contexts).size).toBe(50)
  expect(work.mostInATurn).toBeLessThan(10)
})

test('proposes the in-sync replicas of many partitions in pieces', async () => {
  const sizes: number[] = []
  const send = (_exchange: unknown, { topics }: AlterPartitionRequest): Promise<unknown> => {
    sizes.push(topics.flatMap(({ partitions }) => partitions).length)
    const partitions = topics[0]?.partitions.map((each) => ({ ...each, errorCode: 0 }))
    return Promise.resolve({ errorCode: 0, topics: [{ topicId: 'id', partitions }] })
  }
  const channel = { send } as unknown as ControllerChannel
  const changes = new AlterPartitionManager({
    channel,
    nodeId: NODE,
    brokerEpoch: () => 1n,
    onFailure: vi.fn(),
  })
  const proposing = {
    accepted: () => undefined,
    proposal: { isr: [], leaderEpoch: 0, partitionEpoch: 0 },
  } as unknown as LeaderPartition
  for (const partition of range(2500))
    changes.submit({ topicId: 'id', partition, leaderPartition: proposing })
  await expect.poll(() => sizes).toEqual([1000, 1000, 500])
})

test('passes no request of more than 8 MiB on to the controllers', async () => {
  const { controller, broker } = await member()
  const create = async (name: string, count: number): Promise<unknown> => {
    const configs = range(count).map((i) => ({ name: `${i}`, value: 'x'.repeat(2 ** 14) }))
    const topics = [{ name, numPartitions: 1, replicationFactor: 1, assignments: [], configs }]
    return callJson(await connected(broker), 'CreateTopics', 5, { topics, timeoutMs: 1000 })
  }
  await create('large', 511)
  await expect(create('too-large', 512)).rejects.toThrow()
  expect(controller.creations.map(({ name }) => name)).toEqual(['large'])
})

test.each([
  { topics: 1, partitions: 3000 },
  { topics: 3000, partitions: 1 },
])('publishes $topics topics of $partitions partitions in turns', async (sizes) => {
  const { controller, broker } = await member()
  const work = meter()
  const replay = vi.spyOn(MetadataState.prototype, 'replay')
  atEndOfTest(() => replay.mockRestore())
  // The image reads the epoch of a partition, and the roles read its replicas.
  const looks = { partitionEpoch: 0, replicas: 0 }
  replay.mockImplementation(function (this: MetadataState, record) {
    const watching = replay.getMockImplementation() ?? expect.fail('no mock')
    replay.mockReset().call(this, record)
    replay.mockImplementation(watching)
    if (record.type !== 'PartitionRecord') return
    const { topicId, partitionId } = record.value
    const state = this.topics.get(topicId)?.partitions.get(partitionId) ?? expect.fail('no state')
    for (const field of ['partitionEpoch', 'replicas'] as const) {
      const value = state[field]
      const get = (): unknown => {
        looks[field]++
        work.count()
        return value
      }
      Object.defineProperty(state, field, { get })
    }
  })
  for (const i of range(sizes.topics))
    controller.createTopic(`orders-${i}`, [3], undefined, sizes.partitions)
  await expect.poll(() => Math.min(looks.partitionEpoch, looks.replicas)).toBe(3000)
  expect(broker.services.metadata.image.topics.size).toBe(sizes.topics)
  expect(work.mostInATurn).toBeLessThanOrEqual(400)
})

test('reports in turns the replicas whose leader stays away', async () => {
  const controller = await MiniController.start()
  controller.addBroker(3, 1)
  controller.createTopic('orders', [3, NODE], undefined, 50)
  const work = meter()
  const reported: string[] = []
  const onTaskFailure = (name: string): void => {
    work.count()
    reported.push(name)
  }
  await started(controller, { onTaskFailure })
  await expect.poll(() => reported.length).toBe(50)
  expect(new Set(reported).size).toBe(50)
  expect(work.mostInATurn).toBeLessThan(10)
})

test('tells producers in turns that their coordinator is gone', async () => {
  const { broker } = await member()
  const metadata = broker.services.metadata as ObservedMetadata
  const connections = new BrokerConnections(() => metadata.now, 'PLAINTEXT', {})
  vi.spyOn(connections, 'send').mockRejectedValue(new BrokerUnreachableError('gone'))
  const ask = clusterCoordinator(() => metadata.now, connections, broker.services)
  const producer = { transactionalId: 't', producerId: 1n, producerEpoch: 0 }
  const partitions = [{ topic: 'orders', partition: 0 } as Partition]
  const work = meter()
  const answers = range(50).map(async () => {
    const errors = await ask(producer, partitions, false)
    work.count()
    return errors
  })
  expect(await Promise.all(answers)).toEqual(range(50).map(() => ['COORDINATOR_NOT_AVAILABLE']))
  expect(work.mostInATurn).toBeLessThan(10)
})

test('refuses producers while 32 MiB wait for their coordinator, and takes them again afterwards', async () => {
  const { broker } = await member()
  const metadata = broker.services.metadata as ObservedMetadata
  const connections = new BrokerConnections(() => metadata.now, 'PLAINTEXT', {})
  let answer = (): void => undefined
  const answered = new Promise<void>((resolve) => (answer = resolve))
  vi.spyOn(connections, 'send').mockReturnValue(
    answered.then(() => ({ errorCode: ERROR_CODES.NOT_COORDINATOR })),
  )
  const coordinator = clusterCoordinator(() => metadata.now, connections, broker.services)
  const ask = async (mib: number): Promise<string[]> => {
    const producer = { transactionalId: 't', producerId: 1n, producerEpoch: 0 }
    const partitions = [{ topic: 'orders', partition: 0 } as Partition]
    return coordinator({ ...producer, keptBytes: mib << 20 }, partitions, false)
  }
  const waiting = [ask(20), ask(12)]
  expect(await ask(1)).toEqual(['COORDINATOR_NOT_AVAILABLE'])
  answer()
  expect(await Promise.all(waiting)).toEqual([['NOT_COORDINATOR'], ['NOT_COORDINATOR']])
  // A request that is alone may have any size.
  expect(await ask(90)).toEqual(['NOT_COORDINATOR'])
})

test('a batch that waits for a follower keeps no frame, and its wait ends with its connection', async () => {
  const { controller, broker } = await member()
  const { purgatory } = broker.services.replicas
  controller.createTopic('orders', [NODE, 3])
  const { log } = await led(broker, 0)
  const builder = new BatchBuilder()
  builder.append(BigInt(Date.now()), { key: null, value: Buffer.alloc(500_000) })
  const partitionData = [{ index: 0, records: builder.build() ?? null }]
  const topicData = [{ name: 'orders', topicId: ZERO_UUID, partitionData }]
  const client = await connected(broker)
  using admit = vi.spyOn(RequestMemoryPool.prototype, 'admit')
  client.send(PRODUCE_REQUEST, 9, { transactionalId: null, acks: -1, timeoutMs: 2e9, topicData })
  await expect.poll(() => purgatory.size).toBe(1)
  expect((admit.mock.contexts[0] as RequestMemoryPool).bytes).toBeLessThan(10_000)
  client.socket.resetAndDestroy()
  await expect.poll(() => purgatory.size).toBe(0)
  expect(log.logEndOffset).toBe(1n)
})

test('once many partitions wait, only batches that would wait for a silent follower are refused', async () => {
  const { controller, broker } = await member()
  const { purgatory } = broker.services.replicas
  controller.createTopic('orders', [NODE, 3])
  const { log } = await led(broker, 0)
  using isSilent = vi
    .spyOn(LeaderPartition.prototype, 'hasLaggingFollower', 'get')
    .mockReturnValue(true)
  const request = (count: number, acks: number, timeoutMs = 0): ProduceRequest => {
    const partitionData = range(count).map((index) => ({ index, records: recordAt(0n) }))
    return {
      transactionalId: null,
      acks,
      timeoutMs,
      topicData: [{ name: 'orders', topicId: ZERO_UUID, partitionData }],
    }
  }
  const [crowd, client] = [await connected(broker), await connected(broker)]
  const errorOf = async (acks: number): Promise<unknown> => {
    const { responses } = await client.call(
      { request: PRODUCE_REQUEST, response: PRODUCE_RESPONSE },
      9,
      request(1, acks),
    )
    return responses[0]?.partitionResponses[0]?.errorCode
  }
  crowd.send(PRODUCE_REQUEST, 9, request(10_001, -1, 2e9))
  await expect.poll(() => purgatory.size).toBe(1)
  expect([await errorOf(-1), log.logEndOffset]).toEqual([ERROR_CODES.NOT_ENOUGH_REPLICAS, 1n])
  expect(await errorOf(1)).toBe(ERROR_CODES.NONE)
  isSilent.mockReturnValueOnce(false)
  expect(await errorOf(-1)).toBe(ERROR_CODES.REQUEST_TIMED_OUT)
  crowd.socket.resetAndDestroy()
  await expect.poll(() => errorOf(-1)).toBe(ERROR_CODES.REQUEST_TIMED_OUT)
})

test('more than eight requests with many markers wait for a follower, each until its client leaves', async () => {
  const { controller, broker } = await member()
  const { purgatory } = broker.services.replicas
  controller.createTopic('orders', [NODE, 3])
  await led(broker, 0)
  const ids = { producerId: 7n, producerEpoch: 0, coordinatorEpoch: 0, transactionResult: true }
  const markers = [
    { ...ids, transactionVersion: 0, topics: [{ name: 'orders', partitionIndexes: range(1100) }] },
  ]
  const clients = await Promise.all(range(9).map(() => connected(broker)))
  for (const client of clients) client.send(WRITE_TXN_MARKERS_REQUEST, 1, { markers })
  await expect.poll(() => purgatory.size, { timeout: 20_000 }).toBe(9)
  for (const { socket } of clients) socket.resetAndDestroy()
  await expect.poll(() => purgatory.size, { timeout: 20_000 }).toBe(0)
})

test('a deletion of records waits for a follower no longer than its client', async () => {
  const { controller, broker } = await member()
  const { purgatory } = broker.services.replicas
  controller.createTopic('orders', [NODE, 3])
  const { log } = await led(broker, 0)
  const builder = new BatchBuilder()
  builder.append(BigInt(Date.now()), { key: null, value: null })
  log.appendAsLeader(builder.build() ?? expect.fail('no batch'))
  log.updateHighWatermark(1n)
  const client = await connected(broker)
  const topics = [{ name: 'orders', partitions: [{ partitionIndex: 0, offset: 1n }] }]
  client.send(DELETE_RECORDS_REQUEST, 2, { topics, timeoutMs: 2e9 })
  await expect.poll(() => purgatory.size).toBe(1)
  client.socket.resetAndDestroy()
  await expect.poll(() => purgatory.size).toBe(0)
  expect(log.logStartOffset).toBe(1n)
})

test.each(['the follower has come', 'its client has left'])(
  'an answer that waits for a follower counts as a response until %s',
  async (end) => {
    const { controller, broker } = await member()
    const { replicas } = broker.services
    controller.createTopic('__consumer_offsets', [NODE, 3])
    controller.createTopic('orders', [NODE])
    await led(broker, 0)
    const client = await connected(broker)
    const partition = replicas.partition('__consumer_offsets', 0) as Partition
    replicas.append(partition, recordAt(0n))
    using watch = vi.spyOn(replicas.purgatory, 'tryCompleteElseWatch')
    using add = vi.spyOn(ResponseBudget.prototype, 'add')
    using remove = vi.spyOn(ResponseBudget.prototype, 'remove')
    const topics = [{ name: 'orders', partitionIndexes: range(2000) }]
    client.send(OFFSET_FETCH_REQUEST, 1, { groupId: 'g', topics, groups: [], requireStable: false })
    await expect.poll(() => replicas.purgatory.size).toBe(1)
    const [waiting] = add.mock.calls[0] ?? []
    expect(waiting?.bytes).toBeGreaterThan(30_000)
    // Its client is not to blame.
    expect(waiting?.unreadSince()).toBeUndefined()
    expect(remove).not.toHaveBeenCalled()
    if (end === 'its client has left') {
      client.socket.resetAndDestroy()
      await expect.poll(() => watch.mock.calls[0]?.[2]?.hurry?.aborted).toBe(true)
    } else {
      const fetched = { brokerId: 3, brokerEpoch: -1n, fetchOffset: 1n, logStartOffset: 0n }
      partition.followers?.fetched(fetched)
    }
    await expect.poll(() => remove.mock.calls[0]?.[0]).toBe(waiting)
    await expect.poll(() => replicas.purgatory.size).toBe(0)
  },
)

test.each([
  { why: 'another epoch', refused: { divergingEpoch: { epoch: 0, endOffset: 2990n } } },
  { why: 'OFFSET_OUT_OF_RANGE', refused: { errorCode: ERROR_CODES.OFFSET_OUT_OF_RANGE } },
])(
  'a follower that cuts its log after $why replays its producers in turns',
  async ({ refused }) => {
    const { controller, broker } = await member()
    const timestamp = BigInt(Date.now())
    const batches = range(3000).map((offset) => {
      const builder = new BatchBuilder({ producerId: 1n, producerEpoch: 0, baseSequence: offset })
      builder.append(offset < 2995 ? timestamp : timestamp + 1n, { key: null, value: null })
      const batch = builder.build() ?? expect.fail('no batch')
      batch.writeBigInt64BE(BigInt(offset))
      batch.writeInt32BE(0, 12)
      return batch
    })
    const work = meter()
    const append = vi.spyOn(ProducerAppendInfo.prototype, 'append')
    atEndOfTest(() => append.mockRestore())
    const counting: ProducerAppendInfo['append'] = function (this: ProducerAppendInfo, ...given) {
      work.count()
      const completed = append.mockReset().apply(this, given)
      append.mockImplementation(counting)
      return completed
    }
    using ask = vi.spyOn(BrokerConnections.prototype, 'send')
    using scanner = vi.spyOn(LogSegment.prototype, 'scanner')
    using cut = vi.spyOn(LogSegment.prototype, 'truncateTo')
    for (const data of [{ records: Buffer.concat(batches) }, { records: null, ...refused }]) {
      ask.mockImplementationOnce((_leader, _exchange, request) => {
        if (data.records === null) append.mockImplementation(counting)
        const topicId = (request as FetchRequest).topics[0]?.topicId
        const partitions = [{ partitionIndex: 0, errorCode: 0, highWatermark: 0n, ...data }]
        return Promise.resolve({ responses: [{ topicId, partitions }] })
      })
    }
    const offsets = 'errorCode' in refused ? [0n, 2990n] : []
    for (const offset of offsets) ask.mockResolvedValueOnce(listed(offset))
    controller.createTopic('orders', [3, NODE])
    await vi.waitUntil(() => ask.mock.calls.length > 2 + offsets.length, 60_000)
    const { log } = broker.logs.logs.get('orders-0') ?? expect.fail('no log')
    expect(log.logEndOffset).toBe(2990n)
    // As a leader it would know the last five batches when they are sent again.
    const known = log.producerState.producer(1n)?.batches.map(({ lastSequence }) => lastSequence)
    expect(known).toEqual([2985, 2986, 2987, 2988, 2989])
    // The search for the largest timestamp and the replay begin at the first batch, both before the cut.
    const [cutAt = 0] = cut.mock.invocationCallOrder
    const walks = scanner.mock.invocationCallOrder.filter(
      (_, i) => scanner.mock.calls[i]?.[0]?.start === 0,
    )
    expect(walks.map((at) => at < cutAt)).toEqual([true, true])
    expect(log.producerState.snapshotOffsets).toEqual([2990n])
    expect(work.mostInATurn).toBeGreaterThan(0)
    expect(work.mostInATurn).toBeLessThanOrEqual(1000)
  },
)

test.each([
  { end: 1n, refused: { divergingEpoch: { epoch: 0, endOffset: 1n } } },
  { end: 100n, refused: { errorCode: ERROR_CODES.OFFSET_OUT_OF_RANGE } },
])('a follower that continues at $end removes its segments in turns', async ({ end, refused }) => {
  const { controller, broker } = await member()
  const batches = range(40).map((i) => {
    const builder = new BatchBuilder({ baseOffset: BigInt(i), partitionLeaderEpoch: 0 })
    builder.append(BigInt(Date.now() + i * 8 * 86_400_000), { key: null, value: null })
    return builder.build() ?? expect.fail('no batch')
  })
  const work = meter()
  using ask = vi.spyOn(BrokerConnections.prototype, 'send')
  using remove = vi.spyOn(LogSegment.prototype, 'deleteFiles')
  remove.mockImplementation(() => work.count())
  for (const data of [{ records: Buffer.concat(batches) }, { records: null, ...refused }]) {
    ask.mockImplementationOnce((_leader, _exchange, request) => {
      const topicId = (request as FetchRequest).topics[0]?.topicId
      const partitions = [{ partitionIndex: 0, errorCode: 0, highWatermark: 0n, ...data }]
      return Promise.resolve({ responses: [{ topicId, partitions }] })
    })
  }
  const offsets = 'errorCode' in refused ? [end, end] : []
  for (const offset of offsets) ask.mockResolvedValueOnce(listed(offset))
  controller.createTopic('orders', [3, NODE])
  await vi.waitUntil(() => ask.mock.calls.length > 2 + offsets.length, 60_000)
  expect(broker.logs.logs.get('orders-0')?.log.logEndOffset).toBe(end)
  expect(work.mostInATurn).toBeGreaterThan(0)
  expect(work.mostInATurn).toBeLessThanOrEqual(9)
})

test('joins the parts of a snapshot of the metadata in turns', async () => {
  const { controller, broker } = await member()
  controller.addGroupSettings(2000)
  controller.takeSnapshot()
  const work = meter()
  const parts = (buffers: readonly Uint8Array[]): number =>
    buffers.filter(({ length }) => length === 2 ** 20).length
  const concat = Buffer.concat.bind(Buffer)
  using joins = vi.spyOn(Buffer, 'concat')
  joins.mockImplementation((buffers, length) => {
    // Frames are joined, too.
    if (parts(buffers) > 1) work.count(parts(buffers))
    return concat(buffers, length)
  })
  using copies = vi.spyOn(Buffer.prototype as Buffer, 'copy')
  copies.mockImplementation(function (this: Buffer, target, at = 0, from, to) {
    const bytes = this.subarray(from, to).subarray(0, target.length - at)
    work.count(parts([bytes]))
    target.set(bytes, at)
    return bytes.length
  })
  await expect.poll(() => broker.services.metadata.image.groupConfigs.size).toBe(2000)
  expect(work.mostInATurn).toBeGreaterThan(0)
  expect(work.mostInATurn).toBeLessThan(5)
})

/** An answer to ListOffsets. */
function listed(offset: bigint): object {
  return { topics: [{ name: 'orders', partitions: [{ partitionIndex: 0, errorCode: 0, offset }] }] }
}
