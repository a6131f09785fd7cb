import { ZERO_UUID } from '../../../src/base/bytes/uuid.ts'
import {
  DENY,
  OPERATIONS,
  PATTERNS,
  RESOURCES,
} from '../../../src/kafka/internal-topics/metadata/access-control-list.ts'
import { DESCRIBE_ACLS_REQUEST } from '../../../src/kafka/protocol/messages/describe-acls-request.ts'
import { DESCRIBE_CONFIGS_REQUEST } from '../../../src/kafka/protocol/messages/describe-configs-request.ts'
import type { MiniController } from '../../support/kafka/mini-controller.ts'
import { AttackClient, frameOf } from './client.ts'
import {
  ALTER_CLIENT_QUOTAS,
  DELETE_GROUPS,
  FETCH,
  FIND_COORDINATOR,
  LIST_OFFSETS,
  METADATA,
  OFFSET_COMMIT,
  OFFSET_DELETE,
  PRODUCE,
} from './exchanges.ts'
import type { Attack, Outcome } from './scenario.ts'
import { connectToCoordinators, offsetsOf, OUTSIDER } from './support/coordinators.ts'
import { connectAll } from './support/crowds.ts'
import { createTopics, ELEMENTS, fetchOf, grant, produceTo, range } from './support/requests.ts'

/** So many clients send the same frame. @throws if one is closed without an answer */
async function answeredOf(port: number, count: number, frame: Buffer): Promise<Outcome> {
  const asked = (await connectAll(port, count)).map(async (client) => {
    client.socket.write(frame)
    if ((await client.receive()) === undefined) throw new Error('a client was closed')
    client.close()
  })
  return `${(await Promise.all(asked)).length} answered`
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

const TOPIC = 2

/** Makes topics, a thousand with each request. @returns their names */
async function createMany(port: number, count: number): Promise<readonly string[]> {
  const names = range(count).map((i) => `topic-${i}`)
  for (let from = 0; from < count; from += 1000) {
    await createTopics(port, names.slice(from, from + 1000))
  }
  return names
}

export const METADATA_ATTACKS: readonly Attack[] = [
  {
    name: 'auto-creation',
    guard: 'the limit of new partitions in a request',
    load: `Metadata with auto-creation of ${ELEMENTS / 2} topics`,
    run: async (port) => {
      const client = await AttackClient.connect(port)
      const answer = await client.call(METADATA, 9, {
        topics: range(ELEMENTS / 2).map((i) => ({ name: `auto-${i}`, topicId: ZERO_UUID })),
        allowAutoTopicCreation: true,
        includeClusterAuthorizedOperations: false,
        includeTopicAuthorizedOperations: false,
      })
      client.close()
      const codes = new Set(answer?.topics.map(({ errorCode }) => errorCode))
      return `error codes ${[...codes].join(', ')}`
    },
  },
  {
    name: 'wide-topic',
    guard: 'creating partitions in steps',
    load: 'CreateTopics of one topic with 1000 partitions',
    run: async (port) => {
      const startedAt = performance.now()
      await createTopics(port, ['wide'], 1000)
      return `${(performance.now() - startedAt).toFixed(0)} ms`
    },
  },
  {
    name: 'describe-configs',
    guard: 'the large lanes of requests',
    load: 'DescribeConfigs of 2000 topics',
    run: async (port) => {
      const names = await createMany(port, 2000)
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
    name: 'quotas',
    guard: 'writing metadata records in portions',
    load: 'AlterClientQuotas of 3000 clients, three times',
    run: async (port) => {
      const client = await AttackClient.connect(port)
      for (const round of range(3)) {
        await client.call(ALTER_CLIENT_QUOTAS, 1, {
          entries: range(3000).map((i) => ({
            entity: [{ entityType: 'client-id', entityName: `${round}-${i}` }],
            ops: [{ key: 'producer_byte_rate', value: 1e9, remove: false }],
          })),
          validateOnly: false,
        })
      }
      client.close()
      return 'done'
    },
  },
  {
    name: 'many-acls',
    guard: 'the index of ACLs',
    load: '50,000 ACLs, and wide requests of nine apis',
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
]
