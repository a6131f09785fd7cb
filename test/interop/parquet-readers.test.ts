import avro from 'avsc'
import { execFileSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import protobuf from 'protobufjs'
import { beforeAll, describe, expect, test } from 'vitest'
import Append from '../../src/commands/append.ts'
import Export from '../../src/commands/export.ts'
import { TYPE_SAMPLE_RECORDS } from '../../src/operations/export/type-passes.ts'
import { BatchBuilder } from '../../src/records/batch-builder.ts'
import { Log } from '../../src/storage/log/log.ts'
import { runCommand } from '../support/run-command.ts'
import { avroRecord, logical, SchemaLog } from '../support/schema-log.ts'
import {
  exportDays,
  SCHEMA_FORMATS,
  SCHEMA_PLACES,
  weekOfOrders,
} from '../support/week-of-orders.ts'
import { temporaryDir } from '../support/dirs/temporary.ts'
import { seededTopic } from '../support/dirs/seeded-topic.ts'
import { SEED } from '../support/part.ts'
import { withPieces } from '../support/pieces.ts'

const START = 1767225600000n
const SCHEMA = {
  type: 'record',
  name: 'Order',
  fields: [
    { name: 'id', type: 'long' },
    { name: 'quantity', type: 'int' },
    { name: 'customer', type: ['null', 'string'] },
    { name: 'price', type: { type: 'bytes', logicalType: 'decimal', precision: 9, scale: 2 } },
    { name: 'weight', type: 'double' },
    { name: 'isGift', type: 'boolean' },
    { name: 'placed', type: { type: 'long', logicalType: 'timestamp-millis' } },
    { name: 'due', type: { type: 'int', logicalType: 'date' } },
    { name: 'photo', type: 'bytes' },
    { name: 'tags', type: { type: 'array', items: 'string' } },
  ],
}
const PROTO = `syntax = "proto3"; import "google/protobuf/timestamp.proto";
message Order { uint64 id = 1; sint32 quantity = 2; double price = 3; bool isGift = 4; enum State { NEW = 0; PAID = 1; }
  State state = 5; google.protobuf.Timestamp placed = 6; repeated string tags = 7; bytes photo = 8; float weight = 9; }`

const dir = fileURLToPath(new URL('.', import.meta.url))
let python: string
beforeAll(() => {
  const requirements = join(dir, 'tables/requirements.txt')
  const setup = [join(dir, 'clients/setup-python.sh'), '', requirements]
  python = execFileSync('bash', setup, { encoding: 'utf8' }).trim()
}, 600_000)

interface Found {
  readonly pyarrow: { readonly rows: readonly { readonly value: unknown }[] }
  readonly duckdb: { readonly values: readonly unknown[] }
}

/** What the readers make of an export of these values, the last of which is a null. */
async function read(values: readonly Buffer[], ...argv: string[]): Promise<Found> {
  const dir = join(temporaryDir(), 'orders-0')
  const log = Log.open(dir, { now: () => START })
  const builder = new BatchBuilder()
  for (const [i, value] of [...values, null].entries()) {
    builder.append(START + BigInt(i), { key: Buffer.from(`k${i}`), value })
  }
  log.appendAsLeader(builder.build() ?? Buffer.alloc(0))
  log.close()
  const file = join(temporaryDir(), 'orders.parquet')
  const run = await runCommand(Export, [dir, '-o', file, '--key-as', 'utf8', ...argv])
  expect(run).toMatchObject({ stderr: '', exitStatus: 0 })
  return foundIn(file)
}

function foundIn(file: string): Found {
  const script = join(dir, 'tables/read_parquet.py')
  return JSON.parse(execFileSync(python, [script, file], { encoding: 'utf8' })) as Found
}

describe('pyarrow, pandas and DuckDB read typed columns', () => {
  test.each(['none', 'snappy', 'zstd'])('of Avro, compressed with %s', async (codec) => {
    const schema = join(temporaryDir(), 'order.avsc')
    writeFileSync(schema, JSON.stringify(SCHEMA))
    const type = avro.Type.forSchema(SCHEMA as unknown as avro.Schema)
    const order = (i: number): Buffer =>
      type.toBuffer({
        id: 2 ** 52 + i,
        quantity: i,
        customer: i === 0 ? null : 'Ada',
        price: Buffer.from([0x03, 0xe7 + i]),
        weight: 2,
        isGift: i === 1,
        placed: Number(START) + 5,
        due: 20454,
        photo: Buffer.from([1, 255]),
        tags: i === 0 ? [] : ['a', 'b'],
      })
    const argv = ['--value-decoder', 'avro', '--value-schema', schema, '--compression', codec]
    expect(await read([order(0), order(1)], ...argv)).toMatchObject({
      pyarrow: {
        types: {
          offset: 'int64',
          timestamp: 'timestamp[ms, tz=UTC]',
          key: 'string',
          'value.id': 'int64',
          'value.quantity': 'int32',
          'value.customer': 'string',
          'value.price': 'decimal128(9, 2)',
          'value.weight': 'double',
          'value.isGift': 'bool',
          'value.placed': 'timestamp[ms, tz=UTC]',
          'value.due': 'date32[day]',
          'value.photo': 'binary',
          'value.tags': 'list<element: string>',
        },
        rows: [
          {
            offset: 0,
            timestamp: '2026-01-01 00:00:00+00:00',
            key: 'k0',
            value: { id: 2 ** 52, customer: null, price: '9.99', due: '2026-01-01', tags: [] },
          },
          {
            offset: 1,
            key: 'k1',
            value: {
              customer: 'Ada',
              price: '10.00',
              isGift: true,
              placed: '2026-01-01 00:00:00.005000+00:00',
              photo: '01ff',
              tags: ['a', 'b'],
            },
          },
          { offset: 2, key: 'k2', value: null },
        ],
      },
      pandas: {
        types: { id: 'int64[pyarrow]', price: 'decimal128(9, 2)[pyarrow]' },
        sum: '19.99',
      },
      duckdb: { sum: '19.99', offsets: [[1], [2]] },
    })
  })

  test('of Protobuf', async () => {
    const schema = join(temporaryDir(), 'order.proto')
    writeFileSync(schema, PROTO)
    const { root } = protobuf.parse(PROTO, { keepCase: true })
    root.addJSON(protobuf.common.get('google/protobuf/timestamp.proto')?.nested ?? {})
    const order = root.lookupType('Order').encode({
      id: 7,
      quantity: -3,
      price: 9.5,
      state: 1,
      placed: { seconds: 1767225600, nanos: 5000 },
      tags: ['a'],
    })
    const argv = ['--value-decoder', 'protobuf', '--value-schema', schema]
    expect(await read([Buffer.from(order.finish())], ...argv)).toMatchObject({
      pyarrow: {
        types: {
          'value.id': 'uint64',
          'value.quantity': 'int32',
          'value.price': 'double',
          'value.weight': 'float',
          'value.isGift': 'bool',
          'value.state': 'string',
          'value.placed': 'timestamp[us, tz=UTC]',
        },
        rows: [
          {
            value: {
              id: 7,
              quantity: -3,
              state: 'PAID',
              placed: '2026-01-01 00:00:00.000005+00:00',
              tags: ['a'],
              photo: '',
            },
          },
          { value: null },
        ],
      },
      duckdb: { sum: 9.5 },
    })
  })

  test('of records in records, lists and unions of Avro', async () => {
    const item = { type: 'record', name: 'Item', fields: [{ name: 'sku', type: 'string' }] }
    const fields = [
      { name: 'price', type: ['int', 'double'] },
      { name: 'first', type: ['null', item] },
      { name: 'items', type: { type: 'array', items: ['null', 'Item'] } },
      { name: 'grid', type: { type: 'array', items: { type: 'array', items: 'long' } } },
      { name: 'counts', type: { type: 'map', values: 'long' } },
      { name: 'note', type: ['null', 'string', 'int'] },
      { name: 'paid', type: ['null', { type: 'long', logicalType: 'timestamp-micros' }] },
      { name: 'state', type: { type: 'enum', name: 'State', symbols: ['NEW', 'PAID'] } },
    ]
    const schema = join(temporaryDir(), 'order.avsc')
    const order = { type: 'record', name: 'Order', fields }
    writeFileSync(schema, JSON.stringify(order))
    const type = avro.Type.forSchema(order as unknown as avro.Schema, { wrapUnions: 'always' })
    const full = {
      price: { double: 0.5 },
      first: { Item: { sku: 'a' } },
      items: [null, { Item: { sku: '' } }],
      grid: [[1, 2], [], [3]],
      counts: { a: 1 },
      note: { int: 7 },
      paid: { long: Number(START) * 1000 + 5 },
      state: 'PAID',
    }
    const empty = { first: null, items: [], grid: [], counts: {}, note: null, paid: null }
    const values = [full, { ...full, price: { int: 1 }, ...empty }].map((each) =>
      type.toBuffer(each),
    )
    const { pyarrow, duckdb } = await read(
      values,
      '--value-decoder',
      'avro',
      '--value-schema',
      schema,
    )
    const expected = [
      {
        price: 0.5,
        first: { sku: 'a' },
        items: [null, { sku: '' }],
        grid: [[1, 2], [], [3]],
        counts: '{"a":1}',
        note: '7',
        paid: '2026-01-01 00:00:00.000005',
        state: 'PAID',
      },
      { ...empty, price: 1, counts: '{}', state: 'PAID' },
      null,
    ]
    for (const found of [duckdb.values, pyarrow.rows.map(({ value }) => value)])
      expect(JSON.parse(JSON.stringify(found).replaceAll('+00:00', ''))).toEqual(expected)
  })

  test('of JSON', async () => {
    const values = ['{"id":1,"price":1}', '{"id":2,"price":0.5,"note":"x"}'].map((text) =>
      Buffer.from(text),
    )
    expect(await read(values, '--value-as', 'decoded')).toMatchObject({
      pyarrow: {
        types: { 'value.id': 'int64', 'value.price': 'double', 'value.note': 'string' },
        rows: [{ value: { id: 1, note: null } }, { value: { note: 'x' } }, { value: null }],
      },
      duckdb: { sum: 1.5 },
    })
  })
})

test.each(['snappy', 'zstd'])(
  'they read the same from a file that workers have made with %s',
  async (codec) => {
    const valueAt = (n: number) => Buffer.from(JSON.stringify({ price: n, tags: [`t${n % 3}`] }))
    const logDir = seededTopic(SEED, { valueAt })
    const found = async (threads: string): Promise<Found> => {
      const file = join(temporaryDir(), 't.parquet')
      const flags = ['--value-as', 'decoded', '--compression', codec, '--threads', threads]
      expect((await runCommand(Export, [logDir, '-o', file, ...flags])).exitStatus).toBe(0)
      return foundIn(file)
    }
    const { result, passedBytes } = await withPieces(16_000, 'workers', () => found('4'))
    expect(passedBytes).toBeGreaterThan(0)
    expect(result).toEqual(await found('1'))
  },
)

describe.each(['csv', 'tsv.gz'])('DuckDB has the same sums for Parquet and for .%s', (suffix) => {
  const count = TYPE_SAMPLE_RECORDS + 1000
  /** The lines of records for `append`, of which some are tombstones. */
  const linesOf = (valueAt: (n: number) => string): string =>
    Array.from({ length: count }, (_, n) => `{"value":${n % 50 === 49 ? null : valueAt(n)}}`).join(
      '\n',
    )
  const fieldsAt = (n: number): string =>
    `"id":${2n ** 62n + BigInt(n)},"customer":{"debt":${-n},"name":"=A, \\"${n % 3}\\"\\n"},"weight":${n / 4 - 9},"tags":[${n},1]`
  const SUMS = [
    'count(*)',
    'sum(<id>)',
    'sum(<customer.debt>)',
    'sum(<weight>)',
    'count(DISTINCT <customer.name>)',
    'sum(list_sum(<tags>::BIGINT[]))',
    'sum(epoch_ms(timestamp))',
  ]

  /** A field is named as in `<customer.id>`. DuckDB finds the types of the CSV by itself. */
  async function sumsOf(argv: readonly string[], more: readonly string[]): Promise<string[]> {
    const select = `SELECT [${[...SUMS, ...more].map((sum) => `${sum}::TEXT`).join()}]`
    const queries: string[] = []
    for (const [name, column] of [
      ['parquet', 'value.$1'],
      [suffix, '"value.$1"'],
    ] as const) {
      const file = join(temporaryDir(), `orders.${name}`)
      const run = await runCommand(Export, [...argv, '--value-as', 'decoded', '-o', file])
      expect(run).toMatchObject({ stderr: '', exitStatus: 0 })
      queries.push(`${select.replaceAll(/<(.+?)>/g, column)} FROM '${file}'`)
    }
    const options = { input: JSON.stringify(queries), encoding: 'utf8' } as const
    const printed = execFileSync(python, [join(dir, 'tables/query.py')], options)
    const [[ofParquet], [ofCsv]] = JSON.parse(printed) as [[string[]], [string[]]]
    expect(ofCsv).toEqual(ofParquet)
    expect(ofCsv).not.toContain(null)
    return ofCsv
  }

  test('of JSON', async () => {
    const dir = join(temporaryDir(), 'orders-0')
    const stdin = linesOf((n) =>
      JSON.stringify(`{${fieldsAt(n)}${n > count - 3 ? ',"late":-0.5' : ''}}`),
    )
    await runCommand(Append, [dir, '--input=ndjson'], { stdin })
    const sums = await sumsOf([dir], ['sum(<late>)'])
    expect([sums[0], sums.at(-1)]).toEqual([String(count), '-0.5'])
  })

  test('of Avro', async () => {
    const log = new SchemaLog(
      'avro',
      avroRecord({
        id: 'long',
        customer: avroRecord({ debt: 'int', name: 'string' }, 'Customer'),
        weight: 'double',
        tags: { type: 'array', items: 'long' },
        price: logical('bytes', 'decimal', { precision: 9, scale: 2 }),
        placed: logical('long', 'timestamp-micros'),
        due: logical('int', 'date'),
      }),
    )
    const stdin = linesOf(
      (n) =>
        `{${fieldsAt(n)},"price":"${n - 9000}.01","placed":${1000n * START + BigInt(n)},"due":${n - 9}}`,
    )
    await log.append(stdin, '--input=ndjson')
    const more = ['sum(<price>::DECIMAL(9, 2))', 'sum(epoch_us(<placed>))', 'sum(epoch_ms(<due>))']
    expect((await sumsOf([log.dir, ...log.decoding], more))[0]).toBe(String(count))
  })
})

function query(...statements: string[]): unknown[] {
  const options = { input: JSON.stringify(statements), encoding: 'utf8' } as const
  const printed = execFileSync(python, [join(dir, 'tables/query.py')], options)
  return (JSON.parse(printed) as unknown[][]).map(([first]) => first)
}

test.each(SCHEMA_FORMATS)('DuckDB sums a week of %s with one glob', async (format) => {
  const select = `SELECT [count(*), sum(<id>), sum(<amount>), sum(<tip>),
    count(*) FILTER (<address.city> = 'Oslo, Nord'), count(undecodedValue)]::DOUBLE[]`
  const statements: string[] = []
  for (const place of SCHEMA_PLACES) {
    const week = await weekOfOrders(format, place)
    for (const [extension, column] of [
      ['parquet', 'value.$1'],
      ['csv', '"value.$1"'],
    ] as const) {
      const [file = ''] = await exportDays(week, extension)
      const glob = join(dirname(file), `day-*.${extension}`)
      statements.push(`${select.replaceAll(/<(.+?)>/g, column)} FROM '${glob}'`)
    }
  }
  expect(query(...statements)).toEqual(statements.map(() => [9, 28, 61.875, 2.5, 1, 1]))
})

test.each(['csv', 'tsv'])('DuckDB finds the quotes of a late cell in %s', async (extension) => {
  const dir = join(temporaryDir(), 'orders-0')
  const stdin = `${'{"sku":"A"}\n'.repeat(25_000)}{"sku":"red; large,\\tnew"}\n`
  await runCommand(Append, [dir], { stdin })
  const file = join(temporaryDir(), `fields.${extension}`)
  await runCommand(Export, [dir, '--value-as=decoded', '-o', file])
  expect(query(`SELECT max("value.sku") FROM '${file}'`)).toEqual(['red; large,\tnew'])
})
