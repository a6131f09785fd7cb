import { setTimeout as sleep } from 'node:timers/promises'
import { writeRequest } from '../../src/protocol/frame.ts'
import { ALTER_PARTITION_REASSIGNMENTS_REQUEST } from '../../src/protocol/messages/alter-partition-reassignments-request.ts'
import { DESCRIBE_TOPIC_PARTITIONS_REQUEST } from '../../src/protocol/messages/describe-topic-partitions-request.ts'
import { ELECT_LEADERS_REQUEST } from '../../src/protocol/messages/elect-leaders-request.ts'
import { ZERO_UUID } from '../../src/protocol/reader.ts'
import {
  answeredOf,
  type Attack,
  connectAll,
  createTopics,
  createWide,
  fetchOf,
  range,
} from './attacks.ts'
import { frameOf } from './client.ts'
import { connectToCoordinators } from './coordinators.ts'
import {
  ALTER_CLIENT_QUOTAS,
  API_VERSIONS,
  FETCH,
  INCREMENTAL_ALTER_CONFIGS,
  LIST_GROUPS,
  METADATA,
  OFFSET_FETCH,
} from './exchanges.ts'

/** Each client sends one request. */
async function ask(
  port: number,
  count: number,
  frameFor: (i: number) => Buffer,
  mostMs = 10_000,
): Promise<string> {
  let answered = 0
  const all = (await connectAll(port, count)).map(async (client, i) => {
    client.socket.write(frameFor(i))
    if ((await client.receive()) !== undefined) answered++
  })
  await Promise.race([Promise.all(all), sleep(mostMs)])
  return `${answered} answered`
}

/** Puts bytes that are no UTF-8 in the place of tildes. */
function spoiled(frame: Buffer): Buffer {
  const tildes = Buffer.from('~~~~').readInt32BE()
  for (let i = 0; i + 4 <= frame.length; i++) {
    if (frame.readInt32BE(i) !== tildes) continue
    frame[i] = Math.random() < 0.5 ? 0xe2 : Math.random() < 0.5 ? 0x41 : 0x80
  }
  return frame
}

/** Attacks with the costliest form of a request. */
export const ATTACKS_BY_REQUESTS: readonly Attack[] = [
  {
    name: '2000 clients that ask for 9000 partitions and 20 new topics each',
    run: async (port) => {
      await createWide(port, 9000)
      return ask(port, 2000, (i) => {
        const names = ['wide', ...range(20).map((j) => `new-${i}-${j}`)]
        return frameOf(METADATA.request, 12, {
          topics: names.map((name) => ({ name, topicId: ZERO_UUID })),
          allowAutoTopicCreation: true,
          ...{ includeClusterAuthorizedOperations: false, includeTopicAuthorizedOperations: false },
        })
      })
    },
  },
  {
    name: 'DescribeTopicPartitions of 24,900 long names that differ at their ends',
    run: (port) => {
      const topics = range(24_900).map((i) => ({
        name: `${'x'.repeat(320)}${(i * 7919) % 24_907}${i % 2 === 0 ? '€' : ''}`,
      }))
      const request = { topics, responsePartitionLimit: 2000, cursor: null }
      return ask(port, 1, () => frameOf(DESCRIBE_TOPIC_PARTITIONS_REQUEST, 0, request))
    },
  },
  {
    name: '5 MB of strings that are not UTF-8, in arrays of 15 elements',
    run: (port) => {
      const text = '~'.repeat(7990)
      const entries = range(15).map(() => ({
        entity: range(15).map(() => ({ entityType: text, entityName: text })),
        ops: range(15).map(() => ({ key: text, value: 1, remove: false })),
      }))
      const frame = frameOf(ALTER_CLIENT_QUOTAS.request, 1, { entries, validateOnly: true })
      return ask(port, 1, () => spoiled(frame))
    },
  },
  {
    name: '9000 clients whose software has a name and a version of 32 KB',
    run: (port) => {
      const text = 'a'.repeat(32_000)
      const frame = frameOf(API_VERSIONS.request, 3, {
        ...{ clientSoftwareName: text, clientSoftwareVersion: text, clusterId: null, nodeId: -1 },
      })
      return ask(port, 9000, () => frame)
    },
  },
  {
    name: '9000 waiting consumers with a client id and a rack of 32 KB',
    run: async (port) => {
      await createTopics(port, ['awaited'])
      const text = '€'.padEnd(32_000, 'a')
      const header = { apiVersion: 12, correlationId: 1, clientId: text }
      const fetch = { ...fetchOf('awaited', [0], { maxWaitMs: 60_000 }), rackId: text }
      const frame = writeRequest(FETCH.request, header, fetch)
      return ask(port, 9000, () => frame, 6000)
    },
  },
  {
    name: 'AlterClientQuotas of an entity with 9900 parts',
    run: (port) => {
      const entity = range(9900).map((i) => ({
        entityType: `${i}`.padStart(400, 'x'),
        entityName: 'y'.repeat(400),
      }))
      const request = { entries: [{ entity, ops: [] }], validateOnly: true }
      return ask(port, 1, () => frameOf(ALTER_CLIENT_QUOTAS.request, 1, request))
    },
  },
  {
    name: 'ListGroups with 8 MB of Greek and Turkish capitals as its filter',
    run: (port) => {
      const statesFilter = range(1000).map((i) => `${'İΣ'.repeat(1990)}${i}`)
      return ask(port, 1, () => frameOf(LIST_GROUPS.request, 5, { statesFilter, typesFilter: [] }))
    },
  },
  {
    name: 'Metadata, OffsetFetch and IncrementalAlterConfigs with 8 MB of names that are not ASCII',
    run: async (port) => {
      const names = (count: number): string[] =>
        range(count).map((i) => `€${String(i).padStart(8e6 / count - 4, 'x')}`)
      const altering = (configOperation: number): Buffer => {
        const configs = names(9900).map((name) => ({ name, configOperation, value: '' }))
        const resources = [{ resourceType: 4, resourceName: '', configs }]
        return frameOf(INCREMENTAL_ALTER_CONFIGS.request, 1, { resources, validateOnly: false })
      }
      const frames = [
        frameOf(METADATA.request, 12, {
          topics: names(24_900).map((name) => ({ name, topicId: ZERO_UUID })),
          allowAutoTopicCreation: true,
          ...{ includeClusterAuthorizedOperations: false, includeTopicAuthorizedOperations: false },
        }),
        frameOf(OFFSET_FETCH.request, 7, {
          ...{ groupId: 'g', groups: [], requireStable: false },
          topics: names(12_400).map((name) => ({ name, partitionIndexes: [0] })),
        }),
        ...[0, 1].map(altering),
      ]
      const client = await connectToCoordinators(port)
      let answered = 0
      for (const frame of frames) {
        client.socket.write(frame)
        if ((await client.receive()) !== undefined) answered++
      }
      return `${answered} of ${frames.length} answered`
    },
  },
  {
    name: '60 clients that elect leaders of 24,000 unknown partitions, and reassign them',
    run: async (port) => {
      const topic = 't'.repeat(249)
      await createTopics(port, [topic])
      const electing = frameOf(ELECT_LEADERS_REQUEST, 2, {
        ...{ electionType: 0, timeoutMs: 1 },
        topicPartitions: [{ topic, partitions: range(24_000) }],
      })
      const partitions = range(24_000).map((partitionIndex) => ({ partitionIndex, replicas: null }))
      const reassigning = frameOf(ALTER_PARTITION_REASSIGNMENTS_REQUEST, 0, {
        ...{ timeoutMs: 1, allowReplicationFactorChange: true },
        topics: [{ name: topic, partitions }],
      })
      return `${await answeredOf(port, 60, electing)}, ${await answeredOf(port, 60, reassigning)}`
    },
  },
]
