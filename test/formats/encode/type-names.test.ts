import { describe, expect, test } from 'vitest'
import Append from '../../../src/commands/append.ts'
import Export from '../../../src/commands/export.ts'
import Read from '../../../src/commands/read.ts'
import { readRecords } from '../../../src/operations/index.ts'
import { runCommand } from '../../support/run-command.ts'
import { avroRecord, type SchemaFormat, SchemaLog } from '../../support/schema-log.ts'

const PAID = avroRecord({ id: 'int' }, 'shop.Paid')
const EVENTS = [PAID, avroRecord({ id: 'int' }, 'shop.Refunded')]
const proto = (text: string) =>
  `syntax = "proto3"; package shop; message Paid { int32 id = 1; } ${text}`
const MESSAGES = proto('message Refunded { int32 id = 1; } message Sent { int32 to = 1; }')
const enumOf = (name: string) => ({ type: 'enum', name, symbols: ['OK'] })

async function logWith(format: SchemaFormat, schema: unknown, ...values: string[]) {
  const log = new SchemaLog(format, schema)
  const stdin = values.map((hex) => `0000000007${hex}\n`).join('')
  await runCommand(Append, [log.dir, '--value-encoding=hex'], { stdin })
  return log
}

test.each<[SchemaFormat, unknown, unknown, string]>([
  ['avro', 'shop.Refunded', EVENTS, '0202'],
  ['avro', { 'a-b': 'shop.Paid' }, avroRecord({ 'a-b': EVENTS }), '0002'],
  ['avro', { 1: 'shop.Refunded' }, { type: 'array', items: [...EVENTS, 'null'] }, '0404020200'],
  ['avro', { k: 'shop.Refunded' }, { type: 'map', values: EVENTS }, '02026b020200'],
  [
    'avro',
    ['B', { e: 'shop.Refunded' }],
    [avroRecord({ e: 'int' }, 'A'), avroRecord({ e: EVENTS }, 'B')],
    '020202',
  ],
  ['avro', 'Paid', [PAID, avroRecord({ id: 'int' }, 'Paid')], '0202'],
  ['avro', 'bytes', 'bytes', '0000000007ff'],
  ['avro', 'map', [PAID, { type: 'map', values: 'int' }], '02020469640200'],
  ['avro', 'B', [enumOf('A'), enumOf('B')], '0200'],
  ['avro', undefined, [avroRecord({ id: 'int', to: 'int' }), PAID], '0202'],
  ['protobuf', 'shop.Paid', MESSAGES, '000801'],
  ['protobuf', 'shop.Refunded', MESSAGES, '02020801'],
  ['protobuf', 'shop.Sent', MESSAGES, '02040801'],
  ['protobuf', undefined, proto('message Sent { int32 to = 1; }'), '000801'],
])('a value of %s with the valueType %j keeps its bytes', async (format, names, schema, hex) => {
  const log = await logWith(format, schema, hex)
  const line = await log.read('--format=ndjson')
  expect((JSON.parse(line) as { valueType?: unknown }).valueType).toEqual(names)
  for await (const record of readRecords(log.dir, {
    valueDecoder: format,
    valueSchema: log.schema,
  }))
    expect(record.valueType).toEqual(names)
  const file = `${log.root}/out.ndjson`
  await runCommand(Export, [log.dir, ...log.decoding, '-o', file])
  expect((await log.import(file)).stderr).toBe('')
  expect((await log.append(line, '--input=ndjson')).stderr).toBe('')
  expect(await log.stored()).toEqual([hex, hex, hex])
})

test('a key keeps its type', async () => {
  const { dir, schema } = new SchemaLog('avro', EVENTS)
  const stdin = '{"key":{"id":1},"keyType":"shop.Refunded","value":null}'
  await runCommand(Append, [dir, '--input=ndjson', '--key-schema', schema], { stdin })
  const { stdout } = await runCommand(Read, [
    dir,
    '--json',
    '--key-decoder=avro',
    '--key-schema',
    schema,
  ])
  expect(stdout).toContain('"keyType":"shop.Refunded"')
})

describe.each<[SchemaFormat, unknown, string, string]>([
  ['avro', EVENTS, '0002', '0202'],
  ['protobuf', MESSAGES, '000801', '02020801'],
])('in %s', (format, schema, paid, refunded) => {
  test.each<[unknown, string, string?]>([
    [undefined, paid, 'is written as shop.Paid, but fits shop.Refunded too'],
    ['shop.Lost', paid, 'as another type than "shop.Lost"'],
    ['shop.Sent', paid, 'as another type than "shop.Sent"'],
    [{ gone: 'shop.Paid' }, paid, 'lacks a part that valueType names'],
    ['old.Refunded', refunded, 'as another type than "old.Refunded"'],
    ['Refunded', refunded],
  ])('the valueType %j gives %s', async (valueType, hex, note) => {
    const log = new SchemaLog(format, schema)
    const line = `${JSON.stringify({ value: { id: 1 }, valueType })}\n`
    const { stderr } = await log.append(line + line, '--input=ndjson')
    expect(stderr.split(note ?? 'Note')).toHaveLength(note === undefined ? 1 : 2)
    expect(await log.stored()).toEqual([hex, hex])
  })
})

test('#Message goes before the valueType, with a note', async () => {
  const log = new SchemaLog('protobuf', MESSAGES)
  const words = [log.dir, '--input=ndjson', `--value-schema=${log.schema}#Paid`]
  const { stderr } = await runCommand(Append, words, {
    stdin: '{"value":{"id":1},"valueType":"shop.Refunded"}',
  })
  expect([stderr, await log.stored()]).toEqual([
    expect.stringContaining('shop.Refunded'),
    ['000801'],
  ])
})

test('a column valueType fills a field of that name', async () => {
  const log = new SchemaLog('avro', avroRecord({ value: 'int', valueType: 'string' }))
  await log.import(log.file('a.csv', 'value,valueType\n1,x\n'))
  expect(await log.values()).toEqual(['{"value":1,"valueType":"x"}'])
})

test('indexes that count a map get a note', async () => {
  const log = new SchemaLog(
    'protobuf',
    'message M { map<bool, bool> m = 1; message A {} message B {} }',
  )
  const { stderr } = await log.append('{"value":{},"valueType":"M.A"}', '--input=ndjson')
  expect([stderr, await log.stored()]).toEqual([
    expect.stringContaining('may find M.B'),
    ['040002'],
  ])
})

test.each([
  ['1801', 'the field number 3'],
  ['12021801', 'the field number 3'],
  ['0805', 'a value of the field e'],
])('read notes once that it drops %s', async (hex, what) => {
  const schema = 'message M { optional E e = 1; repeated M m = 2; } enum E { A = 0; }'
  const log = await logWith('protobuf', schema, '000800', `00${hex}`, `00${hex}`)
  const { stderr } = await runCommand(Read, [log.dir, ...log.decoding])
  expect(stderr.split(`${what}, which is unknown`)).toHaveLength(2)
})
