import { describe, expect, it } from 'vitest'
import Transactions from '../../../src/commands/transactions.ts'
import { type Broker, failNext, startCluster } from '../../../src/server/index.ts'
import { STANDARD_AUTHORIZER } from '../../../src/server/security/authorizer.ts'
import { atEndOfTest } from '../../support/cleanup.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { callJson } from '../../support/protocol/json-requests.ts'
import { type CommandRun, runCommand } from '../../support/run-command.ts'
import { type Acl, createAcls, SteppedProducer, UNVERIFIED } from '../../support/server/hanging.ts'
import { RawClient } from '../../support/server/raw-client.ts'
import { connected, served } from '../../support/server/served.ts'

/** `transactions --bootstrap-server` finds what hangs, and aborts nothing else. */

const ABORT = ['--abort-hanging', '--execute']
const NO_RETRY = ['--retry-timeout', '0']
const SMALL = { 'offsets.topic.num.partitions': '1', 'transaction.state.log.num.partitions': '3' }
/** A producer id that no coordinator has given out. */
const FORGOTTEN = 7000

interface Served {
  readonly bootstrapServers: readonly string[]
}

function run({ bootstrapServers }: Served, ...flags: string[]): Promise<CommandRun> {
  return runCommand(Transactions, ['-b', bootstrapServers.join(), ...flags], { columns: 80 })
}

/** The exit status, a line for each transaction, and stderr as one line. */
async function statuses(
  broker: Served,
  ...flags: string[]
): Promise<{ exitStatus: number; rows: string[]; stderr: string }> {
  const { exitStatus, stdout, stderr } = await run(broker, ...flags, '--json')
  const { transactions } = JSON.parse(stdout) as {
    transactions: {
      topic: string
      status: string
      coordinator: { transactionalId: string } | null
    }[]
  }
  const rows = transactions.map(
    ({ topic, coordinator, status }) => `${topic} ${coordinator?.transactionalId ?? '-'} ${status}`,
  )
  return { exitStatus, rows, stderr: stderr.replace(/\s+/g, ' ') }
}

async function start(config = {}): Promise<{ broker: Broker; client: RawClient }> {
  const brokerConfig = { ...UNVERIFIED, ...SMALL, ...config }
  const broker = await served({ topics: { orders: {}, refunds: {} }, brokerConfig })
  return { broker, client: await connected(broker) }
}

/** A producer whose record reaches `orders` after its transaction was aborted. */
async function late(client: RawClient): Promise<SteppedProducer> {
  const producer = await SteppedProducer.init(client, 'late')
  await producer.add('orders')
  await producer.end(false)
  await producer.write('orders')
  return producer
}

async function live(client: RawClient, id = 'live'): Promise<SteppedProducer> {
  const producer = await SteppedProducer.init(client, id)
  await producer.add('orders')
  await producer.write('orders')
  return producer
}

const forgotten = (client: RawClient): SteppedProducer =>
  new SteppedProducer(client, 'forgotten', FORGOTTEN)

/** Runs `action` before the request of that number is served. */
function before(
  broker: Broker,
  api: 'DescribeTransactions' | 'ListTransactions' | 'WriteTxnMarkers',
  number: number,
  action: () => Promise<unknown>,
): void {
  let count = 0
  broker.intercept(api, async () => {
    if (++count === number) await action()
  })
}

it('lists, plans and aborts, and the live producer commits', async () => {
  const { broker, client } = await start()
  expect((await run(broker)).output).toBe('No open transactions.\n')
  await late(client)
  await forgotten(client).write('orders')
  const producer = await live(client)
  await broker.seed('orders', [{ value: 'plain' }])
  const text = async (...flags: string[]): Promise<string> => {
    const { exitStatus, output } = await run(broker, ...flags)
    expect(exitStatus, output).toBe(0)
    return output.replace(/ +([\d.]+ m?s|age) /g, ' AGE ').replace(/^─.*\n/m, '')
  }
  expect(await text()).toMatchInlineSnapshot(`
    "partition  producer  offset  blocks AGE  status   transactional id
    orders-0          0       1       4 AGE  hanging  late
    orders-0       7000       2       3 AGE  hanging
    orders-0          1       3       2 AGE  live     live

    2 transactions hang. --abort-hanging --execute aborts them.
    "
  `)
  expect(await text('--abort-hanging')).toMatchInlineSnapshot(`
    "partition  producer  offset  blocks AGE  status   transactional id
    orders-0          0       1       4 AGE  hanging  late
    orders-0       7000       2       3 AGE  hanging

    2 transactions hang. Nothing was changed. --execute aborts them.
    "
  `)
  expect(await broker.records('orders')).toEqual([])
  expect(await text(...ABORT)).toMatchInlineSnapshot(`
    "partition  producer  offset  blocks AGE  status   transactional id
    orders-0          0       1       4 AGE  aborted  late
    orders-0       7000       2       3 AGE  aborted

    2 transactions were aborted.
    "
  `)
  expect(await text(...ABORT)).toBe('No transaction hangs.\n')
  await producer.end(true)
  expect((await broker.records('orders')).map(({ offset }) => offset)).toEqual([3n, 4n])
})

it('aborts offsets that hang in __consumer_offsets, so that the group can fetch its offsets', async () => {
  const { broker, client } = await start()
  await forgotten(client).writeOffset('billing', 'orders')
  const fetched = async (): Promise<unknown> => {
    const topics = [{ name: 'orders', partitionIndexes: [0] }]
    const body = { groupId: 'billing', topics, requireStable: true }
    return (await callJson(client, 'OffsetFetch', 7, body))['topics']
  }
  expect(await fetched()).toMatchObject([{ partitions: [{ errorCode: 88 }] }])
  expect((await statuses(broker, ...ABORT)).rows).toEqual(['__consumer_offsets - aborted'])
  expect(await fetched()).toMatchObject([{ partitions: [{ errorCode: 0, committedOffset: -1 }] }])
})

it('judges each partition of a producer, and only those of --topic', async () => {
  const { broker, client } = await start()
  await (await live(client)).write('refunds')
  expect((await statuses(broker, '--topic', 'orders', ...ABORT)).rows).toEqual(['orders live live'])
  expect((await statuses(broker)).rows).toEqual(['orders live live', 'refunds live hanging'])
  expect((await run(broker, '--topic', 'none')).exitStatus).toBe(1)
})

it('asks a leader once for all its partitions', async () => {
  const broker = await served({ topics: { orders: { partitions: 5 }, refunds: {} } })
  const described = broker.intercept('DescribeProducers', () => 'pass')
  expect((await run(broker)).output).toBe('No open transactions.\n')
  expect(described.calls).toBe(1)
})

it('refuses flags that would do nothing', async () => {
  const dir = temporaryDir()
  const broker = await served({ dir })
  const runs = [
    await run(broker, '--execute'),
    await run(broker, '--all'),
    await runCommand(Transactions, [dir, '--abort-hanging']),
    await runCommand(Transactions, []),
  ]
  expect(runs.map(({ exitStatus }) => exitStatus)).toEqual([2, 2, 2, 2])
})

describe('while producers go on', () => {
  it('leaves out a transaction that ends, even if the next one begins', async () => {
    const { broker, client } = await start()
    const producer = await live(client)
    let isDescribed = false
    before(broker, 'DescribeTransactions', 1, async () => {
      await producer.end(true)
      isDescribed = true
    })
    broker.intercept('DescribeProducers', async () => {
      if (!isDescribed) return
      await producer.add('orders')
      await producer.write('orders')
    })
    expect(await statuses(broker, '--abort-hanging')).toMatchObject({ exitStatus: 0, rows: [] })
  })

  it('waits for a coordinator that is writing markers', async () => {
    const { broker, client } = await start()
    const producer = await live(client)
    await producer.write('refunds')
    const hold = broker.holdMarkers()
    atEndOfTest(() => hold.release())
    await producer.end(true)
    expect(await statuses(broker, ...ABORT, ...NO_RETRY)).toMatchObject({
      exitStatus: 1,
      rows: ['orders live live', 'refunds live unknown'],
    })
  })

  it('spares a transaction that its coordinator has just before the abort', async () => {
    const { broker, client } = await start()
    const producer = await late(client)
    before(broker, 'DescribeTransactions', 2, () => producer.add('orders'))
    const found = await statuses(broker, ...ABORT)
    expect(found).toMatchObject({ exitStatus: 0, rows: ['orders late live'] })
    expect(found.stderr).toContain('its coordinator has it now')
  })

  it('asks the coordinator again before it repeats a marker', async () => {
    const { broker, client } = await start()
    const producer = await late(client)
    const markers = broker.intercept('WriteTxnMarkers', async () => {
      await producer.add('orders')
      return { error: 'NOT_LEADER_OR_FOLLOWER' }
    })
    expect((await statuses(broker, ...ABORT)).rows).toEqual(['orders late live'])
    expect(markers.calls).toBe(1)
  })

  it('loses no record of a newer epoch that overtakes the marker', async () => {
    const { broker, client } = await start()
    await late(client)
    before(broker, 'WriteTxnMarkers', 1, () => live(client, 'late'))
    expect(await statuses(broker, ...ABORT)).toMatchObject({
      exitStatus: 0,
      rows: ['orders late live'],
    })
  })

  it('fails if a record of the same epoch overtakes the marker', async () => {
    const { broker, client } = await start()
    const producer = await late(client)
    before(broker, 'WriteTxnMarkers', 1, async () => {
      await producer.add('orders')
      await producer.write('orders')
    })
    const { exitStatus, stderr } = await statuses(broker, ...ABORT)
    expect(stderr).toContain('late wrote to orders-0 during the abort')
    expect(exitStatus).toBe(1)
  })
})

describe('without an answer', () => {
  it.each([
    ['ListTransactions', 'COORDINATOR_LOAD_IN_PROGRESS'],
    ['DescribeTransactions', 'COORDINATOR_LOAD_IN_PROGRESS'],
    ['DescribeTransactions', 'NOT_COORDINATOR'],
  ] as const)('nothing hangs while %s gives %s', async (api, error) => {
    const { broker, client } = await start()
    await SteppedProducer.init(client, 'idle')
    await forgotten(client).write('orders')
    const failing = broker.intercept(api, () => ({ error }))
    expect(await statuses(broker, ...ABORT, ...NO_RETRY)).toMatchObject({
      exitStatus: 1,
      rows: ['orders - unknown'],
    })
    failing.remove()
    broker.intercept(api, failNext(1, error))
    expect(await statuses(broker, ...ABORT)).toMatchObject({
      exitStatus: 0,
      rows: ['orders - aborted'],
    })
  })

  it('does not call a list without a partition empty', async () => {
    const { broker } = await start()
    broker.intercept('DescribeProducers', () => ({ error: 'KAFKA_STORAGE_ERROR' }))
    const { exitStatus, stdout, stderr } = await run(broker, ...NO_RETRY)
    expect([exitStatus, stdout]).toEqual([1, 'No transaction is known to hang.\n'])
    expect(stderr).toContain('refunds-0')
  })
})

describe('with an authorizer', () => {
  const TOPICS: Acl = ['allow', 'all', 'topic', '*']
  const CLUSTER: Acl = ['allow', 'alter', 'cluster', 'kafka-cluster']
  const IDS: Acl = ['allow', 'describe', 'transactionalId', '*']

  /** A live and a forgotten transaction, and then the ACLs. What no ACL names is allowed. */
  async function secured(user: string, acls: readonly Acl[], config = {}): Promise<Broker> {
    const { broker, client } = await start({
      'authorizer.class.name': STANDARD_AUTHORIZER,
      'allow.everyone.if.no.acl.found': 'true',
      ...config,
    })
    await live(client, 'pay-1')
    await forgotten(client).write('refunds')
    await createAcls(client, user, acls)
    return broker
  }

  it.each<[string, string, readonly Acl[]]>([
    ['its id is denied', 'ANONYMOUS', [IDS, ['deny', 'describe', 'transactionalId', 'pay-1']]],
    ['its prefix is denied', 'ANONYMOUS', [IDS, ['deny', 'all', 'transactionalId', 'pay*']]],
    ['its prefix is for another user', 'ada', [['allow', 'write', 'transactionalId', 'pay*']]],
    ['all ids are for another user', 'ada', [IDS]],
    ['the ACLs are hidden too', 'ada', [CLUSTER, ['allow', 'write', 'transactionalId', 'pay*']]],
  ])('spares a live transaction if %s', async (_, user, acls) => {
    const found = await statuses(await secured(user, acls), ...ABORT)
    expect(found).toMatchObject({ exitStatus: 1, rows: ['orders - unknown', 'refunds - unknown'] })
    expect(found.stderr).toContain('DESCRIBE all transactional ids')
  })

  it('is not misled by an ACL that allows the ids which it makes up', async () => {
    const dir = temporaryDir()
    const brokerConfig = { ...SMALL, 'authorizer.class.name': STANDARD_AUTHORIZER }
    const first = await served({
      dir,
      topics: { orders: {} },
      brokerConfig: { ...brokerConfig, 'super.users': 'User:ANONYMOUS' },
    })
    const client = await connected(first)
    await live(client)
    await createAcls(client, 'ANONYMOUS', [
      TOPICS,
      CLUSTER,
      ['allow', 'all', 'transactionalId', '~*'],
    ])
    await first.close()
    const found = await statuses(await served({ dir, brokerConfig }), ...ABORT)
    expect(found).toMatchObject({ exitStatus: 1, rows: ['orders - unknown'] })
    expect(found.stderr).toContain('may not describe every transactional id')
  })

  it.each<[string, readonly Acl[], object]>([
    [
      'a user who may describe all ids',
      [TOPICS, CLUSTER, IDS, ['deny', 'read', 'topic', '__transaction_state']],
      {},
    ],
    [
      'a super user',
      [['deny', 'all', 'transactionalId', '*']],
      { 'super.users': 'User:ANONYMOUS' },
    ],
  ])('aborts for %s', async (_, acls, config) => {
    expect(await statuses(await secured('ANONYMOUS', acls, config), ...ABORT)).toMatchObject({
      exitStatus: 0,
      rows: ['orders pay-1 live', 'refunds - aborted'],
    })
  })

  it.each<[Acl, string]>([
    [['allow', 'describe', 'cluster', 'kafka-cluster'], 'may not abort transactions'],
    [['allow', 'describe', 'topic', 'orders'], 'transactions in orders are left out'],
    [['deny', 'all', 'topic', '__consumer_offsets'], 'in __consumer_offsets are left out'],
    [['deny', 'all', 'topic', '__transaction_state'], 'coordinators cannot be counted'],
  ])('names what is missing with %j', async (acl, message) => {
    const { exitStatus, stderr } = await statuses(await secured('ANONYMOUS', [acl]), ...ABORT)
    expect(stderr).toContain(message)
    expect(exitStatus).toBe(1)
  })
})

it('asks all brokers of a cluster, and spares a transaction whose coordinator is down', async () => {
  await using cluster = await startCluster({
    brokers: 2,
    topics: { orders: { replicationFactor: 2 } },
    brokerConfig: {
      ...UNVERIFIED,
      ...SMALL,
      'transaction.state.log.replication.factor': '1',
      'transaction.state.log.min.isr': '1',
    },
  })
  const clientOf = async (id: number): Promise<RawClient> => {
    const client = await RawClient.connect(Number(cluster.bootstrapServers[id - 1]?.split(':')[1]))
    atEndOfTest(() => client.close())
    return client
  }
  const [coordinator, leader] = [
    await cluster.coordinatorOf('live', 'transaction'),
    cluster.leaderOf('orders', 0),
  ]
  const producer = await SteppedProducer.init(await clientOf(coordinator), 'live')
  await producer.add('orders')
  await producer.write('orders', await clientOf(leader))
  await forgotten(await clientOf(leader)).write('orders')
  // Kafka's tool asks followers too.
  const topics = [{ name: 'orders', partitionIndexes: [0] }]
  expect(
    await callJson(await clientOf(3 - leader), 'DescribeProducers', 0, { topics }),
  ).toMatchObject({
    topics: [{ partitions: [{ errorCode: 0, activeProducers: { length: 2 } }] }],
  })
  expect((await statuses(cluster, ...ABORT)).rows).toEqual(['orders live live', 'orders - aborted'])
  await cluster.stop(coordinator)
  const found = await statuses(cluster, '--topic', 'orders', ...ABORT, ...NO_RETRY)
  expect(found).toMatchObject({ exitStatus: 1, rows: ['orders - unknown'] })
  expect(found.stderr).toContain('have no coordinator')
}, 60_000)
