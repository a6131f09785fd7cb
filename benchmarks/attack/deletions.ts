import { strict as assert } from 'node:assert'
import { setTimeout as sleep } from 'node:timers/promises'
import { ADD_OFFSETS_TO_TXN_REQUEST } from '../../src/protocol/messages/add-offsets-to-txn-request.ts'
import { ADD_OFFSETS_TO_TXN_RESPONSE } from '../../src/protocol/messages/add-offsets-to-txn-response.ts'
import { RESOURCE_TYPES } from '../../src/server/config/resource.ts'
import type { MiniController } from '../../test/support/kafka/mini-controller.ts'
import { type Attack, createTopics, createWide, range } from './attacks.ts'
import { type AttackClient, frameOf } from './client.ts'
import { connectToCoordinators, NEW_PRODUCER, offsetsOf, OUTSIDER } from './coordinators.ts'
import {
  DELETE_TOPICS,
  INIT_PRODUCER_ID,
  OFFSET_COMMIT,
  OFFSET_FETCH,
  TXN_OFFSET_COMMIT,
} from './exchanges.ts'
import { go, onGo } from './wide.ts'
import { alterEach } from './settings.ts'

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
  await alterEach(client, RESOURCE_TYPES.topic, [OFFSETS], settings)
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

/** Attacks on how the offsets of deleted topics go. */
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
]
