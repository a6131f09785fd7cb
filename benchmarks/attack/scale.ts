import { strict as assert } from 'node:assert'
import { randomBytes } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { DESCRIBE_TOPIC_PARTITIONS_REQUEST } from '../../src/protocol/messages/describe-topic-partitions-request.ts'
import { LIST_CONFIG_RESOURCES_REQUEST } from '../../src/protocol/messages/list-config-resources-request.ts'
import type { MiniController } from '../../test/support/kafka/mini-controller.ts'
import { type Attack, connectAll, createTopics, range } from './attacks.ts'
import { type AttackClient, frameOf } from './client.ts'
import { ALL_TRANSACTIONS, connectToCoordinators, NEW_PRODUCER, OUTSIDER } from './coordinators.ts'
import { alterOffsetsTopic, commit, remove, topicsOf } from './deletions.ts'
import {
  ADD_OFFSETS,
  END_TXN,
  INIT_PRODUCER_ID,
  LIST_TRANSACTIONS,
  OFFSET_FETCH,
  TXN_OFFSET_COMMIT,
} from './exchanges.ts'
import { heartbeat } from './groups.ts'
import { soon } from './member/replicas.ts'

const OFFSETS = '__consumer_offsets'
const LONG_ID = '€'.repeat(1024)
/** Short and without `{` or `\p`, but each range has 125,000 characters whose cases are looked up. */
const FOLDED = `(?i)[${'B-\u{1e942}'.repeat(60)}]`
/** It counts as plain, and takes milliseconds to compile. */
const SLOW_PLAIN = `(?i)[${'A-\\777'.repeat(41)}]`

const namesOf = (count: number, length = 0): string[] =>
  range(count).map((i) => `topic-${i}`.padStart(length, 'x'))

/** This broker coordinates, and another one has the topics. */
function withTopics(
  count: number,
  partitions = 1,
  length = 0,
): (controller: MiniController) => void {
  return (controller) => {
    controller.addBroker(3, 1)
    controller.write({
      type: 'FeatureLevelRecord',
      value: { name: 'group.version', featureLevel: 1 },
    })
    for (const name of [OFFSETS, '__transaction_state']) controller.createTopic(name, [2])
    for (const name of namesOf(count, length))
      controller.createTopic(name, [3], undefined, partitions)
  }
}

async function bytesOf(client: AttackClient, frame: Buffer): Promise<string> {
  client.socket.write(frame)
  return `${(await client.receive())?.length} bytes`
}

function allOffsets(apiVersion: number): Buffer {
  const groups = [{ groupId: 'g', memberId: null, memberEpoch: -1, topics: null }]
  return frameOf(OFFSET_FETCH.request, apiVersion, {
    groupId: '',
    topics: [],
    groups,
    requireStable: true,
  })
}

/** Commits 10,000 offsets of each topic in a transaction. @returns what ends it */
async function commitPending(
  client: AttackClient,
  transactionalId: string,
  names: readonly string[],
): Promise<() => Promise<void>> {
  // The first one makes the broker ask for producer ids.
  await client.call(INIT_PRODUCER_ID, 4, { ...NEW_PRODUCER, transactionalId })
  await sleep(500)
  const begun = await client.call(INIT_PRODUCER_ID, 4, { ...NEW_PRODUCER, transactionalId })
  const { producerId = -1n, producerEpoch = -1 } = begun ?? {}
  const producer = { transactionalId, producerId, producerEpoch }
  await client.call(ADD_OFFSETS, 3, { ...producer, groupId: 'g' })
  for (const name of names) {
    const request = { ...producer, ...OUTSIDER, groupId: 'g', topics: topicsOf([name], 10_000) }
    const answer = await client.call(TXN_OFFSET_COMMIT, 3, request)
    assert.equal(answer?.topics[0]?.partitions[0]?.errorCode, 0)
  }
  return async () => {
    assert.equal((await client.call(END_TXN, 3, { ...producer, committed: true }))?.errorCode, 0)
  }
}

/** Attacks with small requests on coordinators that keep much. */
export const ATTACKS_BY_SCALE: readonly Attack[] = [
  {
    name: '200 clients with short expressions that ignore case, beside one with a plain one',
    run: async (port) => {
      const honest = await connectToCoordinators(port)
      const clients = await connectAll(port, 200)
      for (const [i, client] of clients.entries())
        void heartbeat(client, { groupId: `a${i}`, subscribedTopicRegex: FOLDED })
      await sleep(1000)
      for (const { socket } of clients) socket.resetAndDestroy()
      const answer = await Promise.race([
        heartbeat(honest, { subscribedTopicRegex: 'li.*' }),
        sleep(15_000),
      ])
      assert(answer !== undefined, 'the plain one has no answer 15 s after they have left')
      return `the plain one: error code ${answer.errorCode}`
    },
  },
  {
    name: 'OffsetFetch between the ends of two transactions with 200,000 and 400,000 offsets',
    cluster: withTopics(60, 10_000),
    run: async (port) => {
      const [client, reader] = [
        await connectToCoordinators(port),
        await connectToCoordinators(port),
      ]
      const endFirst = await commitPending(client, 'a', namesOf(20))
      const endSecond = await commitPending(client, 'b', namesOf(60).slice(20))
      await endFirst()
      await sleep(50)
      const answer = bytesOf(reader, allOffsets(8))
      await sleep(10)
      await endSecond()
      return answer
    },
  },
  {
    name: 'all offsets of a group with 100,000 topics',
    cluster: withTopics(100_000),
    run: async (port) => {
      const client = await connectToCoordinators(port)
      for (const names = namesOf(100_000); names.length > 0;)
        assert.equal(await commit(client, 'g', names.splice(0, 2000)), 0)
      return `${await bytesOf(client, allOffsets(8))}, ${await bytesOf(client, allOffsets(10))}`
    },
  },
  ...[40, 249].map((length) => ({
    name: `an expression that matches 100,000 topics with names of ${length} characters`,
    cluster: withTopics(100_000, 1, length),
    run: async (port: number) => {
      const answer = await heartbeat(await connectToCoordinators(port), {
        subscribedTopicRegex: '.*',
      })
      return sleep(7000, `error code ${answer?.errorCode}`)
    },
  })),
  {
    name: 'DescribeTopicPartitions and ListConfigResources of 100,000 topics',
    cluster: withTopics(100_000, 1, 249),
    run: async (port) => {
      const client = await connectToCoordinators(port)
      const all = { topics: [], responsePartitionLimit: 2000, cursor: null }
      const page = await bytesOf(client, frameOf(DESCRIBE_TOPIC_PARTITIONS_REQUEST, 0, all))
      const list = frameOf(LIST_CONFIG_RESOURCES_REQUEST, 1, { resourceTypes: [] })
      return `${page}, ${await bytesOf(client, list)}`
    },
  },
  {
    name: 'ListTransactions by 5000 clients with a costly expression',
    run: async (port) => {
      const first = await connectToCoordinators(port)
      await first.call(INIT_PRODUCER_ID, 4, { ...NEW_PRODUCER, transactionalId: 'a' })
      const request = { ...ALL_TRANSACTIONS, transactionalIdPattern: FOLDED }
      let answered = 0
      for (const client of await connectAll(port, 5000))
        void client.call(LIST_TRANSACTIONS, 2, request).then(() => answered++)
      await sleep(7000)
      return `${answered} answered`
    },
  },
  {
    name: 'a commit of the group without an id, whose follower stays away',
    cluster: (controller) => {
      controller.addBroker(3, 1)
      controller.createTopic(OFFSETS, [2, 3])
      controller.createTopic('t', [3])
    },
    run: async (port) => {
      for (const groupId of ['g', '']) {
        const errorCode = await commit(await connectToCoordinators(port), groupId, ['t'])
        assert(errorCode !== 0, `the commit of "${groupId}" is confirmed without the follower`)
      }
      return 'not confirmed'
    },
  },
  {
    name: 'an offset whose tombstone fitted no batch for a moment, and a new topic after a kill',
    beforeKill: async (port) => {
      await createTopics(port, [OFFSETS, 't'])
      const client = await connectToCoordinators(port)
      assert.equal(await commit(client, LONG_ID, ['t']), 0)
      await alterOffsetsTopic(client, { 'max.message.bytes': '3000' })
      await remove(client, 't')
      await alterOffsetsTopic(client, { 'max.message.bytes': '1000000' })
      await createTopics(port, ['t'])
      await sleep(6000)
    },
    run: async (port) => {
      const client = await connectToCoordinators(port)
      const topics = [{ name: 't', partitionIndexes: [0] }]
      const answer = await client.call(OFFSET_FETCH, 7, {
        groupId: LONG_ID,
        groups: [],
        topics,
        requireStable: false,
      })
      const offset = answer?.topics[0]?.partitions[0]?.committedOffset
      assert(offset === -1n, `the new topic has the committed offset ${offset}`)
      return 'the new topic has no offset'
    },
  },
  {
    name: '8000 clients that leave a slow plain expression behind, and a consumer with another',
    run: async (port) => {
      const honest = await connectToCoordinators(port)
      const clients = await connectAll(port, 8000)
      for (const client of clients)
        void heartbeat(client, { subscribedTopicRegex: `${SLOW_PLAIN}(` })
      await sleep(3000)
      for (const { socket } of clients) socket.resetAndDestroy()
      return soon('it is answered', () =>
        heartbeat(honest, { groupId: 'other', subscribedTopicRegex: 'li.*' }),
      )
    },
  },
  {
    name: 'expressions of a few kilobytes that count to a million',
    run: async (port) => {
      const client = await connectToCoordinators(port)
      const patterns = [
        'a{1000}'.repeat(1300),
        `^${'\\pL{1000}'.repeat(49)}$`,
        '\\pL|'.repeat(3419) + 'a',
      ]
      const codes = []
      for (const subscribedTopicRegex of patterns)
        codes.push((await heartbeat(client, { subscribedTopicRegex }))?.errorCode)
      return `error codes ${codes.join(', ')}`
    },
  },
  {
    name: 'an expression that matches 80,000 topics whose names fit a batch',
    cluster: withTopics(80_000),
    run: async (port) => {
      const client = await connectToCoordinators(port)
      await heartbeat(client, { subscribedTopicRegex: '.*' })
      await sleep(8000)
      const answer = await heartbeat(client, { subscribedTopicRegex: '.*', memberEpoch: 1 })
      return `error code ${answer?.errorCode}`
    },
  },
  {
    name: 'one client with 400 groups whose plain expression is slow to match, and a consumer with another',
    run: async (port) => {
      await createTopics(
        port,
        range(200).map(() => randomBytes(120).toString('hex')),
      )
      await createTopics(port, ['orders'])
      const [client, honest] = [
        await connectToCoordinators(port),
        await connectToCoordinators(port),
      ]
      const assigned = async (groupId: string): Promise<void> => {
        const end = performance.now() + 20_000
        for (let memberEpoch = 0; ; await sleep(1000)) {
          const answer = await heartbeat(honest, {
            groupId,
            memberEpoch,
            subscribedTopicRegex: 'ord.*',
          })
          if (answer?.assignment?.topicPartitions.length === 1) return
          assert(performance.now() < end, `${groupId} it has no partition after 20 s`)
          memberEpoch = answer?.memberEpoch ?? 0
        }
      }
      await assigned('alone')
      const subscribedTopicRegex = `.*[0-7]${'.'.repeat(40)}${'.?'.repeat(100)}\\W`
      const groups = range(400).map((i) => ({ groupId: `a${i}`, subscribedTopicRegex }))
      const joiners = await connectAll(port, groups.length)
      await Promise.all(
        joiners.map((each, i) => heartbeat(each, { ...groups[i] }).then(() => each.close())),
      )
      void (async () => {
        while (!client.isClosed) for (const group of groups) await heartbeat(client, group)
      })()
      await sleep(1000)
      const startedAt = performance.now()
      await assigned('beside them')
      return `it has its partition after ${Math.round(performance.now() - startedAt)} ms`
    },
  },
]
