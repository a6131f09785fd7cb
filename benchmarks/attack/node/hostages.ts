// Requests that wait for long, and keep a lane or a place that others need.
import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import { ZERO_UUID } from '../../../src/protocol/reader.ts'
import { type Attack, batch, connectAll, createTopics, produceTo, range } from '../attacks.ts'
import { AttackClient, frameOf } from '../client.ts'
import { connectToCoordinators, offsetsOf, OUTSIDER } from '../coordinators.ts'
import { LIST_OFFSETS, METADATA, OFFSET_COMMIT, OFFSET_FETCH, PRODUCE } from '../exchanges.ts'
import { heartbeat } from '../groups.ts'
import { metadataOf } from './lanes.ts'
import { msOf } from './rolls.ts'
import { readSlowly } from './surprises.ts'

const PATIENCE_MS = 20_000

/** Asks for five seconds, and fails if an answer takes over one. */
export async function longestWait(ask: () => Promise<unknown>): Promise<string> {
  let ms = 0
  for (const end = Date.now() + 5000; Date.now() < end; await sleep(50))
    ms = Math.max(ms, await msOf(() => Promise.race([ask(), sleep(PATIENCE_MS + 10)])))
  const outcome = `${ms < PATIENCE_MS ? 'answered' : 'no answer'} after ${Math.round(ms)} ms`
  assert(ms < 1000, outcome)
  return outcome
}

function askFor(client: AttackClient, names: readonly string[]): Promise<unknown> {
  const topics = names.map((name) => ({ name, topicId: ZERO_UUID }))
  return client.call(METADATA, 4, { ...metadataOf(''), topics })
}

const blanks = (count: number): string[] => range(count).map(() => '')
const folded = (count: number): string => `(?i)[${'B-\u{1e942}'.repeat(count)}]`

export const ATTACKS_BY_HOSTAGES: readonly Attack[] = [
  {
    name: 'hostages: short Metadata of 101 topics behind 210 clients that create topics and leave, and a new client',
    run: async (port) => {
      const [fresh, used] = [await AttackClient.connect(port), await AttackClient.connect(port)]
      await askFor(used, ['light'])
      const crowd = await connectAll(port, 210)
      for (const [i, client] of crowd.entries())
        void askFor(
          client,
          range(990).map((k) => `t${i}-${k}`),
        )
      await sleep(3000)
      const letters = (first: number): string[] =>
        range(26).map((i) => String.fromCharCode(first + i))
      void askFor(fresh, [...letters(65), ...blanks(75)])
      void askFor(used, [...letters(97), ...blanks(75)])
      await sleep(300)
      for (const { socket } of [...crowd, fresh, used]) socket.resetAndDestroy()
      return longestWait(async () => askFor(await AttackClient.connect(port), ['light']))
    },
  },
  {
    name: 'hostages: eight clients whose Metadata creates 9000 topics, and one that names 1100',
    run: async (port) => {
      for (const [i, client] of (await connectAll(port, 8)).entries())
        void askFor(
          client,
          range(9000).map((k) => `t${i}-${k}`),
        )
      const honest = await AttackClient.connect(port)
      return longestWait(() =>
        askFor(
          honest,
          range(1100).map(() => 'light'),
        ),
      )
    },
  },
  {
    name: 'hostages: short heartbeats with 101 topics and a slow expression, and a member at work',
    run: async (port) => {
      const honest = await connectToCoordinators(port)
      const { memberEpoch = 0 } = (await heartbeat(honest, { subscribedTopicNames: ['t'] })) ?? {}
      const join = (client: AttackClient, topics: number, cost: number): Promise<unknown> =>
        heartbeat(client, {
          groupId: 'x',
          subscribedTopicNames: blanks(topics),
          subscribedTopicRegex: folded(cost),
        })
      const short = await AttackClient.connect(port)
      await heartbeat(short, { groupId: '' })
      const crowd = await connectAll(port, 18)
      for (const [i, client] of crowd.entries()) void join(client, i < 10 ? 990 : 24_900, 1000 + i)
      await sleep(700)
      void join(short, 101, 15)
      return longestWait(() => heartbeat(honest, { memberEpoch, subscribedTopicNames: null }))
    },
  },
  {
    name: 'hostages: OffsetFetch of 101 partitions behind 400 slow readers, and a new consumer of 80',
    run: async (port) => {
      await createTopics(port, ['wide'], 990)
      const client = await connectToCoordinators(port)
      for (const from of range(15)) {
        const topics = offsetsOf(range(66).map((i) => 66 * from + i)).map((topic) => ({
          ...topic,
          partitions: topic.partitions.map((each) => ({
            ...each,
            committedMetadata: '€'.repeat(2600),
          })),
        }))
        await client.call(OFFSET_COMMIT, 8, {
          ...OUTSIDER,
          groupId: 'g',
          retentionTimeMs: -1n,
          topics,
        })
      }
      const query = (groupId: string, count: number): Buffer => {
        const topics = [{ name: 'wide', partitionIndexes: range(count) }]
        return frameOf(OFFSET_FETCH.request, 7, {
          groupId,
          groups: [],
          topics,
          requireStable: false,
        })
      }
      for (const each of await connectAll(port, 400)) {
        readSlowly(each)
        each.socket.write(query('g', 990))
      }
      for (const each of await connectAll(port, 100)) {
        each.socket.write(query('g', 101))
        await sleep(30)
      }
      return longestWait(async () => {
        const consumer = await AttackClient.connect(port)
        consumer.socket.write(query('other', 80))
        await consumer.receive()
      })
    },
  },
  {
    name: 'hostages: ListOffsets of 105 partitions behind 210 slow searches, and a new consumer of 30',
    run: async (port) => {
      const names = range(5).map((i) => `t${i}`)
      await createTopics(port, names)
      const records = batch(100_000_000, 'zstd')
      const producer = await AttackClient.connect(port)
      await producer.call(PRODUCE, 9, produceTo(names.map((name) => ({ name, records }))))
      const search = (client: AttackClient, count: number, timestamp: bigint): Promise<unknown> => {
        const partitions = range(count).map((partitionIndex) => ({
          partitionIndex,
          currentLeaderEpoch: -1,
          timestamp,
        }))
        const topics = names.map((name) => ({ name, partitions }))
        return client.call(LIST_OFFSETS, 1, {
          replicaId: -1,
          isolationLevel: 0,
          topics,
          timeoutMs: 30_000,
        })
      }
      for (const client of await connectAll(port, 210)) void search(client, 197, 0n)
      await sleep(2000)
      void search(producer, 21, 0n)
      return longestWait(async () => search(await AttackClient.connect(port), 6, -1n))
    },
  },
]
