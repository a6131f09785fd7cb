import { renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { ERROR_CODES } from '../../src/error-codes.ts'
import { writeGroupRecord } from '../../src/protocol/coordinator-record.ts'
import { ALTER_REPLICA_LOG_DIRS_REQUEST } from '../../src/protocol/messages/alter-replica-log-dirs-request.ts'
import { ALTER_REPLICA_LOG_DIRS_RESPONSE } from '../../src/protocol/messages/alter-replica-log-dirs-response.ts'
import { DELETE_RECORDS_REQUEST } from '../../src/protocol/messages/delete-records-request.ts'
import { ZERO_UUID } from '../../src/protocol/reader.ts'
import { ProtocolWriter } from '../../src/protocol/writer.ts'
import { BatchBuilder } from '../../src/records/batch-builder.ts'
import { RESOURCE_TYPES } from '../../src/server/config/resource.ts'
import { type Attack, connectAll, createTopics, createWide, fill, range } from './attacks.ts'
import { AttackClient, frameOf } from './client.ts'
import {
  ALL_TRANSACTIONS,
  connectToCoordinators,
  NEW_PRODUCER,
  offsetsOf,
  OUTSIDER,
  sendMany,
} from './coordinators.ts'
import {
  ALTER_USER_SCRAM_CREDENTIALS,
  CONSUMER_GROUP_HEARTBEAT,
  DELETE_GROUPS,
  DELETE_TOPICS,
  DESCRIBE_CONFIGS,
  DESCRIBE_USER_SCRAM_CREDENTIALS,
  END_TXN,
  INCREMENTAL_ALTER_CONFIGS,
  INIT_PRODUCER_ID,
  LEAVE_GROUP,
  LIST_GROUPS,
  LIST_TRANSACTIONS,
  METADATA,
  OFFSET_COMMIT,
  OFFSET_FETCH,
  TXN_OFFSET_COMMIT,
  WRITE_TXN_MARKERS,
} from './exchanges.ts'

const QUERY = {
  allowAutoTopicCreation: false,
  ...{ includeClusterAuthorizedOperations: false, includeTopicAuthorizedOperations: false },
}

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

/** Opens a transaction for each count, with so many offsets of the group `g`. @returns what commits them all */
async function openOverOffsets(
  client: AttackClient,
  counts: readonly number[],
): Promise<() => Promise<void>> {
  const ends: Buffer[] = []
  for (const [i, count] of counts.entries()) {
    const transactionalId = `id-${i}`
    const begun = await client.call(INIT_PRODUCER_ID, 4, { ...NEW_PRODUCER, transactionalId })
    const { producerId = -1n, producerEpoch = -1 } = begun ?? {}
    const producer = { transactionalId, producerId, producerEpoch }
    await client.call(TXN_OFFSET_COMMIT, 5, {
      ...producer,
      ...OUTSIDER,
      groupId: 'g',
      topics: offsetsOf(range(count)),
    })
    ends.push(frameOf(END_TXN.request, 5, { ...producer, committed: true }))
  }
  return async () => {
    for (const frame of ends) {
      client.socket.write(frame)
      await client.receive()
    }
  }
}

async function commitTo(client: AttackClient, groupId: string, count: number): Promise<number> {
  const commit = { ...OUTSIDER, groupId, retentionTimeMs: -1n, topics: offsetsOf(range(count)) }
  return (await client.call(OFFSET_COMMIT, 8, commit))?.topics[0]?.partitions[0]?.errorCode ?? -1
}

/** The first partition of `wide`, again and again. */
function repeatedOffsets(count: number): ReturnType<typeof offsetsOf> {
  return offsetsOf(range(count).map(() => 0))
}

/** Moves the only partition of `__consumer_offsets` away for one commit, and waits until it takes commits again. */
async function awayAndBack(client: AttackClient, root: string): Promise<string> {
  const [dir, away] = [join(root, '__consumer_offsets-0'), join(root, '../away')]
  renameSync(dir, away)
  const errorCode = await commitTo(client, 'g', 1)
  renameSync(away, dir)
  while ((await commitTo(client, 'g', 1)) !== ERROR_CODES.NONE) await sleep(200)
  return `error code ${errorCode}, then 0`
}

/** Sends a request, and leaves when the answer begins. */
async function sizeOfAnswer(client: AttackClient, frame: Buffer): Promise<string> {
  client.socket.write(frame)
  const bytes = await new Promise<number>((resolve, reject) => {
    client.socket.once('data', (chunk: Buffer) => resolve(chunk.readInt32BE(0)))
    client.socket.once('close', () => reject(new Error('no answer')))
  })
  client.close()
  return `an answer of ${(bytes / 1e6).toFixed(1)} MB`
}

function describing(resourceType: number, names: readonly string[]): Buffer {
  return frameOf(DESCRIBE_CONFIGS.request, 4, {
    resources: names.map((resourceName) => ({
      resourceType,
      resourceName,
      configurationKeys: null,
    })),
    ...{ includeSynonyms: true, includeDocumentation: true },
  })
}

async function nodeIdOf(client: AttackClient): Promise<string> {
  return String((await client.call(METADATA, 12, { ...QUERY, topics: [] }))?.brokers[0]?.nodeId)
}

/** Attacks with what tools of administration ask. */
export const ATTACKS_BY_ADMINISTRATION: readonly Attack[] = [
  {
    name: 'Metadata of one topic id with 10,000 different names',
    run: async (port) => {
      await createWide(port, 1000)
      const client = await AttackClient.connect(port)
      const wide = await client.call(METADATA, 12, {
        ...QUERY,
        topics: [{ name: 'wide', topicId: ZERO_UUID }],
      })
      const topicId = wide?.topics[0]?.topicId ?? ZERO_UUID
      const topics = range(10_000).map((i) => ({ name: `${i}`, topicId }))
      return sizeOfAnswer(client, frameOf(METADATA.request, 12, { ...QUERY, topics }))
    },
  },
  {
    name: 'DescribeConfigs of the broker, whose id is written in 1400 ways',
    run: async (port) => {
      const client = await AttackClient.connect(port)
      const id = await nodeIdOf(client)
      const configs = range(490).map((i) => ({
        name: `${i}`.padEnd(1000, 'x'),
        configOperation: 0,
        value: '1',
      }))
      const resources = [{ resourceType: RESOURCE_TYPES.broker, resourceName: id, configs }]
      await client.call(INCREMENTAL_ALTER_CONFIGS, 1, { resources, validateOnly: false })
      const names = range(700).flatMap((i) => ['', '+'].map((sign) => sign + '0'.repeat(i) + id))
      return sizeOfAnswer(client, describing(RESOURCE_TYPES.broker, names))
    },
  },
  {
    name: 'eight clients that ask for the settings of 24,000 groups which do not exist',
    run: async (port) => {
      const frame = describing(
        RESOURCE_TYPES.group,
        range(24_000).map((i) => `g${i}`),
      )
      const clients = await connectAll(port, 8)
      const [first = ''] = await Promise.all(clients.map((client) => sizeOfAnswer(client, frame)))
      return first
    },
  },
  {
    name: 'AlterUserScramCredentials with a salted password of 100 MB',
    run: async (port) => {
      const client = await AttackClient.connect(port)
      const secrets = { salt: Buffer.alloc(16), saltedPassword: Buffer.alloc(100_000_000) }
      const upsertions = [{ name: 'u', mechanism: 2, iterations: 4096, ...secrets }]
      const answer = await client.call(ALTER_USER_SCRAM_CREDENTIALS, 0, {
        deletions: [],
        upsertions,
      })
      return `error code ${answer?.results[0]?.errorCode}`
    },
  },
  {
    name: 'AlterReplicaLogDirs of 9900 logs that wait to be opened after a kill',
    beforeKill: async (port) => {
      await createWide(port, 9900)
      await fill(port, 'wide', 9900, 100)
    },
    run: async (port) => {
      const client = await AttackClient.connect(port)
      const node = { resourceType: RESOURCE_TYPES.broker, resourceName: await nodeIdOf(client) }
      const described = await client.call(DESCRIBE_CONFIGS, 4, {
        resources: [{ ...node, configurationKeys: ['log.dirs'] }],
        ...{ includeSynonyms: false, includeDocumentation: false },
      })
      const path = described?.results[0]?.configs[0]?.value ?? ''
      const answer = await client.call(
        { request: ALTER_REPLICA_LOG_DIRS_REQUEST, response: ALTER_REPLICA_LOG_DIRS_RESPONSE },
        2,
        { dirs: [{ path, topics: [{ name: 'wide', partitions: range(9900) }] }] },
      )
      return `error code ${answer?.results[0]?.partitions[0]?.errorCode}`
    },
  },
  {
    name: '500,000 offsets in one partition of __consumer_offsets, and the deletion of that topic',
    run: async (port) => {
      await createWide(port, 2000)
      const client = await connectToCoordinators(port)
      const commit = { ...OUTSIDER, retentionTimeMs: -1n, topics: offsetsOf(range(2000)) }
      for (const i of range(250)) {
        // Java gives both the same hash.
        const groupId = range(8)
          .map((bit) => ((i >> bit) & 1 ? 'Aa' : 'BB'))
          .join('')
        await client.call(OFFSET_COMMIT, 8, { ...commit, groupId })
      }
      const answer = await client.call(DELETE_TOPICS, 5, {
        topics: [],
        topicNames: ['__consumer_offsets'],
        timeoutMs: 30_000,
      })
      return `error code ${answer?.responses[0]?.errorCode}`
    },
  },
  {
    name: 'DeleteRecords of 22,500 partitions with 100 tagged fields each',
    run: async (port) => {
      // A number and a size of 0, both in five bytes.
      const field = (tag: number): Buffer =>
        Buffer.of(0x80 + tag, 0x80, 0x80, 0x80, 1, 0x80, 0x80, 0x80, 0x80, 0)
      const tags = Buffer.concat([Buffer.of(100), ...range(100).map(field)])
      const empty = frameOf(DELETE_RECORDS_REQUEST, 2, { topics: [], timeoutMs: 0 })
      // The number of topics is followed by the timeout and the request's own tags.
      const writer = new ProtocolWriter().bytes(empty.subarray(0, -6)).unsignedVarint(1500 + 1)
      for (let topic = 0; topic < 1500; topic++) {
        writer.unsignedVarint(1).unsignedVarint(15 + 1)
        for (const partition of range(15)) writer.int32(partition).int64(0n).bytes(tags)
        writer.bytes(tags)
      }
      const frame = writer.bytes(empty.subarray(-5)).view()
      frame.writeInt32BE(frame.length - 4)
      return sizeOfAnswer(await AttackClient.connect(port), frame)
    },
  },
  {
    name: '30 clients that each ask for 200 MB of committed offsets',
    run: async (port) => {
      await createWide(port, 128)
      const client = await connectToCoordinators(port)
      const committedMetadata = '€'.repeat(2600)
      const topics = offsetsOf(range(128)).map((topic) => ({
        ...topic,
        partitions: topic.partitions.map((partition) => ({ ...partition, committedMetadata })),
      }))
      const groupIds = range(200).map((i) => `g${i}`)
      for (const groupId of groupIds) {
        await client.call(OFFSET_COMMIT, 8, { ...OUTSIDER, groupId, retentionTimeMs: -1n, topics })
      }
      const all = { memberId: null, memberEpoch: -1, topics: null }
      const frame = frameOf(OFFSET_FETCH.request, 8, {
        ...{ groupId: '', topics: [], requireStable: false },
        groups: groupIds.map((groupId) => ({ groupId, ...all })),
      })
      const clients = await connectAll(port, 30)
      return (await Promise.all(clients.map((each) => sizeOfAnswer(each, frame))))[0] ?? ''
    },
  },
  {
    name: '990 lists of listeners with 7900 commas each, as settings of the broker',
    run: async (port) => {
      const client = await AttackClient.connect(port)
      const configs = range(990).map((i) => ({
        name: `listener.name.l${i}.ssl.cipher.suites`,
        ...{ configOperation: 0, value: ','.repeat(7900) },
      }))
      const resources = [{ resourceType: RESOURCE_TYPES.broker, resourceName: '1', configs }]
      const request = { resources, validateOnly: false }
      const answer = await client.call(INCREMENTAL_ALTER_CONFIGS, 1, request)
      return `error ${answer?.responses[0]?.errorCode}`
    },
  },
  {
    name: 'DescribeUserScramCredentials of 50,000 users with names of 1 KB',
    run: async (port) => {
      const client = await AttackClient.connect(port)
      const secret = { salt: Buffer.alloc(16), saltedPassword: Buffer.alloc(32) }
      for (const part of range(25)) {
        const upsertions = range(2000).map((i) => ({
          name: `€${part}-${i}`.padEnd(1024, 'x'),
          ...{ mechanism: 1, iterations: 4096, ...secret },
        }))
        await client.call(ALTER_USER_SCRAM_CREDENTIALS, 0, { deletions: [], upsertions })
      }
      const answer = await client.call(DESCRIBE_USER_SCRAM_CREDENTIALS, 0, { users: null })
      return `${answer?.results.length} described`
    },
  },
  {
    name: '5000 members of a consumer group with an expression of 32 KB each',
    run: async (port) => {
      const client = await connectToCoordinators(port)
      const configs = [{ name: 'consumer.session.timeout.ms', configOperation: 0, value: '60000' }]
      const resources = [{ resourceType: RESOURCE_TYPES.group, resourceName: 'g', configs }]
      await client.call(INCREMENTAL_ALTER_CONFIGS, 1, { resources, validateOnly: false })
      const endMs = performance.now() + 55_000
      let [asked, joined] = [0, 0]
      const joining = (await connectAll(port, 16)).map(async (each) => {
        while (asked++ < 5000 && performance.now() < endMs) {
          const answer = await each.call(CONSUMER_GROUP_HEARTBEAT, 1, {
            ...{ groupId: 'g', memberId: `m${asked}`, memberEpoch: 0, instanceId: null },
            ...{ rackId: null, rebalanceTimeoutMs: 60_000, serverAssignor: null },
            ...{ subscribedTopicNames: null, topicPartitions: [] },
            subscribedTopicRegex: `${asked}[${'ā'.repeat(15_900)}]`,
          })
          if (answer?.errorCode === 0) joined++
        }
      })
      await Promise.all(joining)
      return `${joined} joined`
    },
  },
  {
    name: 'a heartbeat of a group of 600 members with 2000 topics, while others leave',
    run: async (port) => {
      const client = await connectToCoordinators(port)
      const names = range(2000).map((i) => `t${i}`)
      const join = (memberId: string, subscribedTopicNames: readonly string[]) =>
        client.call(CONSUMER_GROUP_HEARTBEAT, 1, {
          ...{ groupId: 'g', memberId, memberEpoch: 0, instanceId: null, rackId: null },
          ...{ rebalanceTimeoutMs: 60_000, serverAssignor: null, topicPartitions: [] },
          ...{ subscribedTopicNames, subscribedTopicRegex: null },
        })
      for (const i of range(50)) await join(`idle${i}`, names)
      for (const i of range(600)) await join(`m${i}`, names)
      await createTopics(port, names)
      const other = await AttackClient.connect(port)
      const leaving = async (): Promise<void> => {
        for (const i of range(50)) {
          const members = [{ memberId: `idle${i}`, groupInstanceId: null, reason: null }]
          await other.call(LEAVE_GROUP, 4, { groupId: 'g', memberId: '', members })
        }
      }
      const [answer] = await Promise.all([join('last', names.slice(1)), leaving()])
      return `error ${answer?.errorCode}`
    },
  },
  {
    name: 'ListGroups of a __consumer_offsets with 10,000 partitions after a kill',
    beforeKill: (port) => createTopics(port, ['__consumer_offsets'], 10_000),
    run: (port) =>
      whenLoaded(port, (client) =>
        client.call(LIST_GROUPS, 5, { statesFilter: [], typesFilter: [] }),
      ),
  },
  {
    name: 'ListTransactions of a __transaction_state with 10,000 partitions after a kill',
    beforeKill: (port) => createTopics(port, ['__transaction_state'], 10_000),
    run: (port) =>
      whenLoaded(port, (client) => client.call(LIST_TRANSACTIONS, 2, ALL_TRANSACTIONS)),
  },
  {
    name: '400,000 markers in __transaction_state, read after a kill',
    beforeKill: async (port) => {
      // That of `id` is the last, so the start has not read it when the measuring begins.
      await createTopics(port, ['__transaction_state'], 3356)
      const client = await AttackClient.connect(port)
      const topics = [
        { name: '__transaction_state', partitionIndexes: range(20_000).map(() => 3355) },
      ]
      const marker = { producerId: 1n, producerEpoch: 0, coordinatorEpoch: 0, topics }
      const markers = [{ ...marker, transactionResult: true, transactionVersion: 0 }]
      for (let i = 0; i < 20; i++) await client.call(WRITE_TXN_MARKERS, 1, { markers })
    },
    run: (port) =>
      whenLoaded(port, (client) =>
        client.call(INIT_PRODUCER_ID, 4, { ...NEW_PRODUCER, transactionalId: 'id' }),
      ),
  },
  {
    name: '450 transactions over the same 2000 offsets that end before a small one',
    run: async (port) => {
      await createWide(port, 2000)
      const client = await connectToCoordinators(port)
      const commitAll = await openOverOffsets(client, [...range(450).map(() => 2000), 1])
      await commitAll()
      return 'done'
    },
  },
  {
    name: '450 transactions over the same 2000 offsets that end before a commit',
    run: async (port) => {
      await createWide(port, 2000)
      const client = await connectToCoordinators(port)
      const commitAll = await openOverOffsets(
        client,
        range(450).map(() => 2000),
      )
      await commitAll()
      const commit = { ...OUTSIDER, retentionTimeMs: -1n, topics: offsetsOf(range(2000)) }
      await client.call(OFFSET_COMMIT, 8, { ...commit, groupId: 'g' })
      return 'done'
    },
  },
  {
    name: '450 transactions over the same 2000 offsets whose group is deleted',
    run: async (port) => {
      await createWide(port, 2000)
      const client = await connectToCoordinators(port)
      await openOverOffsets(
        client,
        range(450).map(() => 2000),
      )
      const answer = await client.call(DELETE_GROUPS, 2, { groupsNames: ['g'] })
      return `error code ${answer?.results[0]?.errorCode}`
    },
  },
  {
    name: '900,000 offsets in one partition of __consumer_offsets, whose folder goes and comes back',
    run: async (port, root) => {
      await createWide(port, 2000)
      await createTopics(port, ['__consumer_offsets'])
      const client = await connectToCoordinators(port)
      for (const i of range(450)) await commitTo(client, `g${i}`, 2000)
      return awayAndBack(client, root)
    },
  },
  {
    name: '190,000 groups in one partition of __consumer_offsets, whose folder goes and comes back',
    run: async (port, root) => {
      await createWide(port, 1)
      await createTopics(port, ['__consumer_offsets'])
      const client = await connectToCoordinators(port)
      const commit = { ...OUTSIDER, retentionTimeMs: -1n, topics: offsetsOf([0]) }
      await sendMany(client, 190_000, (i) =>
        frameOf(OFFSET_COMMIT.request, 8, { ...commit, groupId: `${i}`.padEnd(100, 'g') }),
      )
      return awayAndBack(client, root)
    },
  },
  {
    name: 'commits of 19,500 offsets each, read after a kill',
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
  {
    name: 'a batch of offsets that unpacks to 48 MB, read after a kill',
    beforeKill: async (port, root) => {
      await createTopics(port, ['__consumer_offsets'], 3356)
      const builder = new BatchBuilder({ compressionType: 'gzip' })
      const key = { group: 'id', topic: 'light', partition: 0 }
      const value = {
        ...{ offset: 7n, leaderEpoch: -1, metadata: 'x'.repeat(900), topicId: ZERO_UUID },
        ...{ commitTimestamp: BigInt(Date.now()), expireTimestamp: -1n },
      }
      const record = writeGroupRecord({ type: 'OffsetCommit', key, value }, 3)
      for (let i = 0; i < 50_000; i++) builder.append(value.commitTimestamp, record)
      const path = join(root, '__consumer_offsets-3355/00000000000000000000.log')
      writeFileSync(path, builder.build() ?? '')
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
  {
    name: 'a commit of 24,900 offsets in 8 MB, and of one more whose metadata has no room',
    run: async (port) => {
      await createTopics(port, ['__consumer_offsets'], 1, { 'max.message.bytes': '9000000' })
      await createWide(port, 200)
      const client = await connectToCoordinators(port)
      const committedMetadata = 'x'.repeat(4096)
      const long = (partitions: readonly number[]): ReturnType<typeof offsetsOf> =>
        offsetsOf(partitions).map((topic) => ({
          ...topic,
          partitions: topic.partitions.map((partition) => ({ ...partition, committedMetadata })),
        }))
      const commit = (groupId: string, topics: ReturnType<typeof offsetsOf>) =>
        client.call(OFFSET_COMMIT, 8, { ...OUTSIDER, groupId, retentionTimeMs: -1n, topics })
      for (const i of range(83)) await commit(`g${i}`, long(range(200)))
      const answer = await commit('€'.repeat(90), [...repeatedOffsets(24_900), ...long([1])])
      return `error codes ${answer?.topics.map(({ partitions }) => partitions[0]?.errorCode).join(', ')}`
    },
  },
]
