import { hash } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { join } from 'node:path'
import { beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest'
import Copy from '../../../src/commands/copy.ts'
import type { BrokerOptions } from '../../../src/server/index.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { interruptAfter, runHint } from '../../support/interrupted-copy.ts'
import { skipUnlessTaken } from '../../support/part.ts'
import { listenForTest } from '../../support/server/listening.ts'
import { forbid } from '../../support/server/managed.ts'
import { newTarget, withoutOffsets } from '../../support/restore.ts'
import { runCommand } from '../../support/run-command.ts'

const START = Date.now() - 3_600_000

/** No hash explains the partitions of these keys, and the last partition has no record. */
const ORDERS = Array.from({ length: 60 }, (_, id) => ({
  partition: id % 3,
  key: id % 10 === 9 ? null : `k${id % 30}`,
  value: JSON.stringify({ id }),
  headers: { attempt: String(id) },
  timestamp: START + id,
}))

async function twoClusters(to: Partial<BrokerOptions> = {}, from: Partial<BrokerOptions> = {}) {
  const source = await newTarget({ topics: { orders: { partitions: 4 } }, ...from })
  const target = await newTarget(to)
  await source.broker.seed('orders', ORDERS)
  const reading = ['--from-bootstrap-server', source.bootstrap, '--from-topic', 'orders']
  const copy = (...flags: string[]) => runCommand(Copy, [...reading, ...target.flags, ...flags])
  return { source, target, reading, copy }
}

function fileWith(...lines: string[]): string {
  const file = join(temporaryDir(), 'file')
  writeFileSync(file, lines.join('\n'), { mode: 0o600 })
  return file
}

test('--topic names the source too, but not for a copy into itself', async () => {
  const { source, target } = await twoClusters()
  const argv = ['--from-bootstrap-server', source.bootstrap, '--topic', 'orders']
  expect(await runCommand(Copy, [...argv, ...target.flags])).toMatchObject({ exitStatus: 0 })
  expect(await target.values('orders')).toHaveLength(60)
  const refused = await runCommand(Copy, [...argv, ...source.flags])
  expect([refused.exitStatus, refused.stderr]).toEqual([2, expect.stringContaining('same topic')])
  expect(await source.values('orders')).toHaveLength(60)
})

describe.each([
  ['a missing topic', 'orders', {}],
  ['a missing topic of another name', 'copied', {}],
  ['an empty topic like the source', 'copied', { copied: { partitions: 4 } }],
])('in %s', (_, topic, topics) => {
  beforeEach(() => skipUnlessTaken(2))

  const brokerConfig = { 'auto.create.topics.enable': 'false' }

  test('each record keeps its partition, also in a second copy', async () => {
    const { source, target, copy } = await twoClusters({ topics, brokerConfig })
    const stored = withoutOffsets(await source.records('orders'))
    expect((await copy('--topic', topic, '--dry-run')).stdout).toBe('60 records would be sent\n')
    expect(await copy('--topic', topic)).toMatchObject({ exitStatus: 0, stderr: '' })
    expect(withoutOffsets(await target.records(topic))).toEqual(stored)
    expect((await copy('--topic', topic, '--partitions', '4')).exitStatus).toBe(0)
    expect(withoutOffsets(await target.records(topic))).toEqual(
      [...stored, ...stored].toSorted((a, b) => a.partition - b.partition),
    )
    expect(await source.values('orders')).toHaveLength(60)
  })

  test('the printed command sends the rest of the chosen records', async () => {
    const { source, target, copy } = await twoClusters({ topics, brokerConfig })
    const stored = withoutOffsets(await source.records('orders'))
    interruptAfter(7)
    const choice = ['--where', 'id >= 10', '--until-timestamp', String(START + 50)]
    const first = await copy('--topic', topic, ...choice, '--throughput', '1e9')
    expect([first.exitStatus, (await target.values(topic)).length]).toEqual([130, 7])
    await source.broker.seed('orders', ORDERS)
    expect(await runHint(first)).toMatchObject({ exitStatus: 0, stderr: '' })
    const wanted = ORDERS.slice(10, 50).map(({ value }) => value)
    expect(withoutOffsets(await target.records(topic))).toEqual(
      stored.filter(({ value }) => wanted.includes(value as string)),
    )
  })
})

test.each([
  [['--partitions', '2'], {}],
  [[], { orders: { partitions: 2 } }],
])('keys decide in another number of partitions, with %j', async (flags, topics) => {
  const { target, copy } = await twoClusters({ topics })
  expect((await copy('--topic', 'orders', ...flags)).exitStatus).toBe(0)
  const records = await target.records('orders')
  const keyed = records.filter(({ key }) => key !== null)
  const places = new Set(keyed.map(({ key, partition }) => `${String(key)} ${partition}`))
  expect([records.length, places.size]).toEqual([60, 27])
})

test('a topic is copied once into itself, if both addresses lead to one cluster', async () => {
  const { source, reading } = await twoClusters()
  const stored = withoutOffsets(await source.records('orders'))
  const run = await runCommand(Copy, [...reading, ...source.flags, '--topic', 'orders'])
  expect(run).toMatchObject({ exitStatus: 0, stderr: '' })
  expect(withoutOffsets(await source.records('orders'))).toEqual(
    [...stored, ...stored].toSorted((a, b) => a.partition - b.partition),
  )
})

describe('the source is read', () => {
  const topicWith = (config: Record<string, string>) => ({ orders: { partitions: 4, config } })

  /** Counts the fetches of the first records of a partition. */
  function countReadings({ broker }: Awaited<ReturnType<typeof newTarget>>): () => number {
    let count = 0
    broker.intercept('Fetch', ({ body }) => {
      const asked = body.topics.flatMap(({ partitions }) => partitions)
      count += asked.filter((it) => it.partition === 0 && it.fetchOffset === 0n).length
      return 'pass'
    })
    return () => count
  }

  test.each([[{}], [topicWith({ 'retention.ms': '-1' })]])(
    'once for a topic that takes all that it takes, with %j',
    async (topics) => {
      const { source, target, copy } = await twoClusters({ topics })
      const readings = countReadings(source)
      expect(await copy('--topic', 'orders')).toMatchObject({ exitStatus: 0, stderr: '' })
      expect([readings(), (await target.values('orders')).length]).toEqual([1, 60])
    },
  )

  test('once, and a new topic takes an old record that comes late', async () => {
    const { source, target, copy } = await twoClusters()
    const value = 'x'.repeat(500_000)
    for (const timestamp of [START, START, START, START, START, 5])
      await source.broker.seed('orders', [{ partition: 0, value, timestamp }])
    expect((await copy('--topic', 'orders')).exitStatus).toBe(0)
    expect(await target.configs('orders')).toEqual({})
    expect(await target.values('orders')).toHaveLength(66)
  })

  test.each([
    [{ 'max.message.bytes': '2000' }, '--compression=none'],
    [{ 'max.message.bytes': '2000' }, '--offset=earliest'],
    [{ 'cleanup.policy': 'compact' }, '--offset=earliest'],
    [{ 'message.timestamp.before.max.ms': '7200000' }, '--offset=earliest'],
    [{ 'message.timestamp.after.max.ms': '1000' }, '--offset=earliest'],
    [{ 'retention.bytes': '100' }, '--offset=earliest'],
    [{}, '--config=max.message.bytes=2000'],
    [{}, '--drop-header=dlt-*'],
  ])('before anything is sent to a topic with %j, and %s', async (config, flag) => {
    const { source, target, copy } = await twoClusters({ topics: topicWith(config) })
    const value = Buffer.concat(
      Array.from({ length: 100 }, (_, n) => hash('sha512', `${n}`, 'buffer')),
    )
    const late = [Date.now() + 600_000, START - 7_200_000].map((timestamp) => ({
      ...{ partition: 0, value, timestamp },
      headers: { 'dlt-cause': 'x' },
    }))
    await source.broker.seed('orders', late)
    const { exitStatus } = await copy('--topic', 'orders', flag, '--throughput', '1e9')
    expect([exitStatus !== 0, await target.values('orders')]).toEqual([true, []])
  })
})

describe('retention', () => {
  const DAY_MS = 86_400_000
  const days = (count: number) => ({ 'retention.ms': String(count * DAY_MS) })

  /** The source's topic `aged` has these configs, and a record for each of these ages in days. */
  async function aged(config: Record<string, string>, ages: readonly number[], topics = {}) {
    const source = await newTarget({ topics: { aged: { config }, ...topics } })
    const target = await newTarget({ topics })
    const records = ages.map((age) => ({
      value: `aged ${age}`,
      timestamp: Date.now() - Math.round(age * DAY_MS),
    }))
    for (const record of records) await source.broker.seed('aged', [record])
    const names = ['--from-topic=aged', '--topic=t']
    const from = `--from-bootstrap-server=${source.bootstrap}`
    return {
      ...{ source, target },
      copy: (...flags: string[]) => runCommand(Copy, [from, ...target.flags, ...names, ...flags]),
      replay: (...flags: string[]) => runCommand(Copy, [...source.flags, ...names, ...flags]),
    }
  }

  test.each([
    [{ 'retention.ms': '-1' }, [3, 0]],
    [days(90), [3, 0]],
    [days(1), [1.5, 0]],
    [{}, [9, 6.8, 0]],
    [{ 'retention.bytes': '5' }, [1, 0]],
    [{ 'cleanup.policy': 'delete', ...days(90) }, [95, 0]],
  ])('of %j goes to a new topic, with records of the ages %j', async (config, ages) => {
    const { source, target, copy, replay } = await aged(config, ages)
    for (const run of [copy, replay])
      expect(await run()).toMatchObject({ exitStatus: 0, stderr: '' })
    const limits = Object.entries(config).filter(([name]) => name.startsWith('retention'))
    for (const cluster of [source, target]) {
      expect(await cluster.configs()).toEqual(Object.fromEntries(limits))
      expect(await cluster.values()).toHaveLength(ages.length)
    }
  })

  test("of --config goes before the source's", async () => {
    const { target, copy } = await aged(days(90), [0])
    await copy(`--config=retention.ms=${DAY_MS}`)
    expect(await target.configs()).toEqual(days(1))
  })

  test('is off in a new topic if the source hides its configs', async () => {
    const { source, target, copy } = await aged(days(90), [0])
    source.broker.intercept('DescribeConfigs', () => ({ error: 'TOPIC_AUTHORIZATION_FAILED' }))
    expect((await copy()).stdout).toContain('Retention is off')
    expect(await target.configs()).toEqual({ 'retention.ms': '-1' })
  })

  test('that the cluster forbids is named, and old records are then refused', async () => {
    const [recent, old] = [await aged(days(90), [0]), await aged(days(90), [30])]
    for (const { target } of [recent, old]) forbid(target.broker, /^retention/)
    const { exitStatus, stderr } = await recent.copy()
    expect([exitStatus, stderr]).toEqual([0, expect.stringContaining('the source has retention')])
    expect([(await old.copy()).exitStatus, await old.target.values()]).toEqual([2, []])
  })

  test.each([
    [7, 0],
    [8, 0],
    [6, 2],
  ])('of a week is copied into a topic of %i days with status %i', async (count, status) => {
    const { target, copy, replay } = await aged({}, [9, 6.8, 0], { t: { config: days(count) } })
    expect([(await copy()).exitStatus, (await replay()).exitStatus]).toEqual([status, status])
    expect(await target.values()).toHaveLength(status === 0 ? 3 : 0)
    expect(await target.configs()).toEqual(days(count))
  })

  test('is no excuse for a chosen record that the source keeps behind a recent one', async () => {
    const { copy, replay } = await aged({}, [0, 30], { t: {} })
    for (const run of [copy, replay]) expect((await run('--value-regex=30')).exitStatus).toBe(2)
  })

  test.each([
    [[3, 0], days(90)],
    [[95, 0], { 'retention.ms': '-1' }],
  ])('of a backup with the ages %j becomes %j', async (ages, configs) => {
    const [{ source }, target] = [await aged(days(90), ages), await newTarget()]
    await source.broker.close()
    await runCommand(Copy, [source.broker.logs.root, ...target.flags, '--topic=aged'])
    expect(await target.configs('aged')).toEqual(configs)
  })
})

describe('a login', () => {
  const loginOf = (user: string) =>
    fileWith(
      'security.protocol=SASL_PLAINTEXT',
      'sasl.mechanisms=SCRAM-SHA-512',
      `sasl.username=${user}`,
      'sasl.password=secret',
    )
  const accepting = (...names: string[]) => ({
    sasl: { users: names.map((name) => ({ name, password: 'secret' })) },
  })
  const TOPIC = ['--topic', 'orders']

  test('goes to its own cluster', async () => {
    const { copy } = await twoClusters(accepting('writer'), accepting('reader'))
    const files = [
      '--from-command-config',
      loginOf('reader'),
      '--command-config',
      loginOf('writer'),
    ]
    expect(await copy(...TOPIC, ...files)).toMatchObject({ exitStatus: 0, stderr: '' })
  })

  test('is not tried at the other cluster, which would accept it', async () => {
    const { source, target, copy } = await twoClusters(accepting('ada'), accepting('ada'))
    const ofFlags = ['--sasl-user', 'ada', '--sasl-password-file', fileWith('secret')]
    for (const login of [ofFlags, ['--command-config', loginOf('ada')]]) {
      const { exitStatus, stderr } = await copy(...TOPIC, ...login)
      expect([exitStatus, stderr]).toEqual([1, expect.stringContaining(source.bootstrap)])
      expect(stderr).toMatch(/expects a SASL login[^]*--from-command-config/)
      expect(stderr).not.toContain('--sasl-user')
    }
    const { exitStatus, stderr } = await copy(...TOPIC, '--from-command-config', loginOf('ada'))
    expect([exitStatus, stderr]).toEqual([1, expect.stringContaining(target.bootstrap)])
    expect(stderr).toContain('expects a SASL login')
  })

  test("of the environment reaches the source only if the source's file asks for it", async () => {
    const { source, copy } = await twoClusters({}, accepting('ada'))
    onTestFinished(() => void vi.unstubAllEnvs())
    vi.stubEnv('AWS_ACCESS_KEY_ID', 'AKIDEXAMPLE')
    vi.stubEnv('AWS_SECRET_ACCESS_KEY', 'secret')
    vi.stubEnv('AWS_REGION', 'eu-west-1')
    vi.stubEnv('KCAT_CONFIG', loginOf('ada'))
    const iam = fileWith('security.protocol=SASL_SSL', 'sasl.mechanism=AWS_MSK_IAM')
    const { stderr } = await copy(...TOPIC, '--command-config', iam)
    expect(stderr).toContain(`${source.bootstrap} expects a SASL login`)
  })

  test("to the registry is that of the source's file, and schema ids stay", async () => {
    const { source, target, copy } = await twoClusters()
    const value = Buffer.from([0, 0, 0, 0, 7, 2, 97])
    await source.broker.seed('orders', [{ partition: 3, value }])
    const logins: (string | undefined)[] = []
    const registry = createServer(({ headers }, response) => {
      logins.push(headers.authorization)
      response.end(JSON.stringify({ schema: '"string"' }))
    })
    const flags = [
      ...[...TOPIC, '--offset', '3:earliest', '--value-decoder', 'avro', '--value-regex', 'a'],
      ...['--schema-registry', `http://127.0.0.1:${await listenForTest(registry)}`],
      ...['--command-config', fileWith('basic.auth.user.info=writer:w')],
    ]
    await copy(...flags)
    await copy(...flags, '--from-command-config', fileWith('basic.auth.user.info=reader:r'))
    expect(logins).toEqual([undefined, `Basic ${btoa('reader:r')}`])
    expect(await target.values('orders')).toEqual([String(value), String(value)])
  })

  test('that the registry refuses is to go into the file that its hint names', async () => {
    const { source, copy } = await twoClusters()
    await source.broker.seed('orders', [
      { partition: 3, value: Buffer.from([0, 0, 0, 0, 7, 2, 97]) },
    ])
    const registry = createServer(({ headers }, response) => {
      response.statusCode = headers.authorization === undefined ? 401 : 200
      response.end(JSON.stringify({ schema: '"string"' }))
    })
    const flags = [
      ...[...TOPIC, '--offset', '3:earliest', '--value-decoder', 'avro', '--value-regex', 'a'],
      ...['--schema-registry', `http://127.0.0.1:${await listenForTest(registry)}`],
    ]
    const [, flag = ''] = /file\s+of\s+(--[\w-]+)/.exec((await copy(...flags)).stderr) ?? []
    const { exitStatus } = await copy(...flags, flag, fileWith('basic.auth.user.info=reader:r'))
    expect([flag, exitStatus]).toEqual(['--from-command-config', 0])
  })
})

test.each([
  'FROM --from-topic t --topic t DIR',
  'FROM --from-topic t --topic t TO DIR',
  '--from-command-config FILE --from-topic t --topic t TO',
  '--from-bootstrap-server nowhere --from-topic t --topic t TO',
])('%s is refused', async (line) => {
  const { bootstrap, flags } = await newTarget()
  const words: Record<string, string[]> = {
    FROM: ['--from-bootstrap-server', bootstrap],
    TO: flags,
    DIR: [temporaryDir()],
    FILE: [fileWith('client.id=without-address')],
  }
  const argv = line.split(' ').flatMap((word) => words[word] ?? word)
  expect((await runCommand(Copy, argv)).exitStatus).toBe(2)
})
