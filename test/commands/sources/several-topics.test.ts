import { execFileSync } from 'node:child_process'
import {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished } from 'vitest'
import Append from '../../../src/commands/append.ts'
import Export from '../../../src/commands/export.ts'
import Mirror from '../../../src/commands/mirror.ts'
import Read from '../../../src/commands/read.ts'
import Topics from '../../../src/commands/topics.ts'
import { exportRecords, readRecords, topics as topicsOf } from '../../../src/operations/index.ts'
import { type Broker, startBroker } from '../../../src/server/index.ts'
import { FIXTURES } from '../../support/fixtures.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { threeNodes } from '../../support/dirs/three-nodes.ts'
import { jbodNode } from '../../support/dirs/unpacked.ts'
import { adminOf } from '../../support/follower.ts'
import { skipUnlessTaken } from '../../support/part.ts'
import { withPieces } from '../../support/pieces.ts'
import { TieredSet } from '../../support/remote/tiered-fixtures.ts'
import { newTarget } from '../../support/restore.ts'
import { runCommand, shellWords } from '../../support/run-command.ts'
import { avroRecord } from '../../support/schema-log.ts'

const brokerConfig = { 'log.retention.ms': '-1' }
const PARTITIONS = { 'a.b': 1, axb: 1, 'shard-2': 2, 'shard-10': 3, solo: 1, 'solo-old': 1 }

const flagsOf = (topics: readonly string[]) => topics.flatMap((topic) => ['--topic', topic])
const read = (...argv: string[]) => runCommand(Read, argv)
const clusterOf = (broker: Broker) => ['--bootstrap-server', broker.bootstrapServers.join()]

async function printed(...argv: string[]): Promise<string> {
  const { stdout, stderr, exitStatus } = await read(...argv)
  expect(exitStatus, stderr).toBe(0)
  return stdout
}

/** What one `read` for each topic prints. */
async function oneByOne(topics: readonly string[], ...argv: string[]): Promise<string> {
  let text = ''
  for (const topic of topics) text += await printed(...argv, '--topic', topic)
  return text
}

async function started(options: Parameters<typeof startBroker>[0]): Promise<Broker> {
  const broker = await startBroker({ brokerConfig, ...options })
  onTestFinished(() => broker.close())
  return broker
}

/** Appends a value, and creates the topic if it is new. */
async function put(broker: Broker, topic: string, value: string): Promise<void> {
  const admin = await adminOf(broker.bootstrapServers.join())
  await admin.createTopics({ topics: [{ topic, numPartitions: 1 }] })
  await broker.seed(topic, [{ value }])
}

const top = temporaryDir()
/** A log directory may be named like a partition. */
const data = join(top, 'broker-1')
let served: Broker

beforeAll(async () => {
  const topics = Object.entries(PARTITIONS)
  const writer = await startBroker({
    dir: data,
    brokerConfig,
    topics: Object.fromEntries(topics.map(([name, partitions]) => [name, { partitions }])),
  })
  for (const [at, [topic, partitions]] of topics.entries()) {
    // All topics have the same keys, and their times interleave.
    const records = Array.from({ length: 12 }, (_, n) => ({
      key: `k${n % 6}`,
      value: JSON.stringify({ n, [topic]: at }),
      partition: n % partitions,
      timestamp: 1000 + 10 * n - at,
    }))
    await writer.seed(topic, records)
  }
  await writer.close()
  writeFileSync(join(data, 'notes.txt'), 'no log')
  execFileSync('tar', ['-cf', join(top, 'data.tar'), '-C', top, 'broker-1'])
  served = await startBroker({ dir: data, port: 0, readOnly: true })
})
afterAll(() => served.close())

const SOURCES = {
  directory: () => [data],
  cluster: () => clusterOf(served),
  archive: () => [join(top, 'data.tar')],
  entries: () => readdirSync(data).map((name) => join(data, name)),
}

const SELECTIONS: [values: string[], topics: string[]][] = [
  [
    ['solo', 'a.b'],
    ['a.b', 'solo'],
  ],
  [['solo,a.b'], ['a.b', 'solo']],
  [['a.b|solo'], ['a.b', 'axb', 'solo']],
  [
    ['shard-10', 'shard-.*', 'shard-10', 'sh.+'],
    ['shard-2', 'shard-10'],
  ],
  [['so.{2}'], ['solo']],
  [['.*'], Object.keys(PARTITIONS)],
]

describe.each(Object.entries(SOURCES))('the %s', (name, source) => {
  beforeEach(() => skipUnlessTaken(3))

  it.each(SELECTIONS)('gives for %j what one read each gives', async (values, topics) => {
    const template = ['--template', '%t %p %o %k %s\\n']
    for (const flags of [
      ['--json'],
      [...template, '--partition', '0'],
      [...template, '-n', '2', '--isolation', 'read_committed'],
      [...template, '--last', '1'],
      [...template, '--latest-per-key'],
      ['--json', '--value-decoder', 'json', '--where', 'n > 3', '--key', 'k5'],
    ]) {
      const expected = await oneByOne(topics, data, ...flags)
      expect(expected).not.toBe('')
      expect(await printed(...flagsOf(values), ...source(), ...flags)).toBe(expected)
    }
    expect(await printed(...source(), ...flagsOf(values), '--count')).toBe(
      `${12 * topics.length}\n`,
    )
  })

  it('gives what a directory with only those topics gives', async () => {
    const only = temporaryDir()
    for (const each of readdirSync(data).filter((it) => /^(shard|solo-0)/.test(it)))
      cpSync(join(data, each), join(only, each), { recursive: true })
    const chosen = [...source(), ...flagsOf(['solo', 'shard.*'])]
    for (const flags of ['', '--merge time --last 9', '--merge offset', '--max-messages 14']) {
      const words = shellWords(flags)
      expect(await printed(...chosen, ...words)).toBe(await printed(only, ...words))
    }
    const follow = ['--follow', '--max-messages', '36']
    if (name !== 'archive')
      expect(await printed(...chosen, ...follow)).toBe(await printed(only, ...follow))
    for (const flags of ['--format csv', '--format json', '--format parquet --value-as decoded']) {
      const exported = async (...argv: string[]): Promise<Buffer> => {
        const file = join(temporaryDir(), 'out')
        await runCommand(Export, [...argv, ...shellWords(flags), '-o', file])
        return readFileSync(file)
      }
      expect(await exported(...chosen)).toEqual(await exported(only))
    }
  })

  it('has the same layout for an expression that matches one topic', async () => {
    for (const flags of ['', '--merge offset', '--json --partition 0', '--partition 0']) {
      const [one = '', many] = [
        await printed(...source(), '-t', 'ax.+', '-n', '1', ...shellWords(flags)),
        await printed(...source(), '-t', 'ax.+|solo', '-n', '1', ...shellWords(flags)),
      ]
      expect([one.includes('axb'), many?.slice(0, one.length)]).toEqual([true, one])
    }
  })

  it('leaves out the topics of an expression that lack the partition', async () => {
    expect(await printed(...source(), '-t', '.*', '-p', '1', '-n', '1', '-f', '%t ')).toBe(
      'shard-2 shard-10 ',
    )
  })

  it.each([
    ['-t solo -t nothing', /topic nothing/],
    ['-t solo,nothing', /topic nothing/],
    ['-t solo -t shard-2 -p 1', /no partition 1/],
    ['-t solo -t x.+ -t y.+', /no topic that matches "x.\+" or "y.\+"/],
    ['-t so.+ -p 1', /no partition 1 of a topic that matches "so.\+".*without --partition/s],
    ['-t so.+,ax.+', /once for each/],
    ['-t shard.2', /topic shard\.2/],
  ])('refuses %s as it refuses one missing topic', async (flags, message) => {
    const { exitStatus } = await read(...source(), '-t', 'nothing')
    const run = await read(...source(), ...shellWords(flags))
    expect(run).toMatchObject({ exitStatus, stdout: '' })
    expect([exitStatus > 0, run.stderr]).toEqual([true, expect.stringMatching(message)])
  })

  it.each([
    ['*', "--topic '.*'"],
    ['*.b', String.raw`--topic '.*\.b'`],
    ['so(lo', 'is not a regular expression'],
  ])('calls %s wrong usage', async (value, text) => {
    const { exitStatus, stderr } = await read(...source(), '-t', 'solo', '-t', value)
    expect([exitStatus, stderr]).toEqual([2, expect.stringContaining(text)])
  })

  it.each([
    ['solo*', 'solo-old', 'solo.*'],
    ['^solo', 'solo-old', 'solo.*'],
    ['shard*', 'shard-2 and shard-10', 'shard.*'],
    ['shard-?', 'shard-2', 'shard-.{1}'],
    ['shard-[!1]', 'shard-2', 'shard-[^1]'],
    ['^(solo|axb)', 'solo-old', '((solo|axb)).*'],
  ])('refuses %s, of which a shell or kcat would take %s', async (value, topics, spelling) => {
    const { exitStatus, stdout, stderr } = await read(...source(), '-t', value, '--count')
    expect([exitStatus, stdout]).toEqual([2, ''])
    expect(stderr).toContain(`does not match ${topics} as`)
    expect(stderr).toContain(spelling)
    expect(Number(await printed(...source(), '-t', spelling, '--count'))).toBeGreaterThan(0)
  })

  it.each(['solo* solo-old', '^solo$ ^solo-old$', 'solo.*', '^solo.*', 'solo(-old)?'])(
    'takes %s, which leaves nothing out',
    async (values) => {
      const run = await read(...source(), ...flagsOf(values.split(' ')), '--count')
      expect(run).toMatchObject({ stdout: '24\n', stderr: '' })
    },
  )
})

describe.each(['directory', 'cluster'] as const)('topics of the %s', (of) => {
  const topics = (flags: string) => runCommand(Topics, [...SOURCES[of](), ...shellWords(flags)])

  it.each([
    ['-t sh.* -t solo', ['shard-2', 'shard-10', 'solo']],
    ['-t solo,a.b', ['a.b', 'solo']],
    ['-t .* -p 2', ['shard-10']],
  ])('lists %s', async (flags, names) => {
    const rows = JSON.parse((await topics(`${flags} --json`)).stdout) as { topic: string }[]
    expect(rows.map(({ topic }) => topic)).toEqual(names)
  })

  it('sums the chosen topics by broker', async () => {
    expect((await topics('-t sh.* --by broker')).stdout).toContain('The chosen topics: 5 replicas')
  })

  it.each(['-t solo*', '-t solo* --by broker', '-t x.+'])('refuses %s', async (flags) => {
    expect(await topics(flags)).toMatchObject({ exitStatus: 2, stdout: '' })
  })
})

describe('the other users of an expression', () => {
  it('topics() takes one', async () => {
    expect(await topicsOf(data, { topic: ['so.*'] })).toMatchObject([
      { topic: 'solo' },
      { topic: 'solo-old' },
    ])
    await expect(topicsOf(data, { topic: 'solo*' })).rejects.toThrow('solo-old')
  })

  it.each(['solo*', '^solo'])('mirror refuses %s before it copies', async (value) => {
    const dir = join(temporaryDir(), 'backup')
    const run = await runCommand(Mirror, [
      dir,
      ...clusterOf(served),
      '--once',
      '--keep=0',
      '-t',
      value,
    ])
    expect([run.exitStatus, existsSync(dir)]).toEqual([2, false])
    expect(run.stderr).toMatch(/solo-old.*--topic 'solo\.\*'/s)
  })

  it('restore takes one, and refuses one that chooses or excludes too little', async () => {
    const target = await newTarget()
    const names = () => [...target.broker.services.metadata.image.topics.keys()].sort()
    for (const flag of ['--topic', '--exclude-topic']) {
      const { exitStatus, stderr } = await target.restore(data, flag, 'solo*')
      expect([exitStatus, names()]).toEqual([2, []])
      expect(stderr).toMatch(new RegExp(`solo-old.* ${flag} 'solo\\.\\*'`, 's'))
    }
    // The topic that a shell would exclude too is not restored anyway.
    const run = await target.restore(data, '--topic=a.+|solo', '--exclude-topic=solo*')
    expect([run.exitStatus, names()]).toEqual([0, ['a.b', 'axb']])
  })
})

describe('without --topic', () => {
  const logDir = join(FIXTURES, 'broker-4.1.0')
  const metadata = join(data, '__cluster_metadata-0')

  it('a log directory stands for the topics of its users', async () => {
    const expected = await printed(logDir, '-t', '.*', '--json', '-n', '1')
    expect(await printed(logDir, '--json', '-n', '1')).toBe(expected)
    expect((await runCommand(Export, [logDir, '-n', '1'])).stdout).not.toContain('"topic":"__')
    const output = join(temporaryDir(), 'all.csv')
    expect(await exportRecords(data, { output })).toMatchObject({ records: 72 })
    let count = 0
    for await (const { topic } of readRecords(data)) count += Number(topic !== undefined)
    expect(count).toBe(72)
  })

  it('a named internal partition is read, but the metadata log not among others', async () => {
    const [solo, offsets] = [join(data, 'solo-0'), join(logDir, '__consumer_offsets-0')]
    expect(await printed(metadata)).toContain('TopicRecord')
    const run = await read(metadata, solo, offsets, '-n', '1', '-f', '%t ')
    expect(run).toMatchObject({ exitStatus: 0, stdout: 'solo __consumer_offsets ' })
    expect(run.stderr).toContain('--topic __cluster_metadata')
    expect(await printed(metadata, solo, '-t', '__cluster_metadata')).toContain('TopicRecord')
  })

  it('a log directory with only internal topics is refused', async () => {
    const dir = temporaryDir()
    await (await startBroker({ dir })).close()
    const { exitStatus, stdout, stderr } = await runCommand(Export, [dir])
    expect([exitStatus, stdout]).toEqual([2, ''])
    expect(stderr).toContain('--topic __cluster_metadata')
  })
})

it('an internal topic is read only by its name, and last', async () => {
  const logDir = join(FIXTURES, 'broker-4.1.0')
  const broker = await started({ dir: logDir, port: 0, readOnly: true })
  const first = ['-n', '1', '-f', '%t ']
  for (const source of [[logDir], clusterOf(broker)]) {
    expect(await printed(...source, '-t', '.*ts', ...first)).toBe('payments ')
    expect(await printed(...source, '-t', '__consumer_offsets', '-t', '.*ts', ...first)).toBe(
      'payments __consumer_offsets ',
    )
    expect((await read(...source, '-t', '__con.*')).stderr).toContain('--topic __consumer_offsets')
  }
})

describe('the command line', () => {
  it.each(['-t solo -t axb', '-t solo,axb', '--include solo|axb', '--whitelist solo,axb'])(
    'takes %s before the path',
    async (flags) => expect(await printed(...shellWords(flags), data, '--count')).toBe('24\n'),
  )

  it.each(['directory', 'cluster'] as const)('takes no second word as a topic: %s', async (of) => {
    const { exitStatus, stderr } = await read('--topic', 'solo', 'axb', ...SOURCES[of]())
    expect([exitStatus > 0, stderr]).toEqual([true, expect.stringContaining('--topic axb')])
  })

  it('takes a repeated name as one', async () => {
    expect(await printed(data, '-t', 'solo', '-t', 'solo')).toBe(await printed(data, '-t', 'solo'))
  })

  it.each(['a+b', 'copy (1', 'aab,x'])('takes %s for the directory of that name', async (topic) => {
    const logDir = temporaryDir()
    for (const name of [topic, 'aab'])
      cpSync(join(data, 'solo-0'), join(logDir, `${name}-0`), { recursive: true })
    expect(await printed(logDir, '-t', topic)).toBe(await printed(data, '-t', 'solo'))
  })
})

describe('other places', () => {
  it('the directories of a cluster give the best replicas, and a deleted topic by name', async () => {
    const nodes = threeNodes()
    expect(await printed(nodes, '-t', '[fgr].*', '--json')).toBe(
      await oneByOne(['forked', 'reborn'], nodes, '--json'),
    )
    expect(await printed(nodes, '-t', 'r.*', '-t', 'gone', '--json', '--all-replicas')).toBe(
      await oneByOne(['gone', 'reborn'], nodes, '--json', '--all-replicas'),
    )
  })

  it('the directories of a node give one topic after the other', async () => {
    const { first, second } = jbodNode()
    expect(await printed(first, second, '-t', '.*', '--json')).toBe(
      await oneByOne(['orders', 'prices'], first, second, '--json'),
    )
  })

  it('tiered storage gives the remote records of each topic', async () => {
    const set = new TieredSet('aiven-plain')
    const topics = ['all-remote', 'trimmed']
    for (const source of [[set.bucket], [set.path('broker-1'), '--remote', set.bucket]]) {
      const expected = await oneByOne(topics, ...source, '--json')
      for (const values of [topics, ['all-.*|trim.*']])
        expect(await printed(...source, ...flagsOf(values), '--json')).toBe(expected)
    }
  })

  it('workers give what one thread gives', async () => {
    const nodes = threeNodes()
    const argv = [nodes, '-t', 'orders', '-t', 'p.*', '--json']
    const { result, passedBytes } = await withPieces(2048, 'ahead', () => printed(...argv))
    expect([result, passedBytes > 0]).toEqual([await printed(...argv, '--threads', '1'), true])
  })

  it('each topic is decoded with its own schemas', async () => {
    const broker = await started({ schemaRegistry: true })
    const registry = ['--schema-registry', broker.schemaRegistryUrl ?? '']
    for (const [topic, type, value] of [
      ['x', 'int', '1'],
      ['y', 'string', '"s"'],
    ] as const) {
      const file = join(temporaryDir(), 'value.avsc')
      writeFileSync(file, JSON.stringify(avroRecord({ [topic]: type })))
      const flags = [
        '-t',
        topic,
        '--register',
        '--value-schema',
        file,
        '--value',
        `{"${topic}":${value}}`,
      ]
      const appended = await runCommand(Append, [...clusterOf(broker), ...registry, ...flags])
      expect(appended.exitStatus, appended.stderr).toBe(0)
    }
    const decoding = [...registry, '--value-decoder', 'avro', '-f', '%s']
    expect(await printed(...clusterOf(broker), '-t', 'x|y', ...decoding)).toBe('{"x":1}{"y":"s"}')
  })
})

describe('a loss', () => {
  const HARMS = {
    'a directory': (dir: string) => rmSync(dir, { recursive: true }),
    'the files of a directory': (dir: string) => {
      rmSync(dir, { recursive: true })
      mkdirSync(dir)
    },
  }

  it.each(
    Object.entries(HARMS).flatMap(([what, harm]) =>
      ['solo-0', 'shard-2-1'].map((name) => [what, name, harm] as const),
    ),
  )('of %s, %s, counts exactly if its topic is chosen', async (_, name, harm) => {
    const logDir = join(temporaryDir(), 'data')
    cpSync(data, logDir, { recursive: true })
    harm(join(logDir, name))
    const topic = name.slice(0, -2)
    const alone = await read(logDir, '-t', topic, '--json')
    expect(alone.exitStatus).toBe(3)
    const other = await printed(logDir, '-t', 'axb', '--json')
    for (const [values, before] of [
      [[`${topic}+`], ''],
      [[topic, 'axb'], other],
      [[`${topic}+`, 'axb'], other],
    ] as const) {
      const { exitStatus, stdout, stderr } = await read(logDir, ...flagsOf(values), '--json')
      expect([exitStatus, stdout]).toEqual([3, before + alone.stdout])
      expect(stderr.match(/^Error.*/gm)).toEqual(alone.stderr.match(/^Error.*/gm))
    }
    for (const values of [['a.+'], ['axb', 'shard-10']])
      expect(await read(logDir, ...flagsOf(values))).toMatchObject({ exitStatus: 0, stderr: '' })
  })

  it('that nothing proves is noted, and its topic still counts as a match', async () => {
    const logDir = join(temporaryDir(), 'data')
    cpSync(data, logDir, { recursive: true, filter: (path) => !/axb-0|-checkpoint$/.test(path) })
    const { exitStatus, stderr } = await read(logDir, '-t', 'solo', '-t', 'ax.+', '--count')
    expect([exitStatus, stderr]).toEqual([0, expect.stringContaining('axb-0 is missing here')])
    expect(await read(logDir, '-t', 'ax.+')).toEqual(await read(logDir, '-t', 'axb'))
  })
})

describe('a running broker', () => {
  it.each([
    ['cluster', ['--partition', '0']],
    ['cluster', []],
    ['disk', []],
  ])('has a new topic followed on its %s %j', async (place, flags) => {
    const dir = join(temporaryDir(), 'data')
    const broker = await started({ dir })
    await put(broker, 't1', 'first')
    const config = join(temporaryDir(), 'client.properties')
    writeFileSync(config, 'metadata.max.age.ms=0')
    const source = place === 'disk' ? [dir] : [...clusterOf(broker), '--command-config', config]
    let seeded: Promise<void> | undefined
    const seed = async (): Promise<void> => {
      for (const topic of ['other', 't2']) await put(broker, topic, 'later')
    }
    const { stdout } = await runCommand(
      Read,
      [...source, ...flags, '-t', 't.+', '--follow', '--max-messages', '2'],
      { onStdout: () => void (seeded ??= seed()) },
    )
    await seeded
    expect(stdout).toMatch(/^t1-0 .* first\nt2-0 .* later\n$/)
  })

  it('gets no request for each topic, and creates none', async () => {
    const names = Array.from({ length: 40 }, (_, n) => `t${n}`)
    const broker = await started({ topics: Object.fromEntries(names.map((name) => [name, {}])) })
    for (const name of names) await broker.seed(name, [{ value: name }])
    const config = join(temporaryDir(), 'client.properties')
    writeFileSync(config, 'metadata.max.age.ms=3600000')
    const costOf = async (values: string[]) => {
      const connections = new Set<number>()
      const hooks = (['Metadata', 'ListOffsets', 'Fetch'] as const).map((api) =>
        broker.intercept(api, ({ connectionId, body }) => {
          connections.add(connectionId)
          mayCreate ||=
            (body as { allowAutoTopicCreation?: boolean }).allowAutoTopicCreation === true
          return 'pass'
        }),
      )
      await printed(...clusterOf(broker), '--command-config', config, ...flagsOf(values))
      for (const hook of hooks) hook.remove()
      return [connections.size, ...hooks.map(({ calls }) => calls)]
    }
    let mayCreate = false
    expect(await costOf(names)).toEqual(await costOf(['t0']))
    expect(await costOf(['t.+'])).toEqual(await costOf(['t0+']))
    expect(mayCreate).toBe(false)
  })

  it('has the topic named that the user may not read', async () => {
    const broker = await started({})
    await put(broker, 'secret', 'v')
    broker.intercept('Fetch', () => ({ error: 'TOPIC_AUTHORIZATION_FAILED' }))
    const { exitStatus, stderr } = await read(...clusterOf(broker), '-t', '.*')
    expect([exitStatus, stderr]).toEqual([1, expect.stringMatching(/secret-0: .* not authorized/)])
  })

  it('has an export resumed with the new records and the new topics', async () => {
    const broker = await started({})
    const file = join(temporaryDir(), 'out.ndjson')
    for (const topics of [['t2'], ['t1', 't2', 'other']]) {
      for (const topic of topics) await put(broker, topic, 'v')
      await runCommand(Export, [
        ...clusterOf(broker),
        '-t',
        't.+',
        '-p',
        '0',
        '-o',
        file,
        '--resume',
      ])
    }
    const rows = readFileSync(file, 'utf8').matchAll(/"topic":"(\w+)".*"offset":(\d)/g)
    expect([...rows].map(([, topic, offset]) => `${topic}@${offset}`)).toEqual([
      't2@0',
      't1@0',
      't2@1',
    ])
  })
})

describe('the library', () => {
  it.each(SELECTIONS)('takes %j', async (values, topics) => {
    const topic = values.length === 1 ? values[0] : values
    const found = new Set<string | undefined>()
    for await (const record of readRecords(data, { topic })) found.add(record.topic)
    expect([...found]).toEqual(topics)
    const output = join(temporaryDir(), 'out.ndjson')
    await exportRecords(data, { topic, output })
    expect(readFileSync(output, 'utf8')).toBe(await oneByOne(topics, data, '--json'))
  })

  it.each([[[]], [[1]], ['*'], [['solo', 'x.+']]])('refuses the topic %j', async (topic) => {
    await expect(readRecords(data, { topic: topic as string[] }).next()).rejects.toMatchObject({
      code: 'KAFKATS_INVALID_ARGUMENT',
    })
  })
})
