import { ConfigResourceTypes, Kafka, logLevel } from 'kafkajs'
import { randomBytes } from 'node:crypto'
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises'
import { expect, test, vi } from 'vitest'
import { Cluster } from '../../../src/kafka/client/cluster.ts'
import { ERROR_CODES } from '../../../src/base/error-codes.ts'
import { StorageIoError } from '../../../src/base/errors.ts'
import { DELETE_RECORDS_REQUEST } from '../../../src/kafka/protocol/messages/delete-records-request.ts'
import { DELETE_RECORDS_RESPONSE } from '../../../src/kafka/protocol/messages/delete-records-response.ts'
import { DESCRIBE_TOPIC_PARTITIONS_REQUEST } from '../../../src/kafka/protocol/messages/describe-topic-partitions-request.ts'
import { DESCRIBE_TOPIC_PARTITIONS_RESPONSE } from '../../../src/kafka/protocol/messages/describe-topic-partitions-response.ts'
import { WRITE_TXN_MARKERS_REQUEST } from '../../../src/kafka/protocol/messages/write-txn-markers-request.ts'
import { WRITE_TXN_MARKERS_RESPONSE } from '../../../src/kafka/protocol/messages/write-txn-markers-response.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import {
  diskFileSystem,
  META_PROPERTIES_NAME as META,
  readMetaProperties,
} from '../../../src/storage/index.ts'
import type { Broker } from '../../../src/server/broker.ts'
import type { TransactionCoordinator } from '../../../src/server/transactions/coordinator.ts'
import { atEndOfTest } from '../../support/cleanup.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { fakeController } from '../../support/kafka/fake-controller.ts'
import {
  clientOf,
  FAST,
  followerOf,
  NODE,
  recordAt,
  started,
  startedAlone,
} from '../../support/kafka/mini-cluster.ts'
import { CONTROLLER, MiniController } from '../../support/kafka/mini-controller.ts'
import { memberOf } from '../../support/restore.ts'

const DELETE_RECORDS = {
  request: DELETE_RECORDS_REQUEST,
  response: DELETE_RECORDS_RESPONSE,
  lastVersion: 2,
}

const DESCRIBE_PARTITIONS = {
  request: DESCRIBE_TOPIC_PARTITIONS_REQUEST,
  response: DESCRIBE_TOPIC_PARTITIONS_RESPONSE,
  lastVersion: 0,
}

/** Commits a transaction that has a partition and no records. */
async function commitEmpty(transactions: TransactionCoordinator, id: string): Promise<void> {
  const begin = { transactionalId: id, timeoutMs: 10_000, expected: undefined }
  await expect.poll(() => transactions.initProducerId(begin)).toHaveProperty('producerId')
  const known = transactions.describe(id)
  if (typeof known !== 'object') throw new Error(known)
  const partitions = new Map([['orders', new Set([0])]])
  expect(transactions.addPartitions(id, { ...known, partitions, clientVersion: 0 })).toBe('NONE')
  transactions.endTransaction(id, { ...known, outcome: 'COMMIT', clientVersion: 0 })
}

test('registers, serves what the controllers give it, and passes on what they decide', async () => {
  const controller = await MiniController.start()
  const broker = await started(controller)
  const { admin, producer } = await clientOf(broker)
  await admin.createTopics({ topics: [{ topic: 'orders' }], waitForLeaders: true })
  const [sent] = await producer.send({ topic: 'orders', acks: -1, messages: [{ value: 'a' }] })
  expect(sent).toMatchObject({ errorCode: 0, baseOffset: '0' })
  expect(await admin.fetchTopicOffsets('orders')).toMatchObject([{ high: '1' }])
  expect(controller.registrations).toMatchObject([{ brokerId: NODE, previousBrokerEpoch: -1n }])
})

test('refuses the id of a controller, and does not read the metadata under it', async () => {
  const controller = await MiniController.start()
  const nodeId = CONTROLLER
  await expect(startedAlone(controller, { nodeId })).rejects.toMatchObject({
    message: `node id ${nodeId} is that of a controller`,
    hint: `choose a --node-id that no other node has; the controllers are ${nodeId}`,
  })
  expect([...controller.observers]).toEqual([-1])
  await started(controller)
  await expect.poll(() => [...controller.observers]).toEqual([-1, NODE])
})

test('has the listener that the brokers of the cluster look for, and looks for theirs', async () => {
  const controller = await MiniController.start()
  controller.addBroker(3, 1)
  const broker = await started(controller, { listenerName: 'INTERNAL' })
  const { port } = broker.address
  const listener = { name: 'INTERNAL', host: '127.0.0.1', port, securityProtocol: 0 }
  expect(controller.registrations).toMatchObject([{ listeners: [listener] }])
  expect(broker.services.nodes.all(broker.address)).toMatchObject([{ nodeId: NODE, port }])
  const { admin } = await clientOf(broker)
  const configNames = ['listeners', 'process.roles']
  const { resources } = await admin.describeConfigs({
    ...{ includeSynonyms: false },
    resources: [{ type: ConfigResourceTypes.BROKER, name: String(NODE), configNames }],
  })
  const values = resources[0]?.configEntries.map(({ configValue }) => configValue)
  expect(values?.sort()).toEqual([`INTERNAL://127.0.0.1:${port}`, 'broker'])
})

test('acknowledges a record when its followers have it, and drops one that does not ask', async () => {
  const controller = await MiniController.start()
  const broker = await started(controller)
  controller.addBroker(3, 1)
  const topicId = controller.createTopic('orders', [NODE, 3])
  const { producer } = await clientOf(broker)
  let isAnswered = false
  const sending = producer
    .send({ topic: 'orders', acks: -1, messages: [{ value: 'a' }] })
    .then(() => (isAnswered = true))
  const ask = await followerOf(broker, topicId)
  await expect.poll(async () => (await ask(0n)).length).toBeGreaterThan(0)
  expect(isAnswered).toBe(false)
  await ask(1n)
  await sending
  // The next one is acknowledged when the controllers have taken the silent follower out of the in-sync replicas.
  await producer.send({ topic: 'orders', acks: -1, messages: [{ value: 'b' }] })
  expect(controller.proposals).toContainEqual([NODE])
})

test('deletes records when its followers have done so', async () => {
  const controller = await MiniController.start()
  const brokerConfig = { ...FAST, 'replica.lag.time.max.ms': '30000' }
  const broker = await started(controller, { brokerConfig })
  controller.addBroker(3, 1)
  const topicId = controller.createTopic('orders', [NODE, 3])
  const { producer } = await clientOf(broker)
  await producer.send({ topic: 'orders', acks: 1, messages: [{ value: 'a' }, { value: 'b' }] })
  const ask = await followerOf(broker, topicId)
  await ask(2n)
  let isAnswered = false
  const client = await Cluster.connect({ bootstrap: `127.0.0.1:${broker.address.port}` })
  atEndOfTest(() => client.close())
  const topics = [{ name: 'orders', partitions: [{ partitionIndex: 0, offset: 1n }] }]
  const deleting = client
    .send(NODE, DELETE_RECORDS, { topics, timeoutMs: 60_000 })
    .finally(() => (isAnswered = true))
  const log = broker.logs.logs.get('orders-0')?.log
  await expect.poll(() => log?.logStartOffset).toBe(1n)
  await ask(2n)
  expect(isAnswered).toBe(false)
  await ask(2n, 1n)
  const partitions = [{ errorCode: 0, lowWatermark: 1n }]
  expect(await deleting).toMatchObject({ topics: [{ partitions }] })
})

test('leaves with the consent of the controllers, and says at the next start which life was the last', async () => {
  const controller = await MiniController.start()
  const dir = temporaryDir()
  const first = await started(controller, { dir })
  controller.createTopic('orders', [NODE])
  const { producer } = await clientOf(first)
  await producer.send({ topic: 'orders', messages: [{ value: 'a' }] })
  controller.held.add(NODE)
  const closing = first.close()
  await producer.send({ topic: 'orders', messages: [{ value: 'b' }] })
  controller.held.clear()
  await closing
  const second = await started(controller, { dir })
  const [, { previousBrokerEpoch = -1n } = {}] = controller.registrations
  expect(previousBrokerEpoch).toBeGreaterThan(0n)
  expect(second.logs.logs.get('orders-0')?.log.logEndOffset).toBe(2n)
  expect(second.recovered).toBe(false)
})

test('coordinates the groups of partitions that it leads, and no others', async () => {
  const controller = await MiniController.start()
  const broker = await started(controller)
  const topicId = controller.createTopic('__consumer_offsets', [NODE])
  controller.createTopic('orders', [NODE])
  const { admin, producer } = await clientOf(broker)
  await producer.send({ topic: 'orders', messages: [{ value: 'a' }, { value: 'b' }] })
  const offset = [{ partition: 0, offset: '1' }]
  const consumer = await memberOf('readers', `127.0.0.1:${broker.address.port}`, 'orders')
  await consumer.commitOffsets(offset.map((each) => ({ topic: 'orders', ...each })))
  await consumer.disconnect()
  const committed = await admin.fetchOffsets({ groupId: 'readers', topics: ['orders'] })
  expect(committed).toMatchObject([{ partitions: offset }])
  const { groups, replicas } = broker.services
  expect(groups.describe('readers')).toMatchObject({ state: 'Empty' })
  controller.moveLeader(topicId, 3)
  while (typeof replicas.partition('__consumer_offsets', 0) !== 'string') await sleep(10)
  expect(groups.describe('readers')).toBe('NOT_COORDINATOR')
  controller.moveLeader(topicId, NODE)
  while (typeof replicas.partition('__consumer_offsets', 0) === 'string') await sleep(10)
  expect(groups.describe('readers')).toMatchObject({ state: 'Empty' })
})

test('coordinates transactions, and completes after an election what was prepared before', async () => {
  const controller = await MiniController.start()
  const broker = await started(controller)
  const topicId = controller.createTopic('__transaction_state', [NODE])
  for (const topic of ['__consumer_offsets', 'orders']) controller.createTopic(topic, [NODE])
  const { replicas, transactions } = broker.services
  const kafka = new Kafka({
    ...{ brokers: [`127.0.0.1:${broker.address.port}`], logLevel: logLevel.NOTHING },
  })
  const producer = kafka.producer({ transactionalId: 'copy', maxInFlightRequests: 1 })
  await producer.connect()
  atEndOfTest(() => producer.disconnect())
  const hold = broker.holdMarkers()
  const transaction = await producer.transaction()
  await transaction.send({ topic: 'orders', messages: [{ value: 'a' }] })
  await transaction.commit()
  expect(transactions.describe('copy')).toMatchObject({ state: 'PrepareCommit' })
  controller.moveLeader(topicId, 3)
  while (typeof replicas.partition('__transaction_state', 0) !== 'string') await sleep(10)
  hold.release()
  expect(transactions.describe('copy')).toBe('NOT_COORDINATOR')
  expect(broker.logs.logs.get('orders-0')?.log.lastStableOffset).toBe(0n)
  controller.moveLeader(topicId, NODE)
  await expect.poll(() => transactions.describe('copy')).toMatchObject({ state: 'CompleteCommit' })
  expect(broker.logs.logs.get('orders-0')?.log.lastStableOffset).toBe(2n)
})

test('writes the markers of a transaction when its followers know the outcome', async () => {
  const controller = await MiniController.start()
  const brokerConfig = { ...FAST, 'replica.lag.time.max.ms': '30000' }
  const broker = await started(controller, { brokerConfig })
  controller.addBroker(3, 1)
  const topicId = controller.createTopic('__transaction_state', [NODE, 3])
  controller.createTopic('orders', [NODE])
  while (broker.logs.logs.size < 2) await sleep(10)
  const { transactions } = broker.services
  await commitEmpty(transactions, 'copy')
  await sleep(100)
  const end = (name: string): bigint => broker.logs.logs.get(name)?.log.logEndOffset ?? -1n
  expect(end('orders-0')).toBe(0n)
  const ask = await followerOf(broker, topicId)
  await ask(end('__transaction_state-0'))
  await expect.poll(() => end('orders-0')).toBe(1n)
})

test('has the leaders of partitions write markers, several at a time, until they have done so', async () => {
  const sizes: number[] = []
  const leader = await fakeController({
    fetch: () => ({}),
    others: {
      WriteTxnMarkers: ({ reader, apiVersion, respond }) => {
        const { markers } = WRITE_TXN_MARKERS_REQUEST.read(reader, apiVersion)
        sizes.push(markers.length)
        // The replica has moved away, as the coordinator will hear.
        const errorCode = sizes.length === 1 ? ERROR_CODES.UNKNOWN_TOPIC_OR_PARTITION : 0
        const partitions = [{ partitionIndex: 0, errorCode }]
        return respond(WRITE_TXN_MARKERS_RESPONSE, {
          markers: markers.map(({ producerId }) => {
            return { producerId, topics: [{ name: 'orders', partitions }] }
          }),
        })
      },
    },
  })
  const controller = await MiniController.start()
  const broker = await started(controller)
  controller.addBroker(3, leader)
  controller.createTopic('__transaction_state', [NODE])
  controller.createTopic('orders', [3])
  while (broker.logs.logs.size === 0) await sleep(10)
  const { transactions } = broker.services
  const hold = broker.holdMarkers()
  const ids = ['a', 'b', 'c']
  for (const id of ids) await commitEmpty(transactions, id)
  hold.release()
  for (const id of ids) {
    await expect.poll(() => transactions.describe(id)).toMatchObject({ state: 'CompleteCommit' })
  }
  expect(sizes).toEqual([1, 2, 1])
})

test('coordinators write nothing while too few replicas are in sync', async () => {
  const controller = await MiniController.start()
  const broker = await started(controller, {
    brokerConfig: { ...FAST, 'min.insync.replicas': '2' },
  })
  controller.createTopic('orders', [NODE, 3])
  const { replicas } = broker.services
  const partition = await vi.waitUntil(() => {
    const found = replicas.partition('orders', 0)
    return typeof found !== 'string' && found.followers?.hasMinIsr === false && found
  }, 60_000)
  const builder = new BatchBuilder()
  builder.append(0n, { key: null, value: null })
  const batch = Buffer.from(builder.build() ?? [])
  const { errorCode } = replicas.append(partition, batch, { origin: 'coordinator' })
  expect(errorCode).toBe(ERROR_CODES.NOT_ENOUGH_REPLICAS)
  expect(replicas.append(partition, batch).errorCode).toBe(ERROR_CODES.NONE)
})

test('cannot go on when its disk fails', async () => {
  const controller = await MiniController.start()
  const failures: unknown[] = []
  const dir = temporaryDir()
  const onFatal = (error: unknown): void => void failures.push(error)
  const broker = await startedAlone(controller, { dir, onFatal })
  controller.createTopic('orders', [NODE])
  const { producer } = await clientOf(broker)
  await producer.send({ topic: 'orders', messages: [{ value: 'a' }] })
  // The broker looks for its files only once in a turn of the event loop.
  await nextTurn()
  rmSync(join(dir, 'orders-0'), { recursive: true })
  const { replicas } = broker.services
  const partition = replicas.partition('orders', 0)
  if (typeof partition === 'string') throw new Error(partition)
  const builder = new BatchBuilder()
  builder.append(0n, { key: null, value: Buffer.from('b') })
  const batch = Buffer.from(builder.build() ?? [])
  expect(replicas.append(partition, batch).errorCode).toBe(ERROR_CODES.KAFKA_STORAGE_ERROR)
  expect(failures).toMatchObject([{ code: 'KAFKATS_STORAGE_IO' }])
  await expect(broker.close()).rejects.toThrow('an earlier write')
})

test('has several log directories, and goes on when one of them fails', async () => {
  const controller = await MiniController.start()
  const [dir, other] = [temporaryDir(), temporaryDir()]
  const failures: unknown[] = []
  const onFatal = (error: unknown): void => void failures.push(error)
  const broker = await started(controller, { dir, moreDirs: [other], onFatal })
  const ids = [dir, other].map((logDir) => readMetaProperties(diskFileSystem, join(logDir, META)))
  const [mine, theirs] = ids.map(({ directoryId = '' }) => directoryId)
  expect(controller.registrations[0]?.logDirs).toEqual([mine, theirs].sort())
  const placed = controller.createTopic('placed', [NODE], [theirs ?? ''])
  const free = controller.createTopic('free', [NODE])
  await expect.poll(() => controller.assignments).toEqual(new Map([[free, mine]]))
  expect(controller.assignments.has(placed)).toBe(false)
  const { admin, producer } = await clientOf(broker)
  for (const topic of ['placed', 'free']) {
    await producer.send({ topic, messages: [{ value: 'a' }] })
  }
  rmSync(join(other, 'placed-0'), { recursive: true })
  const { replicas } = broker.services
  const partition = replicas.partition('placed', 0)
  if (typeof partition === 'string') throw new Error(partition)
  const builder = new BatchBuilder()
  builder.append(0n, { key: null, value: null })
  replicas.append(partition, Buffer.from(builder.build() ?? []))
  await expect.poll(() => controller.offlineLogDirs).toEqual([theirs])
  expect(replicas.partition('placed', 0)).toBe('KAFKA_STORAGE_ERROR')
  await producer.send({ topic: 'free', messages: [{ value: 'b' }] })
  expect(await admin.fetchTopicOffsets('free')).toMatchObject([{ high: '2' }])
  expect(failures).toEqual([])
})

test('leaves it to others to lead what is in a log directory that is gone, though nobody writes to it', async () => {
  const controller = await MiniController.start()
  const [dir, other] = [temporaryDir(), temporaryDir()]
  const brokerConfig = { ...FAST, 'replica.high.watermark.checkpoint.interval.ms': '20' }
  const broker = await started(controller, { dir, moreDirs: [other], brokerConfig })
  const { directoryId = '' } = readMetaProperties(diskFileSystem, join(other, META))
  controller.createTopic('orders', [NODE], [directoryId])
  await expect.poll(() => broker.logs.logs.has('orders-0')).toBe(true)
  rmSync(other, { recursive: true })
  await expect.poll(() => controller.offlineLogDirs).toEqual([directoryId])
  expect(broker.services.replicas.partition('orders', 0)).toBe('KAFKA_STORAGE_ERROR')
})

test.each([
  [
    'a write that nobody waits for',
    (broker: Broker, dir: string) => {
      rmSync(dir, { recursive: true })
      expect(() => broker.logs.logs.get('orders-0')?.log.roll()).toThrow(StorageIoError)
    },
  ],
  [
    'a read',
    (broker: Broker) => {
      const { replicas } = broker.services
      const partition = replicas.partition('orders', 0)
      if (typeof partition === 'string') throw new Error(partition)
      vi.spyOn(partition.log, 'read').mockImplementation(() => {
        throw new StorageIoError('cannot read')
      })
      const limits = { maxBytes: 1, minOneMessage: true, isolation: 'log_end' } as const
      const from = { fetchOffset: 0n, currentLeaderEpoch: -1, lastFetchedEpoch: -1 }
      replicas.read({ partition, ...from, ...limits })
    },
  ],
])('does not lead a partition on a disk that fails at %s', async (_, work) => {
  const controller = await MiniController.start()
  const [dir, other] = [temporaryDir(), temporaryDir()]
  const broker = await started(controller, { dir, moreDirs: [other] })
  const { directoryId = '' } = readMetaProperties(diskFileSystem, join(other, META))
  controller.createTopic('orders', [NODE], [directoryId])
  await expect.poll(() => broker.logs.logs.has('orders-0')).toBe(true)
  work(broker, join(other, 'orders-0'))
  await expect.poll(() => controller.offlineLogDirs).toEqual([directoryId])
})

test('has a topic that was created again after the log directory of its name had failed', async () => {
  const controller = await MiniController.start()
  const [dir, other] = [temporaryDir(), temporaryDir()]
  const broker = await startedAlone(controller, { dir, moreDirs: [other] })
  const [mine, theirs] = [dir, other].map((logDir) => {
    return readMetaProperties(diskFileSystem, join(logDir, META)).directoryId ?? ''
  })
  const topicId = controller.createTopic('orders', [NODE], [theirs ?? ''])
  controller.createTopic('lost', [NODE], [theirs ?? ''])
  await expect.poll(() => broker.logs.logs.size).toBe(2)
  const { replicas } = broker.services
  const partition = replicas.partition('lost', 0)
  if (typeof partition === 'string') throw new Error(partition)
  rmSync(join(other, 'lost-0'), { recursive: true })
  replicas.append(partition, recordAt(0n))
  await expect.poll(() => controller.offlineLogDirs).toEqual([theirs])
  controller.write({ type: 'RemoveTopicRecord', value: { topicId } })
  controller.createTopic('orders', [NODE], [mine ?? ''])
  await expect.poll(() => replicas.partition('orders', 0)).toMatchObject({ isFollowed: false })
  await broker.close()
  const { logs } = await started(controller, { dir, moreDirs: [other] })
  expect(logs.logs.get('orders-0')?.log.dir).toBe(join(dir, 'orders-0'))
  expect(readdirSync(other).filter((name) => name.startsWith('orders-0'))).toEqual([
    expect.stringMatching(/-stray$/),
  ])
})

test('tells clients of replicas whose log directory has failed, and of leaders that they cannot reach', async () => {
  const controller = await MiniController.start()
  const { services, address } = await started(controller, { listenerName: 'INSIDE' })
  controller.addBroker(3, 1)
  controller.createTopic('far', [3])
  controller.createTopic('offline', [NODE], ['AAAAAAAAAAAAAAAAAAAAAg'])
  controller.createTopic('orders', [NODE])
  const known = { leaderEpoch: 0, partitionEpoch: 0 }
  const row = (topic: string) => services.nodes.partitionRow(topic, 0, known)
  await expect.poll(() => row('orders')).toMatchObject({ errorCode: 0, offlineReplicas: [] })
  expect(row('offline')).toMatchObject({ leaderId: NODE, offlineReplicas: [NODE] })
  expect(row('far')).toMatchObject({ errorCode: ERROR_CODES.LISTENER_NOT_FOUND, leaderId: -1 })
  const cluster = await Cluster.connect({ bootstrap: `127.0.0.1:${address.port}` })
  atEndOfTest(() => cluster.close())
  const far = { topics: [{ name: 'far' }], responsePartitionLimit: 10, cursor: null }
  const { topics } = await cluster.send(NODE, DESCRIBE_PARTITIONS, far)
  expect(topics[0]?.partitions).toMatchObject([{ errorCode: 0, leaderId: -1 }])
})

test('does not start with a partition that cannot be opened, and says how to get it back', async () => {
  const controller = await MiniController.start()
  const dir = temporaryDir()
  const first = await startedAlone(controller, { dir })
  controller.createTopic('orders', [NODE, 3])
  while (first.logs.logs.size === 0) await sleep(10)
  await first.close()
  writeFileSync(join(dir, 'orders-0/copy.index'), '')
  await expect(startedAlone(controller, { dir })).rejects.toMatchObject({
    message: expect.stringContaining('orders-0 cannot be opened') as string,
    hint: expect.stringContaining('copies the partition from the other replicas') as string,
  })
})

test('refuses a directory of another node, cluster or controller, and changes nothing', async () => {
  const controller = await MiniController.start()
  const dir = temporaryDir()
  const path = join(dir, 'meta.properties')
  for (const [text, reason] of [
    ['version=1\ncluster.id=fake\nnode.id=7\n', /belongs to node 7, not to node 2/],
    ['version=1\ncluster.id=other\nnode.id=2\n', /belongs to cluster other/],
  ] as const) {
    writeFileSync(path, text)
    await expect(started(controller, { dir })).rejects.toThrow(reason)
    expect(readFileSync(path, 'latin1')).toBe(text)
    expect(existsSync(join(dir, '.lock'))).toBe(false)
  }
  const copy = temporaryDir()
  const id = 'directory.id=AAAAAAAAAAAAAAAAAAAAew\n'
  for (const each of [dir, copy]) {
    writeFileSync(join(each, META), `version=1\ncluster.id=fake\nnode.id=${NODE}\n${id}`)
  }
  await expect(started(controller, { dir, moreDirs: [copy] })).rejects.toThrow('same directory.id')
  await expect(started(controller, { dir, moreDirs: [`${dir}/`] })).rejects.toThrow('named twice')
  expect(controller.registrations).toEqual([])
})

test('appends nothing for a request that was checked before another node became leader', async () => {
  const controller = await MiniController.start()
  const broker = await started(controller)
  const topicId = controller.createTopic('orders', [NODE])
  const { producer } = await clientOf(broker)
  await producer.send({ topic: 'orders', messages: [{ value: 'a' }] })
  const { replicas, metadata } = broker.services
  const partition = replicas.partition('orders', 0)
  if (typeof partition === 'string') throw new Error(partition)
  controller.moveLeader(topicId, 3)
  while (replicas.partition('orders', 0) !== 'NOT_LEADER_OR_FOLLOWER') await sleep(10)
  expect(metadata.image.topics.get('orders')?.partitions[0]?.leaderEpoch).toBe(1)
  const builder = new BatchBuilder({ compressionType: 'gzip' })
  for (let i = 0; i < 2000; i++) {
    builder.append(0n, { key: null, value: randomBytes(100) })
  }
  const batch = Buffer.from(builder.build() ?? [])
  const refused = { errorCode: ERROR_CODES.NOT_LEADER_OR_FOLLOWER, baseOffset: -1n }
  expect(replicas.append(partition, batch)).toMatchObject(refused)
  const slowly = replicas.appendFromClient(partition, batch, {})
  expect(typeof slowly === 'function' ? await slowly() : slowly).toMatchObject(refused)
  expect(partition.log.logEndOffset).toBe(1n)
})
