import { parquetMetadata, parquetReadObjects } from 'hyparquet'
import { copyFileSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { describe, expect, test } from 'vitest'
import Append from '../../../src/commands/append.ts'
import Dump from '../../../src/commands/dump.ts'
import Erase from '../../../src/commands/erase.ts'
import Export from '../../../src/commands/export.ts'
import Read from '../../../src/commands/read.ts'
import { exportRecords, readRecords } from '../../../src/operations/index.ts'
import { startBroker } from '../../../src/server/index.ts'
import { atEndOfTest } from '../../support/cleanup.ts'
import { FIXTURES } from '../../support/fixtures.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { runCommand, shellWords } from '../../support/run-command.ts'
import { succeeds } from '../../support/succeeds.ts'

const START = 1767225600000
const START_HEX = START.toString(16).padStart(16, '0')
const GLUE_ID = 'b7b4a7f0-9c96-4e4a-a687-fb5de9ef0c63'
const COUNTS = '--key-decoder window-store:string --value-decoder long'
const ORDER = { id: 'o-17', item_counts: { pen: 2 }, total: { cents: 250 } }

const fixture = (name: string): string => join(FIXTURES, 'ecosystem', name)
const written = (name: string): string => fixture(`written/${name}.ndjson`)
const schemaFlag = (name: string): string => `--value-schema '${fixture(name)}'`

/** A partition with what a real library has written. */
async function partition(topic: string, dir = join(temporaryDir(), 't-0')): Promise<string> {
  await succeeds(Append, dir, written(topic), '--input=ndjson', '--encoding=base64')
  return dir
}

async function partitionOf(stdin: string, ...flags: string[]): Promise<string> {
  const dir = join(temporaryDir(), 't-0')
  expect(await runCommand(Append, [dir, ...flags], { stdin })).toMatchObject({ exitStatus: 0 })
  return dir
}

const ofHex = (lines: string): Promise<string> => partitionOf(lines, '-K:', '--encoding=hex')

function file(name: string, content: string | Buffer): string {
  const path = join(temporaryDir(), name)
  writeFileSync(path, content)
  return path
}

/** Stdout with the notes. */
function run(command: Parameters<typeof succeeds>[0], dir: string, flags: string): Promise<string> {
  return succeeds(command, dir, ...shellWords(flags))
}

interface Pair {
  readonly key: unknown
  readonly value: unknown
}

function pairsOf(ndjson: string): Pair[] {
  const rows = ndjson
    .split('\n')
    .slice(0, -1)
    .map((line) => JSON.parse(line) as Pair)
  return rows.map(({ key, value }) => ({ key, value }))
}

async function read(dir: string, flags: string): Promise<Pair[]> {
  return pairsOf(await run(Read, dir, `--format ndjson ${flags}`))
}

async function values(dir: string, flags: string): Promise<unknown[]> {
  return (await read(dir, flags)).map(({ value }) => value)
}

async function parquet(dir: string, flags: string): Promise<ArrayBuffer> {
  const output = join(temporaryDir(), 'out.parquet')
  await run(Export, dir, `${flags} --output '${output}'`)
  return new Uint8Array(readFileSync(output)).buffer
}

async function expectUndecoded(dir: string, flags: string, reason: string): Promise<void> {
  const { stdout, stderr, exitStatus } = await runCommand(Read, [dir, ...shellWords(flags)])
  expect([stdout, exitStatus]).toEqual([await succeeds(Read, dir), 0])
  expect(stderr).toMatch(/^[^\n]* cannot be decoded[^\n]*\n$/)
  expect(stderr).toContain(reason)
}

describe('Kafka Streams', () => {
  test.each([
    ['counts', 'window-store'],
    ['visits', 'session'],
  ])('the changelog of %s equals its store', async (store, kind) => {
    const dir = await partition(`app-${store}-changelog`)
    const table = await read(
      dir,
      `--key-decoder ${kind}:string --value-decoder long --latest-per-key`,
    )
    expect(new Set(table)).toEqual(
      new Set(pairsOf(readFileSync(written(`${store}-store`), 'utf8'))),
    )
  })

  test('the store of a join has sequence numbers', async () => {
    const dir = await partition('app-j-this-join-store-changelog')
    expect(await read(dir, '--key-decoder window-store:string -n 2')).toMatchObject([
      { key: { key: 'alice', sequence: 1 } },
      { key: { key: 'bob', sequence: 2 } },
    ])
  })

  test.each([
    ['--key alice', 6],
    ['--key ZOË -i', 6],
    ['--key-regex ^alice', 12],
    ['--key-regex start', 0],
    ['--key alice --latest-per-key', 3],
    [`--key {"key":"alice","start":${START}} --latest-per-key`, 1],
  ])('%s selects %i records', async (flags, count) => {
    expect(
      await read(await partition('windows'), `--key-decoder window:string ${flags}`),
    ).toHaveLength(count)
  })

  test('erase removes all windows of a key, and no others', async () => {
    const dir = await partition('app-counts-changelog')
    const others = await read(dir, `${COUNTS} --key-regex ^(?!alice$)`)
    await run(Erase, dir, `${COUNTS} --key alice --yes --no-backup`)
    expect(others).toHaveLength(18)
    expect(await read(dir, COUNTS)).toEqual(others)
  })

  test('a cluster gives the same as a directory', async () => {
    const broker = await startBroker({ topics: { t: { partitions: 1 } } })
    atEndOfTest(() => broker.close())
    const cluster = `--bootstrap-server=${broker.bootstrapServers.join()}`
    await run(
      Append,
      cluster,
      `--topic t '${written('app-counts-changelog')}' --input ndjson --encoding base64`,
    )
    const flags = `${COUNTS} --key bob --latest-per-key`
    expect(await read(cluster, `--topic t ${flags}`)).toEqual(
      await read(await partition('app-counts-changelog'), flags),
    )
    expect(await run(Read, cluster, '--topic t --key bob')).toContain('window-store:string')
  })

  test.each([
    ['int', '0000002a', 42],
    ['json', Buffer.from('{"a": [1]}').toString('hex'), { a: [1] }],
    ['avro', '0000000007026102', { name: 'a', age: 1 }],
    ['module', '6162', 'AB'],
  ])('the inner key can be read by %s', async (name, hex, key) => {
    const dir = await ofHex(`${hex}${START_HEX}:00`)
    const inner =
      name === 'module'
        ? file('m.mjs', 'export default async (it) => String(it).toUpperCase()')
        : name
    const schemas = dirname(file('7.avsc', readFileSync(fixture('user.avsc'))))
    const flags = `--key-decoder 'window:${inner}' --key-schema '${schemas}'`
    expect((await read(dir, flags))[0]?.key).toEqual({ key, start: START })
    const [row] = await parquetReadObjects({ file: await parquet(dir, flags) })
    expect(row?.['key']).toEqual({
      key: name === 'json' ? { a: [1n] } : key,
      start: new Date(START),
    })
  })

  test.each(['window', 'window-store', 'session'])('%s leaves plain keys', async (kind) => {
    const dir = await partitionOf('a:1\nthe-key-of-a-customer:2', '-K:')
    await expectUndecoded(dir, `--key-decoder ${kind}:string`, `like a ${kind} key`)
  })
})

describe('Kafka Connect', () => {
  const decimal =
    '{"type":"bytes","name":"org.apache.kafka.connect.data.Decimal","parameters":{"scale":"2"}}'

  test.each(['base64', 'numeric'])('decimals in %s become strings at any depth', async (format) => {
    const dir = await partition(`connect-${format}`)
    expect(
      await run(
        Read,
        dir,
        '--key-decoder connect --value-decoder connect --key k-7.90 --template %s',
      ),
    ).toBe(
      '{"id":9223372036854775807,"amount":"-7.90","lines":[{"price":"0.000000010"},' +
        '{"price":"12345678901234567890.123456789"},{"price":"0.000000000"}],' +
        '"byName":{"net":"-7.90"},"byPrice":[["-7.90",1]],"rate":"0.125","day":20454,' +
        '"at":1767225600001,"blob":{"base64":"/w=="},"paid":true,"weight":19.99,"ratio":"NaN","unset":null}',
    )
    expect(await values(dir, '--value-decoder connect --where amount>100')).toMatchObject([
      { amount: '250.00' },
      { amount: '100.01' },
    ])
  })

  test('Parquet takes its types from the schema, also beside a record without one', async () => {
    const dir = await partition('connect-schemaless', await partition('connect-base64'))
    const file = await parquet(dir, '--value-decoder connect')
    expect(
      Object.fromEntries(parquetMetadata(file).schema.map((it) => [it.name, it])),
    ).toMatchObject({
      amount: { converted_type: 'DECIMAL', precision: 10, scale: 2 },
      price: { converted_type: 'DECIMAL', precision: 38, scale: 9 },
      weight: { type: 'FLOAT' },
      unset: { type: 'INT32' },
    })
    const rows = await parquetReadObjects({ file })
    expect(rows[1]?.['value']).toMatchObject({
      id: 2n ** 63n - 1n,
      amount: 250,
      day: new Date(START),
      at: new Date(START + 1),
    })
    expect(rows[3]?.['value']).toMatchObject({ n: 1n, amount: null })
  })

  test('a number keeps digits beyond its scale, and Parquet refuses them', async () => {
    const dir = await partitionOf(
      ['1E+2', '1.005'].map((it) => `{"payload":${it}, "schema":${decimal}}\n`).join(''),
    )
    expect(await values(dir, '--value-decoder connect')).toEqual(['100.00', '1.005'])
    const { stderr, exitStatus } = await runCommand(Export, [
      dir,
      '--value-decoder=connect',
      '-o',
      join(temporaryDir(), 'a.parquet'),
    ])
    expect([stderr, exitStatus]).toEqual([expect.stringContaining('1.005 does not fit'), 1])
  })

  test.each([
    ['{"payload":1}', 'just "schema" and "payload"'],
    ['{"schema":"v1","payload":1}', 'has no type'],
    ['{"schema":{"type":"int32"},"payload":"1"}', 'does not have the type'],
    ['{"schema":{"type":"int64"},"payload":9223372036854775808}', 'does not have the type'],
    ['{"schema":{"type":"struct","fields":[]},"payload":{"a":1}}', 'lacks the field payload.a'],
    [`{"schema":${decimal},"payload":"7.90"}`, 'does not have the type'],
    [`{"schema":${decimal},"payload":1e999999999}`, 'does not have the type'],
  ])('%s is left as it is', async (json, reason) => {
    await expectUndecoded(await partitionOf(json), '--value-decoder connect', reason)
  })

  test('a schema that is nested too deeply is left as it is', async () => {
    const schema = `${'{"type":"array","items":'.repeat(101)}{"type":"int32"}${'}'.repeat(101)}`
    const dir = await partitionOf(`{"schema":${schema},"payload":[]}`)
    await expectUndecoded(dir, '--value-decoder connect', 'more than 100 levels')
  })
})

describe('MirrorMaker', () => {
  test.each([
    [
      'checkpoints',
      '{"group":"billing","topic":"orders","partition":3}',
      '{"upstreamOffset":9007199254740993,"downstreamOffset":40,"metadata":"né"}',
    ],
    [
      'offset-syncs',
      '{"topic":"orders","partition":3}',
      '{"upstreamOffset":100,"downstreamOffset":90}',
    ],
    [
      'heartbeats',
      '{"sourceClusterAlias":"east","targetClusterAlias":"west"}',
      `{"timestamp":${START}}`,
    ],
  ])('read, dump and export decode %s', async (name, key, value) => {
    const dir = await partition(name)
    for (const command of [Read, Dump, Export])
      expect(await run(command, dir, `--decoder ${name} --format ndjson`)).toContain(
        `"key":${key},"value":${value}`,
      )
    await expectUndecoded(await partition('windows'), `--decoder ${name}`, `MirrorMaker's ${name}`)
  })

  test.each([
    [`0000${START_HEX}00`, 'it has 11 bytes, not 10'],
    [`0001${START_HEX}`, 'its version is 1, not 0'],
  ])('the heartbeat %s is left as it is', async (value, reason) => {
    await expectUndecoded(
      await partitionOf(value, '--encoding=hex'),
      '--decoder heartbeats',
      reason,
    )
  })

  test('the library takes the option decoder', async () => {
    const dir = await partition('heartbeats')
    const expected = { key: { targetClusterAlias: 'west' }, value: { timestamp: START } }
    const output = join(temporaryDir(), 'out.ndjson')
    await exportRecords(dir, { decoder: 'heartbeats', output })
    const records = pairsOf(readFileSync(output, 'utf8'))
    for await (const record of readRecords(dir, { decoder: 'heartbeats' })) records.push(record)
    expect(records).toMatchObject([expected, expected])
  })

  test('erase and Parquet see the fields', async () => {
    const dir = await partition('checkpoints')
    await run(Erase, dir, '--decoder checkpoints --where downstreamOffset=40 --yes')
    expect(
      await parquetReadObjects({ file: await parquet(dir, '--decoder checkpoints') }),
    ).toMatchObject([{ key: { group: 'audit' }, value: { upstreamOffset: 7n } }])
  })
})

describe('AWS Glue', () => {
  const user = { name: 'ada'.repeat(20), age: 36 }
  const messages = [ORDER, { sku: 'pen' }, { order: 17 }]

  test.each([
    ['avro', 'user.avsc', [user]],
    ['protobuf', 'shop.proto', messages],
    ['protobuf', 'shop.desc', messages],
  ])('%s is read with %s, plain and with zlib', async (format, name, once) => {
    const dir = await partition(`glue-${format}`)
    const schemas = dirname(file(name.replace(/\w+/, GLUE_ID), readFileSync(fixture(name))))
    copyFileSync(fixture('money.proto'), join(schemas, 'money.proto'))
    for (const path of [fixture(name), schemas])
      expect(await values(dir, `--value-decoder ${format} --value-schema '${path}'`)).toEqual([
        ...once,
        ...once,
      ])
    await expectUndecoded(
      dir,
      `--value-decoder ${format} --value-schema '${temporaryDir()}'`,
      GLUE_ID,
    )
  })

  test('JSON needs no schema', async () => {
    expect(await values(await partition('glue-json'), '--value-decoder json-schema')).toEqual([
      user,
      user,
    ])
  })

  test('the records of a batch share the limit on decompression', async () => {
    const twice = file('in', readFileSync(written('glue-avro'), 'utf8').repeat(2))
    const dir = await partition(
      'glue-avro',
      await partitionOf('', twice, '--input=ndjson', '--encoding=base64'),
    )
    const flags = `--value-decoder avro ${schemaFlag('user.avsc')} --max-decompressed-bytes 100 --where age=36 --skip-damaged --template %o`
    const { stdout, stderr, exitStatus } = await runCommand(Read, [dir, ...shellWords(flags)])
    expect([stdout, exitStatus]).toEqual(['01245', 3])
    expect(stderr).toMatch(/offset 3 .* more than 100 bytes/)
  })

  test('Avro that only begins like the header keeps its meaning', async () => {
    const dir = await ofHex(`:030020${'61'.repeat(16)}`)
    const fields = ['int', 'int', 'string'].map((type, i) => ({ name: `f${i}`, type }))
    const schema = file('a.avsc', JSON.stringify({ type: 'record', name: 'A', fields }))
    expect(await values(dir, `--value-decoder avro --value-schema '${schema}'`)).toEqual([
      { f0: -2, f1: 0, f2: 'a'.repeat(16) },
    ])
    const both = await ofHex(`:030024${'61'.repeat(15)}020200`)
    expect(await run(Read, both, `--value-decoder avro --value-schema '${schema}'`)).toMatch(
      /both with and without the header.*"f0":-2/s,
    )
  })
})

describe('Protobuf', () => {
  const decoding = (schema: string): string => `--value-decoder protobuf ${schemaFlag(schema)}`

  test.each([
    ['shop.proto', /^[^\n]*are read as shop.Order;[^\n]*\n$/],
    ['shop.proto#Order', /^$/],
    ['all.desc#shop.Order', /^$/],
  ])('the records of kafkajs are read with %s', async (schema, note) => {
    const { stdout, stderr } = await runCommand(Read, [
      await partition('kafkajs'),
      '--format=ndjson',
      ...shellWords(decoding(schema)),
    ])
    expect(pairsOf(stdout).map(({ value }) => value)).toMatchObject([
      ORDER,
      { id: 'a' },
      { id: '' },
    ])
    expect(stderr).toMatch(note)
  })

  test.each([
    ['an unknown field', '0a01614801'],
    ['an unknown inner field', '1a024801'],
    ['another wire type', '0801'],
    ['a missing end', '0a0561'],
  ])('a record without indexes and with %s is left as it is', async (_, hex) => {
    await expectUndecoded(await ofHex(`:0000000007${hex}`), decoding('shop.proto'), 'indexes')
  })

  test('append and read take any message of a descriptor set', async () => {
    const schema = `${file('7.desc', readFileSync(fixture('all.desc')))}#Payment`
    const dir = await partitionOf('{"at":{"seconds":5}}', '--value-schema', schema)
    for (const each of ['money.proto', 'all.desc#Payment'])
      expect(await values(dir, decoding(each))).toEqual([{ at: { seconds: 5, nanos: 0 } }])
    expect(await run(Read, dir, decoding('all.desc'))).toContain('audit.proto is used')
  })

  test('a truncated descriptor set is refused', async () => {
    const schema = file('a.desc', readFileSync(fixture('shop.desc')).subarray(0, -5))
    const { stderr, exitStatus } = await runCommand(Read, [
      await partition('kafkajs'),
      '--value-decoder=protobuf',
      '--value-schema',
      schema,
    ])
    expect([stderr, exitStatus]).toEqual([expect.stringContaining('descriptor set is invalid'), 2])
  })
})

describe('headers', () => {
  const name = 'kafka_dlt-original-offset'
  const decoding = `--header-decoder ${name}=long --header-decoder kafka_dlt-original-partition=int`

  test.each([
    ['', Read, `partition=3]  [${name}=42]`],
    ['--template %h', Read, `${name}=42,`],
    [`--encoding hex --header ${name}=300`, Read, `[${name}=300]`],
    ['--format ndjson --encoding base64', Export, `["${name}","42"]`],
    ['--format csv', Export, `""${name}"",""42""`],
    ['--format text', Dump, `${name}=42,`],
  ])("Spring's are decoded with the flags '%s'", async (flags, command, text) => {
    expect(await run(command, await partition('dead-letters'), `${decoding} ${flags}`)).toContain(
      text,
    )
  })

  test('erase and the library decode them', async () => {
    const dir = await partition('dead-letters')
    await run(Erase, dir, `${decoding} --header ${name}=42 --yes`)
    const left = []
    for await (const { headers } of readRecords(dir, {
      headerDecoders: { [name]: 'long' },
      encoding: 'hex',
    }))
      left.push(new Map(headers).get(name))
    expect(left).toEqual(['300'])
  })

  test('one of another size is left as it is', async () => {
    await expectUndecoded(
      await partition('dead-letters'),
      `--header-decoder ${name}=int`,
      `the header ${name} at offset 0`,
    )
  })
})

test.each([
  ['--header-decoder=long', 'NAME=DECODER'],
  ['--header-decoder=a=lung', '"lung" is not a decoder'],
  ['--key-decoder=window', 'window:string'],
])('%s is refused', async (flag, text) => {
  const { stderr, exitStatus } = await runCommand(Read, [await partition('windows'), flag])
  expect([stderr, exitStatus]).toEqual([expect.stringContaining(text), 2])
})

describe('a search that finds nothing', () => {
  test.each([
    ['windows', '--key alice', '--key-decoder window:string'],
    ['windows', '--where $>1', '--value-decoder long'],
    ['long-windows', '--key 5', '--key-decoder window:long'],
    ['app-counts-changelog', '--key-regex ^bob$', '--key-decoder window-store:string'],
    ['app-visits-changelog', '--key alice', '--key-decoder session:string'],
    ['connect-base64', '--where amount>100', '--value-decoder connect'],
    ['connect-base64', '--key k250.00', '--key-decoder connect'],
    ['checkpoints', '--where upstreamOffset=7', '--decoder checkpoints'],
    ['offset-syncs', '--where upstreamOffset=100', '--decoder offset-syncs'],
    ['heartbeats', '--where timestamp>0', '--decoder heartbeats'],
    [
      'dead-letters',
      '--header kafka_dlt-original-offset=42',
      '--header-decoder kafka_dlt-original-offset=long',
    ],
  ])('in %s with %s names %s once, which helps', async (topic, filter, hint) => {
    const logDir = temporaryDir()
    for (const name of ['t-0', 't-1']) await partition(topic, join(logDir, name))
    for (const [command, flag] of [
      [Read, '--count'],
      [Export, '--format csv'],
      [Erase, '--dry-run'],
    ] as const) {
      const { output, exitStatus } = await runCommand(command, [
        logDir,
        ...`--topic t ${filter} ${flag}`.split(' '),
      ])
      expect(output.split(`try ${hint}`)).toHaveLength(2)
      // Connect's values are JSON, so a condition can be tried on them.
      const isUntried = filter.startsWith('--where') && topic !== 'connect-base64'
      const leavesKey = command === Erase && filter.startsWith('--key')
      expect(exitStatus !== 0).toBe(isUntried || leavesKey)
    }
    expect(await run(Read, logDir, `${filter} ${hint} --count`)).toMatch(/^[1-9]\d*\n$/)
  })

  test.each([
    ['app-visits-changelog', '--key alice --key-decoder window:string', 'session:string'],
    ['windows', '--key alice --latest-per-key', 'window:string'],
    ['glue-avro', '--value-regex Lovelace.{9}36', 'AWS Glue'],
    ['connect-base64', '--where ?payload.amount>100', 'payload.amount is compared with a number'],
  ])('in %s with %s says "%s"', async (topic, flags, text) => {
    expect(await run(Read, await partition(topic), flags)).toContain(text)
  })

  test.each([
    ['--key-regex ^bob', '6\n'],
    ['--key nobody --key-decoder window:string', '0\n'],
    [`--key 61${START_HEX} --key-encoding hex`, '0\n'],
    ['--tombstones', '0\n'],
  ])('%s needs no hint', async (flags, output) => {
    expect(await run(Read, await partition('windows'), `${flags} --count`)).toBe(output)
  })
})
