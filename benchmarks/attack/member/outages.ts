import { strict as assert } from 'node:assert'
import { setTimeout as sleep } from 'node:timers/promises'
import { ZERO_UUID } from '../../../src/bytes/uuid.ts'
import { EARLIEST } from '../../../src/client/topic-partition.ts'
import { ERROR_CODES } from '../../../src/error-codes.ts'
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
import { offsetsOf, OUTSIDER } from '../coordinators.ts'
import { FETCH, LIST_OFFSETS, OFFSET_COMMIT, PRODUCE } from '../exchanges.ts'
import { onGo } from '../wide.ts'
import { placed, untilCopied } from './events.ts'
import { addPeer, served, servedFetches } from './peer.ts'
import { soon } from './replicas.ts'

const OFFSETS = '__consumer_offsets'

/** A silent broker 3 leads, and then leads again at another address. */
export function returning(addSilent: NonNullable<Attack['cluster']>): Omit<Attack, 'name'> {
  return {
    cluster: (controller, work) => {
      const topicId = controller.createTopic('wide', [3, 2])
      addSilent(controller, work)
      const fetches = servedFetches(20, (offset) => ({
        highWatermark: 1n,
        records: offset === 0n ? placed(batch(10), 0n) : null,
      }))
      onGo(controller, () => {
        controller.moveLeader(topicId, -1)
        addPeer(controller, [fetches])
        setTimeout(() => controller.moveLeader(topicId, 3), 1000)
      })
    },
    run: async (port) => {
      await createTopics(port, ['go'])
      const client = await AttackClient.connect(port)
      return soon('copied', () => untilCopied(client, 'wide', 1n))
    },
  }
}

/** Attacks on a member while another broker is away, or when it is back. */
export const ATTACKS_BY_OUTAGES: readonly Attack[] = [
  {
    name: 'an empty follower of a new leader whose log starts later, and whose high watermark waits for it',
    cluster: (controller) => {
      controller.createTopic('wide', [3, 2])
      const fetches = servedFetches(20, (offset) =>
        offset < 50n
          ? { errorCode: ERROR_CODES.OFFSET_OUT_OF_RANGE }
          : { highWatermark: offset, records: offset === 50n ? placed(batch(10), 50n) : null },
      )
      // Consumers get no end while the high watermark is below the start of the leader's epoch.
      const offsets = served(LIST_OFFSETS, ({ replicaId, topics }) => ({
        topics: topics.map(({ name, partitions }) => ({
          name,
          partitions: partitions.map(({ partitionIndex, timestamp }) =>
            timestamp !== EARLIEST && replicaId === -1
              ? { partitionIndex, errorCode: ERROR_CODES.OFFSET_NOT_AVAILABLE }
              : { partitionIndex, errorCode: 0, offset: timestamp === EARLIEST ? 50n : 51n },
          ),
        })),
      }))
      addPeer(controller, [fetches, offsets])
    },
    run: async (port) => {
      const client = await AttackClient.connect(port)
      for (let i = 0; i < 150; i++) {
        const answer = await client.call(FETCH, 12, fetchOf('wide', [0], { fetchOffset: 50n }))
        if (answer?.responses[0]?.partitions[0]?.highWatermark === 51n) return 'copied'
        await sleep(100)
      }
      return assert.fail('not copied after 15 s')
    },
  },
  {
    name: 'a leader that falls silent, and leads again at another address',
    ...returning((controller) =>
      addPeer(controller, [served(FETCH, () => new Promise<never>(() => undefined))]),
    ),
  },
  {
    name: '600 commits of 24,000 unknown partitions whose answers wait for a follower',
    cluster: (controller) => {
      controller.addBroker(3, 1)
      controller.createTopic(OFFSETS, [2, 3])
      controller.createTopic('wide', [3])
    },
    run: async (port) => {
      const topics = offsetsOf(range(24_000))
      const frame = frameOf(OFFSET_COMMIT.request, 8, {
        ...OUTSIDER,
        groupId: 'g',
        retentionTimeMs: -1n,
        topics,
      })
      for (const { socket } of await connectAll(port, 600)) socket.write(frame)
      await sleep(12_000)
      return 'done'
    },
  },
  {
    name: '210 producers to 1000 partitions that wait for a follower, and one at work with another topic',
    diskMb: 500,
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
      await sleep(12_000)
      return soon('produced', () => client.call(PRODUCE, 9, one))
    },
  },
]
