// What stays of timers and groups, and what an expression takes.
import { type Attack, createTopics, range } from '../attacks.ts'
import { AttackClient, frameOf } from '../client.ts'
import {
  ALL_TRANSACTIONS,
  NEW_PRODUCER,
  offsetsOf,
  OUTSIDER,
  connectToCoordinators,
  sendMany,
} from '../coordinators.ts'
import {
  CONSUMER_GROUP_HEARTBEAT,
  DELETE_GROUPS,
  DESCRIBE_GROUPS,
  INIT_PRODUCER_ID,
  LIST_TRANSACTIONS,
  JOIN_GROUP,
  OFFSET_COMMIT,
  OFFSET_FETCH,
} from '../exchanges.ts'
import { staticJoin } from '../groups.ts'

/** The only member of a group joins again and again, and each join ends a rebalance. */
function rejoining(timeoutOf: (count: number) => number): Attack['run'] {
  return async (port) => {
    const client = await connectToCoordinators(port)
    const request = staticJoin(0)
    const { memberId = '' } = (await client.call(JOIN_GROUP, 9, request)) ?? {}
    const last = { ...request, memberId }
    let count = 0
    for (const end = Date.now() + 60_000; Date.now() < end;) {
      await sendMany(client, 1000, () => {
        const protocols = [{ name: 'range', metadata: Buffer.from([++count % 2]) }]
        return frameOf(JOIN_GROUP.request, 9, {
          ...last,
          protocols,
          rebalanceTimeoutMs: timeoutOf(count),
        })
      })
    }
    return `generation ${(await client.call(JOIN_GROUP, 9, last))?.generationId}`
  }
}

const JOINING = {
  ...{ groupId: 'g', memberId: 'm', memberEpoch: 0, instanceId: null, rackId: null },
  ...{ serverAssignor: null, rebalanceTimeoutMs: 60_000, topicPartitions: [] },
  ...{ subscribedTopicNames: [], subscribedTopicRegex: null },
}

export const ATTACKS_BY_REMAINS: readonly Attack[] = [
  {
    name: 'remains: a group among 33,000 that came and went 30,000 times, named again and again',
    run: async (port) => {
      await createTopics(port, ['wide'])
      const client = await connectToCoordinators(port)
      const commit = (groupId: string): Buffer =>
        frameOf(OFFSET_COMMIT.request, 8, {
          ...OUTSIDER,
          groupId,
          retentionTimeMs: -1n,
          topics: offsetsOf([0]),
        })
      await sendMany(client, 33_000, (i) => commit(`g${i}`))
      const deletion = frameOf(DELETE_GROUPS.request, 2, { groupsNames: ['g'] })
      await sendMany(client, 60_000, (i) => (i % 2 === 0 ? commit('g') : deletion))
      const groups = range(9000).map(() => 'g')
      await client.call(DESCRIBE_GROUPS, 5, { groups, includeAuthorizedOperations: false })
      await client.call(CONSUMER_GROUP_HEARTBEAT, 1, { ...JOINING, subscribedTopicNames: ['wide'] })
      const topics = range(12_000).map((i) => ({ name: `t${i}`, partitionIndexes: [0] }))
      const answer = await client.call(OFFSET_FETCH, 7, {
        groupId: 'g',
        groups: [],
        topics,
        requireStable: true,
      })
      return `${answer?.topics.length} topics`
    },
  },
  {
    name: 'remains: a member that joins for a minute, each time with another rebalance timeout',
    run: rejoining((count) => 2e9 - count),
  },
  {
    name: 'remains: an anchored expression with 900,000 classes of Unicode, for topics and for transactions',
    run: async (port) => {
      const pattern = `^(?:${'\\pL'.repeat(900)}){1000}$`
      const [one, other] = [await connectToCoordinators(port), await AttackClient.connect(port)]
      await one.call(INIT_PRODUCER_ID, 4, { ...NEW_PRODUCER, transactionalId: 'a' })
      const answers = await Promise.all([
        one.call(CONSUMER_GROUP_HEARTBEAT, 1, { ...JOINING, subscribedTopicRegex: pattern }),
        other.call(LIST_TRANSACTIONS, 2, { ...ALL_TRANSACTIONS, transactionalIdPattern: pattern }),
      ])
      return `error codes ${answers.map((answer) => answer?.errorCode).join(', ')}`
    },
  },
  {
    name: 'remains: consumer groups that their only member leaves, for 80 s',
    run: async (port) => {
      const client = await connectToCoordinators(port)
      let count = 0
      for (const end = Date.now() + 80_000; Date.now() < end && count < 199_000; count += 500) {
        await sendMany(client, 1000, (i) =>
          frameOf(CONSUMER_GROUP_HEARTBEAT.request, 1, {
            ...JOINING,
            subscribedTopicNames: ['t'],
            groupId: `g${count + (i >> 1)}`,
            memberEpoch: i % 2 === 0 ? 0 : -1,
          }),
        )
      }
      return `${count} groups`
    },
  },
]
