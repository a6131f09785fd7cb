import { expect, test } from 'vitest'
import { startBroker, startCluster } from '../../../src/server/index.ts'
import { served } from '../../support/server/served.ts'

type Mistake = readonly [options: unknown, message: string, hint?: string]

const OF_BOTH: readonly Mistake[] = [
  [
    { topics: ['orders'] },
    'must be an object such as { orders: { partitions: 3 } }, but it is [Array]',
  ],
  [{ topics: 'orders' }, 'the option topics must'],
  [{ topics: new Map([['orders', {}]]) }, 'the option topics must'],
  [{ topics: { orders: 3 } }, 'the topic orders must be an object such as { partitions: 3 }'],
  [
    { topics: { orders: { numPartitions: 3 } } },
    'has no option numPartitions',
    'did you mean partitions?',
  ],
  [{ topics: { orders: { partitions: '3' } } }, "must be a whole number from 0 on, but it is '3'"],
  [{ topics: { orders: { partitions: 0 } } }, 'orders cannot have 0 partitions'],
  [{ topics: { orders: { replicationFactor: 4 } } }, 'the topic orders cannot have 4 replicas on'],
  [{ topics: { orders: { config: { 'retention.ms': 'soon' } } } }, 'retention.ms'],
  [{ topic: { orders: {} } }, 'has no option topic', 'did you mean topics?'],
  [{ brokerconfig: {} }, 'has no option brokerconfig', 'did you mean brokerConfig?'],
  [{ brokerConfig: ['num.partitions=3'] }, 'the option brokerConfig must'],
  [{ brokerConfig: { 'num.partitions': null } }, 'the config num.partitions must'],
  [{ port: 70_000 }, 'must be a port from 0 to 65535, but it is 70000'],
  [{ sasl: { user: 'a', password: 'secret' } }, 'sasl has no option user', 'did you mean users?'],
  [{ ssl: true }, 'has no option ssl', 'did you mean tls?'],
  [{ tls: true }, 'must be an object such as { cert, key }'],
  [{ onFailure: 'log' }, 'must be a function'],
  [9092, 'but it is 9092'],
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

test('a port may come from an environment variable', async () => {
  const broker = await served({ port: '0' as never })
  expect(broker.address.port).toBeGreaterThan(0)
})

test.for([
  { tls: 'secret' },
  { tls: { cert: 'cert', key: ['secret', 1] } },
  { sasl: 'ada:secret' },
  { sasl: { users: 'ada:secret' } },
  { sasl: { users: ['ada:secret'] } },
  { schemaRegistry: 'http://ada:secret@registry.example' },
])('no message shows a key or a password (%#)', async (options) => {
  await expect(startBroker(options as never)).rejects.toThrow(/^(?!.*secret).* must be /)
})
