import { strict as assert } from 'node:assert'
import { setTimeout as sleep } from 'node:timers/promises'
import { ERROR_CODES } from '../../src/error-codes.ts'
import { FETCH_REQUEST } from '../../src/protocol/messages/fetch-request.ts'
import { METADATA_REQUEST } from '../../src/protocol/messages/metadata-request.ts'
import type { PartitionData } from '../../src/protocol/messages/fetch-response.ts'
import { ZERO_UUID } from '../../src/protocol/reader.ts'
import type { ProduceRequest } from '../../src/protocol/messages/produce-request.ts'
import { BatchBuilder } from '../../src/records/batch-builder.ts'
import type { MiniController } from '../../test/support/kafka/mini-controller.ts'
import {
  type Attack,
  batch,
  connectAll,
  createTopics,
  createWide,
  fetchOf,
  fill,
  produceTo,
  range,
} from './attacks.ts'
import { AttackClient, frameOf } from './client.ts'
import { connectToCoordinators, NEW_PRODUCER, offsetsOf, OUTSIDER } from './coordinators.ts'
import {
  ADD_PARTITIONS_TO_TXN,
  CREATE_TOPICS,
  END_TXN,
  FETCH,
  INIT_PRODUCER_ID,
  OFFSET_COMMIT,
  OFFSET_FETCH,
  PRODUCE,
} from './exchanges.ts'
import { addPeer, served, servedFetches } from './member/peer.ts'

const PARTITIONS = 10_000

/** The controllers change something when the attacker has created the topic `go`. */
export function onGo(controller: MiniController, change: () => void): void {
  const timer = setInterval(() => {
    if (!controller.creations.some(({ name }) => name === 'go')) return
    clearInterval(timer)
    change()
  }, 50).unref()
}

export async function go(port: number): Promise<string> {
  await createTopics(port, ['go'])
  await sleep(8000)
  return 'done'
}

async function tenTopics(port: number): Promise<string> {
  for (const i of range(10)) {
    await createTopics(port, [`new-${i}`])
    await sleep(500)
  }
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

/** Broker 3 has 500,000 batches of one producer from the topic `go` on, and then takes back the last, which alone is newer. */
function addDivergingLeader(controller: MiniController): void {
  const batchAt = (time: number): Buffer => {
    const builder = new BatchBuilder({ producerId: 1n, producerEpoch: 0, baseSequence: 0 })
    builder.append(BigInt(time), { key: null, value: null })
    const bytes = builder.build() ?? assert.fail('no batch')
    bytes.writeInt32BE(0, 12)
    return bytes
  }
  const [one, newer] = [batchAt(Date.now() - 1), batchAt(Date.now())]
  let end = 0n
  onGo(controller, () => (end = 500_000n))
  serveFetches(controller, (offset) => {
    if (offset === 500_000n) return { divergingEpoch: { epoch: 0, endOffset: (end = offset - 1n) } }
    if (offset === end) return { highWatermark: end }
    const records = Buffer.alloc(100_000 * one.length, one)
    if (offset === 400_000n) newer.copy(records, records.length - newer.length)
    for (const i of range(100_000)) records.writeBigInt64BE(offset + BigInt(i), i * one.length)
    return { records }
  })
}

/** Adds broker 3, which answers fetches after half a second. */
export function serveFetches(
  controller: MiniController,
  dataFrom: (offset: bigint) => Partial<PartitionData>,
): void {
  addPeer(controller, [servedFetches(500, dataFrom)])
}

/** The broker follows broker 3 in each partition of `wide`. */
function following(partitions: number, batchCount: number): Omit<Attack, 'name'> {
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
function replicated(partitions: number): Omit<Attack, 'name'> {
  return {
    diskMb: 500,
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

/** Commits a transaction over all partitions of `wide`, and waits until its producer may begin again. */
async function commitWide(port: number, partitions: number): Promise<string> {
  const client = await connectToCoordinators(port)
  const producer = { ...NEW_PRODUCER, transactionalId: 't' }
  const { producerId = -1n, producerEpoch = -1 } =
    (await client.call(INIT_PRODUCER_ID, 4, producer)) ?? {}
  await client.call(ADD_PARTITIONS_TO_TXN, 3, {
    ...{ transactions: [], v3AndBelowTransactionalId: 't' },
    ...{ v3AndBelowProducerId: producerId, v3AndBelowProducerEpoch: producerEpoch },
    v3AndBelowTopics: [{ name: 'wide', partitions: range(partitions) }],
  })
  const end = { transactionalId: 't', producerId, producerEpoch, committed: true }
  assert.equal((await client.call(END_TXN, 3, end))?.errorCode, 0)
  const startedAt = performance.now()
  const { CONCURRENT_TRANSACTIONS } = ERROR_CODES
  while (
    (await client.call(INIT_PRODUCER_ID, 4, producer))?.errorCode === CONCURRENT_TRANSACTIONS
  ) {
    assert(performance.now() - startedAt < 20_000, 'not complete after 20 s')
    await sleep(100)
  }
  return `complete after ${(performance.now() - startedAt).toFixed(0)} ms`
}

/** Attacks on one topic with as many partitions as a request may create, and on a broker of a cluster. */
export const ATTACKS_ON_A_WIDE_TOPIC: readonly Attack[] = [
  {
    name: 'a fetch of 10,000 partitions with records, from the beginning, ten times',
    run: async (port) => {
      await createWide(port, PARTITIONS)
      const client = await AttackClient.connect(port)
      await fill(port, 'wide', PARTITIONS, 1000)
      const fetch = frameOf(FETCH_REQUEST, 12, fetchOf('wide', range(PARTITIONS)))
      const startedAt = performance.now()
      for (let i = 0; i < 10; i++) {
        client.socket.write(fetch)
        await client.receive()
      }
      client.close()
      return `${((performance.now() - startedAt) / 10).toFixed(0)} ms each`
    },
  },
  {
    name: '300 consumers that wait for 10,000 partitions each',
    run: async (port) => {
      await createWide(port, PARTITIONS)
      const clients = await connectAll(port, 300)
      const options = { maxWaitMs: 25_000 }
      const fetch = frameOf(FETCH_REQUEST, 12, fetchOf('wide', range(PARTITIONS), options))
      for (const { socket } of clients) socket.write(fetch)
      await sleep(20_000)
      for (const client of clients) client.close()
      return 'done'
    },
  },
  {
    name: '500 consumers that open 10,000 logs by their fetches after a kill',
    beforeKill: async (port) => {
      await createWide(port, PARTITIONS)
      await fill(port, 'wide', PARTITIONS, 100)
    },
    run: async (port) => {
      const startedAt = performance.now()
      const answers = (await connectAll(port, 500)).map(async (client, i) => {
        const own = range(20).map((partition) => 20 * i + partition)
        const answer = await client.call(FETCH, 12, fetchOf('wide', own))
        client.close()
        return answer?.responses[0]?.partitions.filter(({ errorCode }) => errorCode === 0) ?? []
      })
      const { length } = (await Promise.all(answers)).flat()
      return `${length} partitions read after ${(performance.now() - startedAt).toFixed(0)} ms`
    },
  },
  {
    name: '1000 clients that ask for 10,000 partitions at once',
    run: async (port) => {
      await createWide(port, PARTITIONS)
      const clients = await connectAll(port, 1000)
      const topics = [{ name: 'wide', topicId: ZERO_UUID }]
      const operations = { includeClusterAuthorizedOperations: false }
      const query = frameOf(METADATA_REQUEST, 12, {
        ...{ ...operations, topics, allowAutoTopicCreation: false },
        includeTopicAuthorizedOperations: false,
      })
      const startedAt = performance.now()
      const waits = clients.map(async (client) => {
        client.socket.write(query)
        await client.receive()
        client.close()
        return performance.now() - startedAt
      })
      const ms = (await Promise.all(waits)).toSorted((a, b) => a - b)
      return `answered after ${ms[0]?.toFixed(0)} to ${ms.at(-1)?.toFixed(0)} ms`
    },
  },
  { name: 'a leader with a record for each of 4000 followed partitions', ...following(4000, 1) },
  {
    name: 'a leader with 25,000 small batches in four followed partitions',
    ...following(4, 25_000),
  },
  {
    name: 'a leader that takes back the last of 500,000 batches of a producer',
    diskMb: 500,
    cluster: (controller) => {
      addDivergingLeader(controller)
      controller.createTopic('wide', [3, 2])
    },
    run: async (port) => {
      await createTopics(port, ['go'])
      const client = await AttackClient.connect(port)
      for (;;) {
        const answer = await client.call(FETCH, 12, fetchOf('wide', [0]))
        if (answer?.responses[0]?.partitions[0]?.highWatermark === 499_999n) return 'cut'
        await sleep(200)
      }
    },
  },
  {
    name: 'a transaction of 13,000 partitions in a cluster',
    diskMb: 500,
    cluster: (controller) => {
      controller.createTopic('__transaction_state', [2])
      controller.createTopic('wide', [2], undefined, 13_000)
    },
    run: (port) => commitWide(port, 13_000),
  },
  {
    name: 'five topics of 10,000 partitions that other brokers get at once',
    cluster: (controller) => {
      controller.addBroker(3, 1)
      onGo(controller, () => {
        for (const i of range(5)) controller.createTopic(`wide-${i}`, [3], undefined, PARTITIONS)
      })
    },
    run: go,
  },
  { name: 'a producer to 20,000 partitions that waits for a follower', ...replicated(20_000) },
  {
    name: 'a follower of 20,000 partitions that stays away',
    diskMb: 500,
    cluster: (controller) => {
      controller.addBroker(3, 1)
      controller.createTopic('wide', [2, 3], undefined, 20_000)
    },
    run: async () => {
      // `replica.lag.time.max.ms`, and the next look after it.
      await sleep(50_000)
      return 'done'
    },
  },
  {
    name: 'three requests of 90 MB for the controllers',
    cluster: () => undefined,
    run: async (port) => {
      const request = { topics: [], timeoutMs: 1000, validateOnly: true }
      const frame = Buffer.concat([frameOf(CREATE_TOPICS.request, 5, request), Buffer.alloc(90e6)])
      frame.writeInt32BE(frame.length - 4)
      const clients = await connectAll(port, 3)
      for (const { socket } of clients) socket.write(frame)
      await sleep(8000)
      return `${clients.filter(({ isClosed }) => isClosed).length} closed`
    },
  },
  {
    name: 'a new leader in each of 30 topics of 10,000 partitions',
    cluster: (controller) => {
      for (const id of [3, 4]) controller.addBroker(id, 1)
      const ids = range(30).map((i) =>
        controller.createTopic(`wide-${i}`, [3, 4], undefined, PARTITIONS),
      )
      onGo(controller, () => {
        for (const id of ids) controller.moveLeader(id, 4)
      })
    },
    run: go,
  },
  {
    name: 'a snapshot of the metadata with 100 MB',
    cluster: (controller) =>
      onGo(controller, () => {
        controller.addGroupSettings(25_000)
        controller.takeSnapshot()
      }),
    run: go,
  },
  {
    name: 'ten new topics in a cluster of 100,000 topics',
    cluster: (controller) => {
      controller.addBroker(3, 1)
      for (const i of range(100_000)) controller.createTopic(`topic-${i}`, [3])
    },
    run: tenTopics,
  },
  {
    name: 'ten new topics at a broker with 40,000 replicas',
    diskMb: 500,
    cluster: (controller) => void controller.createTopic('wide', [2], undefined, 40_000),
    run: tenTopics,
  },
  {
    name: 'a leader of 30,000 followed partitions without records',
    diskMb: 500,
    cluster: (controller) => {
      addLeader(controller, 0)
      controller.createTopic('wide', [3, 2], undefined, 30_000)
    },
    run: () => sleep(10_000, 'done'),
  },
  {
    name: 'a leader of 20,000 followed partitions that stays away',
    diskMb: 500,
    cluster: (controller) => {
      controller.addBroker(3, 1)
      controller.createTopic('wide', [3, 2], undefined, 20_000)
    },
    run: () => sleep(35_000, 'done'),
  },
  {
    name: '300 requests of 1 MB for silent controllers, whose clients leave, and a batch of 1 MB',
    cluster: (controller) => onGo(controller, () => (controller.isSilent = true)),
    run: async (port) => {
      await createTopics(port, ['go'])
      await sleep(500)
      const request = { topics: [], timeoutMs: 1000, validateOnly: true }
      const frame = Buffer.concat([frameOf(CREATE_TOPICS.request, 5, request), Buffer.alloc(1e6)])
      frame.writeInt32BE(frame.length - 4)
      await sendAndLeave(port, frame)
      return producedSoon(port)
    },
  },
  {
    name: '300 batches of 1 MB that wait for a follower, whose clients leave, and one for another topic',
    diskMb: 500,
    cluster: (controller) => {
      controller.addBroker(3, 1)
      controller.createTopic('wide', [2, 3])
    },
    run: async (port) => {
      await createTopics(port, ['go'])
      const request = { ...produceTo([{ name: 'wide', records: batch(1e6) }]), timeoutMs: 2e9 }
      await sendAndLeave(port, frameOf(PRODUCE.request, 9, request))
      return producedSoon(port)
    },
  },
  {
    name: '300 transactional batches of 1 MB whose coordinator is silent, and one for another topic',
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
    name: '300 answers with 8 MB of offsets that wait for a follower, and whose clients leave',
    cluster: (controller) => {
      controller.addBroker(3, 1)
      controller.createTopic('__consumer_offsets', [2, 3])
      controller.createTopic('wide', [3], undefined, 2000)
    },
    run: async (port) => {
      const committedMetadata = 'm'.repeat(4000)
      for (const [i, client] of (await connectAll(port, 10)).entries()) {
        const topics = offsetsOf(range(200).map((each) => 200 * i + each)).map((topic) => ({
          ...topic,
          partitions: topic.partitions.map((offset) => ({ ...offset, committedMetadata })),
        }))
        const commit = { ...OUTSIDER, groupId: 'g', retentionTimeMs: -1n, topics }
        client.socket.write(frameOf(OFFSET_COMMIT.request, 8, commit))
      }
      await sleep(1000)
      const query = { groupId: 'g', topics: null, groups: [], requireStable: false }
      const clients = await connectAll(port, 300)
      for (const { socket } of clients) socket.write(frameOf(OFFSET_FETCH.request, 7, query))
      await sleep(5000)
      for (const { socket } of clients) socket.resetAndDestroy()
      return 'done'
    },
  },
  {
    name: '9000 transactional producers whose coordinator is silent, and then gone',
    cluster: (controller) => addSilentCoordinator(controller, 10_000),
    run: async (port) => {
      const answers: Promise<number | undefined>[] = []
      const clients: AttackClient[] = []
      for (let i = 0; i < 30; i++) clients.push(...(await connectAll(port, 300)))
      for (const [i, client] of clients.entries()) {
        answers.push(
          client
            .call(PRODUCE, 9, transactionalProduce(i, null))
            .then((answer) => answer?.responses[0]?.partitionResponses[0]?.errorCode),
        )
      }
      return `answered with ${[...new Set(await Promise.all(answers))].join(', ')}`
    },
  },
]
