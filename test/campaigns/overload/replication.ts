import { strict as assert } from 'node:assert'
import { type AddressInfo, createServer } from 'node:net'
import { Readable } from 'node:stream'
import { setTimeout as sleep } from 'node:timers/promises'
import { ZERO_UUID } from '../../../src/base/bytes/uuid.ts'
import { ERROR_CODES } from '../../../src/base/error-codes.ts'
import type { PartitionData } from '../../../src/kafka/protocol/messages/fetch-response.ts'
import type { ProduceRequest } from '../../../src/kafka/protocol/messages/produce-request.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { batchesIn } from '../../../src/records/batches.ts'
import type { MiniController } from '../../support/kafka/mini-controller.ts'
import { addPeer, served, servedFetches } from '../../support/kafka/peer.ts'
import { AttackClient, frameOf } from './client.ts'
import { ADD_PARTITIONS_TO_TXN, CREATE_TOPICS, FETCH, PRODUCE } from './exchanges.ts'
import type { Attack, Scenario } from './scenario.ts'
import { begin, type Producer, VERSION_2 } from './support/coordinators.ts'
import { connectAll } from './support/crowds.ts'
import {
  append,
  batch,
  createTopics,
  DELETE_RECORDS,
  fetchOf,
  msOf,
  produceTo,
  range,
} from './support/requests.ts'

/** Appends a record of a transaction to `wide`. @returns the error code */
async function send(
  client: AttackClient,
  { transactionalId, producerId, producerEpoch }: Producer,
  baseSequence = 0,
  apiVersion = 12,
): Promise<number | undefined> {
  const builder = new BatchBuilder({
    producerId,
    producerEpoch,
    baseSequence,
    isTransactional: true,
  })
  builder.append(BigInt(Date.now()), { key: null, value: null })
  const request = produceTo([{ name: 'wide', records: builder.build() ?? null }])
  const answer = await client.call(PRODUCE, apiVersion, { ...request, transactionalId })
  return answer?.responses[0]?.partitionResponses[0]?.errorCode
}

const MB = Buffer.alloc(1e6)

/** From `go` on the broker follows a leader that answers its first request with a start and so many MB. */
function flooding(startOf: (request: Buffer) => Buffer, count: number): Omit<Scenario, 'name'> {
  return {
    cluster: (controller) => {
      const server = createServer((socket) => {
        server.close()
        socket.on('error', () => undefined)
        socket.once('data', (request: Buffer) => {
          const pieces = [startOf(request), ...range(count).map(() => MB)]
          Readable.from(pieces).pipe(socket, { end: false })
        })
      })
      server.unref().listen(0, '127.0.0.1', () => {
        controller.addBroker(3, (server.address() as AddressInfo).port)
      })
      onGo(controller, () => controller.createTopic('wide', [3, 2]))
    },
    run: go,
  }
}

/** @throws if the work takes more than 3 s */
async function soon(what: string, work: () => Promise<unknown>): Promise<string> {
  const startedAt = performance.now()
  await work()
  const ms = Math.round(performance.now() - startedAt)
  assert(ms < 3000, `${what} after ${ms} ms`)
  return `${what} after ${ms} ms`
}

const TRANSACTIONS = '__transaction_state'

/** Follows the transactions as broker 3, with 10 ms between two fetches. */
async function follow(client: AttackClient): Promise<void> {
  for (let fetchOffset = 0n; !client.isClosed; await sleep(10)) {
    const fetch = fetchOf(TRANSACTIONS, [0], { fetchOffset, maxWaitMs: 500 })
    const answer = await client.call(FETCH, 12, { ...fetch, minBytes: 1, replicaId: 3 })
    const records = answer?.responses[0]?.partitions[0]?.records
    if (!Buffer.isBuffer(records)) continue
    for (const { lastOffset } of batchesIn(records)) fetchOffset = lastOffset + 1n
  }
}

/** They wait as long as they like, and each append tries them all. */
function waitingDeletions(clients: number, count: number): Omit<Scenario, 'name'> {
  return {
    cluster: (controller) => {
      controller.addBroker(3, 1)
      controller.createTopic('t', [2, 3])
      controller.createTopic('other', [2, 3])
    },
    run: async (port) => {
      const partitions = range(count).map(() => ({ partitionIndex: 0, offset: 0n }))
      const frame = frameOf(DELETE_RECORDS.request, 2, {
        topics: [{ name: 't', partitions }],
        timeoutMs: 2 ** 31 - 1,
      })
      for (const { socket } of await connectAll(port, clients)) socket.write(frame)
      const client = await AttackClient.connect(port)
      const [producer, follower] = [
        await AttackClient.connect(port),
        await AttackClient.connect(port),
      ]
      const waits: number[] = []
      await sleep(3000)
      for (const i of range(100)) {
        await client.call(PRODUCE, 9, { ...produceTo([{ name: 't', records: batch(1) }]), acks: 1 })
        const copy = async (): Promise<void> => {
          const request = { ...fetchOf('other', [0], { fetchOffset: BigInt(i + 1) }), replicaId: 3 }
          while ((await follower.call(FETCH, 12, request))?.responses[0]?.partitions[0]?.errorCode);
        }
        waits.push(await msOf(() => Promise.all([append(producer, batch(1), 'other'), copy()])))
      }
      const median = waits.sort((a, b) => a - b)[50] ?? 0
      const deletion = {
        topics: [{ name: 'light', partitions: partitions.slice(0, 1) }],
        timeoutMs: 1000,
      }
      const deleted = await soon('another deletion', () =>
        Promise.race([producer.call(DELETE_RECORDS, 2, deletion), sleep(10_000)]),
      )
      return `acks=all of another topic takes ${median.toFixed(0)} ms; ${deleted}`
    },
  }
}

/** The controllers change something when the attacker has created the topic `go`. */
function onGo(controller: MiniController, change: () => void): void {
  const timer = setInterval(() => {
    if (!controller.creations.some(({ name }) => name === 'go')) return
    clearInterval(timer)
    change()
  }, 50).unref()
}

async function go(port: number): Promise<string> {
  await createTopics(port, ['go'])
  await sleep(3000)
  return 'done'
}

/** 300 clients send a frame, 100 at a time, and are reset. */
async function sendAndLeave(port: number, frame: Buffer): Promise<void> {
  for (let round = 0; round < 3; round++) {
    const clients = await connectAll(port, 100)
    for (const { socket } of clients) socket.write(frame)
    await sleep(1500)
    for (const { socket } of clients) socket.resetAndDestroy()
  }
}

/** @throws if a batch of 1 MB for the topic `go` is not taken within 20 s */
async function producedSoon(port: number): Promise<string> {
  const startedAt = performance.now()
  const client = await AttackClient.connect(port)
  const produced = client.call(PRODUCE, 9, produceTo([{ name: 'go', records: batch(1e6) }]))
  assert(await Promise.race([produced, sleep(20_000, undefined)]), 'no answer after 20 s')
  return `produced after ${(performance.now() - startedAt).toFixed(0)} ms`
}

/** Broker 3 coordinates all transactions. It tells its versions, and ends a connection after so long without a word. */
function addSilentCoordinator(controller: MiniController, silentMs: number): void {
  const silence = (): Promise<never> => sleep(silentMs).then(() => assert.fail('no answer'))
  addPeer(controller, [served(ADD_PARTITIONS_TO_TXN, silence)])
  controller.createTopic('__transaction_state', [3])
  controller.createTopic('wide', [2])
}

function transactionalProduce(id: number, value: Buffer | null): ProduceRequest {
  const producer = { producerId: BigInt(id), producerEpoch: 0, baseSequence: 0 }
  const builder = new BatchBuilder({ ...producer, isTransactional: true })
  builder.append(BigInt(Date.now()), { key: null, value })
  return {
    ...produceTo([{ name: 'wide', records: builder.build() ?? null }]),
    transactionalId: `t-${id}`,
  }
}

/** Broker 3 has so many small batches in each partition, from the topic `go` on. */
function addLeader(controller: MiniController, batchCount: number): void {
  const batches = range(batchCount).map((offset) => {
    const bytes = batch(10)
    bytes.writeBigInt64BE(BigInt(offset))
    bytes.writeInt32BE(0, 12)
    return bytes
  })
  const all = Buffer.concat(batches)
  let end = 0n
  onGo(controller, () => (end = BigInt(batchCount)))
  serveFetches(controller, (offset) => ({ highWatermark: end, records: offset < end ? all : null }))
}

/** Adds broker 3, which answers fetches after half a second. */
function serveFetches(
  controller: MiniController,
  dataFrom: (offset: bigint) => Partial<PartitionData>,
): void {
  addPeer(controller, [servedFetches(500, dataFrom)])
}

/** The broker follows broker 3 in each partition of `wide`. */
function following(partitions: number, batchCount: number): Omit<Scenario, 'name'> {
  return {
    cluster: (controller) => {
      addLeader(controller, batchCount)
      controller.createTopic('wide', [3, 2], undefined, partitions)
    },
    run: async (port) => {
      await createTopics(port, ['go'])
      const startedAt = performance.now()
      const client = await AttackClient.connect(port)
      const last = fetchOf('wide', [partitions - 1])
      for (;;) {
        const copied = (await client.call(FETCH, 12, last))?.responses[0]?.partitions[0]
        assert(copied !== undefined)
        if (copied.highWatermark === BigInt(batchCount)) break
        await sleep(200)
      }
      return `copied after ${(performance.now() - startedAt).toFixed(0)} ms`
    },
  }
}

/** A record with acks=all for each partition of `wide`, and a fetch of broker 3 that has them all. */
function replicated(partitions: number): Omit<Scenario, 'name'> {
  return {
    cluster: (controller) => {
      controller.addBroker(3, 1)
      controller.createTopic('wide', [2, 3], undefined, partitions)
    },
    run: async (port) => {
      const [producer, follower] = [
        await AttackClient.connect(port),
        await AttackClient.connect(port),
      ]
      const records = batch(10)
      const partitionData = range(partitions).map((index) => ({ index, records }))
      const topicData = [{ name: 'wide', topicId: ZERO_UUID, partitionData }]
      const produced = producer.call(PRODUCE, 9, { ...produceTo([]), topicData })
      const last = { ...fetchOf('wide', [partitions - 1], { fetchOffset: 1n }), replicaId: 3 }
      while (
        (await follower.call(FETCH, 12, last))?.responses[0]?.partitions[0]?.errorCode ===
        ERROR_CODES.OFFSET_OUT_OF_RANGE
      )
        await sleep(200)
      await sleep(500)
      const startedAt = performance.now()
      const fetch = { ...fetchOf('wide', range(partitions), { fetchOffset: 1n }), replicaId: 3 }
      await follower.call(FETCH, 12, fetch)
      const answers = (await produced)?.responses[0]?.partitionResponses
      assert(
        answers?.every(({ errorCode }) => errorCode === 0),
        'not acknowledged',
      )
      return `acknowledged after ${(performance.now() - startedAt).toFixed(0)} ms`
    },
  }
}

export const REPLICATION_ATTACKS: readonly Attack[] = [
  {
    name: 'copying',
    guard: 'the lane copying',
    load: 'a leader with 25,000 small batches in four followed partitions',
    ...following(4, 25_000),
  },
  {
    name: 'wide-acks-all',
    guard: 'the lanes outcomes and purgatory',
    load: 'a producer to 2000 partitions that waits for a follower',
    ...replicated(2000),
  },
  {
    name: 'lagging-follower',
    guard: 'the limit of partitions that wait for a follower',
    load: '210 producers to 1000 partitions that wait for a follower',
    cluster: (controller) => {
      controller.addBroker(3, 1)
      controller.createTopic('wide', [2, 3], undefined, 1000)
      controller.createTopic('other', [2])
    },
    run: async (port) => {
      const partitionData = range(1000).map((index) => ({ index, records: batch(10) }))
      const topicData = [{ name: 'wide', topicId: ZERO_UUID, partitionData }]
      const frame = frameOf(PRODUCE.request, 9, { ...produceTo([]), topicData })
      const one = produceTo([{ name: 'other', records: batch(20_000) }])
      const [client, crowd] = [await AttackClient.connect(port), await connectAll(port, 210)]
      for (const each of [client, ...crowd]) await each.call(PRODUCE, 9, one)
      for (const { socket } of crowd) socket.write(frame)
      await sleep(4000)
      return soon('produced', () => client.call(PRODUCE, 9, one))
    },
  },
  {
    name: 'silent-coordinator',
    guard: 'the memory budget of verifications',
    load: '300 transactional batches of 1 MB whose coordinator is silent',
    cluster: (controller) => addSilentCoordinator(controller, 60_000),
    run: async (port) => {
      await createTopics(port, ['go'])
      await sendAndLeave(
        port,
        frameOf(PRODUCE.request, 9, transactionalProduce(1, Buffer.alloc(1e6))),
      )
      return producedSoon(port)
    },
  },
  {
    name: 'verifications',
    guard: 'the lane verification',
    load: '800 transactions that begin together, and a follower 10 ms away',
    cluster: (controller) => {
      controller.write(VERSION_2)
      controller.addBroker(3, 1)
      controller.createTopic(TRANSACTIONS, [2, 3])
      controller.createTopic('wide', [2])
    },
    run: async (port) => {
      void follow(await AttackClient.connect(port))
      const begun = (await connectAll(port, 800)).map(async (client, i) => {
        const producer = await begin(client, 60_000, `id-${i}`)
        return async () => assert.equal(await send(client, producer), 0)
      })
      const sends = await Promise.all(begun)
      return soon('produced', () => Promise.all(sends.map((each) => each())))
    },
  },
  {
    name: 'delete-records',
    guard: 'the lane deletionRetries',
    load: '600 DeleteRecords requests that wait for a follower',
    ...waitingDeletions(600, 900),
  },
  {
    name: 'endless-response',
    guard: "the limit of a leader's response",
    load: 'a leader that sends 1000 MB of a frame that does not end',
    ...flooding(() => Buffer.from('HTTP/1.1'), 1000),
  },
  {
    name: 'forwarding',
    guard: 'the limit of forwarded requests',
    load: 'three requests of 90 MB for the controllers',
    cluster: () => undefined,
    run: async (port) => {
      const request = { topics: [], timeoutMs: 1000, validateOnly: true }
      const frame = Buffer.concat([frameOf(CREATE_TOPICS.request, 5, request), Buffer.alloc(90e6)])
      frame.writeInt32BE(frame.length - 4)
      const clients = await connectAll(port, 3)
      for (const { socket } of clients) socket.write(frame)
      await sleep(3000)
      return `${clients.filter(({ isClosed }) => isClosed).length} closed`
    },
  },
]
