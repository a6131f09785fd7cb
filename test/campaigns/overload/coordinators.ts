import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import { ERROR_CODES } from '../../../src/base/error-codes.ts'
import { AttackClient } from './client.ts'
import {
  ADD_PARTITIONS_TO_TXN,
  CONSUMER_GROUP_HEARTBEAT,
  END_TXN,
  FIND_COORDINATOR,
  INIT_PRODUCER_ID,
  JOIN_GROUP,
  LIST_TRANSACTIONS,
  OFFSET_COMMIT,
  OFFSET_FETCH,
  SYNC_GROUP,
} from './exchanges.ts'
import type { Attack } from './scenario.ts'
import {
  begin,
  connectToCoordinators,
  heartbeat,
  NEW_PRODUCER,
  offsetsOf,
  OUTSIDER,
  staticJoin,
} from './support/coordinators.ts'
import { connectAll } from './support/crowds.ts'
import { alter, createTopics, createWide, msOf, range } from './support/requests.ts'

/** Asks again as long as the coordinator reads its log. */
async function whenLoaded(
  port: number,
  ask: (client: AttackClient) => Promise<{ readonly errorCode?: number | undefined } | undefined>,
): Promise<string> {
  const client = await AttackClient.connect(port)
  for (let count = 1; ; count++) {
    const errorCode = (await ask(client))?.errorCode
    if (errorCode !== ERROR_CODES.COORDINATOR_LOAD_IN_PROGRESS)
      return `error code ${errorCode} for request ${count}`
  }
}

/** The first partition of `wide`, again and again. */
function repeatedOffsets(count: number): ReturnType<typeof offsetsOf> {
  return offsetsOf(range(count).map(() => 0))
}

const PARTITIONS = 3000

const ALL_TRANSACTIONS = {
  ...{ stateFilters: [], producerIdFilters: [] },
  ...{ durationFilter: -1n, transactionalIdPattern: null },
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

function errorCodes(answers: readonly ({ readonly errorCode: number } | undefined)[] = []): string {
  return `error codes ${[...new Set(answers.map((answer) => answer?.errorCode))].join(', ')}`
}

/** A client whose broker coordinates groups. */
async function connectMember(port: number): Promise<AttackClient> {
  const client = await AttackClient.connect(port)
  await client.call(FIND_COORDINATOR, 4, { key: '', keyType: 0, coordinatorKeys: ['g'] })
  return client
}

async function join(port: number, namesOf: (member: number) => readonly string[]): Promise<string> {
  const client = await connectMember(port)
  const startedAt = performance.now()
  const codes = new Set<number | undefined>()
  for (const member of range(100)) {
    const answer = await client.call(CONSUMER_GROUP_HEARTBEAT, 0, {
      ...{ groupId: 'g', memberId: '', memberEpoch: 0, instanceId: null, rackId: null },
      ...{ rebalanceTimeoutMs: 60_000, serverAssignor: null, topicPartitions: [] },
      ...{ subscribedTopicNames: namesOf(member), subscribedTopicRegex: null },
    })
    codes.add(answer?.errorCode)
  }
  client.close()
  const ms = (performance.now() - startedAt) / 100
  return `${ms.toFixed(0)} ms a join; error codes ${[...codes].join(', ')}`
}

/** Members of a classic group that start at the same moment, as after a deployment: all join, and get their assignments. */
async function restartTogether(port: number, count: number): Promise<string> {
  const clients = await Promise.all(range(count).map(() => connectMember(port)))
  const startedAt = performance.now()
  const protocols = [{ name: 'range', metadata: Buffer.alloc(100) }]
  const who = { groupId: 'deployed', groupInstanceId: null, protocolType: 'consumer' }
  /** The generation that has all of them. */
  let whole: number | undefined
  await Promise.all(
    clients.map(async (client) => {
      let memberId = ''
      for (;;) {
        const joined = await client.call(JOIN_GROUP, 9, {
          ...{ ...who, memberId, protocols, reason: null },
          ...{ sessionTimeoutMs: 45_000, rebalanceTimeoutMs: 300_000 },
        })
        if (joined === undefined) throw new Error('a member was disconnected')
        memberId = joined.memberId
        if (joined.errorCode !== 0) continue
        const { generationId = -1, protocolName, members } = joined
        if (members.length === count) whole = generationId
        const assignments = members.map((member) => ({
          ...{ memberId: member.memberId, assignment: Buffer.alloc(200) },
        }))
        const synced = await client.call(SYNC_GROUP, 5, {
          ...{ ...who, memberId, generationId, protocolName, assignments },
        })
        // Who fell silent in an earlier one would keep the others waiting until its session is over.
        if (synced?.errorCode === 0 && generationId === whole) break
      }
    }),
  )
  for (const client of clients) client.close()
  return `all have their assignments after ${(performance.now() - startedAt).toFixed(0)} ms`
}

/** Producers that have died in open transactions, each of a hundred partitions. */
async function timeOutTogether(port: number, count: number): Promise<string> {
  await createTopics(port, ['transactional'], 1000)
  const client = await AttackClient.connect(port)
  await client.call(FIND_COORDINATOR, 4, { key: '', keyType: 1, coordinatorKeys: ['id-0'] })
  for (const i of range(count)) {
    const transactionalId = `id-${i}`
    const begin = {
      ...{ transactionalId, transactionTimeoutMs: 5000, producerId: -1n, producerEpoch: -1 },
      ...{ enable2Pc: false, keepPreparedTxn: false },
    }
    const producer = await client.call(INIT_PRODUCER_ID, 4, begin)
    const partitions = range(100).map((partition) => (partition + i) % 1000)
    await client.call(ADD_PARTITIONS_TO_TXN, 3, {
      transactions: [],
      v3AndBelowTransactionalId: transactionalId,
      v3AndBelowProducerId: producer?.producerId ?? -1n,
      v3AndBelowProducerEpoch: producer?.producerEpoch ?? -1,
      v3AndBelowTopics: [{ name: 'transactional', partitions }],
    })
  }
  const open = { stateFilters: ['Ongoing'], producerIdFilters: [], durationFilter: -1n }
  const startedAt = performance.now()
  for (;;) {
    const listed = await client.call(LIST_TRANSACTIONS, 2, {
      ...open,
      transactionalIdPattern: null,
    })
    if (listed?.transactionStates.length === 0) break
    await sleep(100)
  }
  client.close()
  return `all aborted after ${(performance.now() - startedAt).toFixed(0)} ms`
}

const PATIENCE_MS = 500

/** Begins a transaction with so many partitions of `t`. @returns commits it */
async function open(
  client: AttackClient,
  id: string,
  partitions: number,
): Promise<() => Promise<number | undefined>> {
  let producer = await begin(client, 600_000, id)
  while (producer.errorCode !== 0) producer = await begin(client, 600_000, id)
  await client.call(ADD_PARTITIONS_TO_TXN, 3, {
    transactions: [],
    v3AndBelowTransactionalId: id,
    v3AndBelowProducerId: producer.producerId,
    v3AndBelowProducerEpoch: producer.producerEpoch,
    v3AndBelowTopics: [{ name: 't', partitions: range(partitions) }],
  })
  return async () => (await client.call(END_TXN, 3, { ...producer, committed: true }))?.errorCode
}

export const COORDINATOR_ATTACKS: readonly Attack[] = [
  {
    name: 'large-group',
    guard: 'the lanes of first requests',
    load: '2000 members of a classic group that start together',
    run: (port) => restartTogether(port, 2000),
  },
  {
    name: 'subscriptions',
    guard: 'the limit of members times topics',
    load: '100 members of a consumer group with 9000 topics of their own each',
    run: (port) => join(port, (member) => range(9000).map((i) => `none-${member}-${i}`)),
  },
  {
    name: 'costly-patterns',
    guard: 'the thread that matches topic patterns',
    load: '25 clients with costly expressions, beside one with a plain one',
    run: async (port) => {
      const honest = await connectToCoordinators(port)
      const end = performance.now() + 4000
      const attacks = (await connectAll(port, 25)).map(async (client, i) => {
        for (let k = 0; performance.now() < end; k++) {
          const subscribedTopicRegex = `${k}${'\\pL{1000}'.repeat(1700)}`
          await heartbeat(client, { groupId: `a${i}`, subscribedTopicRegex })
        }
      })
      const answers = []
      for (let k = 0; performance.now() < end; k++) {
        await sleep(300)
        answers.push(await heartbeat(honest, { groupId: `h${k}`, subscribedTopicRegex: 'li.*' }))
      }
      await Promise.all(attacks)
      return `the plain one: ${errorCodes(answers)}`
    },
  },
  {
    name: 'markers',
    guard: 'the lane markers',
    load: 'a transaction of 3000 partitions',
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
    name: 'timeouts',
    guard: 'the lane timers',
    load: '300 transactions with 100 partitions each that time out together',
    run: (port) => timeOutTogether(port, 300),
  },
  {
    name: 'refused-markers',
    guard: 'the lane markerRetries',
    load: '500 transactions whose markers a topic refuses, and a new classic group',
    run: async (port) => {
      await createTopics(port, ['t'], 100)
      const client = await connectToCoordinators(port)
      const join = (groupId: string): Promise<number> =>
        msOf(() => client.call(JOIN_GROUP, 5, { ...staticJoin(0), groupId }))
      const before = await join('a')
      const ends = []
      for (const i of range(500)) ends.push(await open(client, `${i}`, 100))
      await alter(client, 't', { 'max.message.bytes': '0' })
      for (const end of ends) await end()
      const ms = await join('b')
      const outcome = `a join took ${ms} ms, ${before} before`
      assert.ok(ms < before + PATIENCE_MS, outcome)
      return outcome
    },
  },
  {
    name: 'loading',
    guard: "reading a coordinator's log in steps",
    load: 'commits of 19,500 offsets each, read after a kill',
    beforeKill: async (port) => {
      await createWide(port, 1)
      // That of `id` is the last, so the start has not read it when the measuring begins.
      await createTopics(port, ['__consumer_offsets'], 3356)
      const client = await connectToCoordinators(port)
      const commit = {
        ...OUTSIDER,
        groupId: 'id',
        retentionTimeMs: -1n,
        topics: repeatedOffsets(19_500),
      }
      for (let i = 0; i < 3; i++) await client.call(OFFSET_COMMIT, 8, commit)
    },
    run: (port) =>
      whenLoaded(port, (client) =>
        client.call(OFFSET_FETCH, 7, {
          groupId: 'id',
          groups: [],
          topics: null,
          requireStable: false,
        }),
      ),
  },
]
