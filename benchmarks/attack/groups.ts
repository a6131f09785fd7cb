import { setTimeout as sleep } from 'node:timers/promises'
import { CONSUMER_GROUP_DESCRIBE_REQUEST } from '../../src/protocol/messages/consumer-group-describe-request.ts'
import type { ConsumerGroupHeartbeatRequest } from '../../src/protocol/messages/consumer-group-heartbeat-request.ts'
import type { ConsumerGroupHeartbeatResponse } from '../../src/protocol/messages/consumer-group-heartbeat-response.ts'
import type { JoinGroupRequest } from '../../src/protocol/messages/join-group-request.ts'
import { ProtocolWriter } from '../../src/protocol/writer.ts'
import { answeredOf, type Attack, connectAll, createTopics, createWide, range } from './attacks.ts'
import { AttackClient, frameOf } from './client.ts'
import {
  connectToCoordinators,
  NEW_PRODUCER,
  offsetsOf,
  OUTSIDER,
  sendMany,
} from './coordinators.ts'
import {
  CONSUMER_GROUP_HEARTBEAT,
  CREATE_PARTITIONS,
  DELETE_GROUPS,
  END_TXN,
  INCREMENTAL_ALTER_CONFIGS,
  INIT_PRODUCER_ID,
  JOIN_GROUP,
  LEAVE_GROUP,
  OFFSET_COMMIT,
  OFFSET_DELETE,
  SYNC_GROUP,
  TXN_OFFSET_COMMIT,
} from './exchanges.ts'

/** What a member says once it has joined. */
const UNCHANGED = { subscribedTopicNames: null, topicPartitions: null, rebalanceTimeoutMs: -1 }

const LONG_ID = '€'.repeat(1000)
export const FIRST_HEARTBEAT: ConsumerGroupHeartbeatRequest = {
  ...{ groupId: 'g', memberId: 'm', memberEpoch: 0, instanceId: null, rackId: null },
  ...{ serverAssignor: null, rebalanceTimeoutMs: 60_000, topicPartitions: [] },
  ...{ subscribedTopicNames: [], subscribedTopicRegex: null },
}

/** A first heartbeat of `m` in `g`, unless `request` says otherwise. */
export function heartbeat(
  client: AttackClient,
  request: Partial<ConsumerGroupHeartbeatRequest>,
): Promise<ConsumerGroupHeartbeatResponse | undefined> {
  return client.call(CONSUMER_GROUP_HEARTBEAT, 1, { ...FIRST_HEARTBEAT, ...request })
}

async function widen(client: AttackClient, name: string, count: number): Promise<void> {
  const topics = [{ name, count, assignments: null }]
  await client.call(CREATE_PARTITIONS, 3, { topics, timeoutMs: 60_000, validateOnly: false })
}

/**
 * Makes `g` a stable classic group of static members, as far as the broker takes them. All but the first have lost their connections.
 * @param ownOf what a member says in place of a subscription to `wide`
 */
async function classicGroup(
  port: number,
  count: number,
  ownOf: (i: number) => Partial<JoinGroupRequest>,
): Promise<AttackClient> {
  const joinOf = (i: number): JoinGroupRequest => ({ ...staticJoin(i), ...ownOf(i) })
  const client = await connectToCoordinators(port)
  const { memberId = '' } = (await client.call(JOIN_GROUP, 9, joinOf(0))) ?? {}
  for (let from = 1; from < count; from += 100) {
    const clients = await connectAll(port, Math.min(100, count - from))
    for (const [i, { socket }] of clients.entries()) {
      socket.write(frameOf(JOIN_GROUP.request, 9, joinOf(from + i)))
    }
    await sleep(100)
    for (const each of clients) each.close()
  }
  await sleep(1000)
  const first = { ...joinOf(0), memberId }
  const { generationId = 0, protocolName = '' } = (await client.call(JOIN_GROUP, 9, first)) ?? {}
  await client.call(SYNC_GROUP, 5, { ...first, generationId, protocolName, assignments: [] })
  return client
}

export function staticJoin(i: number): JoinGroupRequest {
  return {
    ...{ groupId: 'g', memberId: '', groupInstanceId: `${i}`, reason: null },
    ...{ protocolType: 'consumer', protocols: subscribedTo(['wide']) },
    ...{ sessionTimeoutMs: 600_000, rebalanceTimeoutMs: 600_000 },
  }
}

export function subscribedTo(topics: readonly string[]): JoinGroupRequest['protocols'] {
  const writer = new ProtocolWriter().int16(0).int32(topics.length)
  for (const topic of topics) writer.string(topic)
  return [{ name: 'range', metadata: Buffer.from(writer.int32(-1).view()) }]
}

function errorCodes(answers: readonly ({ readonly errorCode: number } | undefined)[] = []): string {
  return `error codes ${[...new Set(answers.map((answer) => answer?.errorCode))].join(', ')}`
}

/** Takes members of `g` out, one with each request, as an administrator does. */
async function removeMembers(port: number, memberIds: readonly string[]): Promise<void> {
  const client = await AttackClient.connect(port)
  for (const memberId of memberIds) {
    const members = [{ memberId, groupInstanceId: null, reason: null }]
    await client.call(LEAVE_GROUP, 5, { groupId: 'g', memberId: '', members })
  }
}

/** Attacks by what groups keep, and by giving it up. */
export const ATTACKS_ON_GROUPS: readonly Attack[] = [
  {
    name: '1500 consumer groups whose topic then grows to 10,000 partitions',
    run: async (port) => {
      await createWide(port, 1)
      const client = await connectToCoordinators(port)
      const groups = range(1500).map((i) => ({ groupId: `g${i}` }))
      for (const group of groups)
        await heartbeat(client, { ...group, subscribedTopicNames: ['wide'] })
      await widen(client, 'wide', 10_000)
      const answers = []
      const end = performance.now() + 30_000
      for (const group of groups) {
        if (performance.now() > end) break
        const answer = await heartbeat(client, { ...group, ...UNCHANGED, memberEpoch: 1 })
        answers.push({ errorCode: answer?.errorCode ?? -1 })
      }
      return `${answers.length} asked; ${errorCodes(answers)}`
    },
  },
  {
    name: '1200 consumer groups that each begin after another change of 4200 topics',
    run: async (port) => {
      await createTopics(
        port,
        range(4200).map((i) => `t${i}`),
      )
      const client = await connectToCoordinators(port)
      const answers = []
      for (const i of range(1200)) {
        await widen(client, `t${i}`, 2)
        answers.push(await heartbeat(client, { groupId: `g${i}`, subscribedTopicNames: ['light'] }))
      }
      return errorCodes(answers)
    },
  },
  {
    name: '300 members with an expression each, which match 1000 topics',
    run: async (port) => {
      const client = await connectToCoordinators(port)
      for (const i of range(300)) {
        await heartbeat(client, { memberId: `m${i}`, subscribedTopicRegex: `t.*|x${i}` })
      }
      await createTopics(
        port,
        range(1000).map((i) => `t${i}`.padEnd(20, 'x')),
      )
      const answers = []
      for (let i = 0; i < 15; i++) {
        answers.push(await heartbeat(client, { memberId: 'm0', subscribedTopicRegex: 't.*|x0' }))
        await sleep(1000)
      }
      return errorCodes(answers)
    },
  },
  {
    name: '25 clients with costly expressions, beside one with a plain one',
    run: async (port) => {
      const honest = await connectToCoordinators(port)
      const end = performance.now() + 8000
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
    name: 'LeaveGroup of 100 members with 9000 topics of their own each',
    run: async (port) => {
      const client = await connectToCoordinators(port)
      const members = range(100).map((i) => ({
        memberId: `m${i}`,
        groupInstanceId: null,
        reason: null,
      }))
      for (const { memberId } of members) {
        const subscribedTopicNames = range(9000).map((k) => `${memberId}-${k}`)
        await heartbeat(client, { memberId, subscribedTopicNames })
      }
      const answer = await client.call(LEAVE_GROUP, 5, { groupId: 'g', memberId: '', members })
      return errorCodes(answer?.members)
    },
  },
  {
    name: 'LeaveGroup of 9000 static members with 90 protocols each',
    run: async (port) => {
      const metadata = Buffer.alloc(0)
      const protocols = range(90).map((i) => ({ name: `${i}`.padStart(20, 'p'), metadata }))
      const client = await classicGroup(port, 9000, () => ({ protocols }))
      const members = range(9000).map((i) => ({
        memberId: '',
        groupInstanceId: `${i}`,
        reason: null,
      }))
      const answer = await client.call(LEAVE_GROUP, 5, { groupId: 'g', memberId: '', members })
      return errorCodes(answer?.members)
    },
  },
  {
    name: '10,000 open transactions over one offset, named as often while another one ends',
    run: async (port) => {
      await createWide(port, 1000)
      const client = await connectToCoordinators(port)
      const commit = async (
        transactionalId: string,
        groupIds: readonly string[],
        count: number,
      ) => {
        const asked = { ...NEW_PRODUCER, transactionTimeoutMs: 900_000, transactionalId }
        const { producerId = -1n, producerEpoch = -1 } =
          (await client.call(INIT_PRODUCER_ID, 4, asked)) ?? {}
        const producer = { transactionalId, producerId, producerEpoch }
        const topics = offsetsOf(range(count))
        for (const groupId of groupIds) {
          await client.call(TXN_OFFSET_COMMIT, 5, { ...producer, ...OUTSIDER, groupId, topics })
        }
        return producer
      }
      for (const i of range(10_000)) await commit(`t${i}`, ['g'], 1)
      const large = await commit(
        'large',
        range(100).map((i) => `h${i}`),
        1000,
      )
      await client.call(END_TXN, 5, { ...large, committed: true })
      const topics = offsetsOf(range(10_000).fill(0))
      const answer = await client.call(OFFSET_COMMIT, 8, {
        ...OUTSIDER,
        groupId: 'g',
        retentionTimeMs: -1n,
        topics,
      })
      return errorCodes(answer?.topics[0]?.partitions)
    },
  },
  {
    name: '24,000 offsets of a group with an id of 3 KB, to a topic that takes any batch',
    run: async (port) => {
      await createWide(port, 1)
      const client = await connectToCoordinators(port)
      const configs = [{ name: 'max.message.bytes', configOperation: 0, value: '2000000000' }]
      const resources = [{ resourceType: 2, resourceName: '__consumer_offsets', configs }]
      await client.call(INCREMENTAL_ALTER_CONFIGS, 1, { resources, validateOnly: false })
      const answer = await client.call(OFFSET_COMMIT, 8, {
        ...{ ...OUTSIDER, groupId: '€'.repeat(1000), retentionTimeMs: -1n },
        topics: offsetsOf(range(24_000).fill(0)),
      })
      return errorCodes(answer?.topics[0]?.partitions)
    },
  },
  {
    name: 'an upgrade of a classic group of 2000 members with a topic of 10,000 partitions',
    run: async (port) => {
      await createWide(port, 10_000)
      const client = await classicGroup(port, 2000, (i) => ({
        protocols: subscribedTo(['wide', `x${i}`]),
      }))
      return errorCodes([await heartbeat(client, { subscribedTopicNames: ['wide'] })])
    },
  },
  {
    name: 'a downgrade of a consumer group of 500 classic members',
    run: async (port) => {
      await createWide(port, 3000)
      const client = await classicGroup(port, 500, () => ({}))
      const upgraded = await heartbeat(client, { subscribedTopicNames: ['wide'] })
      await sleep(1000)
      return errorCodes([upgraded, await heartbeat(client, { memberEpoch: -1 })])
    },
  },
  {
    name: 'a downgrade of a consumer group of 200 classic members with 900 KB each',
    run: async (port) => {
      const client = await connectToCoordinators(port)
      await heartbeat(client, {})
      const metadata = new ProtocolWriter().int16(0).int32(0).data(Buffer.alloc(900_000)).view()
      const protocols = [{ name: 'range', metadata }]
      for (const i of range(200)) await client.call(JOIN_GROUP, 9, { ...staticJoin(i), protocols })
      return errorCodes([await heartbeat(client, { memberEpoch: -1 })])
    },
  },
  {
    name: 'a join beside 500 classic members of a consumer group with 99 protocols each',
    run: async (port) => {
      const client = await connectToCoordinators(port)
      await heartbeat(client, {})
      const metadata = new ProtocolWriter().int16(0).int32(0).int32(-1).view()
      const join = (i: number, own: number[]): Promise<{ errorCode: number } | undefined> => {
        const protocols = own.map((name) => ({ name: `${name}`.padStart(1000, 'x'), metadata }))
        return client.call(JOIN_GROUP, 9, { ...staticJoin(i), protocols })
      }
      for (const i of range(500)) await join(i, range(99))
      // The only one that lacks what the next one names.
      await join(500, [0])
      return errorCodes([await join(501, range(99).fill(98))])
    },
  },
  {
    name: '7000 members of a classic group with 8 protocols of 1 KB that never sync',
    run: async (port) => {
      await connectToCoordinators(port)
      const metadata = Buffer.alloc(0)
      const protocols = range(8).map((i) => ({ name: `€${`${i}`.padStart(1020, 'x')}`, metadata }))
      const join = { ...staticJoin(0), protocolType: 'x', protocols, rebalanceTimeoutMs: 12_000 }
      const frame = frameOf(JOIN_GROUP.request, 3, { ...join, groupInstanceId: null })
      const outcome = await answeredOf(port, 7000, frame)
      await sleep(13_000)
      return outcome
    },
  },
  {
    name: 'a classic group of 9000 members with ids of 3 KB, and its upgrade',
    run: async (port) => {
      const client = await classicGroup(port, 9000, (i) => ({
        groupInstanceId: `${i}`.padEnd(1000, '€'),
      }))
      return errorCodes([await heartbeat(client, { subscribedTopicNames: ['wide'] })])
    },
  },
  {
    name: '10,000 joins that wait after their clients have left, and a new client',
    run: async (port) => {
      const client = await connectToCoordinators(port)
      await client.call(JOIN_GROUP, 9, staticJoin(0))
      for (const hundred of range(101)) {
        for (const [i, { socket }] of (await connectAll(port, 100)).entries()) {
          socket.end(frameOf(JOIN_GROUP.request, 9, staticJoin(1 + 100 * hundred + i)))
        }
        await sleep(60)
      }
      await sleep(12_000)
      const late = await AttackClient.connect(port)
      const answer = await heartbeat(late, { groupId: 'other', memberEpoch: -1 })
      return answer === undefined ? 'it is refused' : 'it is answered'
    },
  },
  {
    name: 'ConsumerGroupDescribe of 500 groups with 800 topics each, by 30 clients',
    run: async (port) => {
      const subscribedTopicNames = range(800).map((i) => `t${i}`)
      await createTopics(port, subscribedTopicNames)
      const member = await connectToCoordinators(port)
      const groupIds = range(500).map((i) => `g${i}`)
      for (const groupId of groupIds) await heartbeat(member, { groupId, subscribedTopicNames })
      const request = { groupIds, includeAuthorizedOperations: false }
      return answeredOf(port, 30, frameOf(CONSUMER_GROUP_DESCRIBE_REQUEST, 1, request))
    },
  },
  {
    name: 'a heartbeat of a group of 900 members with 30 topics of 1000 partitions, while others leave',
    run: async (port) => {
      const client = await connectToCoordinators(port)
      const names = range(30).map((i) => `t${i}`)
      const memberIds = range(900).map((i) => `m${i}`)
      for (const [i, memberId] of memberIds.entries()) {
        await heartbeat(client, { memberId, subscribedTopicNames: names.toSpliced(i % 30, 1) })
      }
      for (const name of names) await createTopics(port, [name], 1000)
      const [answer] = await Promise.all([
        heartbeat(client, { subscribedTopicNames: names }),
        removeMembers(port, memberIds.slice(0, 100)),
      ])
      return errorCodes([answer])
    },
  },
  {
    name: 'commits of 24,000 offsets while topics are created, and DeleteGroups beside commits',
    run: async (port) => {
      const names = ['a', 'b', 'c']
      for (const name of names) await createTopics(port, [name], 8000)
      const [client, other] = [await connectToCoordinators(port), await AttackClient.connect(port)]
      const configs = [{ name: 'max.message.bytes', configOperation: 0, value: '8000000' }]
      const resources = [{ resourceType: 2, resourceName: '__consumer_offsets', configs }]
      await client.call(INCREMENTAL_ALTER_CONFIGS, 1, { resources, validateOnly: false })
      const commit = (from: AttackClient, count: number) => {
        const topics = names.flatMap((name) => offsetsOf(range(count)).map((t) => ({ ...t, name })))
        const group = { ...OUTSIDER, groupId: 'g'.repeat(200), retentionTimeMs: -1n }
        return from.call(OFFSET_COMMIT, 8, { ...group, topics })
      }
      const beside = async <Answer>(work: Promise<Answer>, disturb: () => Promise<unknown>) => {
        const state = { isOver: false }
        void work.finally(() => (state.isOver = true))
        while (!state.isOver) await disturb()
        return work
      }
      let count = 0
      const committed = await beside(commit(client, 8000), () =>
        createTopics(port, [`t${count++}`]),
      )
      const deletion = client.call(DELETE_GROUPS, 2, { groupsNames: ['g'.repeat(200)] })
      const deleted = await beside(deletion, () => commit(other, 1))
      return `${errorCodes(committed?.topics[0]?.partitions)}; ${errorCodes(deleted?.results)}`
    },
  },
  {
    name: 'TxnOffsetCommit of a million made-up producers, without a coordinator of transactions',
    run: async (port) => {
      const client = await AttackClient.connect(port)
      const commit = {
        ...OUTSIDER,
        transactionalId: 'x',
        groupId: 'g',
        producerEpoch: 0,
        topics: [],
      }
      const frame = frameOf(TXN_OFFSET_COMMIT.request, 3, { ...commit, producerId: 0x7e7e7e7en })
      const at = frame.indexOf('~~~~')
      const end = performance.now() + 75_000
      let count = 0
      while (count < 1_100_000 && performance.now() < end) {
        await sendMany(client, 10_000, () => {
          frame.writeInt32BE(count++, at)
          return Buffer.from(frame)
        })
      }
      return `${count} producers`
    },
  },
  {
    name: 'OffsetDelete of two topics in turns, beside 3000 members with an expression each',
    run: async (port) => {
      await createTopics(port, ['a', 'b'])
      const client = await connectToCoordinators(port)
      await sendMany(client, 3000, (i) => {
        const own = { memberId: `m${i}`, subscribedTopicRegex: `x${i}` }
        return frameOf(CONSUMER_GROUP_HEARTBEAT.request, 1, { ...FIRST_HEARTBEAT, ...own })
      })
      // Topics are searched every ten seconds at most.
      await sleep(10_500)
      await heartbeat(client, { subscribedTopicRegex: 'y' })
      await sleep(3000)
      const partitions = [{ partitionIndex: 0 }]
      const topics = range(4000).map((i) => ({ name: i % 2 === 0 ? 'a' : 'b', partitions }))
      return errorCodes([await client.call(OFFSET_DELETE, 0, { groupId: 'g', topics })])
    },
  },
  {
    name: '2000 members of a group with an id of 3 KB whose sessions end together after a kill',
    beforeKill: async (port) => {
      const client = await connectToCoordinators(port)
      for (const i of range(2000)) await heartbeat(client, { groupId: LONG_ID, memberId: `m${i}` })
    },
    run: async (port) => {
      const client = await connectToCoordinators(port)
      // A session lasts 45 s.
      await sleep(48_000)
      const deleted = await client.call(DELETE_GROUPS, 2, { groupsNames: [LONG_ID] })
      if (deleted?.results[0]?.errorCode !== 0) throw new Error(errorCodes(deleted?.results))
      return 'the group was empty'
    },
  },
  {
    name: 'static members that take the ids of members with expressions of 16 KB, for 20 s',
    run: async (port) => {
      await connectToCoordinators(port)
      const end = performance.now() + 20_000
      const instanceId = 's'
      let count = 0
      const all = (await connectAll(port, 10)).map(async (client) => {
        while (performance.now() < end) {
          const groupId = `g${count++}`
          const subscribedTopicRegex = `[${'a'.repeat(15_900)}]`
          await heartbeat(client, { groupId, memberId: 'a', instanceId })
          await heartbeat(client, { groupId, subscribedTopicRegex })
          await sleep(30)
          await heartbeat(client, { groupId, memberId: 'a', instanceId, memberEpoch: -2 })
          await heartbeat(client, { groupId, instanceId })
          await heartbeat(client, { groupId, instanceId, memberEpoch: -1 })
        }
      })
      await Promise.all(all)
      return `${count} groups`
    },
  },
  {
    name: 'LeaveGroup of 7000 members whose ids have one hash in Java',
    run: async (port) => {
      const client = await connectToCoordinators(port)
      const idOf = (i: number): string =>
        range(14).reduce((id, bit) => id + ((i >> bit) & 1 ? 'Aa' : 'BB'), 'x'.repeat(120))
      await sendMany(client, 7000, (i) =>
        frameOf(CONSUMER_GROUP_HEARTBEAT.request, 1, { ...FIRST_HEARTBEAT, memberId: idOf(i) }),
      )
      const leaving = { groupInstanceId: null, reason: null }
      const members = range(7000).map((i) => ({ ...leaving, memberId: idOf(6999 - i) }))
      const left = await client.call(LEAVE_GROUP, 5, { groupId: 'g', memberId: '', members })
      return errorCodes(left?.members)
    },
  },
]
