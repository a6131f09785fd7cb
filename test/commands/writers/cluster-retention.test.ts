import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import kafkajs from 'kafkajs'
import { beforeEach, describe, expect, test } from 'vitest'
import Append from '../../../src/commands/append.ts'
import Copy from '../../../src/commands/copy.ts'
import Import from '../../../src/commands/import.ts'
import type { Broker, BrokerOptions } from '../../../src/server/index.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { addressOf } from '../../support/mirrored.ts'
import { skipUnlessTaken } from '../../support/part.ts'
import { type CommandRun, runCommand } from '../../support/run-command.ts'
import { served } from '../../support/server/served.ts'

const DAY_MS = 86_400_000
const NOW = Date.parse('2020-06-01T00:00:00Z')
/** Of two partitions, `a` belongs in the first and `d` in the second. */
type Row = readonly [key: 'a' | 'd' | null, ageInDays: number]

const lineOf = ([key, age]: Row): string =>
  `${JSON.stringify({ key, value: `${age}`, timestamp: NOW - age * DAY_MS })}\n`
const argvFor = (broker: Broker): string[] => [
  ...['-b', addressOf(broker), '--topic', 'orders', '--now', String(NOW)],
]
/** Undefined for a missing topic. */
const configsIn = ({ services: { metadata } }: Broker): object | undefined =>
  metadata.image.topics.has('orders')
    ? Object.fromEntries(metadata.image.topicConfigs.get('orders') ?? [])
    : undefined
const countIn = async (broker: Broker): Promise<number> => (await broker.records('orders')).length

/** A broker whose topic has two partitions and these rows. */
async function holding(rows: readonly Row[], config = {}): Promise<Broker> {
  const broker = await served({ topics: { orders: { partitions: 2, config } } })
  for (const [key, age] of rows) {
    const record = ['--key', key ?? '', '--value', 'x', '--timestamp', String(NOW - age * DAY_MS)]
    await runCommand(Append, [...argvFor(broker), ...record])
  }
  return broker
}

/** A broker whose user has what `kafka-acls.sh --producer` grants, and `more`. */
async function forProducer(
  { brokerConfig, ...options }: Partial<BrokerOptions> = {},
  more: readonly 'DESCRIBE_CONFIGS'[] = [],
): Promise<Broker> {
  const broker = await served({
    ...options,
    brokerConfig: {
      ...brokerConfig,
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'allow.everyone.if.no.acl.found': 'true',
    },
  })
  const { AclResourceTypes, AclOperationTypes, AclPermissionTypes, ResourcePatternTypes } = kafkajs
  const allowed = (resourceType: number, resourceName: string, operation: number) => ({
    ...{ resourceType, resourceName, operation, principal: 'User:ANONYMOUS', host: '*' },
    resourcePatternType: ResourcePatternTypes.LITERAL,
    permissionType: AclPermissionTypes.ALLOW,
  })
  const acl = [
    ...(['WRITE', 'DESCRIBE', 'CREATE', ...more] as const).map((name) =>
      allowed(AclResourceTypes.TOPIC, '*', AclOperationTypes[name]),
    ),
    allowed(AclResourceTypes.CLUSTER, 'kafka-cluster', AclOperationTypes.IDEMPOTENT_WRITE),
  ]
  const admin = new kafkajs.Kafka({ brokers: [addressOf(broker)], logLevel: 0 }).admin()
  await admin.createAcls({ acl }).finally(() => admin.disconnect())
  return broker
}

describe.each(['append', 'import', 'copy', 'append of a pipe', 'import of a pipe'])('%s', (how) => {
  // Each test then runs with a file and with a pipe.
  beforeEach(() => skipUnlessTaken(2))

  const isPipe = how.endsWith('pipe')
  async function send(
    broker: Broker,
    rows: readonly Row[],
    ...flags: string[]
  ): Promise<CommandRun> {
    const dir = temporaryDir()
    const [file, stdin] = [join(dir, 'rows.ndjson'), rows.map(lineOf).join('')]
    writeFileSync(file, stdin)
    const argv = [...(isPipe ? [] : [file]), ...argvFor(broker), ...flags]
    if (how.startsWith('import')) return runCommand(Import, argv, { stdin })
    if (how.startsWith('append')) return runCommand(Append, [...argv, '--input=ndjson'], { stdin })
    await runCommand(Append, [join(dir, 'dlq-0'), file, '--input=ndjson'])
    return runCommand(Copy, argv.with(0, join(dir, 'dlq-0')))
  }

  test.each<[string, Row[], Row[]]>([
    ['in the topic', [['a', 1]], [['a', 90]]],
    [
      'in the input',
      [],
      [
        ['d', 1],
        ['d', 90],
      ],
    ],
    [
      'in each partition',
      [
        ['a', 1],
        ['d', 1],
      ],
      [[null, 90]],
    ],
  ])('sends an old record after a recent one %s', async (_, stored, rows) => {
    const broker = await holding(stored)
    const { exitStatus, stderr } = await send(broker, rows)
    expect([exitStatus, stderr]).toEqual([0, expect.not.stringContaining('retention')])
    expect([await countIn(broker), configsIn(broker)]).toEqual([stored.length + rows.length, {}])
  })

  test.each<[string, Row[], Row[]]>([
    [
      'is in another partition',
      [['a', 1]],
      [
        ['a', 90],
        ['d', 90],
      ],
    ],
    [
      'comes later',
      [],
      [
        ['a', 0],
        ['d', 90],
        ['d', 0],
      ],
    ],
    [
      'expires within hours',
      [['d', 6.9]],
      [
        ['a', 0],
        ['d', 90],
      ],
    ],
  ])('refuses an old record if the recent one %s', async (_, stored, rows) => {
    const broker = await holding(stored)
    const { exitStatus, stderr } = await send(broker, rows)
    expect(stderr.replace(/\s+/g, ' ')).toContain('no recent record before it in orders-1')
    expect([exitStatus, await countIn(broker)]).toEqual([2, stored.length + Number(isPipe)])
    expect((await send(broker, rows, '--new-timestamps')).exitStatus).toBe(0)
    expect(configsIn(broker)).toEqual({})
  })

  test('judges the partition that the user has named', async () => {
    const broker = await holding([['d', 1]])
    expect((await send(broker, [['d', 90]], '--partition=0')).exitStatus).toBe(2)
    expect((await send(broker, [['a', 90]], '--partition=1')).exitStatus).toBe(0)
  })

  test.skipIf(isPipe)('does not leave it to chance whether a record stays', async () => {
    for (const key of ['a', 'd'] as const) {
      const broker = await holding([[key, 1]])
      const { exitStatus, stderr } = await send(broker, [[null, 90]])
      expect([exitStatus, stderr]).toEqual([2, expect.stringContaining('no record was sent')])
    }
  })

  test('does not rely on a record that compaction may remove', async () => {
    const broker = await holding([['a', 1]], { 'cleanup.policy': 'compact,delete' })
    expect((await send(broker, [['a', 90]])).exitStatus).toBe(2)
  })

  test.each([[[]], [['DESCRIBE_CONFIGS'] as const]])(
    'creates a topic that keeps old records with the ACLs of a producer and %j',
    async (more) => {
      const broker = await forProducer({ brokerConfig: { 'log.retention.hours': '24' } }, more)
      const rows: Row[] = [
        ['a', 0],
        ['a', 3],
      ]
      expect((await send(broker, rows)).stdout).toContain('Retention is off')
      expect([await countIn(broker), configsIn(broker)]).toMatchObject([
        2,
        { 'retention.ms': '-1' },
      ])
    },
  )

  test('leaves retention on for a producer of recent records', async () => {
    const broker = await forProducer()
    expect([(await send(broker, [['a', 0]])).exitStatus, configsIn(broker)]).toEqual([0, {}])
  })

  test('lets a producer add to a topic that evidently keeps old records', async () => {
    const broker = await forProducer({ brokerConfig: { 'num.partitions': '2' } })
    for (const row of [
      ['a', 90],
      ['a', 100],
      ['d', 80],
    ] as const)
      expect((await send(broker, [row])).exitStatus).toBe(0)
  })

  test('refuses records of a producer that an empty topic with hidden configs could delete', async () => {
    const broker = await forProducer({
      topics: { orders: { config: { 'retention.ms': String(DAY_MS) } } },
    })
    const { exitStatus, stderr } = await send(broker, [['a', 3]])
    expect([exitStatus, await countIn(broker)]).toEqual([2, 0])
    expect(stderr).toContain('DESCRIBE_CONFIGS')
  })

  test.each<[string, Row, Row, number]>([
    ['follow a record of the same days', ['a', 2], ['a', 3], 0],
    ['are younger than the last record of another partition', ['a', 3], ['d', 2], 0],
    ['are older than the last record of another partition', ['a', 2], ['d', 3], 2],
    ["follow a record that is at the end of Kafka's default", ['a', 6.9], ['a', 90], 2],
  ])('judges records of a producer that %s', async (_, [key, age], row, status) => {
    const broker = await forProducer({ topics: { orders: { partitions: 2 } } })
    const stored = [`--key=${key}`, '--value=x', `--timestamp=${NOW - age * DAY_MS}`]
    await runCommand(Append, [...argvFor(broker), ...stored])
    expect((await send(broker, [row])).exitStatus).toBe(status)
    expect(await countIn(broker)).toBe(status === 0 ? 2 : 1)
  })

  test('refuses old records and --config of a producer for an empty topic', async () => {
    const broker = await forProducer({ topics: { orders: {} } })
    const { exitStatus, stderr } = await send(broker, [['a', 90]])
    const hinted = ['--accept-loss', '--new-timestamps']
    expect([exitStatus, stderr.match(/--[a-z-]+/g)]).toEqual([2, hinted])
    expect((await send(broker, [['a', 0]], '--config=retention.ms=-1')).exitStatus).toBe(1)
    expect(await countIn(broker)).toBe(0)
    expect((await send(broker, [['a', 90]], '--new-timestamps')).exitStatus).toBe(0)
  })

  test('sends the rows of a producer with their times after --accept-loss', async () => {
    const broker = await forProducer({ topics: { orders: {} } })
    expect((await send(broker, [['a', 0.125]])).exitStatus).toBe(2)
    expect((await send(broker, [['a', 0.125]], '--accept-loss')).exitStatus).toBe(0)
    const times = (await broker.records('orders')).map(({ timestamp }) => Number(timestamp))
    expect(times).toEqual([NOW - DAY_MS / 8])
  })

  test('still turns retention off in a new topic after --accept-loss', async () => {
    const broker = await served()
    const { exitStatus } = await send(broker, [['a', 90]], '--accept-loss')
    expect([exitStatus, configsIn(broker)]).toEqual([0, { 'retention.ms': '-1' }])
  })

  test('creates no topic for old records that it would not create for recent ones', async () => {
    const broker = await served({ brokerConfig: { 'auto.create.topics.enable': 'false' } })
    const { exitStatus } = await send(broker, [['a', 90]])
    expect([exitStatus, configsIn(broker)]).toEqual([1, undefined])
  })
})

test('an old record that comes later in a pipe turns retention off, or ends the command', async () => {
  async function* pipeTo(broker: Broker): AsyncGenerator<Buffer> {
    yield Buffer.from(lineOf(['a', 0]).repeat(100))
    await expect.poll(() => configsIn(broker), { timeout: 20_000 }).toBeDefined()
    yield Buffer.from(lineOf(['a', 3]))
  }
  const brokerConfig = { 'log.retention.hours': '24' }
  const [free, limited] = [await served({ brokerConfig }), await forProducer({ brokerConfig })]
  const send = (broker: Broker): Promise<CommandRun> =>
    runCommand(Append, [...argvFor(broker), '--input=ndjson'], { stdin: pipeTo(broker) })
  expect([(await send(free)).exitStatus, configsIn(free)]).toEqual([0, { 'retention.ms': '-1' }])
  const { exitStatus, stderr } = await send(limited)
  expect([exitStatus, configsIn(limited)]).toEqual([2, {}])
  expect(stderr.replace(/\s+/g, ' ')).toContain('retention cannot be turned off')
})

test('a pipe without records creates its topic, and one that begins with a bad line does not', async () => {
  for (const [stdin, configs] of [
    ['', {}],
    ['{]\n', undefined],
  ] as const) {
    const broker = await served()
    await runCommand(Append, [...argvFor(broker), '--input=ndjson'], { stdin })
    expect(configsIn(broker)).toEqual(configs)
  }
})
