import avro from 'avsc'
import { mkdirSync, writeFileSync } from 'node:fs'
import { createServer, type Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import protobuf from 'protobufjs'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import Read from '../../../src/commands/read.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { Log } from '../../../src/storage/log/log.ts'
import { runCommand } from '../../support/run-command.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'

type Part = Buffer | null

function partition(
  ...records: readonly { key?: Part; value: Part; headers?: Record<string, Buffer> }[]
): string {
  const dir = join(temporaryDir(), 'orders-0')
  const log = Log.open(dir, { now: () => 1000n })
  const builder = new BatchBuilder()
  for (const { key = null, value, headers = {} } of records) {
    const list = Object.entries(headers).map(([name, each]) => ({
      key: Buffer.from(name),
      value: each,
    }))
    builder.append(1000n, { key, value, headers: list })
  }
  log.appendAsLeader(builder.build() ?? Buffer.alloc(0))
  log.close()
  return dir
}

/** The values as JSON, and stderr. */
async function values(
  dir: string,
  ...flags: string[]
): Promise<{ found: unknown[]; stderr: string }> {
  const run = await runCommand(Read, [dir, '--format', 'ndjson', ...flags])
  const lines = run.stdout.split('\n').filter((line) => line !== '')
  const found = lines.map((line) => /"value":(.*),"headers"/.exec(line)?.[1])
  return { found, stderr: run.stderr }
}

const AVRO_SCHEMA = {
  type: 'record',
  name: 'Order',
  fields: [
    { name: 'id', type: 'long' },
    { name: 'customer', type: ['null', 'string'] },
    { name: 'price', type: { type: 'bytes', logicalType: 'decimal', precision: 9, scale: 2 } },
  ],
} as const
const PROTO = `syntax = "proto3"; package shop;
message Customer { string name = 1; }
message Order { int64 id = 1; Customer customer = 2; message Line { string sku = 1; } repeated Line lines = 3; }`

const id = (value: number): Buffer => Buffer.from([0, 0, 0, 0, value])
const order = (orderId: number): Buffer =>
  avro.Type.forSchema(AVRO_SCHEMA as unknown as avro.Schema).toBuffer({
    id: orderId,
    customer: 'Ada',
    price: Buffer.from([0x03, 0xe7]),
  })
const ORDER = '{"id":7,"customer":"Ada","price":"9.99"}'

describe('numbers and texts', () => {
  const long = Buffer.alloc(8)
  long.writeBigInt64BE(9007199254740993n)
  const double = Buffer.alloc(8)
  double.writeDoubleBE(9.5)
  test.each([
    ['int', Buffer.from([0, 0, 1, 0]), '256'],
    ['long', long, '9007199254740993'],
    ['double', double, '9.5'],
    ['string', Buffer.from('a"b'), '"a\\"b"'],
    ['hex', Buffer.from([1, 255]), '"01ff"'],
    ['json', Buffer.from('{\n"a": 9007199254740993}'), '{"a":9007199254740993}'],
    ['json-schema', Buffer.concat([id(3), Buffer.from('{"a":1}')]), '{"a":1}'],
    [
      'uuid',
      Buffer.from('0123456789abcdef0123456789abcdef', 'hex'),
      '"01234567-89ab-cdef-0123-456789abcdef"',
    ],
  ])('%s', async (decoder, value, expected) => {
    expect(await values(partition({ value }, { value: null }), '--value-decoder', decoder)).toEqual(
      {
        found: [expected, 'null'],
        stderr: '',
      },
    )
  })

  test('keys are found by what they are', async () => {
    const dir = partition({ key: long, value: Buffer.from('a') }, { key: double, value: null })
    const argv = [dir, '--key-decoder', 'long', '--key', '9007199254740993']
    expect((await runCommand(Read, argv)).stdout).toMatch(/ 9007199254740993 {2}a\n$/)
  })

  test('what cannot be decoded stays, and is reported once', async () => {
    const dir = partition(...['x', 'y'].map((text) => ({ value: Buffer.from(text) })))
    const { found, stderr } = await values(dir, '--value-decoder', 'int')
    expect(found).toEqual(['"x"', '"y"'])
    expect(stderr.match(/cannot be decoded/g)).toHaveLength(1)
  })
})

describe('schemas', () => {
  const directory = temporaryDir()
  mkdirSync(join(directory, 'ids'))
  writeFileSync(join(directory, 'order.avsc'), JSON.stringify(AVRO_SCHEMA))
  writeFileSync(join(directory, 'ids/5.avsc'), JSON.stringify(AVRO_SCHEMA))
  writeFileSync(join(directory, 'shop.proto'), PROTO)
  const { root } = protobuf.parse(PROTO, { keepCase: true })
  const encoded = (name: string, message: object): Buffer =>
    Buffer.from(root.lookupType(name).encode(message).finish())
  const guid = Buffer.from('010123456789abcdef0123456789abcdef', 'hex')
  let server: Server
  let registry = ''
  const asked: string[] = []

  beforeAll(async () => {
    const answers: Record<string, unknown> = {
      '/schemas/ids/5': { schema: JSON.stringify(AVRO_SCHEMA) },
      '/schemas/guids/01234567-89ab-cdef-0123-456789abcdef': {
        schema: JSON.stringify(AVRO_SCHEMA),
      },
      '/schemas/ids/6': { schemaType: 'PROTOBUF', schema: PROTO },
      '/schemas/ids/8': {
        schema: '{"type":"record","name":"Box","fields":[{"name":"order","type":"Order"}]}',
        references: [{ name: 'Order', subject: 'orders-value', version: 2 }],
      },
      '/subjects/orders-value/versions/2': { schema: JSON.stringify(AVRO_SCHEMA) },
      '/schemas/ids/10': {
        schema:
          '{"type":"record","name":"Pair","fields":[{"name":"box","type":"Box"},{"name":"order","type":"Order"}]}',
        references: [
          { name: 'Box', subject: 'boxes-value', version: 1 },
          { name: 'Order', subject: 'orders-value', version: 2 },
        ],
      },
      '/subjects/boxes-value/versions/1': {
        schema: '{"type":"record","name":"Box","fields":[{"name":"order","type":"Order"}]}',
        references: [{ name: 'Order', subject: 'orders-value', version: 2 }],
      },
    }
    server = createServer((request, response) => {
      asked.push(request.url ?? '')
      const answer = answers[request.url?.split('?')[0] ?? '']
      response.statusCode = answer === undefined ? 404 : 200
      response.end(JSON.stringify(answer ?? { error_code: 40403, message: 'Schema not found' }))
    })
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
    registry = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  })
  afterAll(() => server.close())

  test('Avro from a file, a directory and a registry, with the id in front or in a header', async () => {
    const framed = Buffer.concat([id(5), order(7)])
    const dir = partition(
      { value: framed },
      { value: order(7), headers: { __value_schema_id: guid } },
      { value: order(7), headers: { __value_schema_id: id(5) } },
    )
    const avroOf = (...flags: string[]) => values(dir, '--value-decoder', 'avro', ...flags)
    const all = { found: [ORDER, ORDER, ORDER], stderr: '' }
    expect(await avroOf('--schema-registry', registry)).toEqual(all)
    expect(asked).toHaveLength(2)
    expect(await avroOf('--value-schema', join(directory, 'order.avsc'))).toEqual(all)
    const byId = await avroOf('--value-schema', join(directory, 'ids'))
    expect(byId.found.filter((value) => value === ORDER)).toHaveLength(2)
    expect(byId.stderr).toContain('has no schema with the id 01234567-')
    const where = await avroOf('--schema-registry', registry, '--where', 'price = 9.99', '-n', '1')
    expect(where.found).toEqual([ORDER])
  })

  test('schemas that refer to others', async () => {
    const dir = partition({ value: Buffer.concat([id(8), order(7)]) })
    const found = await values(dir, '--value-decoder', 'avro', '--schema-registry', registry)
    expect(found).toEqual({ found: [`{"order":${ORDER}}`], stderr: '' })
    const pair = partition({ value: Buffer.concat([id(10), order(7), order(7)]) })
    expect(await values(pair, '--value-decoder', 'avro', '--schema-registry', registry)).toEqual({
      found: [`{"box":{"order":${ORDER}},"order":${ORDER}}`],
      stderr: '',
    })
  })

  test('a .proto file and what it imports, of the same package and twice too', async () => {
    const schemas = join(temporaryDir(), 'schemas')
    mkdirSync(join(schemas, 'shop'), { recursive: true })
    const head = 'syntax = "proto3"; package shop;'
    const files = {
      'shop/money.proto': `${head} message Money { int64 units = 1; }`,
      'shop/line.proto': `${head} import "shop/money.proto"; message Line { Money price = 1; }`,
      'shop/order.proto': `${head} import "shop/line.proto"; import "shop/money.proto";
        message Order { string id = 1; repeated Line lines = 2; Money total = 3; }`,
    }
    for (const [name, text] of Object.entries(files)) writeFileSync(join(schemas, name), text)
    const value = Buffer.from([0x0a, 1, 0x61, 0x12, 4, 0x0a, 2, 0x08, 5, 0x1a, 2, 0x08, 5])
    const schema = ['--value-schema', join(schemas, 'shop/order.proto')]
    expect(await values(partition({ value }), '--value-decoder', 'protobuf', ...schema)).toEqual({
      found: ['{"lines":[{"price":{"units":5}}],"id":"a","total":{"units":5}}'],
      stderr: '',
    })
  })

  test.each([
    ['avro', 'order.avsc', '{"type":"record","name":"A","fields":[{"name":"a","type":"B"}]}'],
    ['protobuf', 'order.proto', 'message {'],
    ['protobuf', 'order.proto#Other', 'syntax = "proto3"; message Order { string id = 1; }'],
  ])('%s refuses a mistake in %s before it reads', async (decoder, name, text) => {
    const path = join(temporaryDir(), name)
    writeFileSync(path.replace(/#.*/, ''), text)
    const argv = [partition({ value: null }), '--value-decoder', decoder, '--value-schema', path]
    const run = await runCommand(Read, argv)
    expect(run).toMatchObject({ stdout: '', exitStatus: 2 })
    expect(run.stderr).toContain('cannot be used as a schema')
  })

  test('unions of numbers and of records, which JavaScript cannot tell apart', async () => {
    const record = (name: string) => ({ type: 'record', name, fields: [{ name, type: 'int' }] })
    const schema = { type: 'array', items: ['int', 'double', record('a'), record('b'), 'null'] }
    const path = join(temporaryDir(), 'union.avsc')
    writeFileSync(path, JSON.stringify(schema))
    const type = avro.Type.forSchema(schema as unknown as avro.Schema, { wrapUnions: 'always' })
    const items = [{ int: 1 }, { double: 0.5 }, { b: { b: 2 } }, null]
    const dir = partition({ value: type.toBuffer(items) })
    const found = await values(dir, '--value-decoder', 'avro', '--value-schema', path)
    expect(found).toEqual({ found: ['[1,0.5,{"b":2},null]'], stderr: '' })
  })

  test('Protobuf with the indexes of a message', async () => {
    const customer = encoded('shop.Customer', { name: 'Ada' })
    const line = encoded('shop.Order.Line', { sku: 'x' })
    const dir = partition(
      { value: Buffer.concat([id(6), Buffer.from([0]), customer]) },
      { value: Buffer.concat([id(6), Buffer.from([4, 2, 0]), line]) },
      {
        value: line,
        headers: { __value_schema_id: Buffer.concat([id(6), Buffer.from([4, 2, 0])]) },
      },
    )
    expect(await values(dir, '--value-decoder', 'protobuf', '--schema-registry', registry)).toEqual(
      {
        found: ['{"name":"Ada"}', '{"sku":"x"}', '{"sku":"x"}'],
        stderr: '',
      },
    )
    const plain = partition({ value: encoded('shop.Order', { id: 7, customer: { name: 'Ada' } }) })
    const schema = `${join(directory, 'shop.proto')}#shop.Order`
    expect(await values(plain, '--value-decoder', 'protobuf', '--value-schema', schema)).toEqual({
      found: ['{"lines":[],"id":7,"customer":{"name":"Ada"}}'],
      stderr: '',
    })
  })

  test('an id that the registry does not know', async () => {
    const dir = partition({ value: Buffer.concat([id(9), order(7)]) })
    const { stderr } = await values(dir, '--value-decoder', 'avro', '--schema-registry', registry)
    expect(stderr).toContain('/schemas/ids/9 answered 404: Schema not found')
  })
})

test('a decoder of one’s own', async () => {
  const path = join(temporaryDir(), 'mine.mjs')
  writeFileSync(
    path,
    'export default (bytes, { topic, part }) => ({ topic, part, size: bytes.length })',
  )
  const { found } = await values(partition({ value: Buffer.from('abc') }), '--value-decoder', path)
  expect(found).toEqual(['{"topic":"orders","part":"value","size":3}'])
})

test.each([
  [['--value-decoder', 'avro'], 'the decoder avro needs a schema'],
  [['--value-decoder', 'xml'], '"xml" is not a decoder'],
  [['--value-decoder', 'avro', '--value-schema', 'none.avsc'], 'none.avsc: no such schema'],
])('%j is refused', async (flags, message) => {
  const run = await runCommand(Read, [partition({ value: null }), ...flags])
  expect(run).toMatchObject({ stdout: '', exitStatus: 2 })
  expect(run.stderr).toContain(message)
})

test('a decoder that waits only for some keys and values keeps the order of the records', async () => {
  const module = join(temporaryDir(), 'decoder.mjs')
  writeFileSync(
    module,
    `export default (b) => b[0] === 3 ? Promise.reject('no') : b[0] % 2 ? Promise.resolve(b[0]) : b[0]`,
  )
  const pairs = [
    [0, 1],
    [1, 2],
    [2, 2],
    [1, 3],
    [1, 1],
  ] as const
  const dir = partition(
    ...pairs.map(([key, value]) => ({ key: Buffer.of(key), value: Buffer.of(value) })),
  )
  const decoders = ['--key-decoder', module, '--value-decoder', module]
  const run = await runCommand(Read, [dir, ...decoders, '--template', '%k%s '])
  expect(run.stdout).toBe('01 12 22 1\x03 11 ')
  expect(run.stderr).toContain('the value at offset 3')
})
