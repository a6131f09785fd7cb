import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import Append from '../../../src/commands/append.ts'
import Copy from '../../../src/commands/copy.ts'
import Export from '../../../src/commands/export.ts'
import Import from '../../../src/commands/import.ts'
import Read from '../../../src/commands/read.ts'
import type { Broker } from '../../../src/server/index.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { addressOf } from '../../support/mirrored.ts'
import { skipUnlessTaken } from '../../support/part.ts'
import { type CommandRun, runCommand } from '../../support/run-command.ts'
import { forbid, rewriteConfigs } from '../../support/server/managed.ts'
import { served } from '../../support/server/served.ts'

const WRITTEN = '2020-01-01T00:00:00Z'
const WEEK_LATER = '2020-01-07T23:00:00Z'
const to = (broker: Broker): string[] => [
  '--bootstrap-server',
  addressOf(broker),
  '--topic',
  'orders',
]
const valuesIn = async (broker: Broker): Promise<string> =>
  (await runCommand(Read, [...to(broker), '--template', '%s '])).stdout.trim()
const configsIn = ({ services }: Broker): object =>
  Object.fromEntries(services.metadata.image.topicConfigs.get('orders') ?? [])

async function directoryOf(partitions: Record<string, string>): Promise<string> {
  const logDir = temporaryDir()
  for (const [name, stdin] of Object.entries(partitions)) {
    const keys = stdin.includes(':') ? ['-K', ':'] : []
    const flags = [...keys, '--compression', 'zstd', '--timestamp', WRITTEN]
    await runCommand(Append, [join(logDir, name), ...flags], { stdin })
  }
  return logDir
}

describe.each(['copy', 'import of a file', 'import of a pipe'])('%s', (how) => {
  async function send(
    broker: Broker,
    partitions: Record<string, string>,
    flags: readonly string[] = [],
    now = WRITTEN,
  ): Promise<CommandRun> {
    const logDir = await directoryOf(partitions)
    const argv = [...to(broker), '--now', now, ...flags]
    if (how === 'copy') return runCommand(Copy, [logDir, ...argv])
    const { stdout } = await runCommand(Export, [logDir])
    if (how === 'import of a pipe') return runCommand(Import, argv, { stdin: stdout })
    writeFileSync(join(logDir, 'all.ndjson'), stdout)
    return runCommand(Import, [join(logDir, 'all.ndjson'), ...argv])
  }
  const one = { 'orders-0': 'a:1' }

  test('sets --config before it writes', async () => {
    skipUnlessTaken(3)
    const broker = await served()
    const set = (config: string): Promise<CommandRun> => send(broker, one, ['--config', config])
    expect(await set('cleanup.policy=compact')).toMatchObject({ exitStatus: 0, stderr: '' })
    expect((await set('retention.ms=-1')).stderr).toContain('is now -1; it was 604800000')
    expect((await set('retention.ms=soon')).exitStatus).toBe(1)
    expect(configsIn(broker)).toEqual({ 'cleanup.policy': 'compact', 'retention.ms': '-1' })
    expect(await valuesIn(broker)).toBe('1 1')
  })

  test('refuses a --config that could remove earlier records, and sets none if it cannot write', async () => {
    skipUnlessTaken(3)
    const broker = await served()
    await send(broker, one, [])
    for (const config of ['retention.ms=1000', 'retention.bytes=5', 'cleanup.policy=compact']) {
      const { exitStatus, stderr } = await send(broker, one, ['--config', config])
      expect([exitStatus, await valuesIn(broker)]).toEqual([2, '1'])
      expect(stderr).toContain(`${config} could remove`)
    }
    expect(
      (await send(broker, one, ['--config', 'segment.ms=5000', '--partition', '5'])).exitStatus,
    ).toBe(1)
    expect(configsIn(broker)).toEqual({})
  })

  test.each([
    [['accounts-0', 'orders-0', 'users-0'], 'orders-0'],
    [['orders-0', 'users-0'], 'orders-0'],
    [['users-0', 'users-1'], 'users-0 users-1'],
    [['accounts-0', 'users-0'], ''],
  ])('of %j writes "%s"', async (names, values) => {
    skipUnlessTaken(3)
    const broker = await served({ topics: { orders: {} } })
    const run = await send(broker, Object.fromEntries(names.map((name) => [name, name])))
    expect([await valuesIn(broker), run.exitStatus === 0]).toEqual([values, values !== ''])
  })

  test('notes records that change partition, unless the user chose one', async () => {
    skipUnlessTaken(3)
    const broker = await served()
    const { stderr } = await send(broker, { ...one, 'orders-1': 'b:2\nc:3' })
    expect(stderr).toMatch(/2 records changed partition; "kafkats restore/)
    expect(
      (
        await send(await served({ topics: { orders: { partitions: 2 } } }), one, [
          '--partition',
          '1',
        ])
      ).stderr,
    ).toBe('')
  })

  test.each([
    ['retention.ms=604800000', /may soon delete.*a record is from 2020-01-01/],
    ['retention.ms=-1', /^$/],
    ['message.timestamp.type=LogAppendTime', /^$/],
    ['cleanup.policy=compact', /^$/],
  ])('sends old records with %s, and turns nothing off', async (config, note) => {
    skipUnlessTaken(3)
    const broker = await served()
    const run = await send(broker, one, ['--config', config], WEEK_LATER)
    expect([run.exitStatus, Object.keys(configsIn(broker)).length]).toEqual([0, 1])
    expect(run.stderr).toMatch(note)
  })

  test('turns retention off in a topic that it creates, before the old record is sent', async () => {
    skipUnlessTaken(3)
    const broker = await served()
    const whenSent: object[] = []
    broker.intercept('Produce', () => (whenSent.push(configsIn(broker)), 'pass'))
    const { stdout } = await send(broker, one, ['--batch-size', '1'], WEEK_LATER)
    expect(whenSent).toEqual([{ 'retention.ms': '-1' }])
    expect(stdout).toMatch(/Retention is off for orders.*--add-config retention.ms=MS/s)
    const json = await send(await served(), one, ['--json'], WEEK_LATER)
    expect(JSON.parse(json.stdout)).toMatchObject([{ retention: { 'retention.ms': null } }])
  })

  test('refuses old records for any other topic, and each flag of the hint works', async () => {
    skipUnlessTaken(3)
    const broker = await served({ topics: { orders: {} } })
    const { exitStatus, stderr } = await send(broker, one, [], WEEK_LATER)
    expect([exitStatus, await valuesIn(broker)]).toEqual([2, ''])
    const hinted = stderr.match(/--[a-z-]+(\s\S+=\S+)?/g)?.map((flag) => flag.split(/\s/)) ?? []
    expect(hinted).toEqual([['--accept-loss'], ['--new-timestamps']])
    for (const flags of hinted)
      expect((await send(broker, one, flags, WEEK_LATER)).exitStatus).toBe(0)
    const times = (await broker.records('orders')).map(({ timestamp }) => Number(timestamp))
    expect([times, configsIn(broker)]).toEqual([[WRITTEN, WEEK_LATER].map(Date.parse), {}])
  })

  test('refuses a raised retention that is still too short', async () => {
    skipUnlessTaken(3)
    const broker = await served({ topics: { orders: { config: { 'retention.ms': '1000' } } } })
    const run = await send(broker, one, ['--config', 'retention.ms=2000'], WEEK_LATER)
    expect([run.exitStatus, await valuesIn(broker)]).toEqual([2, ''])
    const present = Object.entries(configsIn(broker)).map((it) => `--config=${it.join('=')}`)
    expect((await send(broker, one, present, WEEK_LATER)).exitStatus).toBe(0)
  })

  test('refuses old records if the cluster keeps retention on', async () => {
    skipUnlessTaken(3)
    const [forbidding, capping] = [await served(), await served()]
    forbid(forbidding, /^retention/)
    expect((await send(forbidding, one, [], WEEK_LATER)).exitStatus).toBe(2)
    rewriteConfigs({ 'retention.ms=-1': '1000' })
    expect((await send(capping, one, [], WEEK_LATER)).exitStatus).toBe(2)
    for (const { services } of [forbidding, capping])
      expect(services.metadata.image.topics.size).toBe(0)
  })

  test('sends more than retention.bytes only into its own topic, or from a pipe', async () => {
    const brokerConfig = { 'log.retention.bytes': '3' }
    const [own, other] = [
      await served({ brokerConfig }),
      await served({ brokerConfig, topics: { orders: {} } }),
    ]
    await send(own, one)
    expect(configsIn(own)).toMatchObject({ 'retention.bytes': '-1' })
    expect((await send(other, one)).exitStatus).toBe(how === 'import of a pipe' ? 0 : 2)
  })

  test('compresses a record that fits only so', async () => {
    skipUnlessTaken(3)
    const broker = await served()
    const large = 'word'.repeat(300_000)
    const refused = await send(broker, { 'orders-0': large }, ['--compression', 'none'])
    expect(refused.stderr).toContain('--compression zstd')
    expect((await send(broker, { 'orders-0': `a\n${large}\nb` })).exitStatus).toBe(0)
    expect((await valuesIn(broker)) === `a ${large} b`).toBe(true)
  })
})

test.each([
  ['a:1', { 'cleanup.policy': 'compact' }],
  ['a:1\nwithout a key', { 'retention.ms': '-1' }],
])('copy of a compacted topic with %j creates one with %j', async (lines, configs) => {
  const [logDir, broker] = [await directoryOf({ '_schemas-0': lines }), await served()]
  const run = await runCommand(Copy, [logDir, ...to(broker), '--now', WRITTEN])
  expect([run.exitStatus, configsIn(broker)]).toEqual([0, configs])
})

test.each(['append', 'import', 'copy'])('%s finds an old record at the end', async (command) => {
  const rows = Array.from({ length: 5000 }, (_, i) => ({
    ...{ key: `k${i}`, value: `v${i}`, headers: [{ key: 'h', value: `${i}` }] },
    timestamp: i === 4999 ? Date.parse(WRITTEN) : Date.now(),
  }))
  const [file, dir] = [join(temporaryDir(), 'rows.ndjson'), join(temporaryDir(), 'orders-0')]
  writeFileSync(file, rows.map((row) => `${JSON.stringify(row)}\n`).join(''))
  await runCommand(Append, [dir, file, '--input', 'ndjson'])
  const send = (broker: Broker, ...flags: string[]): Promise<CommandRun> => {
    const argv = [...to(broker), ...flags]
    if (command === 'append') return runCommand(Append, [file, '--input', 'ndjson', ...argv])
    return command === 'copy'
      ? runCommand(Copy, [dir, ...argv])
      : runCommand(Import, [file, ...argv])
  }
  const config = { 'cleanup.policy': 'compact,delete' }
  const [existing, created] = [await served({ topics: { orders: { config } } }), await served()]
  const { exitStatus } = await send(existing, '--config', 'segment.ms=5000')
  expect([exitStatus, await valuesIn(existing), configsIn(existing)]).toEqual([2, '', config])
  await send(created)
  expect(configsIn(created)).toEqual({ 'retention.ms': '-1' })
  const template = ['--template', '%k %s %h %T\n']
  expect((await runCommand(Read, [...to(created), ...template])).stdout).toBe(
    (await runCommand(Read, [dir, ...template])).stdout,
  )
})

test('a file of old records that is too large for its new topic goes in by the hint', async () => {
  const [broker, file] = [await served(), join(temporaryDir(), 'rows.csv')]
  writeFileSync(file, `value,timestamp\n${'v'.repeat(2_000_000)},${WRITTEN}\n`)
  const argv = [file, ...to(broker), '--compression=none']
  expect((await runCommand(Import, argv)).exitStatus).toBe(1)
  expect(broker.services.metadata.image.topics.size).toBe(0)
  expect(
    (await runCommand(Import, [...argv, '--config=max.message.bytes=3000000'])).exitStatus,
  ).toBe(0)
  expect(configsIn(broker)).toMatchObject({ 'retention.ms': '-1' })
})

test('append --timestamp sends old records, and leaves retention on', async () => {
  const broker = await served()
  const argv = [...to(broker), '--input', 'ndjson', '--timestamp', WRITTEN]
  const run = await runCommand(Append, argv, { stdin: '{"value":"x"}' })
  expect([run.exitStatus, run.stderr, configsIn(broker)]).toEqual([0, '', {}])
})

test('copy does not take the metadata log for the topic', async () => {
  const broker = await served()
  const run = await runCommand(Copy, [broker.logs.root, ...to(broker)])
  expect([run.exitStatus, broker.services.metadata.image.topics.size]).toEqual([2, 0])
})

test('import keeps the bytes of the records that it holds back from a pipe', async () => {
  const broker = await served()
  const stdin = ['a', 'b']
    .map((id) => ({
      partition: 'users-0',
      offset: 0,
      key: id,
      value: id,
      headers: [{ key: id, value: id }],
    }))
    .map((record) => `${JSON.stringify(record)}\n`)
    .join('')
  await runCommand(Import, to(broker), { stdin })
  const { stdout } = await runCommand(Read, [...to(broker), '--template', '%k %s %h;'])
  expect(stdout).toBe('a a a=a;b b b=b;')
})

test('import renames the topic of a short or a long pipe, up to an invalid line', async () => {
  const broker = await served()
  const line = `${JSON.stringify({ partition: 'users-0', offset: 0, key: null, value: 'x'.repeat(100_000) })}\n`
  for (const count of [2, 200]) {
    const run = await runCommand(Import, to(broker), { stdin: `${line.repeat(count)}{]\n` })
    expect(run.stdout).toContain(`${count} records`)
    expect(run.stderr).toContain(`line ${count + 1}`)
  }
})

test.each([{}, { orders: {} }])(
  '--config fits a managed cluster with the topics %j',
  async (topics) => {
    const broker = await served({ topics })
    const configs = ['segment.ms=5000', 'retention.ms=-1', 'flush.ms=7'].flatMap((each) => [
      '--config',
      each,
    ])
    const argv = [
      await directoryOf({ 'orders-0': 'a:1' }),
      ...to(broker),
      ...configs,
      '--retry-timeout',
      '0',
    ]
    const failing = forbid(broker, /./, 'REQUEST_TIMED_OUT')
    expect((await runCommand(Copy, argv)).exitStatus).toBe(1)
    failing.remove()
    for (const error of ['POLICY_VIOLATION', 'TOPIC_AUTHORIZATION_FAILED'] as const) {
      const policy = forbid(broker, /^segment/, error)
      for (const flags of [['--dry-run'], []]) {
        const refused = await runCommand(Copy, [...argv, ...flags])
        expect([refused.exitStatus, configsIn(broker)]).toEqual([1, {}])
        expect(refused.stderr).toMatch(
          error === 'POLICY_VIOLATION' ? /not take --config segment.ms=5000:/ : /ACLs must allow/,
        )
      }
      expect([...broker.services.metadata.image.topics.keys()]).toEqual(Object.keys(topics))
      policy.remove()
    }
    forbid(broker, /^segment/)
    rewriteConfigs({ 'flush.ms=7': '100' })
    const rest = argv.toSpliced(argv.indexOf('segment.ms=5000') - 1, 2)
    const { exitStatus, stderr } = await runCommand(Copy, rest)
    expect(stderr).toContain('flush.ms=7, but the topic has 100')
    expect([exitStatus, await valuesIn(broker)]).toEqual([0, '1'])
    expect(configsIn(broker)).toEqual({ 'retention.ms': '-1', 'flush.ms': '100' })
  },
)

test.each(['append', 'import', 'copy'])('%s says that it has created a topic', async (command) => {
  const source = await directoryOf({ 'orders-0': 'a:1' })
  const send = (broker: Broker, ...flags: string[]): Promise<CommandRun> => {
    const argv = [...to(broker), ...flags]
    if (command === 'copy') return runCommand(Copy, [source, ...argv])
    return runCommand(command === 'append' ? Append : Import, argv, { stdin: 'key,value\na,1\n' })
  }
  const options = { brokerConfig: { 'num.partitions': '3' } }
  const broker = await served(options)
  expect((await send(broker)).stdout).toContain('Created the topic orders with 3 partitions.')
  expect((await send(broker)).stdout).not.toContain('Created')
  const { stdout } = await send(await served(options), '--json')
  expect(JSON.parse(stdout)).toHaveProperty('0.createdPartitions', 3)
})

test.each([
  ['append', Append],
  ['import', Import],
])('%s creates a topic with --partitions, and refuses another number later', async (_, command) => {
  const broker = await served({ brokerConfig: { 'auto.create.topics.enable': 'false' } })
  const send = (count: number): Promise<CommandRun> =>
    runCommand(command, [...to(broker), `--partitions=${count}`], { stdin: 'key,value\na,1\n' })
  expect((await send(4)).stdout).toContain('Created the topic orders with 4 partitions.')
  expect([(await send(4)).exitStatus, (await send(5)).exitStatus]).toEqual([0, 2])
})
