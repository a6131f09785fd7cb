// Short requests that ask for much work or a long answer, and are not told from those of a neighbour.
import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import { CONSUMER_GROUP_DESCRIBE_REQUEST } from '../../../src/protocol/messages/consumer-group-describe-request.ts'
import { CONSUMER_GROUP_DESCRIBE_RESPONSE } from '../../../src/protocol/messages/consumer-group-describe-response.ts'
import { DESCRIBE_TOPIC_PARTITIONS_REQUEST } from '../../../src/protocol/messages/describe-topic-partitions-request.ts'
import { DESCRIBE_TOPIC_PARTITIONS_RESPONSE } from '../../../src/protocol/messages/describe-topic-partitions-response.ts'
import { ELECT_LEADERS_REQUEST } from '../../../src/protocol/messages/elect-leaders-request.ts'
import { ELECT_LEADERS_RESPONSE } from '../../../src/protocol/messages/elect-leaders-response.ts'
import { type Attack, connectAll, createTopics, createWide, range } from '../attacks.ts'
import { AttackClient, frameOf } from '../client.ts'
import { connectToCoordinators, offsetsOf, OUTSIDER } from '../coordinators.ts'
import {
  CREATE_TOPICS,
  DELETE_GROUPS,
  DESCRIBE_CONFIGS,
  DESCRIBE_LOG_DIRS,
  INCREMENTAL_ALTER_CONFIGS,
  JOIN_GROUP,
  OFFSET_COMMIT,
  OFFSET_DELETE,
} from '../exchanges.ts'
import { heartbeat, staticJoin, subscribedTo } from '../groups.ts'
import { coordinateOnly } from '../member/peer.ts'

const CONSUMER_GROUP_DESCRIBE = {
  request: CONSUMER_GROUP_DESCRIBE_REQUEST,
  response: CONSUMER_GROUP_DESCRIBE_RESPONSE,
}
const DESCRIBE_TOPIC_PARTITIONS = {
  request: DESCRIBE_TOPIC_PARTITIONS_REQUEST,
  response: DESCRIBE_TOPIC_PARTITIONS_RESPONSE,
}
const ELECT_LEADERS = { request: ELECT_LEADERS_REQUEST, response: ELECT_LEADERS_RESPONSE }
const CROWD_MS = 3000
const TOPIC = 2

type Ask = (client: AttackClient, i: number) => Promise<{ readonly errorCode: number } | undefined>
type Work = (client: AttackClient, port: number) => Promise<string>

const namesOf = (count: number, length = 0): string[] =>
  range(count).map((i) => `t${i}`.padEnd(length, 'x'))

function attack(name: string, work: Work): Attack {
  return {
    name: `shoals: again, ${name}`,
    run: async (port) => work(await connectToCoordinators(port), port),
  }
}

/** The broker coordinates all groups, and another one has the topics. */
function among(topics: number, partitions: number, name: string, work: Work): Attack {
  return {
    ...attack(name, work),
    cluster: (controller) =>
      coordinateOnly(controller, { 'group.version': 1 }, namesOf(topics), partitions),
  }
}

async function longestOf(ask: () => Promise<unknown>): Promise<number> {
  const end = performance.now() + CROWD_MS
  let longest = 0
  while (performance.now() < end) {
    await sleep(100)
    const start = performance.now()
    await Promise.race([ask(), sleep(20_000)])
    longest = Math.max(longest, Math.round(performance.now() - start))
  }
  return longest
}

async function beside(port: number, count: number, heavy: Ask, light: Ask): Promise<string> {
  const [neighbour, ...crowd] = await connectAll(port, count + 1)
  assert(neighbour !== undefined)
  // A connection's first request of an api has another lane.
  for (const client of [neighbour, ...crowd]) await light(client, 0)
  const codes: unknown[] = []
  for (const [i, client] of crowd.entries()) {
    void (async () => {
      while (!client.isClosed) codes.push((await heavy(client, i))?.errorCode)
    })()
  }
  const longest = await longestOf(() => light(neighbour, 0))
  const outcome = `the neighbour waits ${longest} ms; ${codes.length} answers with ${[...new Set(codes)].join()}`
  for (const client of crowd) client.socket.resetAndDestroy()
  assert(longest <= 100, outcome)
  return outcome
}

/** New clients send a frame and read nothing, while other new ones ask. */
async function unread(port: number, count: number, frame: Buffer, light: Ask): Promise<string> {
  for (const { socket } of await connectAll(port, count)) socket.pause().write(frame)
  const longest = await longestOf(async () => light(await AttackClient.connect(port), 0))
  const outcome = `a new client waits ${longest} ms`
  assert(longest <= 100, outcome)
  return outcome
}

/** @returns the heartbeat of the only member of another group */
async function small(client: AttackClient): Promise<Ask> {
  const { memberEpoch = 0 } = (await heartbeat(client, { groupId: 'small' })) ?? {}
  return (each) => heartbeat(each, { groupId: 'small', memberEpoch, subscribedTopicNames: null })
}

function subscribing(topics: number, count: number): Attack {
  const name = `${count} lone members that subscribe to ${topics * 10_000} partitions`
  return among(topics, 10_000, name, async (client, port) => {
    for (const i of range(count)) await heartbeat(client, { groupId: `g${i}` })
    const change = { memberEpoch: 1, subscribedTopicNames: namesOf(topics) }
    return beside(
      port,
      count,
      (each, i) => heartbeat(each, { ...change, groupId: `g${i}` }),
      await small(client),
    )
  })
}

function matching(count: number): Attack {
  const name = `${count} lone members whose expression matches 200,000 partitions`
  return among(200, 1000, name, async (client, port) => {
    for (const i of range(count))
      await heartbeat(client, { groupId: `g${i}`, subscribedTopicRegex: 't.*' })
    await sleep(2000)
    const same = { memberEpoch: 1, subscribedTopicNames: null }
    return beside(
      port,
      count,
      (each, i) => heartbeat(each, { ...same, groupId: `g${i}` }),
      await small(client),
    )
  })
}

function describing(members: number, topics: number, length: number): Attack {
  const name = `one description of ${members} members that share ${topics} topics of ${length} characters`
  return attack(name, async (client, port) => {
    const subscribedTopicNames = namesOf(topics, length)
    const epochs: number[] = []
    const beat = async (i: number): Promise<void> => {
      const change = i < epochs.length ? null : subscribedTopicNames
      const answer = await heartbeat(client, {
        memberId: `m${i}`,
        memberEpoch: epochs[i] ?? 0,
        subscribedTopicNames: change,
      })
      assert.equal(answer?.errorCode, 0)
      epochs[i] = answer.memberEpoch
    }
    for (const i of range(members)) {
      await beat(i)
      // Their sessions would end.
      if (i === 1200) for (const earlier of range(i)) await beat(earlier)
    }
    await small(client)
    const asked = { groupIds: ['g'], includeAuthorizedOperations: false }
    return unread(
      port,
      1,
      frameOf(CONSUMER_GROUP_DESCRIBE_REQUEST, 1, asked),
      async (each) =>
        (await each.call(CONSUMER_GROUP_DESCRIBE, 1, { ...asked, groupIds: ['small'] }))?.groups[0],
    )
  })
}

const REPLICAS = range(8000)
  .map(() => '0:1')
  .join()
const LONG_LISTS = {
  'leader.replication.throttled.replicas': REPLICAS,
  'follower.replication.throttled.replicas': REPLICAS,
}

/** Makes the topic `plain`, and others with 64 KB of settings. */
async function withLists(port: number, count: number): Promise<string[]> {
  await createTopics(port, ['plain'])
  for (const name of namesOf(count)) await createTopics(port, [name], 1, LONG_LISTS)
  return namesOf(count)
}

const settingOf =
  (names: string[]): Ask =>
  async (client) => {
    const resources = names.map((resourceName) => ({
      resourceType: TOPIC,
      resourceName,
      configurationKeys: ['flush.ms'],
    }))
    const asked = { resources, includeSynonyms: false, includeDocumentation: false }
    return (await client.call(DESCRIBE_CONFIGS, 4, asked))?.results[0]
  }

const checkOf =
  (names: string[]): Ask =>
  async (client) => {
    const configs = [{ name: 'flush.ms', configOperation: 0, value: '9' }]
    const resources = names.map((resourceName) => ({ resourceType: TOPIC, resourceName, configs }))
    return (await client.call(INCREMENTAL_ALTER_CONFIGS, 1, { resources, validateOnly: true }))
      ?.responses[0]
  }

function trialOf(count: number): Buffer {
  const topics = namesOf(count).map((name) => ({
    name,
    numPartitions: 1,
    replicationFactor: 1,
    assignments: [],
    configs: [],
  }))
  return frameOf(CREATE_TOPICS.request, 7, { topics, timeoutMs: 60_000, validateOnly: true })
}

export const MORE_ATTACKS_IN_SHOALS: readonly Attack[] = [
  subscribing(0, 30),
  subscribing(1, 30),
  subscribing(20, 30),
  matching(30),
  describing(300, 20_000, 6),
  describing(500, 990, 1000),
  attack('30 clients that ask for one setting of topics with long lists', async (_, port) =>
    beside(port, 30, settingOf(await withLists(port, 10)), settingOf(['plain'])),
  ),
  attack('30 clients that check one setting of topics with long lists', async (_, port) =>
    beside(port, 30, checkOf(await withLists(port, 10)), checkOf(['plain'])),
  ),
  attack('a setting of the broker beside 240 topics with long lists', async (client, port) => {
    await withLists(port, 240)
    const configs = [{ name: 'log.retention.ms', configOperation: 0, value: '99999999' }]
    const resources = [{ resourceType: 4, resourceName: '', configs }]
    const answer = await client.call(INCREMENTAL_ALTER_CONFIGS, 1, {
      resources,
      validateOnly: false,
    })
    await sleep(1000)
    return `error ${answer?.responses[0]?.errorCode}`
  }),
  attack('60 unread trials of CreateTopics with up to 10,000 topics', async (_, port) => {
    for (const frame of [900, 3000, 10_000].map(trialOf))
      for (const { socket } of await connectAll(port, 20)) socket.pause().write(frame)
    await sleep(8000)
    return 'sent'
  }),
  attack('300 unread elections of all of 3000 topics', async (_, port) => {
    await createTopics(port, namesOf(3000, 240))
    const all = { electionType: 0, topicPartitions: null, timeoutMs: 1000 }
    return unread(port, 300, frameOf(ELECT_LEADERS_REQUEST, 2, all), (each) =>
      each.call(ELECT_LEADERS, 2, { ...all, topicPartitions: [] }),
    )
  }),
  attack('100 clients that ask for the size of one of 9000 logs', async (_, port) => {
    await createWide(port, 9000)
    const topics = [{ topic: 'wide', partitions: [0] }]
    const ask: Ask = async (each) => (await each.call(DESCRIBE_LOG_DIRS, 4, { topics }))?.results[0]
    return beside(port, 100, ask, ask)
  }),
  among(1, 2000, '300 new clients that ask for a page of 2000 partitions', (_, port) => {
    const page = { topics: [{ name: 't0' }], responsePartitionLimit: 2000, cursor: null }
    const topics = [{ name: '__consumer_offsets' }]
    return unread(
      port,
      300,
      frameOf(DESCRIBE_TOPIC_PARTITIONS_REQUEST, 0, page),
      async (each) =>
        (await each.call(DESCRIBE_TOPIC_PARTITIONS, 0, { ...page, topics }))?.topics[0],
    )
  }),
  attack('100 clients that take ids while 10,000 groups have an unused one', (_, port) => {
    let next = 0
    const ask: Ask = (each) =>
      each.call(JOIN_GROUP, 9, { ...staticJoin(0), groupId: `g${next++}`, groupInstanceId: null })
    return beside(port, 100, ask, ask)
  }),
  attack('short OffsetDelete in 100 classic groups with 24,000 topics', async (_, port) => {
    await createWide(port, 1)
    const join = { ...staticJoin(0), protocols: subscribedTo(namesOf(24_000)) }
    const members = await connectAll(port, 100)
    await Promise.all(
      members.map((each, i) => each.call(JOIN_GROUP, 9, { ...join, groupId: `g${i}` })),
    )
    const topics = offsetsOf([0])
    return beside(
      port,
      100,
      (each, i) => each.call(OFFSET_DELETE, 0, { groupId: `g${i}`, topics }),
      (each) => each.call(OFFSET_DELETE, 0, { groupId: 'other', topics }),
    )
  }),
  among(1, 4900, 'DeleteGroups of 100 groups with 4900 offsets each', async (client, port) => {
    const topics = offsetsOf(range(4900)).map((each) => ({ ...each, name: 't0' }))
    for (const i of range(100))
      await client.call(OFFSET_COMMIT, 8, {
        ...OUTSIDER,
        groupId: `g${i}`,
        retentionTimeMs: -1n,
        topics,
      })
    const remove: Ask = async (each, i) =>
      (await each.call(DELETE_GROUPS, 2, { groupsNames: [`g${i}`] }))?.results[0]
    return beside(port, 100, remove, (each) => remove(each, -1))
  }),
]
