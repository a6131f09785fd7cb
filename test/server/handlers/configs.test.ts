import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { describe, expect, it, vi } from 'vitest'
import type { Message } from '../../../src/kafka/protocol/message.ts'
import { ALTER_CONFIGS_REQUEST } from '../../../src/kafka/protocol/messages/alter-configs-request.ts'
import { ALTER_CONFIGS_RESPONSE } from '../../../src/kafka/protocol/messages/alter-configs-response.ts'
import { DESCRIBE_CONFIGS_REQUEST } from '../../../src/kafka/protocol/messages/describe-configs-request.ts'
import {
  DESCRIBE_CONFIGS_RESPONSE,
  type DescribeConfigsResourceResult,
} from '../../../src/kafka/protocol/messages/describe-configs-response.ts'
import { INCREMENTAL_ALTER_CONFIGS_REQUEST } from '../../../src/kafka/protocol/messages/incremental-alter-configs-request.ts'
import { INCREMENTAL_ALTER_CONFIGS_RESPONSE } from '../../../src/kafka/protocol/messages/incremental-alter-configs-response.ts'
import { LIST_CONFIG_RESOURCES_REQUEST } from '../../../src/kafka/protocol/messages/list-config-resources-request.ts'
import { LIST_CONFIG_RESOURCES_RESPONSE } from '../../../src/kafka/protocol/messages/list-config-resources-response.ts'
import type { Broker } from '../../../src/server/index.ts'
import type { RawClient } from '../../support/server/raw-client.ts'
import { connected, served } from '../../support/server/served.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'

const DESCRIBE = { request: DESCRIBE_CONFIGS_REQUEST, response: DESCRIBE_CONFIGS_RESPONSE }
const ALTER = { request: ALTER_CONFIGS_REQUEST, response: ALTER_CONFIGS_RESPONSE }
const CHANGE = {
  request: INCREMENTAL_ALTER_CONFIGS_REQUEST,
  response: INCREMENTAL_ALTER_CONFIGS_RESPONSE,
}
const [TOPIC, BROKER, GROUP] = [2, 4, 32]
const [STRING, LIST] = [2, 7]
const INVALID_CONFIG = 40
const [SET, DELETE, APPEND, SUBTRACT] = [0, 1, 2, 3]

type Change = readonly [name: string, operation: number, value: string | null]

function make(broker: Broker, ...names: readonly string[]): void {
  for (const name of names) broker.services.topics.create(name, 1, new Map())
}

async function entries(
  client: RawClient,
  resourceType: number,
  resourceName: string,
  options: {
    readonly keys?: readonly string[]
    readonly version?: number
    readonly withAll?: boolean
  } = {},
): Promise<readonly DescribeConfigsResourceResult[]> {
  const { keys, version = 4, withAll = true } = options
  const { results } = await client.call(DESCRIBE, version, {
    resources: [{ resourceType, resourceName, configurationKeys: keys ?? null }],
    includeSynonyms: withAll,
    includeDocumentation: withAll && version >= 3,
  })
  expect(results[0]).toMatchObject({ errorCode: 0, errorMessage: '' })
  return results[0]?.configs ?? []
}

/** Value, source and synonyms of one setting. */
async function entry(
  client: RawClient,
  resourceType: number,
  resourceName: string,
  name: string,
): Promise<readonly unknown[]> {
  const [found] = await entries(client, resourceType, resourceName, { keys: [name] })
  const { value, configSource, synonyms } = found ?? {}
  return [value, configSource, synonyms?.map((each) => [each.name, each.value, each.source])]
}

async function change(
  client: RawClient,
  resource: readonly [type: number, name: string],
  changes: readonly Change[],
  { version = 1, validateOnly = false } = {},
): Promise<unknown> {
  const { responses } = await client.call(CHANGE, version, {
    resources: [resourceOf(resource, changes)],
    validateOnly,
  })
  return [responses[0]?.errorCode, responses[0]?.errorMessage]
}

function resourceOf(
  [resourceType, resourceName]: readonly [type: number, name: string],
  changes: readonly Change[],
): Parameters<typeof CHANGE.request.write>[1]['resources'][number] {
  return {
    resourceType,
    resourceName,
    configs: changes.map(([name, configOperation, value]) => ({ name, configOperation, value })),
  }
}

async function refusals<Request>(
  client: RawClient,
  messages: { readonly request: Message<Request>; readonly response: typeof CHANGE.response },
  request: Request,
): Promise<unknown> {
  const { responses } = await client.call(messages, 1, request)
  return responses.map(({ errorCode, errorMessage }) => [errorCode, errorMessage])
}

describe('DescribeConfigs of topics', () => {
  it.each([1, 2, 3, 4])('returns every setting, version %d', async (version) => {
    const broker = await served()
    make(broker, 'orders')
    const client = await connected(broker)
    const all = await entries(client, TOPIC, 'orders', { version })
    expect(all).toHaveLength(37)
    const segmentBytes = all.find(({ name }) => name === 'segment.bytes')
    expect(segmentBytes).toMatchObject({
      value: '1073741824',
      readOnly: false,
      configSource: 5,
      isSensitive: false,
      synonyms: [{ name: 'log.segment.bytes', value: '1073741824', source: 5 }],
      configType: version < 3 ? 0 : 3,
    })
    if (version >= 3) for (const { documentation } of all) expect(documentation).not.toBe('')
    const short = await entries(client, TOPIC, 'orders', { version, withAll: false })
    for (const { synonyms, documentation } of short) {
      expect(synonyms).toEqual([])
      if (version >= 3) expect(documentation).toBeNull()
    }
  })

  it('returns the source of a value', async () => {
    const broker = await served({
      brokerConfig: { 'log.retention.hours': '1', 'log.segment.bytes': '2000000' },
      config: { 'max.message.bytes': '5000' },
    })
    make(broker, 'orders')
    const client = await connected(broker)
    const of = (name: string): Promise<readonly unknown[]> => entry(client, TOPIC, 'orders', name)
    expect(await of('segment.bytes')).toEqual([
      '2000000',
      4,
      [
        ['log.segment.bytes', '2000000', 4],
        ['log.segment.bytes', '1073741824', 5],
      ],
    ])
    expect((await of('max.message.bytes')).slice(0, 2)).toEqual(['5000', 4])
    expect((await of('retention.ms')).slice(0, 2)).toEqual(['3600000', 5])
    await change(client, [BROKER, ''], [['log.segment.bytes', SET, '3000000']])
    await change(client, [BROKER, '1'], [['log.segment.bytes', SET, '4000000']])
    await change(client, [TOPIC, 'orders'], [['segment.bytes', SET, ' 5000000 ']])
    expect(await of('segment.bytes')).toEqual([
      '5000000',
      1,
      [
        ['segment.bytes', '5000000', 1],
        ['log.segment.bytes', '4000000', 2],
        ['log.segment.bytes', '3000000', 3],
        ['log.segment.bytes', '2000000', 4],
        ['log.segment.bytes', '1073741824', 5],
      ],
    ])
  })

  it('returns selected settings, and refuses unknown resources', async () => {
    const broker = await served()
    make(broker, 'orders')
    const client = await connected(broker)
    const some = await entries(client, TOPIC, 'orders', { keys: ['retention.ms', 'nosuch'] })
    expect(some.map(({ name }) => name)).toEqual(['retention.ms'])
    expect(await entries(client, TOPIC, 'orders', { keys: [] })).toHaveLength(37)
    const resources = [
      [2, 'none'],
      [2, 'a b'],
      [4, 'x'],
      [4, '2'],
      [8, ''],
      [8, '2'],
      [16, ''],
      [32, ''],
    ] as const
    const describe = async (
      asked: readonly (readonly [type: number, name: string])[],
    ): Promise<readonly (readonly [code: number, message: string | null])[]> => {
      const { results } = await client.call(DESCRIBE, 4, {
        resources: asked.map(([resourceType, resourceName]) => ({
          resourceType,
          resourceName,
          configurationKeys: null,
        })),
        includeSynonyms: false,
        includeDocumentation: false,
      })
      return results.map(({ errorCode, errorMessage }) => [errorCode, errorMessage])
    }
    expect(await describe(resources)).toEqual([
      [3, ''],
      [
        17,
        "Topic name is invalid: 'a b' contains one or more characters other than ASCII alphanumerics, '.', '_' and '-'",
      ],
      [42, 'Broker id must be an integer, but it is: x'],
      [42, 'Unexpected broker id, expected 1 or empty string, but received 2'],
      [42, 'Broker id must not be empty'],
      [42, 'Unexpected broker id, expected 1 but received 2'],
      [42, 'Client metrics subscription name must not be empty'],
      [42, 'Group name must not be empty'],
    ])
    // One of an unknown type is a fault of the whole request.
    const malformed = [42, expect.stringMatching(/^This most likely occurs because of a request/)]
    expect(
      await describe([
        [2, 'orders'],
        [99, 'x'],
      ]),
    ).toEqual([malformed, malformed])
  })
})

it('DescribeConfigs of the broker returns given settings, and which can be altered', async () => {
  const dir = temporaryDir()
  const broker = await served({ dir, brokerConfig: { 'num.partitions': '3' } })
  const client = await connected(broker)
  const of = (name: string): Promise<readonly unknown[]> => entry(client, BROKER, '1', name)
  expect(await of('num.partitions')).toEqual([
    '3',
    4,
    [
      ['num.partitions', '3', 4],
      ['num.partitions', '1', 5],
    ],
  ])
  expect((await of('node.id')).slice(0, 2)).toEqual(['1', 4])
  expect((await of('log.dirs')).slice(0, 2)).toEqual([dir, 4])
  expect(await of('log.retention.ms')).toEqual([null, 5, []])
  const all = await entries(client, BROKER, '1')
  const readOnly = new Map(all.map((each) => [each.name, each.readOnly]))
  expect(readOnly.get('num.partitions')).toBe(true)
  expect(readOnly.get('log.retention.ms')).toBe(false)
  // Whether it is a secret is unknown.
  await change(client, [BROKER, '1'], [['my.own.password', SET, 'hidden']])
  expect(await entries(client, BROKER, '1', { keys: ['my.own.password'] })).toMatchObject([
    { value: null, isSensitive: true, configSource: 2, synonyms: [{ value: null, source: 2 }] },
  ])
})

/** How many Kafka's own ConfigDefs have, without internal ones: of a broker, a topic and a group. */
it.each([
  ['4.1', 316, 33, 10],
  ['4.2', 320, 33, 11],
  ['4.3', 340, 33, 17],
  ['4.4', 350, 37, 21],
])(
  'a directory for Kafka %s has the settings of that release',
  async (releaseVersion, ...counts) => {
    const broker = await served({ releaseVersion })
    make(broker, 'orders')
    const client = await connected(broker)
    const ofBroker = await entries(client, BROKER, '1')
    const ofTopic = await entries(client, TOPIC, 'orders')
    const ofGroup = await entries(client, GROUP, 'g')
    expect([ofBroker.length, ofTopic.length, ofGroup.length]).toEqual(counts)
    const listeners = ofBroker.find(({ name }) => name === 'listeners')
    expect(listeners?.configType).toBe(releaseVersion === '4.1' ? STRING : LIST)
    const isNewest = releaseVersion === '4.4'
    expect(await change(client, [TOPIC, 'orders'], [['remote.copy.lag.ms', SET, '5']])).toEqual(
      isNewest ? [0, null] : [INVALID_CONFIG, 'Unknown topic config name: remote.copy.lag.ms'],
    )
    expect(await change(client, [GROUP, 'g'], [['streams.assignor.name', SET, 'sticky']])).toEqual(
      isNewest ? [0, null] : [INVALID_CONFIG, 'Unknown group config name: streams.assignor.name'],
    )
  },
)

/** A Kafka 4.1 does not even start on a directory with such a topic. */
it('topics of a directory for Kafka 4.0 may have segments below the limit of 4.1', async () => {
  const broker = await served({ releaseVersion: '4.0' })
  const client = await connected(broker)
  const orders = [TOPIC, 'orders'] as const
  make(broker, 'orders')
  expect(await change(client, orders, [['segment.bytes', SET, '20000']])).toEqual([0, null])
  expect(await change(client, orders, [['retention.ms', SET, '5']])).toEqual([0, null])
  expect(await change(client, orders, [['segment.bytes', SET, '13']])).toEqual([
    INVALID_CONFIG,
    'Invalid value 13 for configuration segment.bytes: Value must be at least 14',
  ])
})

describe('IncrementalAlterConfigs', () => {
  it.each([0, 1])('takes effect at once in the open log, as version %d', async (version) => {
    const broker = await served()
    make(broker, 'orders', 'other')
    const client = await connected(broker)
    const log = broker.services.logs.logs.get('orders-0')?.log ?? expect.fail('no log')
    const other = broker.services.logs.logs.get('other-0')?.log ?? expect.fail('no log')
    const orders = [TOPIC, 'orders'] as const
    const all: Change[] = [
      ['segment.bytes', SET, '2000000'],
      ['cleanup.policy', APPEND, 'compact'],
    ]
    expect(await change(client, orders, all, { version })).toEqual([0, null])
    expect(log.config).toMatchObject({ segmentBytes: 2_000_000, compact: true, delete: true })
    expect(other.config).toMatchObject({ segmentBytes: 1_073_741_824, compact: false })
    await change(client, orders, [['cleanup.policy', SUBTRACT, 'delete']], { version })
    expect(log.config).toMatchObject({ compact: true, delete: false })
    await change(client, orders, [['segment.bytes', DELETE, null]], { version })
    expect(log.config.segmentBytes).toBe(1_073_741_824)
    await change(client, orders, [['segment.bytes', SET, '3000000']], {
      version,
      validateOnly: true,
    })
    expect(log.config.segmentBytes).toBe(1_073_741_824)
  })

  it('of the broker changes every topic that has not set it, and outlives a restart', async () => {
    const dir = temporaryDir()
    const broker = await served({ dir })
    make(broker, 'orders', 'own')
    const client = await connected(broker)
    await change(client, [TOPIC, 'own'], [['max.message.bytes', SET, '7000']])
    await change(client, [BROKER, ''], [['message.max.bytes', SET, '5000']])
    const bytes = ({ services }: Broker): unknown =>
      ['orders-0', 'own-0'].map((name) => services.logs.logs.get(name)?.log.config.maxMessageBytes)
    expect(bytes(broker)).toEqual([5000, 7000])
    await change(client, [BROKER, '1'], [['message.max.bytes', SET, '6000']])
    expect(bytes(broker)).toEqual([6000, 7000])
    client.close()
    await broker.close()
    const again = await served({ dir })
    expect(bytes(again)).toEqual([6000, 7000])
    const next = await connected(again)
    expect((await entry(next, BROKER, '', 'message.max.bytes')).slice(0, 2)).toEqual(['5000', 3])
    await change(next, [BROKER, '1'], [['message.max.bytes', DELETE, null]])
    await change(next, [BROKER, ''], [['message.max.bytes', DELETE, null]])
    expect(bytes(again)).toEqual([1_048_588, 7000])
  })

  it('refuses what cannot be, and changes nothing then', async () => {
    const broker = await served()
    make(broker, 'orders')
    const client = await connected(broker)
    const orders = [TOPIC, 'orders'] as const
    const cases: [readonly [number, string], Change[], unknown][] = [
      [orders, [['nosuch', SET, '1']], [40, 'Unknown topic config name: nosuch']],
      [
        orders,
        [
          ['retention.ms', SET, '1'],
          ['segment.bytes', SET, 'x'],
        ],
        [40, 'Invalid value x for configuration segment.bytes: Not a number of type INT'],
      ],
      [
        orders,
        [['retention.ms', APPEND, '5']],
        [40, "Can't APPEND to key retention.ms because its type is not LIST."],
      ],
      [
        orders,
        [
          ['retention.ms', SET, '1'],
          ['retention.ms', SET, '2'],
        ],
        [42, 'Error due to duplicate config keys'],
      ],
      [orders, [['retention.ms', SET, null]], [42, 'Null value not supported for : retention.ms']],
      [orders, [['retention.ms', 7, '1']], [42, 'Unknown operations type 7']],
      [[TOPIC, 'none'], [['retention.ms', SET, '1']], [3, "The topic 'none' does not exist."]],
      [[TOPIC, ''], [], [42, 'Default topic resources are not allowed.']],
      [[99, 'x'], [], [42, 'Unknown resource type 99']],
      [
        [BROKER, '1'],
        [['node.id', SET, '5']],
        [42, 'Cannot update these configs dynamically: Set(node.id)'],
      ],
      [
        [BROKER, '1'],
        [['log.retention.ms', SET, 'x']],
        [42, 'Invalid value x for configuration log.retention.ms: Not a number of type LONG'],
      ],
      [[BROKER, '2'], [], [42, 'Unexpected broker id, expected 1, but received 2']],
      [[BROKER, 'x'], [], [42, 'Node id must be an integer, but it is: x']],
    ]
    for (const [resource, changes, answer] of cases) {
      expect(await change(client, resource, changes)).toEqual(answer)
    }
    expect((await entry(client, TOPIC, 'orders', 'retention.ms')).slice(0, 2)).toEqual([
      '604800000',
      5,
    ])
    const twice = resourceOf(orders, [['retention.ms', SET, '1']])
    const once = [42, 'Each resource must appear at most once.']
    expect(
      await refusals(client, CHANGE, { resources: [twice, twice], validateOnly: false }),
    ).toEqual([once, once])
  })
})

it.each([0, 1, 2])('AlterConfigs replaces what is set, as version %d', async (version) => {
  const broker = await served()
  make(broker, 'orders')
  const client = await connected(broker)
  const alter = async (
    values: Readonly<Record<string, string | null>>,
    validateOnly = false,
  ): Promise<unknown> => {
    const configs = Object.entries(values).map(([name, value]) => ({ name, value }))
    const { responses } = await client.call(ALTER, version, {
      resources: [{ resourceType: TOPIC, resourceName: 'orders', configs }],
      validateOnly,
    })
    return responses[0]?.errorCode
  }
  const sources = async (): Promise<unknown> =>
    (await entries(client, TOPIC, 'orders', { keys: ['retention.ms', 'segment.bytes'] })).map(
      ({ value, configSource }) => [value, configSource],
    )
  expect(await alter({ 'retention.ms': '1' })).toBe(0)
  expect(await alter({ 'segment.bytes': '2000000' })).toBe(0)
  const after = [
    ['604800000', 5],
    ['2000000', 1],
  ]
  expect(await sources()).toEqual(after)
  expect(await alter({}, true)).toBe(0)
  expect(await alter({ 'retention.ms': null })).toBe(42)
  expect(await alter({ nosuch: '1' })).toBe(40)
  expect(await sources()).toEqual(after)
})

it('a value that stays makes no record, unless it is of the broker', async () => {
  const broker = await served()
  const client = await connected(broker)
  const { configs } = broker.services
  const alter = configs.alter.bind(configs)
  let written: string[] | undefined
  vi.spyOn(configs, 'alter').mockImplementation((decide) =>
    alter(() => {
      const alterations = decide()
      written = alterations.flatMap(({ changes }) => [...changes.keys()])
      return alterations
    }),
  )
  const writtenTheSecondTime = async (
    resource: readonly [number, string],
    set: Change,
  ): Promise<unknown> => {
    await change(client, resource, [set])
    expect(written).toEqual([set[0]])
    expect(await change(client, resource, [set, ['unknown', DELETE, null]])).toEqual([0, null])
    return written
  }
  const timeout: Change = ['consumer.session.timeout.ms', SET, '50000']
  expect(await writtenTheSecondTime([GROUP, 'g'], timeout)).toEqual([])
  const retention: Change = ['log.retention.ms', SET, '50000']
  expect(await writtenTheSecondTime([BROKER, ''], retention)).toEqual([retention[0], 'unknown'])
})

it('settings of many resources are altered together, and one that is refused keeps no other from it', async () => {
  const broker = await served()
  const change = vi.spyOn(broker.services.metadata, 'change')
  const client = await connected(broker)
  const names = Array.from({ length: 250 }, (_, i) => (i === 7 ? '' : `group-${i}`))
  const changes: Change[] = [['consumer.session.timeout.ms', SET, '50000']]
  const { responses } = await client.call(CHANGE, 1, {
    resources: names.map((name) => resourceOf([GROUP, name], changes)),
    validateOnly: false,
  })
  expect(responses.map(({ resourceName }) => resourceName)).toEqual(names)
  const refused = responses.filter(({ errorCode }) => errorCode !== 0)
  expect(refused.map(({ resourceName }) => resourceName)).toEqual([''])
  const altered = [...broker.services.metadata.image.groupConfigs.keys()]
  expect(altered).toEqual(names.filter((name) => name !== ''))
  expect(change).toHaveBeenCalledTimes(3)
})

it.each([
  ['log.roll.ms', '0', 42],
  ['log.flush.interval.ms', '-1', 42],
  ['max.connections', '0', 40],
  ['max.connections.per.ip', '0', 40],
  ['max.connections.per.ip.overrides', '192.0.2.1:5,192.0.2.2:0', 40],
  ['max.connections.per.ip.overrides', '192.0.2.1:5', 0],
  ['listener.name.plaintext.max.connections', '0', 40],
  ['listener.name.other.max.connections', '0', 0],
  ['max.connections.per.ip', '-1', 42],
  ['log.cleaner.min.cleanable.ratio', '1e-1', 0],
  ['log.index.size.max.bytes', '4', 0],
  ['log.cleaner.min.compaction.lag.ms', '2000', 0],
  ['log.preallocate', 'true', 0],
])(
  '%s=%s for the cluster is answered with %d, and the next start serves the topics',
  async (name, value, code) => {
    const dir = temporaryDir()
    const topics = { orders: { config: { 'max.compaction.lag.ms': '1000' } } }
    const broker = await served({ dir, topics })
    const answer = await change(await connected(broker), [BROKER, ''], [[name, SET, value]])
    expect((answer as unknown[])[0]).toBe(code)
    await broker.close()
    const { logs, services } = await served({ dir, topics: { added: {} } })
    expect([...logs.logs.keys()]).toEqual(['orders-0', 'added-0'])
    expect(services.metadata.image.clusterConfigs.has(name)).toBe(code === 0)
    expect(logs.logs.get('added-0')?.log.segments[0]?.file.size()).toBe(0)
  },
)

it('ListConfigResources lists the resources with settings', async () => {
  const broker = await served()
  make(broker, 'orders')
  const client = await connected(broker)
  const list = async (version: number, resourceTypes: readonly number[]): Promise<unknown> => {
    const answer = await client.call(
      { request: LIST_CONFIG_RESOURCES_REQUEST, response: LIST_CONFIG_RESOURCES_RESPONSE },
      version,
      { resourceTypes },
    )
    return [
      answer.errorCode,
      ...answer.configResources.map((each) => [each.resourceType, each.resourceName]),
    ]
  }
  expect(await list(0, [])).toEqual([0])
  expect(await list(1, [])).toEqual([0, [8, '1'], [4, '1'], [2, 'orders']])
  expect(await list(1, [2])).toEqual([0, [2, 'orders']])
  expect(await list(1, [16, 32])).toEqual([0])
  expect(await list(1, [2, 99])).toEqual([35])
})

it('does not take apart the lists of listeners, which any text is valid for', async () => {
  const client = await connected()
  const text = 'a,b,c'
  const split = vi.spyOn(String.prototype, 'split')
  await change(client, [BROKER, '1'], [['listener.name.a.ssl.cipher.suites', SET, text]])
  const texts = [...split.mock.contexts]
  split.mockRestore()
  expect(texts).not.toContain(text)
  expect((await entry(client, BROKER, '1', 'listener.name.a.ssl.cipher.suites'))[0]).toBe(text)
})

it('a list of one word does not keep the text that the word came in', async () => {
  setFlagsFromString('--expose-gc')
  const gc = runInNewContext('gc') as () => void
  const broker = await served()
  const topics = Array.from({ length: 50 }, (_, i) => `t${i}`)
  make(broker, ...topics)
  const client = await connected(broker)
  const value = Array.from({ length: 1500 }, () => '1111111:222222'.padEnd(20)).join()
  const changes = ['leader', 'follower'].map((role): Change => [
    `${role}.replication.throttled.replicas`,
    APPEND,
    value,
  ])
  // The code is compiled meanwhile.
  for (const topic of topics) await change(client, [TOPIC, topic], changes, { validateOnly: true })
  gc()
  const before = process.memoryUsage().heapUsed
  for (const topic of topics)
    expect(await change(client, [TOPIC, topic], changes)).toEqual([0, null])
  gc()
  expect((process.memoryUsage().heapUsed - before) / topics.length).toBeLessThan(50_000)
})

it.each([
  [TOPIC, 'segment.bytes', '104857'],
  [32, 'consumer.session.timeout.ms', '5000'],
  [16, 'interval.ms', '5000'],
])(
  'resources of type %i are described together as one by one',
  async (resourceType, setting, digits) => {
    const broker = await served()
    const names = ['7', '8', 'unset', '9']
    make(broker, ...names)
    const client = await connected(broker)
    for (const name of ['7', '8', '9'])
      expect(await change(client, [resourceType, name], [[setting, SET, digits + name]])).toEqual([
        0,
        null,
      ])
    const ask = async (...asked: string[]) => {
      const resources = asked.map((resourceName) => ({
        resourceType,
        resourceName,
        configurationKeys: null,
      }))
      const request = { resources, includeSynonyms: true, includeDocumentation: true }
      return (await client.call(DESCRIBE, 4, request)).results
    }
    const together = await ask(...names)
    for (const [i, name] of names.entries()) expect(await ask(name)).toEqual([together[i]])
  },
)
