import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import Append from '../../../src/commands/append.ts'
import Import from '../../../src/commands/import.ts'
import Read from '../../../src/commands/read.ts'
import { startBroker } from '../../../src/server/index.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { runCommand } from '../../support/run-command.ts'
import { avroRecord, SchemaLog } from '../../support/schema-log.ts'

const ORDER = avroRecord({ id: 'int' })

test('a table is refused if its keys have a schema, but no column', async () => {
  const log = new SchemaLog('avro', ORDER)
  const argv = [log.file('a.csv', 'id\n7\n'), '--key-schema', log.file('8.avsc', '"int"')]
  const { exitStatus, stderr } = await log.import(...argv)
  expect([exitStatus, stderr]).toEqual([1, expect.stringContaining('--key-column')])
  expect(existsSync(log.dir)).toBe(false)
  expect((await log.import(...argv, '--key-column', 'id')).exitStatus).toBe(0)
})

describe('with _schemas', () => {
  /** The versions get the ids from 1 on. */
  async function logWith(...versions: (object & { subject: string; version: number })[]) {
    const log = new SchemaLog('avro', ORDER)
    const lines = versions.map(({ subject, version, ...rest }, index) =>
      [
        { keytype: 'SCHEMA', subject, version, magic: 1 },
        { subject, version, id: index + 1, ...rest },
      ]
        .map((each) => JSON.stringify(each))
        .join('|'),
    )
    await runCommand(Append, [join(log.root, '_schemas-0'), '-K', '|'], { stdin: lines.join('\n') })
    return log
  }
  const versionOf = (version: number, schema: unknown, more = {}) => ({
    subject: 'orders-value',
    version,
    schema: JSON.stringify(schema, null, 1),
    ...more,
  })
  const orders = () =>
    logWith(
      versionOf(1, ORDER),
      versionOf(2, avroRecord({ id: 'long' })),
      versionOf(3, 'int', { deleted: true }),
    )
  const hexOf = async (dir: string): Promise<string> =>
    (await runCommand(Read, [dir, '--value-decoder', 'hex', '--template', '%s '])).stdout

  test('damage that may hide a later version is refused, unless the version is named', async () => {
    const log = await logWith(versionOf(1, ORDER))
    const schemas = join(log.root, '_schemas-0')
    const [key, value] = [
      { keytype: 'SCHEMA', subject: 'orders-value', version: 2 },
      versionOf(2, ORDER, { id: 2 }),
    ]
    await runCommand(Append, [
      schemas,
      '--key',
      JSON.stringify(key),
      '--value',
      JSON.stringify(value),
    ])
    const segment = join(schemas, '00000000000000000000.log')
    const bytes = readFileSync(segment)
    writeFileSync(segment, bytes.fill('X', bytes.length - 9, bytes.length - 8))
    const append = (subject: string) =>
      runCommand(Append, [log.dir, '--value-subject', subject], { stdin: '{"id":1}' })
    for (const subject of ['orders-value', 'orders-value@2', 'other']) {
      const { exitStatus, stderr } = await append(subject)
      expect([exitStatus, stderr]).toEqual([3, expect.stringContaining('may lack a version')])
    }
    expect(existsSync(log.dir)).toBe(false)
    expect((await append('orders-value')).stderr).toContain('orders-value@1')
    expect((await append('orders-value@1')).exitStatus).toBe(0)
    expect(await hexOf(log.dir)).toBe('000000000102 ')
  })

  test.each<[object, string[], string?]>([
    [{}, [], 'add --already-encrypted'],
    [{ tags: [] }, [], 'encrypts fields'],
    [{ tags: ['IN_METADATA'] }, [], 'encrypts fields'],
    [{ type: 'ENCRYPT_PAYLOAD' }, ['--already-encrypted'], 'encrypts all its bytes'],
    [{}, ['--already-encrypted']],
    [{ disabled: true }, []],
    [{ tags: ['PI'] }, []],
    [{ kind: 'TRANSFORM', type: 'CEL_FIELD' }, [], 'changes fields'],
    [{ kind: 'TRANSFORM', type: 'CEL', tags: [] }, [], 'add --already-encrypted'],
    [{ kind: 'TRANSFORM', type: 'CEL_FIELD' }, ['--already-encrypted']],
    [{ kind: 'TRANSFORM', type: 'CEL_FIELD', mode: 'READ' }, []],
    [{ kind: 'TRANSFORM', type: 'CEL_FIELD', tags: ['PI'] }, []],
  ])('a rule with %j and the flags %j', async (more, flags, refusal) => {
    const ruleSet = { domainRules: [{ name: 'hide', type: 'ENCRYPT', tags: ['PII'], ...more }] }
    const schema = { ...ORDER, fields: [{ name: 'a', type: 'string', 'confluent:tags': ['PII'] }] }
    const metadata = { tags: { 'Order.a': ['IN_METADATA'] } }
    const log = await logWith(versionOf(1, schema, { ruleSet, metadata }))
    const stdin = '{"value":null}\n{"value":{"a":"a"}}\n'
    for (const choice of [
      '--value-subject=orders-value',
      `--value-schema=${log.file('a.avsc', JSON.stringify(schema))}`,
    ]) {
      const { stderr, exitStatus } = await runCommand(
        Append,
        [log.dir, choice, '--input=ndjson', ...flags],
        { stdin },
      )
      expect([exitStatus, stderr]).toEqual(
        refusal ? [1, expect.stringContaining(refusal)] : [0, ''],
      )
    }
    expect(await hexOf(log.dir)).toBe((refusal ? ' ' : ' 00000000010261 ').repeat(2))
  })

  const PII = { 'confluent:tags': ['PII'] }
  const CARD = { name: 'card', type: ['string', 'null'], default: 'none', ...PII }
  const PAYER = { type: 'record', name: 'Payer', fields: [CARD] }
  const SCALARS = { b: 'boolean', f: 'float', d: 'double', l: 'long', card: 'string' }
  const scalars = { b: true, f: 1, d: 1, l: 2 ** 40, card: 'open' }
  const proto = (option: string): string =>
    `syntax = "proto3"; package shop; import "confluent/meta.proto";
    message Order { string card = 1; map<string, Payer> by = 2; message Payer { string card_no = 1 ${option}; } }`
  const inProto = [
    { card: 'open', by: { a: {} } },
    { by: { a: { cardNo: 'x' } } },
    'by.card_no',
  ] as const

  test.each<[string, unknown, unknown, unknown, string]>([
    ['AVRO', PAYER, { card: null }, {}, 'card'],
    ['AVRO', [ORDER, PAYER], { id: 1 }, { Payer: { card: { string: '' } } }, 'card'],
    [
      'AVRO',
      avroRecord({ ...SCALARS, by: { type: 'map', values: PAYER } }),
      { ...scalars, by: { a: { card: null } } },
      { ...scalars, by: { a: { card: null }, b: { card: 'x' } } },
      'by.b.card',
    ],
    [
      'AVRO',
      avroRecord({ ssn: { type: 'array', items: 'string' }, no_ssn: 'int' }),
      { ssn: [], no_ssn: 1 },
      { ssn: ['x'], no_ssn: 1 },
      'ssn[0]',
    ],
    ['PROTOBUF', proto('[(confluent.field_meta).tags = "PII"]'), ...inProto],
    ['PROTOBUF', proto("[(confluent.field_meta) = { tags: ['A', 'PII'] }]"), ...inProto],
    [
      'PROTOBUF',
      'message A { optional string a = 1 [(confluent.field_meta).tags = "PII"]; }',
      {},
      { a: 'x' },
      'a',
    ],
    ['PROTOBUF', 'message A { repeated string ssn = 1; }', {}, { ssn: ['x'] }, 'ssn'],
    [
      'JSON',
      {
        properties: { by: { items: { $ref: '#/definitions/payer' } } },
        definitions: { payer: { oneOf: [{ properties: { card: PII } }] } },
      },
      { card: 'open', by: [{ card: null }, {}] },
      { by: [{ card: 'x' }] },
      'by[0].card',
    ],
    ['JSON', { properties: { ssn: {} } }, { id: 1 }, { ssn: 'x' }, 'ssn'],
  ])(
    '%s %j takes %j, which has nothing to encrypt',
    async (schemaType, schema, open, secret, field) => {
      const ruleSet = { domainRules: [{ name: 'hide', type: 'ENCRYPT', tags: ['PII'] }] }
      const metadata = { tags: { '**.ssn': ['PII'] } }
      const text = typeof schema === 'string' && { schema }
      const { dir } = await logWith(
        versionOf(1, schema, { schemaType, ruleSet, metadata, ...text }),
      )
      const stdin = [open, secret].map((value) => JSON.stringify(value)).join('\n')
      const { stderr } = await runCommand(Append, [dir, '--value-subject=orders-value'], { stdin })
      expect(stderr).toContain(`line 2: the field "${field}" of the value is refused: the rule`)
      expect(await hexOf(dir)).toMatch(/^\w+ $/)
    },
  )

  test('a subject, a version, a file and another log directory give their ids', async () => {
    const { root: logDir, dir, schema } = await orders()
    const other = join(temporaryDir(), 'orders-0')
    for (const words of [
      [dir, '--value-subject', 'orders-value'],
      [logDir, '--topic', 'orders', '--value-subject', 'orders-value@1'],
      [dir, '--value-schema', schema],
      [other, '--value-schema', logDir],
    ])
      await runCommand(Append, [...words, '--value', '{"id":1}'])
    expect(await hexOf(dir)).toBe('000000000202 000000000102 000000000102 ')
    expect(await hexOf(other)).toBe('000000000202 ')
  })

  test.each([
    ['--value-subject orders-value@3', 'has no version 3 of the subject "orders-value"'],
    ['--key-schema FILE', 'in the subject "orders-key"'],
    ['--value-schema FILE --value-subject orders-value@1', 'leave out --value-schema or @1'],
    ['--value-schema FILE --register', '--schema-registry'],
    ['--value-schema FILE --input batches', 'already encoded'],
    ['--schema-registry URL', 'needs a schema'],
  ])('%s creates no partition', async (flags, reason) => {
    const { dir, schema } = await orders()
    const words = flags.split(' ').map((word) => (word === 'FILE' ? schema : word))
    const { stderr, exitStatus } = await runCommand(Append, [dir, ...words])
    expect(stderr).toContain(reason)
    expect([exitStatus, existsSync(dir)]).toEqual([2, false])
  })

  test.each([
    [
      'avro',
      'AVRO',
      { type: 'enum', name: 'Size', symbols: ['S'] },
      avroRecord({ a: 'Size' }),
      'S',
      '"S"',
    ],
    [
      'json-schema',
      'JSON',
      { type: 'integer' },
      { $id: 'https://shop.example/order', properties: { a: { $ref: 'Size' } } },
      '1',
      '1',
    ],
  ])('references of %s are followed', async (decoder, schemaType, size, order, cell, json) => {
    const references = [{ name: 'Size', subject: 'size', version: 1 }]
    const log = await logWith(
      versionOf(1, size, { schemaType, subject: 'size' }),
      versionOf(1, order, { schemaType, references }),
    )
    const file = log.file('a.csv', `a\n${cell}\nX\n`)
    const run = await runCommand(Import, [log.dir, file, '--value-subject', 'orders-value'])
    expect(run.stderr).toContain('line 3: the field "a"')
    const valid = log.file('b.csv', `a\n${cell}\n`)
    await runCommand(Import, [log.dir, valid, '--value-subject', 'orders-value'])
    const read = await runCommand(Read, [log.dir, '--value-decoder', decoder, '--template', '%s'])
    expect(read.output).toBe(`{"a":${json}}`)
  })
})

describe('with a registry', () => {
  async function served() {
    const broker = await startBroker({ schemaRegistry: true, topics: { orders: {} } })
    onTestFinished(() => broker.close())
    const url = broker.schemaRegistryUrl ?? ''
    const get = async (path: string): Promise<unknown> => (await fetch(`${url}/${path}`)).json()
    return { broker, registry: ['--schema-registry', url], get }
  }

  test('--register adds a file and its imports once, and a cluster gets the records', async () => {
    const { broker, registry, get } = await served()
    const log = new SchemaLog(
      'protobuf',
      'syntax = "proto3"; import "size.proto"; message M { Size a = 1; }',
    )
    log.file('size.proto', 'syntax = "proto3"; enum Size { S = 0; L = 1; }')
    const cluster = [
      '--bootstrap-server',
      broker.bootstrapServers.join(),
      '--topic',
      'orders',
      ...registry,
    ]
    const run = (...flags: string[]) =>
      runCommand(Import, [log.file('a.csv', 'a\nL\n'), ...cluster, ...flags])
    const file = ['--value-schema', log.schema]
    expect((await run(...file)).stderr).toContain('--register adds it')
    expect((await run(...file, '--register', '--dry-run')).stderr).toContain('would be registered')
    await run(join(log.root, 'missing.csv'), ...file, '--register')
    expect(await get('subjects')).toEqual([])

    expect((await run(...file, '--register')).stderr).toContain('is registered with the id 2')
    expect((await run(...file, '--register')).stderr).not.toContain('registered')
    await run('--value-subject', 'orders-value#M')
    expect(await get('subjects')).toEqual(['orders-value', 'size.proto'])
    const read = await runCommand(Read, [
      ...cluster,
      '--value-decoder',
      'protobuf',
      '--template',
      '%s',
    ])
    expect(read.output).toBe('{"a":"L"}'.repeat(3))
  })

  test('a file is found although it was registered in another spelling', async () => {
    const { registry } = await served()
    const logOf = (type: string) =>
      new SchemaLog('protobuf', `package shop; message M { optional ${type} a = 1; }`)
    await logOf('.shop.M').append('{}', ...registry, '--register')
    expect(await logOf('M').append('{}', ...registry)).toMatchObject({ exitStatus: 0 })
  })

  test.each([
    ['an incompatible', avroRecord({ id: 'int', added: 'int' })],
    ['an invalid', { ...ORDER, fields: [{ name: 'added', type: 'int', default: 'x' }] }],
  ])('%s file is refused, in a dry run too', async (_, schema) => {
    const { registry, get } = await served()
    await new SchemaLog('avro', ORDER).append('{"id":1}', ...registry, '--register')
    const log = new SchemaLog('avro', schema)
    for (const more of [['--dry-run'], []]) {
      const run = await log.import(
        log.file('a.csv', 'added\n1\n'),
        ...registry,
        '--register',
        ...more,
      )
      expect(run.stderr).toMatch(/Error: (?!line).*added/)
      expect([run.exitStatus, existsSync(log.dir)]).toEqual([1, false])
    }
    expect(await get('subjects/orders-value/versions')).toEqual([1])
  })
})

test('--register waits for the first record, and registers without any', async () => {
  const broker = await startBroker({ schemaRegistry: true })
  onTestFinished(() => broker.close())
  const log = new SchemaLog('avro', ORDER)
  const flags = [
    `--schema-registry=${broker.schemaRegistryUrl}`,
    '--register',
    '--key-schema',
    log.schema,
  ]
  const subjects = async () => (await fetch(`${broker.schemaRegistryUrl}/subjects`)).json()
  for (const run of [
    () => log.append('{"id":"x"}', ...flags, '--key=1'),
    () => log.append('{"id":1}', ...flags, '--key=x'),
    () => log.append('{', ...flags, '--input=ndjson'),
    () => log.import(log.file('a.csv', 'id\nx\n'), ...flags),
  ])
    expect([(await run()).exitStatus, await subjects()]).toEqual([1, []])
  await log.append('', ...flags)
  expect(await subjects()).toEqual(['orders-key', 'orders-value'])
})
