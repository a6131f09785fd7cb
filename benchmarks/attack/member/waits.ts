import { strict as assert } from 'node:assert'
import { type AddressInfo, createServer } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { ZERO_UUID } from '../../../src/bytes/uuid.ts'
import type { JoinGroupResponse } from '../../../src/protocol/messages/join-group-response.ts'
import type { ProduceRequest } from '../../../src/protocol/messages/produce-request.ts'
import {
  type Attack,
  batch,
  connectAll,
  createTopics,
  fetchOf,
  produceTo,
  range,
} from '../attacks.ts'
import { AttackClient, frameOf } from '../client.ts'
import { connectToCoordinators } from '../coordinators.ts'
import { send } from '../endings.ts'
import {
  ADD_PARTITIONS_TO_TXN,
  FETCH,
  JOIN_GROUP,
  PRODUCE,
  SYNC_GROUP,
  WRITE_TXN_MARKERS,
} from '../exchanges.ts'
import { onGo } from '../wide.ts'
import { ofProducer } from './leaders.ts'
import { returning } from './outages.ts'
import { addPeer, served } from './peer.ts'
import { soon } from './replicas.ts'

const TRANSACTIONS = '__transaction_state'
const SILENT_COORDINATOR = [
  served(ADD_PARTITIONS_TO_TXN, () => new Promise<never>(() => undefined)),
]

function toEach(name: string, count: number, records = batch(10)): ProduceRequest {
  const partitionData = range(count).map((index) => ({ index, records }))
  return { ...produceTo([]), topicData: [{ name, topicId: ZERO_UUID, partitionData }] }
}

/** All members of a group but its leader ask for their assignments, and send 10 MB with that. */
async function syncWithoutLeader(port: number): Promise<string> {
  await connectToCoordinators(port)
  await sleep(1000)
  const clients = await connectAll(port, 101)
  const group = { groupId: 'g', groupInstanceId: null, protocolType: 'other' }
  const join = {
    ...{
      ...group,
      memberId: '',
      reason: null,
      sessionTimeoutMs: 300_000,
      rebalanceTimeoutMs: 300_000,
    },
    protocols: [{ name: 'p', metadata: Buffer.alloc(1) }],
  }
  const ids = await Promise.all(clients.map((client) => client.call(JOIN_GROUP, 5, join)))
  const enter = async (i: number): Promise<JoinGroupResponse | undefined> =>
    clients[i]?.call(JOIN_GROUP, 5, { ...join, memberId: ids[i]?.memberId ?? '' })
  await enter(0)
  const others = range(100).map((i) => enter(i + 1))
  await sleep(500)
  const joined = await Promise.all([enter(0), ...others])
  const assignments = [{ memberId: 'x', assignment: Buffer.alloc(10e6) }]
  for (const [i, { socket }] of clients.entries()) {
    const { errorCode, memberId, leader, generationId = -1 } = joined[i] ?? assert.fail('closed')
    assert.equal(errorCode, 0)
    if (memberId === leader) continue
    const sync = { ...group, memberId, generationId, protocolName: 'p', assignments }
    await new Promise((sent) => socket.write(frameOf(SYNC_GROUP.request, 3, sync), sent))
  }
  return `${clients.filter(({ isClosed }) => !isClosed).length} stay connected`
}

/** Attacks on a member by requests that wait for other nodes or clients. */
export const ATTACKS_BY_WAITS: readonly Attack[] = [
  {
    name: 'a member with 100 SyncGroup requests of 10 MB that wait for the leader of their group',
    cluster: (controller) => controller.createTopic('__consumer_offsets', [2]),
    run: syncWithoutLeader,
  },
  {
    name: 'a leader that accepts a connection and says nothing, and leads again at another address',
    ...returning((controller) => {
      const frozen = createServer((socket) => socket.on('error', () => undefined)).unref()
      frozen.listen(0, '127.0.0.1', () =>
        controller.addBroker(3, (frozen.address() as AddressInfo).port),
      )
    }),
  },
  {
    name: 'a coordinator that falls silent and starts again, and a new transaction',
    cluster: (controller) => {
      controller.createTopic(TRANSACTIONS, [3])
      controller.createTopic('wide', [2])
      addPeer(controller, SILENT_COORDINATOR)
      const resultsByPartition = [{ partitionIndex: 0, partitionErrorCode: 0 }]
      const topicResults = [{ name: 'wide', resultsByPartition }]
      const agreeing = served(ADD_PARTITIONS_TO_TXN, ({ transactions }) => ({
        ...{ throttleTimeMs: 0, errorCode: 0, resultsByTopicV3AndBelow: [] },
        resultsByTransaction: transactions.map(({ transactionalId }) => ({
          transactionalId,
          topicResults,
        })),
      }))
      onGo(controller, () => addPeer(controller, [agreeing]))
    },
    run: async (port) => {
      const [one, other] = [await AttackClient.connect(port), await AttackClient.connect(port)]
      void send(one, { transactionalId: 'a', producerId: 1n, producerEpoch: 0 })
      await sleep(500)
      await createTopics(port, ['go'])
      await sleep(1500)
      return soon('answered', () =>
        send(other, { transactionalId: 'b', producerId: 2n, producerEpoch: 0 }),
      )
    },
  },
  {
    name: 'eight transactions of 1100 partitions whose coordinator is silent, and a producer without one',
    diskMb: 500,
    cluster: (controller) => {
      controller.createTopic(TRANSACTIONS, [3])
      controller.createTopic('wide', [2], undefined, 1100)
      addPeer(controller, SILENT_COORDINATOR)
    },
    run: async (port) => {
      const client = await AttackClient.connect(port)
      await client.call(PRODUCE, 9, toEach('wide', 1100))
      for (const [i, each] of (await connectAll(port, 8)).entries()) {
        const request = toEach('wide', 1100, ofProducer(i, 0, true))
        void each.call(PRODUCE, 9, { ...request, transactionalId: `id-${i}` })
      }
      await sleep(2000)
      return soon('produced', () => client.call(PRODUCE, 9, toEach('wide', 1100)))
    },
  },
  {
    name: '210 producers to 1000 partitions whose follower fetches and lags, and one at work with another topic',
    diskMb: 500,
    cluster: (controller) => {
      controller.addBroker(3, 1)
      controller.createTopic('wide', [2, 3], undefined, 1000)
      controller.createTopic('other', [2])
    },
    run: async (port) => {
      const follower = await AttackClient.connect(port)
      const fetch = { ...fetchOf('wide', range(1000)), maxBytes: 1000, replicaId: 3 }
      setInterval(() => follower.socket.write(frameOf(FETCH.request, 12, fetch)), 500).unref()
      const frame = frameOf(PRODUCE.request, 9, toEach('wide', 1000))
      const one = toEach('other', 1, batch(20_000))
      const [client, crowd] = [await AttackClient.connect(port), await connectAll(port, 210)]
      for (const each of [client, ...crowd]) await each.call(PRODUCE, 9, one)
      for (const { socket } of crowd) socket.write(frame)
      await sleep(15_000)
      return soon('produced', () => client.call(PRODUCE, 9, one))
    },
  },
  {
    name: 'eight requests of 1100 markers that wait for a follower, and one for another topic',
    diskMb: 500,
    cluster: (controller) => {
      controller.addBroker(3, 1)
      controller.createTopic('wide', [2, 3], undefined, 1100)
      controller.createTopic('other', [2], undefined, 1100)
    },
    run: async (port) => {
      const mark = async (name: string, id: number): Promise<unknown> => {
        const marker = {
          ...{ producerId: BigInt(id), producerEpoch: 0, coordinatorEpoch: 0 },
          ...{ transactionResult: true, transactionVersion: 0 },
          topics: range(1100).map((index) => ({ name, partitionIndexes: [index] })),
        }
        return (await AttackClient.connect(port)).call(WRITE_TXN_MARKERS, 1, { markers: [marker] })
      }
      for (const id of range(8)) void mark('wide', id)
      await sleep(3000)
      return soon('written', () => mark('other', 8))
    },
  },
]
