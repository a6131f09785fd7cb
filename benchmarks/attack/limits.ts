import { strict as assert } from 'node:assert'
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { ZERO_UUID } from '../../src/bytes/uuid.ts'
import {
  DENY,
  OPERATIONS,
  PATTERNS,
  RESOURCES,
} from '../../src/internal-topics/metadata/access-control-list.ts'
import { DESCRIBE_ACLS_REQUEST } from '../../src/protocol/messages/describe-acls-request.ts'
import { DESCRIBE_TRANSACTIONS_REQUEST } from '../../src/protocol/messages/describe-transactions-request.ts'
import { SASL_AUTHENTICATE_REQUEST } from '../../src/protocol/messages/sasl-authenticate-request.ts'
import { SASL_HANDSHAKE_REQUEST } from '../../src/protocol/messages/sasl-handshake-request.ts'
import type { MiniController } from '../../test/support/kafka/mini-controller.ts'
import {
  answeredOf,
  type Attack,
  connectAll,
  createTopics,
  createWide,
  fetchOf,
  produceTo,
  range,
} from './attacks.ts'
import { type AttackClient, frameOf } from './client.ts'
import { connectToCoordinators, NEW_PRODUCER, offsetsOf, OUTSIDER } from './coordinators.ts'
import {
  ADD_PARTITIONS_TO_TXN,
  CONSUMER_GROUP_HEARTBEAT,
  DELETE_GROUPS,
  FETCH,
  FIND_COORDINATOR,
  INIT_PRODUCER_ID,
  LIST_OFFSETS,
  METADATA,
  LIST_GROUPS,
  OFFSET_COMMIT,
  OFFSET_DELETE,
  PRODUCE,
} from './exchanges.ts'
import { FIRST_HEARTBEAT } from './groups.ts'
import { grant } from './member/metadata.ts'

const GET = 'GET /metrics HTTP/1.1\r\nhost: a\r\nconnection: close\r\n\r\n'

function connectToMetrics(port: number): Socket {
  return connect({ port, host: '127.0.0.2' }).on('error', () => undefined)
}

async function scrape(port: number): Promise<string> {
  const socket = connectToMetrics(port).resume()
  const startedAt = performance.now()
  socket.write(GET)
  await once(socket, 'close')
  return `${socket.bytesRead} bytes in ${(performance.now() - startedAt).toFixed(0)} ms`
}

/** Sixteen clients write the same again and again, for three seconds. */
async function flood(port: number, start: string, repeated: string): Promise<string> {
  const bytes = Buffer.from(repeated.repeat(2e6 / repeated.length))
  const end = performance.now() + 3000
  let connections = 0
  const keepWriting = async (): Promise<void> => {
    while (performance.now() < end) {
      const socket = connectToMetrics(port).resume()
      connections++
      socket.write(start)
      while (!socket.destroyed && performance.now() < end) {
        await new Promise((resolve) => socket.write(bytes, resolve))
      }
      socket.destroy()
    }
  }
  await Promise.race([Promise.all(range(16).map(keepWriting)), sleep(10_000)])
  return `${connections} connections`
}

/** Clients without a login send a token of PLAIN together. */
async function failLogins(
  port: number,
  count: number,
  tokenOf: (i: number) => string,
): Promise<string> {
  const clients = await connectAll(port, count)
  for (const client of clients) {
    client.socket.write(frameOf(SASL_HANDSHAKE_REQUEST, 1, { mechanism: 'PLAIN' }))
    await client.receive()
  }
  const frames = range(count).map((i) =>
    frameOf(SASL_AUTHENTICATE_REQUEST, 2, { authBytes: Buffer.from(tokenOf(i)) }),
  )
  const startedAt = performance.now()
  for (const [i, client] of clients.entries()) client.socket.write(frames[i] ?? '')
  for (const client of clients) await client.receive()
  return `all refused after ${(performance.now() - startedAt).toFixed(0)} ms`
}

/** Topics that another broker has. */
const FOREIGN = range(12_000).map((i) => `${i}`.padStart(249, 't'))

/** 50,000 entries for the attacker, and 40 prefixes that each of {@link FOREIGN} has. */
function withAcls(controller: MiniController): void {
  controller.addBroker(3, 1)
  for (const name of FOREIGN) controller.createTopic(name, [3])
  for (const name of ['light', '__transaction_state']) controller.createTopic(name, [2])
  grant(controller, { resourceName: 'light' })
  grant(controller, { resourceType: RESOURCES.cluster, operation: OPERATIONS.describe })
  for (const resourceType of [RESOURCES.group, RESOURCES.transactionalId])
    grant(controller, { resourceType })
  for (const i of range(50_000)) grant(controller, { resourceName: `${i}`.padStart(100, 'd') })
  for (const i of range(40)) {
    const prefix = { patternType: PATTERNS.prefixed }
    grant(controller, { ...prefix, resourceName: 't'.repeat(1 + 6 * i) })
    grant(controller, { ...prefix, resourceName: 'x'.repeat(1 + 6 * i), permissionType: DENY })
  }
}

/** Adds partitions to a new transaction of the id `t`. @returns the error code of the first */
async function addToTransaction(
  client: AttackClient,
  topics: readonly { readonly name: string; readonly partitions: readonly number[] }[],
): Promise<number | undefined> {
  const begun = await client.call(INIT_PRODUCER_ID, 4, { ...NEW_PRODUCER, transactionalId: 't' })
  assert.equal(begun?.errorCode, 0)
  const answer = await client.call(ADD_PARTITIONS_TO_TXN, 3, {
    ...{ transactions: [], v3AndBelowTransactionalId: 't', v3AndBelowTopics: topics },
    ...{
      v3AndBelowProducerId: begun.producerId ?? -1n,
      v3AndBelowProducerEpoch: begun.producerEpoch,
    },
  })
  return answer?.resultsByTopicV3AndBelow[0]?.resultsByPartition[0]?.partitionErrorCode
}

const WIDE_TOPICS = range(30).map((i) => `wide-${i}`)

/** Another broker has 300,000 partitions. */
function withWideTopics(controller: MiniController): void {
  controller.addBroker(3, 1)
  for (const name of WIDE_TOPICS) controller.createTopic(name, [3], undefined, 10_000)
  for (const name of ['light', '__consumer_offsets']) controller.createTopic(name, [2])
}

/** A client that has committed an offset of the group `g` for each of them. */
async function commitWideTopics(port: number): Promise<AttackClient> {
  const client = await connectToCoordinators(port)
  for (const name of WIDE_TOPICS) {
    const topics = offsetsOf(range(10_000)).map((topic) => ({ ...topic, name }))
    const answer = await client.call(OFFSET_COMMIT, 8, {
      ...OUTSIDER,
      groupId: 'g',
      retentionTimeMs: -1n,
      topics,
    })
    assert.equal(answer?.topics[0]?.partitions[0]?.errorCode, 0)
  }
  return client
}

/** Attacks on logins, access control and metrics. */
export const ATTACKS_AT_LIMITS: readonly Attack[] = [
  {
    name: '1000 logins that fail with names of 16 KB',
    sasl: true,
    run: (port) =>
      failLogins(
        port,
        1000,
        (i) => `\0${String(i).padStart(16_376, 'x')}${i % 2 === 0 ? 'x' : '€'}\0p`,
      ),
  },
  {
    name: '5000 logins that fail together',
    sasl: true,
    run: (port) => failLogins(port, 5000, (i) => `\0user-${i}\0p`),
  },
  {
    name: 'metrics of 150,000 offsets of groups with ids of 3 KB',
    metrics: true,
    run: async (port) => {
      await createWide(port, 500)
      const client = await connectToCoordinators(port)
      const commit = { ...OUTSIDER, retentionTimeMs: -1n }
      for (const i of range(300)) {
        for (const from of [0, 250]) {
          const topics = offsetsOf(range(250).map((partition) => from + partition))
          await client.call(OFFSET_COMMIT, 8, {
            ...commit,
            groupId: `${i}`.padEnd(1000, '€'),
            topics,
          })
        }
      }
      return scrape(port)
    },
  },
  {
    name: 'metrics asked for with bodies in chunks of one byte',
    metrics: true,
    run: (port) =>
      flood(
        port,
        'GET /health HTTP/1.1\r\nhost: a\r\ntransfer-encoding: chunked\r\n\r\n',
        '1\r\na\r\n',
      ),
  },
  {
    name: 'metrics asked for thousands of times in one write',
    metrics: true,
    run: (port) => flood(port, '', 'GET / HTTP/1.1\r\nhost:a\r\n\r\n'),
  },
  {
    name: 'metrics asked for with an expectation, thousands of times',
    metrics: true,
    run: (port) => flood(port, '', 'GET / HTTP/1.1\r\nhost:a\r\nexpect:a\r\n\r\n'),
  },
  {
    name: '50,000 ACLs, and AddPartitionsToTxn of 24,000 partitions with a name of 16 KB',
    cluster: withAcls,
    run: async (port) => {
      const topics = [{ name: 't'.repeat(16_000), partitions: range(24_000) }]
      return `error code ${await addToTransaction(await connectToCoordinators(port), topics)}`
    },
  },
  {
    name: '50,000 ACLs, and a transaction of 12,000 topics, and one of 3800 that is described',
    cluster: withAcls,
    run: async (port) => {
      const topics = FOREIGN.map((name) => ({ name, partitions: [0] }))
      const client = await connectToCoordinators(port)
      // Its record is too large.
      await addToTransaction(client, topics)
      assert.equal(await addToTransaction(client, topics.slice(0, 3800)), 0)
      return answeredOf(
        port,
        5,
        frameOf(DESCRIBE_TRANSACTIONS_REQUEST, 0, { transactionalIds: ['t'] }),
      )
    },
  },
  {
    name: '150,000 ACLs, and 50 new idempotent producers',
    cluster: (controller) => {
      withAcls(controller)
      for (const i of range(100_000)) grant(controller, { resourceName: `${i}` })
    },
    run: (port) =>
      answeredOf(
        port,
        50,
        frameOf(INIT_PRODUCER_ID.request, 4, { ...NEW_PRODUCER, transactionalId: null }),
      ),
  },
  {
    name: 'ACLs for 20,000 addresses of one user, and a commit of 2000 topics',
    cluster: (controller) => {
      for (const name of ['light', '__consumer_offsets']) controller.createTopic(name, [2])
      grant(controller, { resourceType: RESOURCES.group })
      for (const i of range(20_000)) grant(controller, { host: `10.0.${i >> 8}.${i & 255}` })
      grant(controller, {})
    },
    run: async (port) => {
      const topics = range(2000).flatMap((i) =>
        offsetsOf([0]).map((each) => ({ ...each, name: `t${i}` })),
      )
      const commit = { ...OUTSIDER, groupId: 'g', retentionTimeMs: -1n, topics }
      return answeredOf(port, 1, frameOf(OFFSET_COMMIT.request, 8, commit))
    },
  },
  {
    name: '50,000 ACLs under denied prefixes of 249 lengths, and three new idempotent producers',
    cluster: (controller) => {
      controller.createTopic('light', [2])
      grant(controller, { resourceName: 'light', principal: 'User:*' })
      for (const resourceName of [...range(248).map((i) => 'x'.repeat(i + 1)), 'd'.repeat(200)])
        grant(controller, { resourceName, patternType: PATTERNS.prefixed, permissionType: DENY })
      for (const i of range(50_000)) grant(controller, { resourceName: `${i}`.padStart(249, 'd') })
    },
    run: (port) =>
      answeredOf(
        port,
        3,
        frameOf(INIT_PRODUCER_ID.request, 4, { ...NEW_PRODUCER, transactionalId: null }),
      ),
  },
  {
    name: 'ACLs for 1000 prefixes that begin with each other, and ListGroups of 500 groups',
    cluster: (controller) => {
      for (const name of ['light', 'wide', '__consumer_offsets']) controller.createTopic(name, [2])
      grant(controller, {})
      const prefixed = { resourceType: RESOURCES.group, patternType: PATTERNS.prefixed }
      for (const i of range(1000))
        grant(controller, { ...prefixed, resourceName: 'g'.repeat(i + 1) })
    },
    run: async (port) => {
      const client = await connectToCoordinators(port)
      const commit = { ...OUTSIDER, retentionTimeMs: -1n, topics: offsetsOf([0]) }
      for (const i of range(500))
        await client.call(OFFSET_COMMIT, 8, { ...commit, groupId: `${i}`.padStart(1010, 'g') })
      const answer = await client.call(LIST_GROUPS, 5, { statesFilter: [], typesFilter: [] })
      return `${answer?.groups.length} groups`
    },
  },
  {
    name: '50,000 ACLs, and wide requests of nine apis',
    cluster: withAcls,
    run: async (port) => {
      const query = {
        allowAutoTopicCreation: false,
        ...{ includeClusterAuthorizedOperations: true, includeTopicAuthorizedOperations: true },
      }
      const named = FOREIGN.map((name) => ({ name, topicId: ZERO_UUID }))
      const partitions = [{ partitionIndex: 0, currentLeaderEpoch: -1, timestamp: -1n }]
      const topics = FOREIGN.map((name) => ({ name, partitions }))
      const offsets = offsetsOf([0]).flatMap((topic) =>
        named.map((each) => ({ ...topic, ...each })),
      )
      const ids = FOREIGN.slice(0, 9000)
      const frames = [
        frameOf(METADATA.request, 10, { ...query, topics: null }),
        frameOf(METADATA.request, 10, { ...query, topics: named }),
        frameOf(DESCRIBE_ACLS_REQUEST, 3, {
          ...{ resourceTypeFilter: 1, resourceNameFilter: null, patternTypeFilter: 1 },
          ...{ principalFilter: null, hostFilter: null, operation: 1, permissionType: 1 },
        }),
        frameOf(PRODUCE.request, 9, produceTo(FOREIGN.map((name) => ({ name, records: null })))),
        frameOf(FETCH.request, 12, {
          ...fetchOf('', []),
          topics: FOREIGN.flatMap((name) => fetchOf(name, [0]).topics),
        }),
        frameOf(LIST_OFFSETS.request, 7, {
          replicaId: -1,
          isolationLevel: 0,
          topics,
          timeoutMs: 30_000,
        }),
        frameOf(OFFSET_COMMIT.request, 8, {
          ...OUTSIDER,
          groupId: 'g',
          retentionTimeMs: -1n,
          topics: offsets,
        }),
        frameOf(OFFSET_DELETE.request, 0, { groupId: 'g', topics }),
        frameOf(FIND_COORDINATOR.request, 4, { key: '', keyType: 0, coordinatorKeys: ids }),
        frameOf(DELETE_GROUPS.request, 2, { groupsNames: ids }),
      ]
      await connectToCoordinators(port)
      for (const frame of frames) await answeredOf(port, 1, frame)
      return 'all answered'
    },
  },
  {
    name: '20 new topics, one after the other, in a cluster of 300,000 partitions',
    cluster: withWideTopics,
    run: async (port) => {
      for (const i of range(20)) {
        await createTopics(port, [`new-${i}`])
        await sleep(200)
      }
      return 'done'
    },
  },
  {
    name: 'a lone member of a consumer group with 30 topics of 10,000 partitions',
    cluster: (controller) => {
      const value = { name: 'group.version', featureLevel: 1 }
      controller.write({ type: 'FeatureLevelRecord', value })
      withWideTopics(controller)
    },
    run: async (port) => {
      const client = await connectToCoordinators(port)
      const codes = []
      for (const i of range(3)) {
        const answer = await client.call(CONSUMER_GROUP_HEARTBEAT, 1, {
          ...{ ...FIRST_HEARTBEAT, memberId: `m-${i}` },
          subscribedTopicNames: WIDE_TOPICS,
        })
        codes.push(answer?.errorCode)
      }
      return `error codes ${codes.join(', ')}`
    },
  },
  {
    name: 'DeleteGroups of one group with 300,000 offsets',
    cluster: withWideTopics,
    run: async (port) => {
      const client = await commitWideTopics(port)
      const answer = await client.call(DELETE_GROUPS, 2, { groupsNames: ['g'] })
      return `error code ${answer?.results[0]?.errorCode}`
    },
  },
  {
    name: 'metrics of one group with 300,000 offsets, for eight clients',
    metrics: true,
    cluster: withWideTopics,
    run: async (port) => {
      await commitWideTopics(port)
      const [first = ''] = await Promise.all(range(8).map(() => scrape(port)))
      return first
    },
  },
]
