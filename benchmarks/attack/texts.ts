import {
  JOIN_GROUP_REQUEST,
  type JoinGroupRequest,
} from '../../src/protocol/messages/join-group-request.ts'
import type { Message } from '../../src/protocol/message.ts'
import { NO_BYTES, ProtocolReader, ZERO_UUID } from '../../src/protocol/reader.ts'
import { ProtocolWriter } from '../../src/protocol/writer.ts'
import { protocolMessages } from '../../test/support/protocol/messages.ts'
import { type Attack, connectAll, fetchOf, range } from './attacks.ts'
import { AttackClient, frameOf } from './client.ts'
import { connectToCoordinators } from './coordinators.ts'
import {
  ALTER_CLIENT_QUOTAS,
  ALTER_CONFIGS,
  API_VERSIONS,
  CONSUMER_GROUP_HEARTBEAT,
  DESCRIBE_CLIENT_QUOTAS,
  DESCRIBE_GROUPS,
  FETCH,
  INCREMENTAL_ALTER_CONFIGS,
  INIT_PRODUCER_ID,
  JOIN_GROUP,
  LIST_GROUPS,
  LIST_TRANSACTIONS,
  OFFSET_DELETE,
} from './exchanges.ts'

const [TOPIC, BROKER, CLIENT_METRICS] = [2, 4, 16]
const LONG = 32_000

/** Equal but for their ends; the first character makes V8 keep two bytes for each. */
const alike = (i: number, length = LONG): string => `Ā${String(i).padStart(length - 2, 'x')}`

function joining(says: Partial<JoinGroupRequest> = {}): JoinGroupRequest {
  return {
    ...{ groupId: 'g', memberId: '', groupInstanceId: null, protocolType: 'consumer' },
    ...{ sessionTimeoutMs: 60_000, rebalanceTimeoutMs: 60_000, reason: null },
    protocols: [{ name: 'range', metadata: Buffer.alloc(10) }],
    ...says,
  }
}

const BEATING = {
  ...{ groupId: 'g', memberId: 'm', memberEpoch: 0, instanceId: null, rackId: null },
  ...{ serverAssignor: null, rebalanceTimeoutMs: 60_000, topicPartitions: [] },
  ...{ subscribedTopicNames: ['light'], subscribedTopicRegex: null },
}

/** Undefined if the connection was closed. */
type Answered = { readonly errorCode?: number | undefined } | undefined

/** One client asks `count` times. The outcome names the error codes. */
function repeated(
  count: number,
  ask: (client: AttackClient, i: number) => Promise<Answered>,
): Attack['run'] {
  return async (port) => {
    const client = await connectToCoordinators(port)
    const codes = new Set<number | string>()
    for (const i of range(count)) codes.add((await ask(client, i))?.errorCode ?? 'closed')
    client.close()
    return `error codes ${[...codes].join(', ')}`
  }
}

async function configure(
  client: AttackClient,
  resourceType: number,
  resourceName: string,
  configs: readonly (readonly [name: string, value: string])[],
): Promise<Answered> {
  const resource = {
    ...{ resourceType, resourceName },
    configs: configs.map(([name, value]) => ({ name, value })),
  }
  const answer = await client.call(ALTER_CONFIGS, 2, { resources: [resource], validateOnly: false })
  return answer?.responses?.[0]
}

/**
 * A request as its codec reads it from nothing. Each array `depth` levels down has 4000 elements, those above have one, and the
 * strings beside it are long.
 */
function wideRequest(message: Message<unknown>, version: number, depth: number): unknown {
  const reader = new ProtocolReader(NO_BYTES)
  let [level, index, widest] = [0, 0, 0]
  const string = (): string =>
    level === depth ? 'x'.repeat(LONG) : level < depth ? 'g' : `n${index}`
  const array = (element: (from: ProtocolReader, of: number) => unknown): unknown[] => {
    const count = level < depth ? 1 : level === depth ? 4000 : 0
    widest = Math.max(widest, count)
    level++
    const elements = range(count).map((i) => {
      index = i
      return element(reader, version)
    })
    level--
    return elements
  }
  Object.assign(reader, {
    ...{ string, nullableString: string, array, nullableArray: array, nullable: () => null },
    ...{ int8: () => TOPIC, int16: () => 1, uint16: () => 1, int64: () => 0n, float64: () => 1 },
    ...{ int32: () => (level > depth ? index : 0), bool: () => false, uuid: () => ZERO_UUID },
    ...{ data: () => NO_BYTES, nullableData: () => NO_BYTES },
    ...{ tagCount: () => 0, skipTags: () => undefined },
  })
  const request = message.read(reader, version)
  return widest > 1 ? request : undefined
}

/** Members of a classic group, each with topics of its own, begin a generation. */
async function groupWith(
  port: number,
  topicsOf: (member: number) => string[],
): Promise<AttackClient> {
  const leader = await connectToCoordinators(port)
  const { memberId = '' } = (await leader.call(JOIN_GROUP, 3, joining())) ?? {}
  const joins = (await connectAll(port, 20)).map((client, member) => {
    const topics = topicsOf(member)
    const metadata = new ProtocolWriter().int16(0).int32(topics.length)
    for (const topic of topics) metadata.string(topic)
    const protocols = [{ name: 'range', metadata: metadata.int32(-1).view() }]
    return client.call(JOIN_GROUP, 3, joining({ protocols }))
  })
  const query = { groups: ['g'], includeAuthorizedOperations: false }
  while ((await leader.call(DESCRIBE_GROUPS, 4, query))?.groups?.[0]?.members?.length !== 21);
  await leader.call(JOIN_GROUP, 3, joining({ memberId }))
  await Promise.all(joins)
  return leader
}

/** Attacks by the length of names and values. */
export const ATTACKS_BY_TEXTS: readonly Attack[] = [
  {
    name: 'every api with names of 32 KB above 4000 elements',
    run: async (port) => {
      const requests = [...(await protocolMessages()).values()].filter(
        ({ type }) => type === 'request',
      )
      const versions = {
        clientSoftwareName: '',
        clientSoftwareVersion: '',
        clusterId: null,
        nodeId: -1,
      }
      const served = await (await connectToCoordinators(port)).call(API_VERSIONS, 0, versions)
      let [sent, answered] = [0, 0]
      for (const { apiKey, minVersion = 0, maxVersion = 0 } of served?.apiKeys ?? []) {
        const message = requests.find((each) => each.apiKey === apiKey)
        if (message === undefined) continue
        // Old versions name topics, new ones have other arrays.
        for (const version of new Set([Math.max(minVersion, message.versions[0]), maxVersion])) {
          for (const depth of [0, 1, 2]) {
            const request = wideRequest(message, version, depth)
            if (request === undefined) continue
            const client = await AttackClient.connect(port)
            client.socket.write(frameOf(message, version, request))
            sent++
            if ((await client.receive()) !== undefined) answered++
            client.close()
          }
        }
      }
      return `${answered} of ${sent} answered, the others closed`
    },
  },
  {
    name: 'settings of 32 KB that make regular expressions backtrack',
    run: repeated(15, (client, i) =>
      i % 3 === 0
        ? configure(client, CLIENT_METRICS, 'm', [['match', `${'='.repeat(LONG)}x`]])
        : configure(client, TOPIC, 'light', [
            i % 3 === 1
              ? ['cleanup.policy', `a${' '.repeat(LONG)}b`]
              : ['min.cleanable.dirty.ratio', `${'1'.repeat(LONG)}x`],
          ]),
    ),
  },
  {
    name: '1000 unknown settings of the broker with 8 KB each, five times',
    run: repeated(5, (client, i) =>
      configure(client, BROKER, '', [
        // A request replaces all settings, and this one may not be removed.
        ['min.insync.replicas', '1'],
        ...range(1000).map((n) => [`u.${i}.${n}`, alike(n, 8000)] as const),
      ]),
    ),
  },
  {
    name: '100 subscriptions to metrics with 60 KB of settings, and a small change of all',
    run: async (port) => {
      const client = await AttackClient.connect(port)
      const match = 'client_id=a,'.repeat(2500).slice(0, -1)
      const long = [
        ['match', match],
        ['metrics', match],
      ] as const
      for (const i of range(100)) await configure(client, CLIENT_METRICS, `m${i}`, long)
      const configs = [{ name: 'interval.ms', configOperation: 0, value: '1000' }]
      const resources = range(100).map((i) => ({
        resourceType: CLIENT_METRICS,
        resourceName: `m${i}`,
        configs,
      }))
      const answer = await client.call(INCREMENTAL_ALTER_CONFIGS, 1, {
        resources,
        validateOnly: true,
      })
      return `${answer?.responses?.filter(({ errorCode }) => errorCode === 0).length} accepted`
    },
  },
  {
    name: 'DescribeClientQuotas of 49,000 names of 1 KB',
    run: async (port) => {
      const client = await AttackClient.connect(port)
      const ops = [{ key: 'producer_byte_rate', value: 1e9, remove: false }]
      for (const round of range(20)) {
        const entries = range(2450).map((i) => ({
          ...{
            entity: [{ entityType: 'client-id', entityName: `${round}-${i}`.padEnd(980, 'x') }],
            ops,
          },
        }))
        await client.call(ALTER_CLIENT_QUOTAS, 1, { entries, validateOnly: false })
      }
      const components = [{ entityType: 'client-id', matchType: 0, match: '0-0'.padEnd(980, 'x') }]
      const answer = await client.call(DESCRIBE_CLIENT_QUOTAS, 1, { components, strict: false })
      return `${answer?.entries?.length} found`
    },
  },
  {
    name: '100 fetch sessions that are given 32 names of 32 KB each',
    run: repeated(100, async (client) => {
      const opened = await client.call(FETCH, 12, fetchOf('light', [0], { sessionEpoch: 0 }))
      return client.call(FETCH, 12, {
        ...fetchOf('', [], { sessionEpoch: 1 }),
        sessionId: opened?.sessionId ?? 0,
        topics: range(32).flatMap((i) => fetchOf(alike(i), [0]).topics),
      })
    }),
  },
  {
    name: '2000 classic groups with a protocol type of 32 KB',
    run: repeated(2000, (client, i) =>
      client.call(JOIN_GROUP, 3, joining({ groupId: `g${i}`, protocolType: alike(0) })),
    ),
  },
  {
    name: '2000 members of consumer groups with ids and racks of 32 KB',
    run: repeated(2000, (client, i) => {
      const name = alike(i)
      const says = { groupId: `g${i}`, memberId: name, instanceId: name, rackId: name }
      return client.call(CONSUMER_GROUP_HEARTBEAT, 1, { ...BEATING, ...says })
    }),
  },
  {
    name: 'a protocol type of 20 KB that is not UTF-8, then ListGroups',
    run: async (port) => {
      const client = await connectToCoordinators(port)
      const protocolType = '~'.repeat(20_000)
      const frame = frameOf(JOIN_GROUP_REQUEST, 3, joining({ protocolType }))
      const at = frame.indexOf(protocolType)
      client.socket.write(frame.fill(0xff, at, at + protocolType.length))
      await client.receive()
      const other = await AttackClient.connect(port)
      const listed = await other.call(LIST_GROUPS, 4, { statesFilter: [], typesFilter: [] })
      if (listed === undefined) throw new Error('ListGroups is not answered')
      return `${listed.groups?.length} groups listed`
    },
  },
  ...Object.entries({
    '140,000 topics': (member: number) =>
      range(140_000).map((n) => (member * 140_000 + n).toString(36)),
    '60 topics of 16 KB': (member: number) => range(60).map((n) => alike(member * 60 + n, 16_400)),
  }).map(([what, topicsOf]) => ({
    name: `OffsetDelete and an upgrade of a classic group of 20 members with ${what} each`,
    run: async (port: number) => {
      const client = await groupWith(port, topicsOf)
      const topics = [{ name: 'light', partitions: [{ partitionIndex: 0 }] }]
      const deleted = await client.call(OFFSET_DELETE, 0, { groupId: 'g', topics })
      const upgraded = await client.call(CONSUMER_GROUP_HEARTBEAT, 1, BEATING)
      return `error codes ${deleted?.topics?.[0]?.partitions?.[0]?.errorCode}, ${upgraded?.errorCode}`
    },
  })),
  {
    name: '10,000 transactional ids of 1 KB and 32 KB, listed by a pattern',
    run: repeated(10_001, (client, i) =>
      i < 10_000
        ? client.call(INIT_PRODUCER_ID, 4, {
            ...{
              transactionalId: alike(i, i % 4 === 0 ? LONG : 1024),
              transactionTimeoutMs: 60_000,
            },
            ...{ producerId: -1n, producerEpoch: -1, enable2Pc: false, keepPreparedTxn: false },
          })
        : client.call(LIST_TRANSACTIONS, 2, {
            ...{ stateFilters: [], producerIdFilters: [] },
            ...{ durationFilter: -1n, transactionalIdPattern: 'a' },
          }),
    ),
  },
]
