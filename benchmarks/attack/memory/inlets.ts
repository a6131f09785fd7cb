// Short requests about a large group or transaction, beside a neighbour who uses the same api for a small one.
import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import { HEARTBEAT_REQUEST } from '../../../src/protocol/messages/heartbeat-request.ts'
import { HEARTBEAT_RESPONSE } from '../../../src/protocol/messages/heartbeat-response.ts'
import { type Attack, connectAll, range } from '../attacks.ts'
import type { AttackClient } from '../client.ts'
import { connectToCoordinators, NEW_PRODUCER } from '../coordinators.ts'
import {
  ADD_PARTITIONS_TO_TXN,
  INIT_PRODUCER_ID,
  JOIN_GROUP,
  LEAVE_GROUP,
  METADATA,
  SYNC_GROUP,
} from '../exchanges.ts'
import { heartbeat, staticJoin, subscribedTo } from '../groups.ts'
import { addPeer } from '../member/peer.ts'

const HEARTBEAT = { request: HEARTBEAT_REQUEST, response: HEARTBEAT_RESPONSE }
const PARTITIONS = 10_000
const CROWD_MS = 3000

type Ask = (client: AttackClient) => Promise<{ readonly errorCode: number } | undefined>

const namesOf = (count: number): string[] => range(count).map((i) => `wide-${i}`)

/** The broker coordinates all groups, and another one has the wide topics. */
function among(
  topics: number,
  name: string,
  work: (client: AttackClient, port: number) => Promise<string>,
): Attack {
  return {
    name: `inlets: ${name}`,
    cluster: (controller) => {
      const value = { name: 'group.version', featureLevel: 1 }
      controller.write({ type: 'FeatureLevelRecord', value })
      addPeer(controller, [])
      for (const each of ['__consumer_offsets', '__transaction_state'])
        controller.createTopic(each, [2])
      for (const each of namesOf(topics)) controller.createTopic(each, [3], undefined, PARTITIONS)
    },
    run: async (port) => work(await connectToCoordinators(port), port),
  }
}

async function beside(port: number, count: number, heavy: Ask, light: Ask): Promise<string> {
  const [neighbour, ...crowd] = await connectAll(port, count + 1)
  assert(neighbour !== undefined)
  // A connection's first request of an api has another lane.
  for (const client of [neighbour, ...crowd]) assert.equal((await light(client))?.errorCode, 0)
  const end = performance.now() + CROWD_MS
  const codes: unknown[] = []
  for (const client of crowd) {
    void (async () => {
      while (!client.isClosed) codes.push((await heavy(client))?.errorCode)
    })()
  }
  let longest = 0
  let code: number | undefined = 0
  while (performance.now() < end && code === 0) {
    await sleep(100)
    const start = performance.now()
    code = (await light(neighbour))?.errorCode
    longest = Math.max(longest, Math.round(performance.now() - start))
  }
  const outcome = `the neighbour waits ${longest} ms, error ${code}; ${codes.length} answers with ${[...new Set(codes)].join()}`
  for (const client of crowd) client.socket.resetAndDestroy()
  assert(longest <= 100 && code === 0, outcome)
  return outcome
}

/** @returns its heartbeat */
async function classic(client: AttackClient, groupId: string, topics: string[]): Promise<Ask> {
  const sessionTimeoutMs = topics.length === 0 ? 6000 : 60_000
  const join = { ...staticJoin(0), groupId, sessionTimeoutMs, protocols: subscribedTo(topics) }
  const joined = await client.call(JOIN_GROUP, 9, join)
  assert.equal(joined?.errorCode, 0)
  const member = {
    ...join,
    ...joined,
    protocolType: join.protocolType,
    generationId: joined.generationId ?? -1,
    assignments: [],
  }
  await client.call(SYNC_GROUP, 5, member)
  return (each) => each.call(HEARTBEAT, 4, member)
}

async function enter(
  client: AttackClient,
  request: Parameters<typeof heartbeat>[1],
): Promise<number> {
  const answer = await heartbeat(client, request)
  assert.equal(answer?.errorCode, 0)
  return answer.memberEpoch
}

/** @returns the heartbeat of the only member of another group */
async function small(client: AttackClient): Promise<Ask> {
  const memberEpoch = await enter(client, { groupId: 'small' })
  return (each) => heartbeat(each, { groupId: 'small', memberEpoch, subscribedTopicNames: null })
}

/** In the order of an assignment, which depends on the ids. */
async function lastOf(client: AttackClient, subscribedTopicNames: string[]): Promise<string> {
  const joined = await heartbeat(client, {
    groupId: 'order',
    subscribedTopicNames,
    serverAssignor: 'range',
  })
  const topicId = joined?.assignment?.topicPartitions.at(-1)?.topicId ?? ''
  const answer = await client.call(METADATA, 12, {
    ...{ topics: [{ name: null, topicId }], allowAutoTopicCreation: false },
    ...{ includeClusterAuthorizedOperations: false, includeTopicAuthorizedOperations: false },
  })
  return answer?.topics[0]?.name ?? assert.fail('no such topic')
}

function waiting(topics: number, count: number): Attack {
  const name = `${count} classic heartbeats of a member that has ${topics - 1} wide topics and waits for one`
  return among(topics, name, async (client, port) => {
    const names = namesOf(topics)
    await enter(client, {
      subscribedTopicNames: [await lastOf(client, names)],
      serverAssignor: 'range',
    })
    const heavy = await classic(client, 'g', names)
    return beside(port, count, heavy, await classic(client, 'small', []))
  })
}

function leaving(topics: number): Attack {
  const name = `30 clients that repeat the leave of a static member with ${topics * PARTITIONS} partitions`
  return among(topics, name, async (client, port) => {
    await enter(client, { instanceId: 'i', subscribedTopicNames: namesOf(topics) })
    const heavy: Ask = (each) => heartbeat(each, { instanceId: 'i', memberEpoch: -2 })
    return beside(port, 30, heavy, await small(client))
  })
}

function removal(topics: number): Attack {
  const name = `LeaveGroup of ${topics / 5} members with 50,000 partitions each`
  return among(topics, name, async (client) => {
    const members = []
    for (const i of range(topics / 5)) {
      const subscribedTopicNames = namesOf(5 * i + 5).slice(-5)
      await enter(client, { memberId: `m-${i}`, subscribedTopicNames, serverAssignor: 'range' })
      members.push({ memberId: `m-${i}`, groupInstanceId: null, reason: null })
    }
    const start = performance.now()
    const answer = await client.call(LEAVE_GROUP, 5, { groupId: 'g', memberId: '', members })
    return `error ${answer?.errorCode} after ${Math.round(performance.now() - start)} ms`
  })
}

function stale(topics: number): Attack {
  const name = `30 late heartbeats that name a partition of each of ${topics} wide topics`
  return among(topics, name, async (client, port) => {
    await enter(client, { subscribedTopicNames: ['none'] })
    const subscribedTopicNames = namesOf(topics)
    const answer = await heartbeat(client, { memberEpoch: 1, subscribedTopicNames })
    assert(answer?.assignment, `error ${answer?.errorCode}`)
    const topicPartitions = answer.assignment.topicPartitions.map(({ topicId }, i) => ({
      topicId,
      partitions: [i === topics - 1 ? -1 : 0],
    }))
    const heavy: Ask = (each) => heartbeat(each, { memberEpoch: 1, topicPartitions })
    return beside(port, 30, heavy, await small(client))
  })
}

export const ATTACKS_IN_INLETS: readonly Attack[] = [
  waiting(1, 30),
  waiting(12, 30),
  waiting(12, 700),
  leaving(0),
  leaving(1),
  leaving(12),
  removal(40),
  stale(12),
  among(8, 'a static member with 80,000 partitions that returns five times', async (client) => {
    for (const i of range(6)) {
      const member = { memberId: `m-${i}`, instanceId: 'i' }
      await enter(client, { ...member, subscribedTopicNames: namesOf(8) })
      await enter(client, { ...member, memberEpoch: -2 })
    }
    return 'returned'
  }),
  among(10, '30 clients that fence a transaction of 100,000 partitions', async (client, port) => {
    const init = (transactionalId: string) => (each: AttackClient) =>
      each.call(INIT_PRODUCER_ID, 4, { ...NEW_PRODUCER, transactionalId })
    let producer = await init('large')(client)
    while (producer?.errorCode !== 0) producer = await sleep(100, client).then(init('large'))
    const { producerId = -1n } = producer
    for (const name of namesOf(10)) {
      const answer = await client.call(ADD_PARTITIONS_TO_TXN, 3, {
        ...{ transactions: [], v3AndBelowTransactionalId: 'large' },
        ...{ v3AndBelowProducerId: producerId, v3AndBelowProducerEpoch: 0 },
        v3AndBelowTopics: [{ name, partitions: range(PARTITIONS) }],
      })
      assert.equal(
        answer?.resultsByTopicV3AndBelow[0]?.resultsByPartition[0]?.partitionErrorCode,
        0,
      )
    }
    return beside(port, 30, init('large'), init('small'))
  }),
  among(
    0,
    '30 short LeaveGroup with a wrong instance of a member with 24,000 topics',
    async (client, port) => {
      await enter(client, { subscribedTopicNames: namesOf(24_000) })
      await small(client)
      const members = range(3).map(() => ({ memberId: 'm', groupInstanceId: 'i', reason: null }))
      const leave =
        (groupId: string): Ask =>
        (each) =>
          each.call(LEAVE_GROUP, 5, { groupId, memberId: '', members })
      return beside(port, 30, leave('g'), leave('small'))
    },
  ),
]
