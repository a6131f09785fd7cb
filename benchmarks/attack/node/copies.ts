// What is kept or worked through more often than a limit counts it.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { ZERO_UUID } from '../../../src/protocol/reader.ts'
import { RESOURCE_TYPES } from '../../../src/server/config/resource.ts'
import { type Attack, connectAll, createTopics, createWide, fetchOf, range } from '../attacks.ts'
import { AttackClient, frameOf } from '../client.ts'
import {
  ALL_TRANSACTIONS,
  connectToCoordinators,
  NEW_PRODUCER,
  offsetsOf,
  OUTSIDER,
  sendMany,
} from '../coordinators.ts'
import {
  ALTER_USER_SCRAM_CREDENTIALS,
  FETCH,
  INCREMENTAL_ALTER_CONFIGS,
  INIT_PRODUCER_ID,
  LIST_TRANSACTIONS,
  METADATA,
  TXN_OFFSET_COMMIT,
} from '../exchanges.ts'

export const ATTACKS_BY_COPIES: readonly Attack[] = [
  {
    name: 'copies: eight fetch sessions that grow to 24,900 partitions of an unknown topic with a long name',
    run: async (port) => {
      await createTopics(port, ['t'])
      const client = await AttackClient.connect(port)
      const first = fetchOf('t', [0], { sessionEpoch: 0 })
      let count: number | undefined
      for (let i = 0; i < 8; i++) {
        const { sessionId = 0 } = (await client.call(FETCH, 12, first)) ?? {}
        for (const part of range(2)) {
          const topics = fetchOf('€'.repeat(249), range(24_900)).topics
          count = (
            await client.call(FETCH, 12, { ...first, sessionId, sessionEpoch: part + 1, topics })
          )?.responses[0]?.partitions.length
        }
      }
      return count === undefined ? 'the session has ended' : `${count} partitions answered`
    },
  },
  {
    name: 'copies: 150 open transactions with an offset in each of 1000 groups with long ids',
    run: async (port) => {
      await createWide(port, 150)
      const client = await connectToCoordinators(port)
      for (const partition of range(150)) {
        const transactionalId = `id-${partition}`
        const begun = await client.call(INIT_PRODUCER_ID, 4, {
          ...NEW_PRODUCER,
          transactionalId,
          transactionTimeoutMs: 900_000,
        })
        const { producerId = -1n, producerEpoch = -1 } = begun ?? {}
        const commit = {
          ...OUTSIDER,
          transactionalId,
          producerId,
          producerEpoch,
          topics: offsetsOf([partition]),
        }
        await sendMany(client, 1000, (i) =>
          frameOf(TXN_OFFSET_COMMIT.request, 5, { ...commit, groupId: `ā${i}`.padEnd(1024, 'x') }),
        )
        const last = await client.call(TXN_OFFSET_COMMIT, 5, { ...commit, groupId: 'g' })
        assert.equal(last?.topics[0]?.partitions[0]?.errorCode, 0)
      }
      return 'all are pending'
    },
  },
  {
    name: 'copies: a subscription to metrics whose expression has 8000 nested groups and back references',
    run: async (port) => {
      const client = await AttackClient.connect(port)
      const value = `client_id=()${'('.repeat(8000)}${'\\1'.repeat(8000)}${')'.repeat(8000)}`
      const configs = [{ name: 'match', configOperation: 0, value }]
      const resources = [{ resourceType: RESOURCE_TYPES.clientMetrics, resourceName: 's', configs }]
      const answer = await client.call(INCREMENTAL_ALTER_CONFIGS, 1, {
        resources,
        validateOnly: true,
      })
      return `error code ${answer?.responses[0]?.errorCode}`
    },
  },
  {
    name: 'copies: 6000 clients that list none of 50,000 transactional ids, behind slow expressions',
    run: async (port) => {
      const client = await connectToCoordinators(port)
      await sendMany(client, 50_000, () =>
        frameOf(INIT_PRODUCER_ID.request, 4, {
          ...NEW_PRODUCER,
          transactionalId: randomBytes(50).toString('hex'),
        }),
      )
      const slow = {
        ...ALL_TRANSACTIONS,
        transactionalIdPattern: `.*[0-7]${'.?'.repeat(60)}[0-7]${'.'.repeat(30)}[x-z]`,
      }
      const repeat = async (each: AttackClient): Promise<void> => {
        while (!each.isClosed) await each.call(LIST_TRANSACTIONS, 2, slow)
      }
      const few = await connectAll(port, 15)
      for (const each of few) void repeat(each)
      const frame = frameOf(LIST_TRANSACTIONS.request, 2, {
        ...ALL_TRANSACTIONS,
        stateFilters: ['Dead'],
        transactionalIdPattern: 'x'.repeat(256),
      })
      let answered = 0
      for (const { socket } of await connectAll(port, 6000))
        socket.once('data', () => answered++).write(frame)
      await sleep(60_000)
      for (const each of few) each.close()
      return `${answered} answered`
    },
  },
  {
    name: 'copies: 500 clients that alter one of 36,000 users, twice',
    run: async (port) => {
      const secret = { salt: Buffer.alloc(16), saltedPassword: Buffer.alloc(32) }
      const alter = async (client: AttackClient, users: readonly number[]): Promise<void> => {
        const upsertions = users.map((i) => ({
          name: `user-${i}`,
          mechanism: 1,
          iterations: 4096,
          ...secret,
        }))
        const answer = await client.call(ALTER_USER_SCRAM_CREDENTIALS, 0, {
          deletions: [],
          upsertions,
        })
        assert.equal(answer?.results[0]?.errorCode, 0)
      }
      const first = await AttackClient.connect(port)
      for (const part of range(4))
        await alter(
          first,
          range(9000).map((i) => 9000 * part + i),
        )
      const crowd = await connectAll(port, 500)
      await Promise.all(crowd.map((client, i) => alter(client, [i]).then(() => alter(client, [i]))))
      return 'done'
    },
  },
  {
    name: 'copies: 1000 clients whose Metadata creates two topics, beside 4000',
    run: async (port) => {
      await createTopics(
        port,
        range(4000).map((i) => `t${i}`),
      )
      const ask = (client: AttackClient, i: number) =>
        client.call(METADATA, 12, {
          topics: [`a${i}`, `b${i}`].map((name) => ({ name, topicId: ZERO_UUID })),
          allowAutoTopicCreation: true,
          includeClusterAuthorizedOperations: false,
          includeTopicAuthorizedOperations: false,
        })
      const answers = await Promise.all((await connectAll(port, 1000)).map(ask))
      return `${answers.filter(Boolean).length} answered`
    },
  },
]
