import { strict as assert } from 'node:assert'
import { setTimeout as sleep } from 'node:timers/promises'
import { ADD_OFFSETS_TO_TXN_REQUEST } from '../../src/protocol/messages/add-offsets-to-txn-request.ts'
import { ADD_OFFSETS_TO_TXN_RESPONSE } from '../../src/protocol/messages/add-offsets-to-txn-response.ts'
import { ZERO_UUID } from '../../src/protocol/reader.ts'
import type { ProduceRequest } from '../../src/protocol/messages/produce-request.ts'
import { BatchBuilder } from '../../src/records/batch-builder.ts'
import { batchesIn } from '../../src/records/batches.ts'
import { RESOURCE_TYPES } from '../../src/server/config/resource.ts'
import type { MiniController } from '../../test/support/kafka/mini-controller.ts'
import {
  type Attack,
  batch,
  COMPACTED_AT_ONCE,
  connectAll,
  createTopics,
  createWide,
  fetchOf,
  produceTo,
  range,
} from './attacks.ts'
import { AttackClient, frameOf } from './client.ts'
import { connectToCoordinators, NEW_PRODUCER, offsetsOf, OUTSIDER } from './coordinators.ts'
import {
  DELETE_TOPICS,
  FETCH,
  INCREMENTAL_ALTER_CONFIGS,
  INIT_PRODUCER_ID,
  OFFSET_COMMIT,
  OFFSET_FETCH,
  PRODUCE,
  TXN_OFFSET_COMMIT,
} from './exchanges.ts'
import { go, onGo, serveFetches } from './wide.ts'

const OFFSETS = '__consumer_offsets'
const LONG_ID = '€'.repeat(1024)

export function topicsOf(names: readonly string[], count: number): ReturnType<typeof offsetsOf> {
  return names.flatMap((name) => offsetsOf(range(count)).map((topic) => ({ ...topic, name })))
}

export async function commit(
  client: AttackClient,
  groupId: string,
  names: readonly string[],
  count = 1,
): Promise<number | undefined> {
  const request = { ...OUTSIDER, groupId, retentionTimeMs: -1n, topics: topicsOf(names, count) }
  return (await client.call(OFFSET_COMMIT, 8, request))?.topics[0]?.partitions[0]?.errorCode
}

export async function remove(client: AttackClient, name: string): Promise<string> {
  const answer = await client.call(DELETE_TOPICS, 5, {
    topics: [],
    topicNames: [name],
    timeoutMs: 30_000,
  })
  return `error code ${answer?.responses[0]?.errorCode}`
}

export async function alterOffsetsTopic(
  client: AttackClient,
  settings: Readonly<Record<string, string>>,
): Promise<void> {
  const configs = Object.entries(settings).map(([name, value]) => ({
    name,
    value,
    configOperation: 0,
  }))
  const resources = [{ resourceType: RESOURCE_TYPES.topic, resourceName: OFFSETS, configs }]
  const answer = await client.call(INCREMENTAL_ALTER_CONFIGS, 1, { resources, validateOnly: false })
  assert.equal(answer?.responses[0]?.errorCode, 0)
}

function buriedOneByOne(settings: Readonly<Record<string, string>>): Attack['run'] {
  return async (port) => {
    await createWide(port, 1000)
    const client = await connectToCoordinators(port)
    assert.equal(await commit(client, 'g', ['wide'], 1000), 0)
    await alterOffsetsTopic(client, { 'max.message.bytes': '130', ...settings })
    return remove(client, 'wide')
  }
}

const MANY = range(900).map((i) => `topic-${i}`)

/** Deletes {@link MANY} at `go`, and leaves the only partition of the offsets these in-sync replicas. */
function deletingMany(isr: readonly number[]): (controller: MiniController) => void {
  return (controller) => {
    controller.addBroker(3, 1)
    const topicId = controller.createTopic(OFFSETS, [2])
    const ids = MANY.map((name) => controller.createTopic(name, [3]))
    onGo(controller, () => {
      const setting = { name: 'min.insync.replicas', value: '2' }
      controller.write(
        {
          type: 'ConfigRecord',
          value: { resourceType: RESOURCE_TYPES.topic, resourceName: OFFSETS, ...setting },
        },
        {
          type: 'PartitionChangeRecord',
          value: {
            ...{ partitionId: 0, topicId, leader: -2, isr, replicas: [2, 3] },
            directories: range(2).map(() => 'AAAAAAAAAAAAAAAAAAAAAA'),
            ...{ removingReplicas: null, addingReplicas: null, leaderRecoveryState: -1 },
            ...{ eligibleLeaderReplicas: null, lastKnownElr: null },
          },
        },
      )
      setTimeout(() => {
        for (const id of ids)
          controller.write({ type: 'RemoveTopicRecord', value: { topicId: id } })
      }, 1000)
    })
  }
}

/** @param resourceName a topic; '' for all brokers */
function set(controller: MiniController, resourceName: string, name: string, value: string): void {
  const resourceType = resourceName === '' ? RESOURCE_TYPES.broker : RESOURCE_TYPES.topic
  controller.write({ type: 'ConfigRecord', value: { resourceType, resourceName, name, value } })
}

function toEach(name: string, count: number, records = batch(10)): ProduceRequest {
  const partitionData = range(count).map((index) => ({ index, records }))
  return {
    ...produceTo([]),
    timeoutMs: 15_000,
    topicData: [{ name, topicId: ZERO_UUID, partitionData }],
  }
}

async function produce(client: AttackClient, request: ProduceRequest): Promise<number | undefined> {
  return (await client.call(PRODUCE, 9, request))?.responses[0]?.partitionResponses[0]?.errorCode
}

/** @throws if the work takes more than 3 s */
export async function soon(what: string, work: () => Promise<unknown>): Promise<string> {
  const startedAt = performance.now()
  await work()
  const ms = Math.round(performance.now() - startedAt)
  assert(ms < 3000, `${what} after ${ms} ms`)
  return `${what} after ${ms} ms`
}

/** How long the change of the metadata after that of `go` takes. */
async function nextTopic(port: number): Promise<string> {
  await createTopics(port, ['go'])
  await sleep(1500)
  await createTopics(port, ['next'])
  const client = await AttackClient.connect(port)
  const end = performance.now() + 25_000
  return soon('a new topic is led', async () => {
    while ((await produce(client, toEach('next', 1))) !== 0) {
      assert(performance.now() < end, 'a new topic is not led after 25 s')
      await sleep(50)
    }
  })
}

/** From `go` on broker 3 has 600 batches, each so much later than the one before. */
function leadingWith(apart: {
  readonly ms: number
  readonly epochs: number
}): (controller: MiniController) => void {
  return (controller) => {
    const batches = range(600).map((i) => {
      const builder = new BatchBuilder()
      builder.append(BigInt(Date.now() - (600 - i) * apart.ms), { key: null, value: null })
      const bytes = builder.build() ?? assert.fail('no batch')
      bytes.writeBigInt64BE(BigInt(i))
      bytes.writeInt32BE(i * apart.epochs, 12)
      return bytes
    })
    let end = 0
    onGo(controller, () => (end = batches.length))
    serveFetches(controller, (offset) => ({
      highWatermark: BigInt(end),
      records: Buffer.concat(batches.slice(Number(offset), end)),
    }))
    const topicId = controller.createTopic('wide', [3, 2])
    for (let i = 0; i < 600 * apart.epochs; i++) controller.moveLeader(topicId, 3)
  }
}

/** Attacks on how the offsets of deleted topics go, and on a member of a cluster. */
export const ATTACKS_BY_DELETIONS: readonly Attack[] = [
  { name: '1000 tombstones in a batch each', run: buriedOneByOne({}) },
  {
    name: '1000 tombstones in a batch each, with flush.messages=1',
    run: buriedOneByOne({ 'flush.messages': '1' }),
  },
  {
    name: '1000 tombstones in a batch each, with segment.ms=1',
    run: buriedOneByOne({ 'segment.ms': '1' }),
  },
  ...[[2, 3], [2]].map((isr) => ({
    name: `900 topics deleted together, with ${isr.length} of 2 replicas of their offsets in sync`,
    cluster: deletingMany(isr),
    run: async (port: number) => {
      assert.equal(await commit(await connectToCoordinators(port), 'g', MANY), 0)
      return go(port)
    },
  })),
  {
    name: 'a tombstone that fits no batch, and the commits of another group to another topic',
    run: async (port) => {
      await createTopics(port, [OFFSETS, 'first', 'second'])
      const client = await connectToCoordinators(port)
      assert.equal(await commit(client, LONG_ID, ['first']), 0)
      await alterOffsetsTopic(client, { 'max.message.bytes': '3000' })
      for (const name of ['first', 'second']) await remove(client, name)
      await createTopics(port, ['second', 'third'])
      await sleep(11_000)
      assert.equal(await commit(client, 'g', ['third']), 0, 'a new name takes no offsets')
      assert.equal(await commit(client, 'g', ['second']), 0)
      return 'committed'
    },
  },
  {
    name: 'OffsetFetch of 24,900 partitions of a topic that is being deleted, by a group with an id of 3 KB',
    run: async (port) => {
      await createWide(port, 1000)
      const client = await connectToCoordinators(port)
      for (const i of range(200)) await commit(client, `g${i}`, ['wide'], 1000)
      assert.equal(await commit(client, LONG_ID, ['wide']), 0)
      const other = await connectToCoordinators(port)
      const frame = frameOf(OFFSET_FETCH.request, 7, {
        ...{ groupId: LONG_ID, groups: [], requireStable: false },
        topics: [{ name: 'wide', partitionIndexes: range(24_900) }],
      })
      const removed = remove(client, 'wide')
      for (let i = 0; i < 30; i++) {
        other.socket.write(frame)
        await other.receive()
      }
      return removed
    },
  },
  ...[30, 95].map((count) => ({
    name: `stable offsets of one group that has ${count}0,000, and one in a transaction`,
    cluster: (controller: MiniController) => {
      controller.addBroker(3, 1)
      for (const name of [OFFSETS, '__transaction_state']) controller.createTopic(name, [2])
      for (const name of MANY.slice(0, count)) controller.createTopic(name, [3], undefined, 10_000)
    },
    run: async (port: number) => {
      const client = await connectToCoordinators(port)
      for (const name of MANY.slice(0, count))
        assert.equal(await commit(client, 'g', [name], 10_000), 0)
      const transactionalId = 't'
      // The first one makes the broker ask for producer ids.
      await client.call(INIT_PRODUCER_ID, 4, { ...NEW_PRODUCER, transactionalId })
      await sleep(500)
      const begun = await client.call(INIT_PRODUCER_ID, 4, { ...NEW_PRODUCER, transactionalId })
      const { producerId = -1n, producerEpoch = -1 } = begun ?? {}
      await client.call(
        { request: ADD_OFFSETS_TO_TXN_REQUEST, response: ADD_OFFSETS_TO_TXN_RESPONSE },
        3,
        { transactionalId, producerId, producerEpoch, groupId: 'g' },
      )
      const pending = await client.call(TXN_OFFSET_COMMIT, 3, {
        ...{ transactionalId, producerId, producerEpoch },
        ...OUTSIDER,
        groupId: 'g',
        topics: topicsOf(['topic-0'], 1),
      })
      assert.equal(pending?.topics[0]?.partitions[0]?.errorCode, 0)
      const answer = await client.call(OFFSET_FETCH, 7, {
        groupId: 'g',
        groups: [],
        topics: null,
        requireStable: true,
      })
      return `${answer?.topics.length} topics`
    },
  })),
  {
    name: 'a commit to a name whose deletion had ended before a kill, beside a long log of other offsets',
    beforeKill: async (port) => {
      await createWide(port, 1000)
      await createTopics(port, ['old'])
      const client = await connectToCoordinators(port)
      await remove(client, 'old')
      for (let i = 0; i < 1500; i++) await commit(client, 'busy', ['wide'], 1000)
    },
    run: async (port) => {
      await createTopics(port, ['old', 'new'])
      const client = await connectToCoordinators(port)
      assert.equal(await commit(client, 'g', ['new']), 0)
      const startedAt = performance.now()
      for (let i = 0; i < 600 && (await commit(client, 'g', ['old'])) !== 0; i++) await sleep(100)
      const ms = Math.round(performance.now() - startedAt)
      assert(ms < 1000, `refused for ${ms} ms`)
      return 'committed'
    },
  },
  {
    name: 'a member whose cluster gets log.retention.ms=7d, and a new topic',
    cluster: (controller) => onGo(controller, () => set(controller, '', 'log.retention.ms', '7d')),
    run: nextTopic,
  },
  {
    name: 'a member whose cluster gets log.retention.ms=7d, and a topic that is compacted no more',
    cluster: (controller) => {
      controller.createTopic('wide', [2])
      for (const [name, value] of Object.entries(COMPACTED_AT_ONCE))
        set(controller, 'wide', name, value)
      onGo(controller, () => {
        set(controller, '', 'log.retention.ms', '7d')
        set(controller, 'wide', 'cleanup.policy', 'delete')
      })
    },
    run: async (port) => {
      await go(port)
      const client = await AttackClient.connect(port)
      for (let i = 0; i < 10; i++) {
        assert.equal(
          await produce(client, toEach('wide', 1, batch(10, 'none', Buffer.from('k')))),
          0,
        )
        await sleep(400)
      }
      const records = (await client.call(FETCH, 12, fetchOf('wide', [0])))?.responses[0]
        ?.partitions[0]?.records
      assert(Buffer.isBuffer(records))
      const [first] = batchesIn(records)
      assert(first?.baseOffset === 0n, `the first ${first?.baseOffset} of 10 records are gone`)
      return 'kept'
    },
  },
  {
    name: 'a member that copies 600 batches whose times are eight days apart',
    cluster: leadingWith({ ms: 8 * 86_400_000, epochs: 0 }),
    run: go,
  },
  {
    name: 'a member that copies 600 batches with a leader epoch each',
    cluster: leadingWith({ ms: 0, epochs: 1 }),
    run: go,
  },
  {
    name: 'a member with 5000 of 50,000 topics, a setting for all brokers, and a new topic',
    diskMb: 500,
    cluster: (controller) => {
      controller.addBroker(3, 1)
      for (const i of range(50_000)) controller.createTopic(`topic-${i}`, [i % 10 === 0 ? 2 : 3])
      onGo(controller, () => set(controller, '', 'log.retention.ms', '999999999'))
    },
    run: nextTopic,
  },
  {
    name: 'a member that reads three million commits while a topic is deleted, and a new topic',
    diskMb: 500,
    cluster: (controller) => {
      controller.addBroker(3, 1)
      const offsets = controller.createTopic(OFFSETS, [2])
      const topicId = controller.createTopic('old', [3])
      controller.createTopic('wide', [3], undefined, 1000)
      onGo(controller, () => {
        controller.moveLeader(offsets, 2)
        controller.write({ type: 'RemoveTopicRecord', value: { topicId } })
      })
    },
    run: async (port) => {
      const client = await connectToCoordinators(port)
      for (let i = 0; i < 3000; i++) await commit(client, 'g', ['wide'], 1000)
      return nextTopic(port)
    },
  },
  {
    name: 'a member with eight producers to 1100 partitions that wait for a follower, and one to another topic',
    diskMb: 500,
    cluster: (controller) => {
      controller.addBroker(3, 1)
      controller.createTopic('wide', [2, 3], undefined, 1100)
      controller.createTopic('other', [2], undefined, 1100)
    },
    run: async (port) => {
      for (const client of await connectAll(port, 8)) void produce(client, toEach('wide', 1100))
      await sleep(3000)
      const client = await AttackClient.connect(port)
      return soon('produced', () => produce(client, toEach('other', 1100)))
    },
  },
  {
    name: 'a member with 5100 batches of 60 KB that wait for a follower, and the fetch of that follower',
    diskMb: 500,
    cluster: (controller) => {
      controller.addBroker(3, 1)
      controller.createTopic('wide', [2, 3], undefined, 3000)
    },
    run: async (port) => {
      const follower = await AttackClient.connect(port)
      const frame = frameOf(PRODUCE.request, 9, toEach('wide', 1, batch(60_000)))
      for (let i = 0; i < 17; i++) {
        for (const { socket } of await connectAll(port, 300)) socket.write(frame)
      }
      await sleep(3000)
      const fetch = { ...fetchOf('wide', range(3000)), replicaId: 3 }
      return soon('fetched', () => follower.call(FETCH, 12, fetch))
    },
  },
]
