import { expect, test } from 'vitest'
import { startBroker, startCluster } from '../../../src/server/index.ts'
import { served } from '../../support/server/served.ts'
import { processWarnings } from '../../support/process-warnings.ts'

type Mistake = readonly [options: unknown, message: string, hint?: string]

const OF_BOTH: readonly Mistake[] = [
  [
    { topics: ['orders'] },
    "must be an object such as { orders: { partitions: 3 } }, not [ 'orders' ]",
  ],
  [{ topics: 'orders' }, 'the option topics of'],
  [{ topics: new Map([['orders', {}]]) }, 'the option topics of'],
  [{ topics: { orders: 3 } }, 'the topic orders takes an object of options, not 3'],
  [
    { topics: { orders: { numPartitions: 3 } } },
    'has no option numPartitions',
    'did you mean partitions?',
  ],
  [{ topics: { orders: { partitions: '3' } } }, "must be a whole number, not '3'"],
  [{ topics: { orders: { partitions: 0 } } }, 'orders cannot have 0 partitions'],
  [{ topics: { orders: { replicationFactor: 4 } } }, 'the topic orders cannot have 4 replicas on'],
  [{ topics: { orders: { config: { 'retention.ms': 'soon' } } } }, 'retention.ms'],
  [{ topic: { orders: {} } }, 'has no option topic', 'did you mean topics?'],
  [{ brokerconfig: {} }, 'has no option brokerconfig', 'did you mean brokerConfig?'],
  [{ brokerConfig: ['num.partitions=3'] }, 'the option brokerConfig of'],
  [{ brokerConfig: { 'num.partitions': null } }, 'the config num.partitions of'],
  [{ port: 70_000 }, 'must be a port from 0 to 65535, not 70000'],
  [{ sasl: { user: 'a', password: 'secret' } }, 'must be { users: [{ name, password }] }'],
  [{ ssl: true }, 'has no option ssl', 'did you mean tls?'],
  [{ tls: true }, 'must be { cert, key }'],
  [{ onFailure: 'log' }, 'must be a function'],
  [9092, 'takes an object of options, not 9092'],
]

const MISTAKES: readonly (readonly [(options: never) => Promise<unknown>, ...Mistake])[] = [
  ...OF_BOTH.flatMap((row) => [[startBroker, ...row] as const, [startCluster, ...row] as const]),
  [
    startBroker,
    { brokers: 3 },
    'has no option brokers',
    'startCluster({ brokers: 3 }) starts several brokers',
  ],
  [startBroker, { readOnly: 'false' }, 'must be true or false'],
  [startCluster, { readOnly: true }, 'has no option readOnly', 'only startBroker has it'],
  [startCluster, { brokers: 0 }, 'a test cluster has 1 to 16 brokers, not 0'],
  [startCluster, { brokers: [1, 2] }, 'must be a whole number'],
  [startCluster, { host: '0.0.0.0' }, 'without authentication'],
  [startCluster, { host: '0.0.0.0', allowAnonymous: true }, 'clients cannot connect to 0.0.0.0'],
  [startCluster, { advertised: { host: 'localhost', port: 65_535 } }, '3 brokers do not fit'],
  [startCluster, { port: 65_535 }, '3 brokers do not fit'],
  [startCluster, { brokerConfig: { 'broker.session.timeout.ms': '1s' } }, 'not a positive integer'],
]

test.for(MISTAKES)(
  'wrong options are refused with a message (%#)',
  async ([start, options, message, hint]) => {
    await expect(start(options as never)).rejects.toMatchObject({
      message: expect.stringContaining(message) as unknown,
      ...(hint && { hint }),
    })
  },
)

test('numbers and booleans are taken as the values of configs', async () => {
  const brokerConfig = { 'num.partitions': 2, 'auto.create.topics.enable': false } as never
  const broker = await served({ brokerConfig, topics: { orders: {} } })
  expect([...broker.logs.logs.keys()]).toEqual(['orders-0', 'orders-1'])
  expect(broker.services.config.boolean('auto.create.topics.enable')).toBe(false)
  expect(broker.bootstrapServers).toEqual([`127.0.0.1:${broker.address.port}`])
})

test("a client's options are ignored with a warning, and null or false leaves an option out", async () => {
  const warnings = processWarnings()
  const absent = { tls: null, sasl: false, port: null }
  const topics = { orders: { partitions: null, owner: 'shop' } }
  const broker = await served({ clientId: 'shop', brokers: [], topics, ...absent } as never)
  expect([...broker.logs.logs.keys()]).toEqual(['orders-0'])
  expect(warnings).toEqual([
    'startBroker has no option clientId, and ignores it',
    'startBroker has no option brokers, and ignores it',
    'the topic orders has no option owner, and ignores it',
  ])
})
