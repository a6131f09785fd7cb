import { once } from 'node:events'
import { connect, createServer, type AddressInfo, type Socket } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { connect as connectTls } from 'node:tls'
import { DESCRIBE_CONFIGS_REQUEST } from '../../src/protocol/messages/describe-configs-request.ts'
import { LIST_GROUPS_REQUEST } from '../../src/protocol/messages/list-groups-request.ts'
import { METADATA_REQUEST } from '../../src/protocol/messages/metadata-request.ts'
import { OFFSET_FETCH_REQUEST } from '../../src/protocol/messages/offset-fetch-request.ts'
import { PRODUCE_REQUEST } from '../../src/protocol/messages/produce-request.ts'
import { ZERO_UUID } from '../../src/protocol/reader.ts'
import { batch, createTopics, produceTo, range, type Attack } from './attacks.ts'
import { AttackClient, frameOf } from './client.ts'
import {
  ADD_PARTITIONS_TO_TXN,
  ALTER_USER_SCRAM_CREDENTIALS,
  CONSUMER_GROUP_HEARTBEAT,
  DELETE_TOPICS,
  FIND_COORDINATOR,
  INCREMENTAL_ALTER_CONFIGS,
  INIT_PRODUCER_ID,
  JOIN_GROUP,
  LIST_TRANSACTIONS,
  OFFSET_COMMIT,
  SYNC_GROUP,
} from './exchanges.ts'

const TOPIC = 2
const BROKER = 4
const GROUP = 32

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

/** Makes topics, a thousand with each request. @returns their names */
async function createMany(port: number, count: number): Promise<readonly string[]> {
  const names = range(count).map((i) => `topic-${i}`)
  for (let from = 0; from < count; from += 1000) {
    await createTopics(port, names.slice(from, from + 1000))
  }
  return names
}

/** Groups `g-0` and so on commit an offset for each partition. @returns the client that did */
async function commitOffsets(
  port: number,
  count: { readonly groups: number; readonly partitions: number },
): Promise<AttackClient> {
  await createTopics(port, ['committed'], count.partitions)
  const client = await connectMember(port)
  const partitions = range(count.partitions).map((partitionIndex) => ({
    ...{ partitionIndex, committedOffset: 1n, committedLeaderEpoch: -1, committedMetadata: '' },
  }))
  for (const group of range(count.groups)) {
    await client.call(OFFSET_COMMIT, 8, {
      ...{ groupId: `g-${group}`, generationIdOrMemberEpoch: -1, memberId: '' },
      ...{ groupInstanceId: null, retentionTimeMs: -1n },
      topics: [{ name: 'committed', topicId: ZERO_UUID, partitions }],
    })
  }
  return client
}

async function deleteTopics(port: number, topicNames: readonly string[]): Promise<string> {
  const client = await AttackClient.connect(port)
  const startedAt = performance.now()
  await client.call(DELETE_TOPICS, 5, { topics: [], topicNames, timeoutMs: 60_000 })
  client.close()
  return `deleted in ${(performance.now() - startedAt).toFixed(0)} ms`
}

/** The first message of a client that speaks TLS. */
async function clientHello(): Promise<Buffer> {
  const server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  const { port } = server.address() as AddressInfo
  const client = connectTls({ port, host: '127.0.0.1' }).on('error', () => undefined)
  const [socket] = (await once(server, 'connection')) as [Socket]
  const [hello] = (await once(socket, 'data')) as [Buffer]
  client.destroy()
  server.close()
  return hello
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

/** Attacks by the number of things that requests leave behind or name together. */
export const ATTACKS_BY_NUMBER: readonly Attack[] = [
  {
    name: '100 members of a consumer group with the same 9000 topics',
    run: (port) => join(port, () => range(9000).map((i) => `none-${i}`)),
  },
  {
    name: '100 members of a consumer group with 9000 topics of their own each',
    run: (port) => join(port, (member) => range(9000).map((i) => `none-${member}-${i}`)),
  },
  {
    name: '100 members of a consumer group with the same 4000 topics, which exist',
    run: async (port) => {
      const names = await createMany(port, 4000)
      return join(port, () => names)
    },
  },
  {
    name: '100 members of a consumer group with 4000 topics, which exist, all but one of them the same',
    run: async (port) => {
      const names = await createMany(port, 4000)
      return join(port, (member) => names.toSpliced(member, 1))
    },
  },
  {
    name: 'DeleteTopics of five topics with 2000 partitions each',
    run: async (port) => {
      const topics = range(5).map((i) => `wide-${i}`)
      for (const topic of topics) await createTopics(port, [topic], 2000)
      return deleteTopics(port, topics)
    },
  },
  {
    name: 'a million committed offsets, and the deletion of their topic',
    run: async (port) => {
      await commitOffsets(port, { groups: 200, partitions: 5000 })
      return deleteTopics(port, ['committed'])
    },
  },
  {
    name: 'OffsetFetch of a million offsets',
    run: async (port) => {
      const client = await commitOffsets(port, { groups: 200, partitions: 5000 })
      const who = { memberId: null, memberEpoch: -1, topics: null }
      const groups = range(200).map((group) => ({ ...who, groupId: `g-${group}` }))
      const query = { ...{ groupId: '', topics: [] }, groups, requireStable: false }
      client.socket.write(frameOf(OFFSET_FETCH_REQUEST, 9, query))
      return `an answer of ${(await client.receive())?.length ?? 0} bytes`
    },
  },
  {
    name: '2000 members of a classic group that start together',
    run: (port) => restartTogether(port, 2000),
  },
  {
    name: '300 transactions with 100 partitions each that time out together',
    run: (port) => timeOutTogether(port, 300),
  },
  {
    name: 'ListGroups of 50,000 groups',
    run: async (port) => {
      const client = await commitOffsets(port, { groups: 50_000, partitions: 1 })
      const query = { statesFilter: [], typesFilter: [] }
      client.socket.write(frameOf(LIST_GROUPS_REQUEST, 5, query))
      return `an answer of ${(await client.receive())?.length ?? 0} bytes`
    },
  },
  {
    name: 'DescribeConfigs of 4000 topics',
    run: async (port) => {
      const names = await createMany(port, 4000)
      const client = await AttackClient.connect(port)
      const resources = names.map((resourceName) => ({
        ...{ resourceType: TOPIC, resourceName, configurationKeys: null },
      }))
      const query = { resources, includeSynonyms: true, includeDocumentation: true }
      client.socket.write(frameOf(DESCRIBE_CONFIGS_REQUEST, 4, query))
      return `an answer of ${(await client.receive())?.length ?? 0} bytes`
    },
  },
  {
    name: '3000 producers, ten batches of 60 KB each',
    run: async (port) => {
      await createTopics(port, ['small'])
      const clients = await Promise.all(range(3000).map(() => AttackClient.connect(port)))
      const frame = frameOf(
        PRODUCE_REQUEST,
        9,
        produceTo([{ name: 'small', records: batch(60_000) }]),
      )
      const startedAt = performance.now()
      let answered = 0
      await Promise.all(
        clients.map(async (client) => {
          for (let i = 0; i < 10; i++) client.socket.write(frame)
          for (let i = 0; i < 10 && (await client.receive()) !== undefined; i++) answered++
          client.close()
        }),
      )
      return `${answered} of 30,000 answered after ${(performance.now() - startedAt).toFixed(0)} ms`
    },
  },
  {
    name: '500 clients that ask for 5000 partitions at once',
    run: async (port) => {
      await createTopics(port, ['wide'], 5000)
      const clients = await Promise.all(range(500).map(() => AttackClient.connect(port)))
      const topics = [{ name: 'wide', topicId: ZERO_UUID }]
      const operations = { includeClusterAuthorizedOperations: false }
      const query = { ...operations, topics, allowAutoTopicCreation: false }
      const frame = frameOf(METADATA_REQUEST, 12, {
        ...query,
        includeTopicAuthorizedOperations: false,
      })
      const startedAt = performance.now()
      await Promise.all(
        clients.map(async (client) => {
          client.socket.write(frame)
          await client.receive()
          client.close()
        }),
      )
      return `all answered after ${(performance.now() - startedAt).toFixed(0)} ms`
    },
  },
  {
    name: 'a setting of the broker that 4000 topics follow',
    run: async (port) => {
      await createMany(port, 4000)
      const client = await AttackClient.connect(port)
      const configs = [{ name: 'log.retention.ms', configOperation: 0, value: '500000' }]
      const answer = await client.call(INCREMENTAL_ALTER_CONFIGS, 1, {
        resources: [{ resourceType: BROKER, resourceName: '', configs }],
        validateOnly: false,
      })
      client.close()
      return `error code ${answer?.responses[0]?.errorCode ?? '–'}`
    },
  },
  {
    name: 'IncrementalAlterConfigs of 4900 groups',
    run: async (port) => {
      const client = await AttackClient.connect(port)
      const startedAt = performance.now()
      const configs = [{ name: 'consumer.session.timeout.ms', configOperation: 0, value: '50000' }]
      const answer = await client.call(INCREMENTAL_ALTER_CONFIGS, 1, {
        resources: range(4900).map((i) => ({
          ...{ resourceType: GROUP, resourceName: `group-${i}`, configs },
        })),
        validateOnly: false,
      })
      client.close()
      const codes = new Set(answer?.responses.map(({ errorCode }) => errorCode))
      const ms = performance.now() - startedAt
      return `${ms.toFixed(0)} ms; error codes ${[...codes].join(', ')}`
    },
  },
  {
    name: 'AlterUserScramCredentials of 9000 users',
    run: async (port) => {
      const client = await AttackClient.connect(port)
      const secret = { salt: Buffer.alloc(16, 1), saltedPassword: Buffer.alloc(32, 2) }
      const answer = await client.call(ALTER_USER_SCRAM_CREDENTIALS, 0, {
        deletions: [],
        upsertions: range(9000).map((i) => ({
          ...{ name: `user-${i}`, mechanism: 1, iterations: 4096, ...secret },
        })),
      })
      client.close()
      return `${answer?.results.length ?? 0} answers`
    },
  },
  {
    name: '1500 clients that begin TLS at once',
    tls: true,
    run: async (port) => {
      const hello = await clientHello()
      const sockets = range(1500).map(() =>
        connect({ port, host: '127.0.0.1' }).on('error', () => undefined),
      )
      await Promise.all(sockets.map((socket) => once(socket, 'connect')))
      await sleep(500)
      const startedAt = performance.now()
      const answers = sockets.map((socket) => once(socket, 'data'))
      for (const socket of sockets) socket.write(hello)
      await Promise.all(answers)
      const ms = performance.now() - startedAt
      for (const socket of sockets) socket.destroy()
      return `all answered after ${ms.toFixed(0)} ms`
    },
  },
]
