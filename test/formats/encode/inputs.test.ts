import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import Append from '../../../src/commands/append.ts'
import Export from '../../../src/commands/export.ts'
import Import from '../../../src/commands/import.ts'
import Read from '../../../src/commands/read.ts'
import { runCommand } from '../../support/run-command.ts'
import { avroRecord, logical, type SchemaFormat, SchemaLog } from '../../support/schema-log.ts'

const DATE = logical('int', 'date')
const MICROS = logical('long', 'timestamp-micros')
const PRICE = logical('bytes', 'decimal', { precision: 9, scale: 2 })

describe('a table', () => {
  async function imported(type: unknown, cells: string[], ...flags: string[]) {
    const log = new SchemaLog('avro', avroRecord({ id: 'int', a: type }))
    const file = log.file('a.csv', `id;a\n${cells.map((cell) => `1;${cell}\n`).join('')}`)
    return { log, ...(await log.import(file, ...flags)) }
  }

  test.each<[unknown, string[], unknown[], ...string[]]>([
    ['double', ['1.234', '0,5', ' 1 000,25 '], [1234, 0.5, 1000.25]],
    ['double', ['1.234', '1,234', '.5'], [1.234, 1234, 0.5]],
    [
      ['null', 'long'],
      ['007', '+5.0', '', '""'],
      [7, 5, null, null],
    ],
    [
      ['null', 'string'],
      [' 007', '', '""'],
      [' 007', null, ''],
    ],
    ['string', ['', 'null'], ['', 'null']],
    [
      ['long', 'string'],
      ['7', '007', '1.5'],
      [7, '007', '1.5'],
    ],
    [PRICE, ['1.2345E+03'], ['1234.50']],
    ['boolean', ['TRUE', 'no', '1'], [true, false, true]],
    [DATE, ['02/01/1970', '13.01.1970', '1970-01-03 00:00:00', '20455'], [1, 12, 2, 20455]],
    [DATE, ['02/01/1970'], [31], '--date-order', 'mdy'],
    [MICROS, ['1/1/1970 12:00:01.000002 AM'], [1_000_002]],
    [{ type: 'array', items: 'int' }, ['[1, 2]'], [[1, 2]]],
  ])('gives %j the cells %j', async (type, cells, values, ...flags) => {
    const { log } = await imported(type, cells, ...flags)
    expect(await log.values()).toEqual(values.map((a) => JSON.stringify({ id: 1, a })))
  })

  test.each<[unknown, string, string]>([
    ['double', '1,234', 'may be 1234 or 1.234'],
    ['int', '1.000', 'may be 1.000 or 1000'],
    ['long', '1.23457E+15', 'a spreadsheet has rounded'],
    ['long', '1e+15', 'a spreadsheet has rounded'],
    [logical('long', 'timestamp-millis'), '20260131120000', 'may be a date'],
    [logical('int', 'time-millis'), '930', 'may be hours and minutes'],
    ['int', '', 'the cell is empty'],
    [['null', 'int'], 'n/a', '"n/a" is not a number'],
    [DATE, '01/02/2026', '--date-order'],
    [DATE, '46023', 'does not look like days since 1970'],
    [MICROS, '1767225600000', 'does not look like microseconds since 1970'],
  ])('refuses for %j the cell %j, in a dry run too', async (type, cell, reason) => {
    const { log, stderr, exitStatus } = await imported(type, [cell], '--dry-run')
    expect(stderr).toContain('line 2: the field "a" of the value is refused')
    expect(stderr).toContain(reason)
    expect([exitStatus, existsSync(log.dir)]).toEqual([1, false])
  })

  test.each<[SchemaFormat, unknown, string]>([
    [
      'avro',
      avroRecord({ zip_code: 'string', value: PRICE, n: ['null', 'int'] }),
      '"1.50","n":null',
    ],
    [
      'protobuf',
      'syntax = "proto3"; message M { string zip_code = 1; double value = 2; optional int32 n = 3; }',
      '1.5',
    ],
    [
      'json-schema',
      {
        properties: {
          zip_code: { type: 'string' },
          value: { $ref: '#/$defs/price' },
          n: { type: 'integer' },
        },
        additionalProperties: false,
        $defs: { price: { type: 'number' } },
      },
      '1.5',
    ],
  ])('fills the fields of %s, which need not have its key', async (format, schema, rest) => {
    const log = new SchemaLog(format, schema)
    const file = log.file('a.csv', 'id,Zip Code,value,n\n7,10115,1.5,\n')
    expect((await log.import(file)).stderr).toContain('the field "id" of the value is refused')
    await log.import(file, '--key-column', 'id')
    expect(await log.read('--template', '%k %s')).toBe(`7 {"zip_code":"10115","value":${rest}}`)
  })

  test.each([
    ['n\tx\n25.000\t1\n', /line 2: .*"25.000" is ambiguous/],
    ['n;x\n25.000;52.5201\n', /line 2: .*"25.000" is ambiguous/],
    [
      `n\tx\n${'1\t1.234\n'.repeat(20_000)}1\t2,5\n`,
      /line 20002: .*were read with a decimal point/,
    ],
  ])('does not take a thousands separator for a point in silence (%#)', async (text, reason) => {
    const log = new SchemaLog('avro', avroRecord({ n: 'long', x: 'double' }))
    expect((await log.import(log.file('a.csv', text), '--dry-run')).stderr).toMatch(reason)
  })

  test('of a time series fills its fields, and a key of one field', async () => {
    const log = new SchemaLog('avro', avroRecord({ key: 'int', timestamp: DATE, value: 'double' }))
    const keys = ['--key-schema', log.file('8.avsc', JSON.stringify(avroRecord({ id: 'long' })))]
    await log.import(log.file('a.csv', 'key,timestamp,value\n7,1970-01-02,1.5\n'), ...keys)
    expect(await log.read(...keys, '--key-decoder=avro', '--template=%k %s')).toBe(
      '{"id":7} {"key":7,"timestamp":1,"value":1.5}',
    )
  })

  test('notes that quotes make an empty cell a string', async () => {
    expect((await imported(['null', 'string'], ['""'])).stderr).toContain('an empty cell in quotes')
  })

  test('is named in the error if there are several', async () => {
    const log = new SchemaLog('avro', avroRecord({ id: 'int' }))
    const run = await log.import(log.file('a.csv', 'id\n1\n'), log.file('b.csv', 'id\n2\nx\n'))
    expect(run.stderr).toContain('b.csv, line 3: the field "id"')
    expect(existsSync(log.dir)).toBe(false)
  })
})

test.each<[SchemaFormat, unknown, string]>([
  [
    'avro',
    avroRecord({
      id: 'long',
      price: PRICE,
      day: DATE,
      at: MICROS,
      f: 'float',
      u: ['int', 'string'],
    }),
    '{"id":9223372036854775807,"price":"1.50","day":1,"at":1000002,"f":"NaN","u":"1"}',
  ],
  ['avro', 'string', '"\\"a\\""'],
  ['avro', { type: 'enum', name: 'E', symbols: ['true'] }, '"true"'],
  ['avro', { type: 'map', values: 'int' }, '{"__proto__":1}'],
  ['avro', 'bytes', '"a"'],
  ['avro', 'bytes', '{"base64":"/w=="}'],
  ['avro', 'double', '"NaN"'],
  ['avro', PRICE, '"1.50"'],
  ['avro', MICROS, '5'],
  ['protobuf', 'message M { optional uint64 a = 1; optional bytes b = 2; }', '{"a":1}'],
  ['json-schema', { type: 'string' }, '"12"'],
])('%s of %j comes back from every decoded output', async (format, schema, value) => {
  const log = new SchemaLog(format, schema)
  await log.appendValues(value, 'null')
  for (const name of ['a.ndjson', 'a.csv', 'a.parquet']) {
    await runCommand(Export, [log.dir, ...log.decoding, '-n', '2', '-o', join(log.root, name)])
    const { stderr, exitStatus } = await log.import(join(log.root, name))
    expect(exitStatus, `${name}: ${stderr}`).toBe(0)
  }
  await log.append(await log.read('-n', '1', '--template', '%s\\n'))
  expect((await log.values()).join()).toBe(`${value},null,`.repeat(4) + value)
})

test.each<[SchemaFormat, unknown, string, string]>([
  ['avro', DATE, '"20260131"', 'may be a date'],
  ['json-schema', {}, '[{"a":"x","a":1}]', 'given twice'],
  ['protobuf', 'message Ping {} message Order { optional bool a = 1; }', '{"a":true}', '"#Order"'],
])('%s of %j refuses %s, and says why', async (format, schema, value, reason) => {
  expect((await new SchemaLog(format, schema).appendValues(value)).stderr).toContain(reason)
})

test('a wrapper of bytes takes bare base64', async () => {
  const log = new SchemaLog(
    'protobuf',
    'import "google/protobuf/wrappers.proto"; message M { optional google.protobuf.BytesValue a = 1; }',
  )
  await log.appendValues('{"a":{"base64":"/w=="}}')
  expect(await log.values()).toEqual(['{"a":{"value":{"base64":"/w=="}}}'])
})

test('a timestamp of Parquet is converted to the unit of its field', async () => {
  const from = new SchemaLog('avro', avroRecord({ at: logical('long', 'timestamp-millis') }))
  await from.appendValues('{"at":5}')
  await runCommand(Export, [from.dir, ...from.decoding, '-o', join(from.root, 'a.parquet')])
  const to = new SchemaLog('avro', avroRecord({ at: MICROS }))
  await to.import(join(from.root, 'a.parquet'))
  expect(await to.values()).toEqual(['{"at":5000}'])
})

test('lines of objects may be saved on Windows, and -Z still makes a tombstone', async () => {
  const log = new SchemaLog('avro', avroRecord({ id: 'int' }))
  const lines = Buffer.from('\ufeffa|{"id":1}\r\n\r\nb|\r\nc|{"id":}\r\n', 'utf16le')
  expect((await log.append(lines, '-K', '|', '-Z')).stderr).toMatch(/line 4: .* is not JSON/)
  expect(await log.values()).toEqual(['{"id":1}', 'null'])
  expect((await log.append('', '--value', '{}')).exitStatus).toBe(1)
})

test('the header that names the former schema is left out', async () => {
  const log = new SchemaLog('avro', 'int')
  await log.append(
    '{"value":1,"headers":{"__value_schema_id":"a","__key_schema_id":"b"}}',
    '--input',
    'ndjson',
  )
  await log.import(log.file('a.txt', 'Offset:0\t__value_schema_id:a,__key_schema_id:b\tk\t2\n'))
  expect(await log.read('--template', '%s %h;')).toBe('1 __key_schema_id=b;2 __key_schema_id=b;')
})

test('records of topics that are left out need not comply', async () => {
  const log = new SchemaLog('avro', 'int')
  const stdin = [
    ['notes', 'x'],
    ['orders', 1],
    ['orders', 1.5],
  ]
    .map(([topic, value]) => `${JSON.stringify({ topic, partition: 0, value })}\n`)
    .join('')
  const flags = ['--topic', 'orders', '--partitions', '1', '--value-schema', log.schema]
  expect((await runCommand(Import, [log.root, ...flags], { stdin })).stderr).toContain('line 3: ')
  expect(await log.values()).toEqual(['1'])
})

test('the encoded key decides the partition', async () => {
  const { root, schema } = new SchemaLog('avro', 'int')
  const placed = async (topic: string, stdin: string, ...flags: string[]): Promise<string> => {
    await runCommand(Append, [root, '--topic', topic, '--partitions', '5', '-K', ':', ...flags], {
      stdin,
    })
    return (await runCommand(Read, [root, '--topic', topic, '--template', '%p %k %s\\n'])).stdout
  }
  const expected = await placed(
    'a',
    '000000000702:a\n000000000704:b\n000000000706:c\n',
    '--key-encoding',
    'hex',
    '--timestamp',
    '0',
  )
  expect(expected.split('\n')).toHaveLength(4)
  expect(
    await placed('b', '1:a\n2:b\nc\n', '--key', '3', '--key-schema', schema, '--timestamp', '0'),
  ).toBe(expected)
})
