import { strict as assert } from 'node:assert'
import { setTimeout as sleep } from 'node:timers/promises'
import { ERROR_CODES } from '../../src/error-codes.ts'
import { INIT_PRODUCER_ID_REQUEST } from '../../src/protocol/messages/init-producer-id-request.ts'
import {
  OFFSET_COMMIT_REQUEST,
  type OffsetCommitRequest,
} from '../../src/protocol/messages/offset-commit-request.ts'
import { ZERO_UUID } from '../../src/protocol/reader.ts'
import { ProtocolWriter } from '../../src/protocol/writer.ts'
import { type Attack, connectAll, createTopics, createWide, range } from './attacks.ts'
import { AttackClient, frameOf } from './client.ts'
import {
  ADD_PARTITIONS_TO_TXN,
  ALTER_USER_SCRAM_CREDENTIALS,
  CONSUMER_GROUP_HEARTBEAT,
  DELETE_GROUPS,
  DESCRIBE_USER_SCRAM_CREDENTIALS,
  END_TXN,
  FIND_COORDINATOR,
  INIT_PRODUCER_ID,
  JOIN_GROUP,
  LIST_GROUPS,
  LIST_TRANSACTIONS,
  OFFSET_COMMIT,
  OFFSET_FETCH,
  TXN_OFFSET_COMMIT,
} from './exchanges.ts'

const PARTITIONS = 10_000
/** Who commits without being a member. */
export const OUTSIDER = { generationIdOrMemberEpoch: -1, memberId: '', groupInstanceId: null }
export const NEW_PRODUCER = {
  ...{ transactionTimeoutMs: 60_000, producerId: -1n, producerEpoch: -1 },
  ...{ enable2Pc: false, keepPreparedTxn: false },
}
export const ALL_TRANSACTIONS = {
  ...{ stateFilters: [], producerIdFilters: [] },
  ...{ durationFilter: -1n, transactionalIdPattern: null },
}
const OFFSET = { committedOffset: 7n, committedLeaderEpoch: -1, committedMetadata: '' }
const ALL_OFFSETS = offsetsOf(range(PARTITIONS))

/** Of the topic `wide`, as a commit has them. */
export function offsetsOf(partitions: readonly number[]): OffsetCommitRequest['topics'] {
  const offsets = partitions.map((partitionIndex) => ({ ...OFFSET, partitionIndex }))
  return [{ name: 'wide', topicId: ZERO_UUID, partitions: offsets }]
}

/** A client whose broker has both coordinators. */
export async function connectToCoordinators(port: number): Promise<AttackClient> {
  const client = await AttackClient.connect(port)
  for (const keyType of [0, 1]) {
    await client.call(FIND_COORDINATOR, 4, { key: '', keyType, coordinatorKeys: ['g'] })
  }
  return client
}

/** An attack by one client on a broker that has both coordinators and the topic `wide`. */
function withTopic(
  partitions: number,
  run: (client: AttackClient, port: number) => Promise<void>,
): Attack['run'] {
  return async (port) => {
    await createWide(port, partitions)
    const client = await connectToCoordinators(port)
    const startedAt = performance.now()
    await run(client, port)
    client.close()
    return `answered rightly in ${(performance.now() - startedAt).toFixed(0)} ms`
  }
}

function assertAccepted(
  answers: readonly { readonly errorCode: number }[] | undefined,
  count: number,
): void {
  assert.equal(answers?.filter(({ errorCode }) => errorCode === ERROR_CODES.NONE).length, count)
}

/** Members join a consumer group one after the other; then the first, which has all partitions, receives its share. */
async function joinInTurn(
  client: AttackClient,
  members: number,
  partitions: number,
): Promise<void> {
  const joining = {
    ...{ groupId: 'g', memberEpoch: 0, instanceId: null, rackId: null, serverAssignor: null },
    ...{ rebalanceTimeoutMs: 60_000, topicPartitions: [] },
    ...{ subscribedTopicNames: ['wide'], subscribedTopicRegex: null },
  }
  for (const member of range(members)) {
    const answer = await client.call(CONSUMER_GROUP_HEARTBEAT, 1, {
      ...joining,
      memberId: `member-${member}`,
    })
    assert.equal(answer?.memberEpoch, member + 1)
  }
  const first = await client.call(CONSUMER_GROUP_HEARTBEAT, 1, {
    ...joining,
    memberId: 'member-0',
    memberEpoch: 1,
    topicPartitions: null,
  })
  assert.equal(first?.assignment?.topicPartitions[0]?.partitions.length, partitions / members)
}

/** Runs a transaction, and waits until it is complete. */
async function inTransaction(
  client: AttackClient,
  work: (producer: {
    readonly transactionalId: string
    readonly producerId: bigint
    readonly producerEpoch: number
  }) => Promise<void>,
): Promise<void> {
  const transactionalId = 'large'
  const begun = await client.call(INIT_PRODUCER_ID, 4, { ...NEW_PRODUCER, transactionalId })
  const { producerId = -1n, producerEpoch = -1 } = begun ?? {}
  const producer = { transactionalId, producerId, producerEpoch }
  await work(producer)
  const ended = await client.call(END_TXN, 5, { ...producer, committed: true })
  assert.equal(ended?.errorCode, ERROR_CODES.NONE)
  for (;;) {
    const listed = await client.call(LIST_TRANSACTIONS, 2, ALL_TRANSACTIONS)
    const state = listed?.transactionStates[0]?.transactionState
    if (state === 'CompleteCommit') return
    assert.equal(state, 'PrepareCommit')
    await sleep(50)
  }
}

async function committedCount(client: AttackClient, groupId: string): Promise<number> {
  const answer = await client.call(OFFSET_FETCH, 7, {
    groupId,
    topics: null,
    groups: [],
    requireStable: true,
  })
  assert.equal(answer?.errorCode, ERROR_CODES.NONE)
  const all = answer.topics.flatMap(({ partitions }) => partitions)
  return all.filter(({ committedOffset }) => committedOffset === OFFSET.committedOffset).length
}

/** Sends requests a hundred at a time, and does not look at the answers. */
export async function sendMany(
  client: AttackClient,
  count: number,
  frame: (i: number) => Buffer,
): Promise<void> {
  for (let from = 0; from < count; from += 100) {
    client.socket.write(Buffer.concat(range(100).map((i) => frame(from + i))))
    for (let i = 0; i < 100; i++) await client.receive()
  }
}

/** Attacks on the coordinators of groups and transactions, and on what administrators ask for. */
export const ATTACKS_ON_COORDINATORS: readonly Attack[] = [
  {
    name: '50 members of a consumer group with a topic of 10,000 partitions',
    run: withTopic(PARTITIONS, (client) => joinInTurn(client, 50, PARTITIONS)),
  },
  {
    name: '1000 members of a consumer group with a partition each',
    run: withTopic(1000, (client) => joinInTurn(client, 1000, 1000)),
  },
  {
    name: '200 members of a classic group with the same 9000 topics',
    run: withTopic(1, async (_, port) => {
      const subscription = new ProtocolWriter().int16(0).int32(9000)
      for (const i of range(9000)) subscription.string(`topic-${i}`)
      const protocols = [{ name: 'range', metadata: subscription.int32(-1).view() }]
      const joining = {
        ...{
          groupId: 'g',
          groupInstanceId: null,
          protocolType: 'consumer',
          protocols,
          reason: null,
        },
        ...{ sessionTimeoutMs: 45_000, rebalanceTimeoutMs: 60_000 },
      }
      const clients = await connectAll(port, 200)
      const memberIds: string[] = []
      for (const client of clients) {
        memberIds.push(
          (await client.call(JOIN_GROUP, 9, { ...joining, memberId: '' }))?.memberId ?? '',
        )
      }
      const join = async (i: number): Promise<number | undefined> =>
        (await clients[i]?.call(JOIN_GROUP, 9, { ...joining, memberId: memberIds[i] ?? '' }))
          ?.members.length
      assert.equal(await join(0), 1)
      // The second generation waits for all that have an id, and for its leader.
      const others = range(199).map((i) => join(i + 1))
      let members = await join(0)
      while (members === 1) members = await join(0)
      assert.equal(members, 200)
      await Promise.all(others)
      for (const client of clients) client.close()
    }),
  },
  {
    name: 'a transaction that commits 200,000 offsets',
    run: withTopic(PARTITIONS, async (client) => {
      await inTransaction(client, async (producer) => {
        for (const i of range(20)) {
          const answer = await client.call(TXN_OFFSET_COMMIT, 5, {
            ...producer,
            ...OUTSIDER,
            groupId: `g-${i}`,
            topics: ALL_OFFSETS,
          })
          assertAccepted(answer?.topics[0]?.partitions, PARTITIONS)
        }
      })
      assert.equal(await committedCount(client, 'g-19'), PARTITIONS)
    }),
  },
  {
    name: 'a transaction of 10,000 partitions',
    run: withTopic(PARTITIONS, (client) =>
      inTransaction(client, async (producer) => {
        const answer = await client.call(ADD_PARTITIONS_TO_TXN, 3, {
          transactions: [],
          v3AndBelowTransactionalId: producer.transactionalId,
          v3AndBelowProducerId: producer.producerId,
          v3AndBelowProducerEpoch: producer.producerEpoch,
          v3AndBelowTopics: [{ name: 'wide', partitions: range(PARTITIONS) }],
        })
        const results = answer?.resultsByTopicV3AndBelow[0]?.resultsByPartition
        assertAccepted(
          results?.map((each) => ({ errorCode: each.partitionErrorCode })),
          PARTITIONS,
        )
      }),
    ),
  },
  {
    name: 'OffsetCommit, OffsetFetch and DeleteGroups of a group with 10,000 offsets',
    run: withTopic(PARTITIONS, async (client) => {
      const answer = await client.call(OFFSET_COMMIT, 8, {
        ...OUTSIDER,
        groupId: 'g',
        retentionTimeMs: -1n,
        topics: ALL_OFFSETS,
      })
      assertAccepted(answer?.topics[0]?.partitions, PARTITIONS)
      assert.equal(await committedCount(client, 'g'), PARTITIONS)
      assertAccepted((await client.call(DELETE_GROUPS, 2, { groupsNames: ['g'] }))?.results, 1)
      assert.equal(await committedCount(client, 'g'), 0)
    }),
  },
  { name: 'ListGroups of 100,000 groups', run: listingGroups(100_000, 1) },
  { name: 'ListGroups of 199,000 groups by 20 clients', run: listingGroups(199_000, 20) },
  {
    name: 'ListTransactions of 100,000 transactional ids',
    run: withTopic(1, async (client) => {
      await sendMany(client, 100_000, (i) =>
        frameOf(INIT_PRODUCER_ID_REQUEST, 4, { ...NEW_PRODUCER, transactionalId: `id-${i}` }),
      )
      const listed = await client.call(LIST_TRANSACTIONS, 2, ALL_TRANSACTIONS)
      assert.equal(listed?.transactionStates.length, 100_000)
    }),
  },
  {
    name: 'CreateTopics of one topic with 10,000 partitions',
    run: withTopic(1, async (client, port) => {
      await createTopics(port, ['new'], PARTITIONS)
      const topics = [
        {
          name: 'new',
          topicId: ZERO_UUID,
          partitions: [{ ...OFFSET, partitionIndex: PARTITIONS - 1 }],
        },
      ]
      const answer = await client.call(OFFSET_COMMIT, 8, {
        ...OUTSIDER,
        groupId: 'g',
        retentionTimeMs: -1n,
        topics,
      })
      assertAccepted(answer?.topics[0]?.partitions, 1)
    }),
  },
  {
    name: 'DescribeUserScramCredentials of 45,000 users',
    run: withTopic(1, async (client) => {
      const secret = { salt: Buffer.alloc(16, 1), saltedPassword: Buffer.alloc(32, 2) }
      for (const part of range(5)) {
        const upsertions = range(9000).map((i) => ({
          name: `user-${part}-${i}`,
          mechanism: 1,
          iterations: 4096,
          ...secret,
        }))
        await client.call(ALTER_USER_SCRAM_CREDENTIALS, 0, { deletions: [], upsertions })
      }
      assertAccepted(
        (await client.call(DESCRIBE_USER_SCRAM_CREDENTIALS, 0, { users: null }))?.results,
        45_000,
      )
    }),
  },
]

function listingGroups(groupCount: number, clientCount: number): Attack['run'] {
  return withTopic(1, async (client, port) => {
    const topics = [
      { name: 'wide', topicId: ZERO_UUID, partitions: [{ ...OFFSET, partitionIndex: 0 }] },
    ]
    await sendMany(client, groupCount, (i) =>
      frameOf(OFFSET_COMMIT_REQUEST, 8, {
        ...OUTSIDER,
        groupId: `g-${i}`,
        retentionTimeMs: -1n,
        topics,
      }),
    )
    await Promise.all(
      (await connectAll(port, clientCount)).map(async (each) => {
        const listed = await each.call(LIST_GROUPS, 5, { statesFilter: [], typesFilter: [] })
        assert.equal(listed?.groups.length, groupCount)
      }),
    )
  })
}
