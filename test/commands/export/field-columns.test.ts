import { parse } from 'csv-parse/sync'
import * as fc from 'fast-check'
import { parquetMetadata, parquetSchema, type SchemaTree } from 'hyparquet'
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { gunzipSync } from 'node:zlib'
import { describe, expect, test } from 'vitest'
import Append from '../../../src/commands/append.ts'
import Export from '../../../src/commands/export.ts'
import Import from '../../../src/commands/import.ts'
import Read from '../../../src/commands/read.ts'
import { TYPE_SAMPLE_RECORDS } from '../../../src/operations/export/type-passes.ts'
import { exportRecords } from '../../../src/operations/index.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { Log } from '../../../src/storage/index.ts'
import { seededTopic } from '../../support/dirs/seeded-topic.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { runs } from '../../support/part.ts'
import { runCommand } from '../../support/run-command.ts'
import { avroRecord, logical, SchemaLog } from '../../support/schema-log.ts'

type Row = Record<string, string | null>

const TIME = 1767225600123
const DECODED = ['--value-as', 'decoded']
const SAMPLE = Array<string>(TYPE_SAMPLE_RECORDS + 10).fill('{"a":1}')

/** A text is a value, and anything else is a record as `append` takes it. */
async function partitionOf(...records: (string | null | object)[]): Promise<string> {
  const dir = join(temporaryDir(), 'orders-0')
  const lines = records.map((each) =>
    JSON.stringify({ timestamp: TIME, ...(each instanceof Object ? each : { value: each }) }),
  )
  const run = await runCommand(Append, [dir, '--input=ndjson'], { stdin: lines.join('\n') })
  expect(run.exitStatus, run.stderr).toBe(0)
  return dir
}

function rowsOf(text: string, delimiter = ','): Row[] {
  return parse(text, {
    columns: true,
    delimiter,
    cast: (cell, { quoting }) => (cell === '' && !quoting ? null : cell),
  })
}

/** Exports to a file, and checks that stdout gets the same. */
async function exported(...argv: string[]) {
  const file = join(temporaryDir(), 'out.csv')
  const { stderr, exitStatus } = await runCommand(Export, [...argv, ...DECODED, '-o', file])
  expect(exitStatus, stderr).toBe(0)
  const text = readFileSync(file, 'utf8')
  const printed = await runCommand(Export, [...argv, ...DECODED, '--format=csv'])
  expect(printed).toMatchObject({ stdout: text, stderr, exitStatus })
  const rows = rowsOf(text)
  const values = rows.map((row) =>
    Object.fromEntries(Object.entries(row).filter(([name]) => name.startsWith('value'))),
  )
  return { file, text, stderr, rows, values }
}

async function valuesOf(...values: string[]): Promise<Row[]> {
  return (await exported(await partitionOf(...values))).values
}

test('each field has a column, and a list stays JSON', async () => {
  const value = '{"customer": {"id": 7, "name": "Ada, B"}, "tags": ["a", {"b": 1}], "paid": true}'
  const dir = await partitionOf({ key: 'k', value, headers: [['h', '1']] }, '{"customer":null}')
  expect(await exported(dir)).toMatchObject({
    stderr: '',
    text: `\
offset,timestamp,timestampType,key,value.customer.id,value.customer.name,value.tags,value.paid,headers,\
partitionLeaderEpoch,producerId,producerEpoch,sequence,isTransactional,isControl,controlType,isTombstone,"keyEncoding"
0,2026-01-01T00:00:00.123Z,CreateTime,k,7,"Ada, B","[""a"",{""b"":1}]",true,"[[""h"",""1""]]",0,,,,,false,,false,utf8
1,2026-01-01T00:00:00.123Z,CreateTime,,,,,,[],0,,,,,false,,false,utf8
`,
  })
})

test('the columns are those of Parquet, and each cell has its field', async () => {
  const { json } = fc.letrec<{ json: unknown; object: object }>((tie) => ({
    json: fc.oneof(
      { maxDepth: 3 },
      fc.constantFrom<unknown>(null, true, -1, 0.5, '', 'é\t"\n,\\', [], [1, 'x']),
      { arbitrary: tie('object'), weight: 3 },
    ),
    object: fc.dictionary(fc.constantFrom('a', 'b', 'constructor'), tie('json')),
  }))
  const pathsOf = ({ element, children, path }: SchemaTree): string[][] =>
    children.length === 0 || element.converted_type === 'LIST' ? [path] : children.flatMap(pathsOf)
  const property = fc.property(fc.array(json, { minLength: 1, maxLength: 3 }), async (all) => {
    const dir = await partitionOf(...all.map((each) => JSON.stringify(each)))
    const file = join(temporaryDir(), 'out.parquet')
    await runCommand(Export, [dir, ...DECODED, '-o', file])
    const schema = parquetSchema(parquetMetadata(new Uint8Array(readFileSync(file)).buffer))
    const paths = pathsOf(schema)
    const { rows } = await exported(dir)
    expect(Object.keys(rows[0] ?? {}).filter((name) => !/Encoding|isTombstone/.test(name))).toEqual(
      paths.map((path) => path.join('.')),
    )
    for (const path of paths.filter(([part]) => part === 'value')) {
      const fields = all.map((value) =>
        path.reduce<unknown>(
          (it, name) => new Map<string, unknown>(Object.entries(it ?? {})).get(name) ?? null,
          { value },
        ),
      )
      const areTexts = fields.every((field) => field === null || typeof field === 'string')
      expect(rows.map((row) => row[path.join('.')])).toEqual(
        fields.map((field) => (field === null || areTexts ? field : JSON.stringify(field))),
      )
    }
  })
  await fc.assert(property, { numRuns: runs(20) })
})

test('numbers keep their digits and their signs', async () => {
  const numbers = ['-9223372036854775807', '19.90', '-1.123456789012345678901', '-1e-400', '-5']
  expect(await valuesOf(...numbers.map((text) => `{"n":${text}}`))).toEqual(
    numbers.map((text) => ({ 'value.n': text })),
  )
})

test('no two paths have one name', async () => {
  const value = { 'a.b': 1, a: { b: 2, '': 3 }, 'a[""]': 4, 'a ': 5, 'x\ny': 6, '\ud800': 7 }
  expect(await valuesOf(JSON.stringify(value))).toEqual([
    {
      'value["a.b"]': '1',
      'value.a.b': '2',
      'value.a[""]': '3',
      'value["a[\\"\\"]"]': '4',
      'value["a "]': '5',
      'value["x\\ny"]': '6',
      'value["\\ud800"]': '7',
    },
  ])
})

test('no cell or name is a formula', async () => {
  const value = { a: '=1+1', b: ' @x', c: '\t-a', d: '-5', e: 'x;=1', 'f;=1': ['=1'], '=g': '-' }
  const escaped = JSON.stringify(value).replace('"=1+1"', '"\\u003d1+1"')
  const dir = await partitionOf({ key: '+a', value: escaped }, '=2')
  const { text, rows } = await exported(dir)
  expect(text).toContain(',value.e,"value.f;=1",value.=g,')
  expect(text).toContain(`,'+a,'=1+1,' @x,"'\t-a",-5,"x;=1","[""=1""]",-,`)
  expect(rows).toMatchObject([{ keyEncoding: 'escaped' }, { undecodedValue: "'=2" }])
  expect((await exported(dir, '--no-escape-formulas')).text).toContain(',+a,=1+1, @x,')
})

test('a tombstone, an empty object, a null and what cannot be decoded all differ', async () => {
  const dir = await partitionOf('{"a":""}', null, '{}', 'null', 'no', '', {
    key: { base64: '/w==' },
    value: { base64: '/g==' },
  })
  const { rows, stderr } = await exported(dir)
  expect(stderr.match(/cannot be decoded/g)).toHaveLength(1)
  const names = ['value.a', 'isTombstone', 'undecodedValue', 'undecodedValueEncoding']
  expect(rows.map((row) => names.map((name) => row[name]))).toEqual([
    ['', 'false', null, null],
    [null, 'true', null, null],
    [null, 'false', null, null],
    [null, 'false', 'null', 'utf8'],
    [null, 'false', 'no', 'utf8'],
    [null, 'false', '', 'utf8'],
    [null, 'false', '/g==', 'base64'],
  ])
  expect(rows.at(-1)).toMatchObject({ key: '/w==', keyEncoding: 'base64' })
})

test.each([
  ['{"a":2.5}', { 'value.a': '2.5' }],
  ['{"a":2.5}\n{"a":"x"}', { 'value.a': '"x"' }],
  ['{"a":{"b":1}}', { 'value.a': '{"b":1}' }],
  ['{"b":{"c":true}}', { 'value.a': null, 'value.b.c': 'true' }],
  ['"text"', { value: '"text"' }],
  ['no', { 'value.a': null, undecodedValue: 'no' }],
])('the columns take %j behind the first records', async (late, last) => {
  const values = [...SAMPLE, ...late.split('\n')]
  const { rows } = await exported(await partitionOf(...values))
  expect(rows).toHaveLength(values.length)
  expect(rows.at(-1)).toMatchObject(last)
})

test('a compressed TSV file begins again for a late field', async () => {
  const large = 'x\t"'.repeat(100_000)
  const dir = await partitionOf(...SAMPLE, JSON.stringify({ b: large }))
  const file = join(temporaryDir(), 'out.tsv.gz')
  expect(await runCommand(Export, [dir, ...DECODED, '-o', file])).toMatchObject({ stderr: '' })
  const rows = rowsOf(gunzipSync(readFileSync(file)).toString(), '\t')
  expect(rows).toHaveLength(SAMPLE.length + 1)
  expect(rows.at(-1)).toMatchObject({ 'value.a': null, 'value.b': large })
})

test('the other columns of a topic with transactions are those of any CSV', async () => {
  const argv = [seededTopic(1, { batchCount: 20 }), '--control', '--merge=time']
  const plain = rowsOf((await runCommand(Export, [...argv, '--format=csv'])).stdout)
  expect(plain.map((row) => row['controlType'])).toContain('COMMIT')
  expect((await exported(...argv)).rows).toMatchObject(
    plain.map((row) => ({
      ...Object.fromEntries(Object.entries(row).filter(([name]) => !name.startsWith('value'))),
      timestamp: new Date(Number(row['timestamp'])).toISOString(),
      isTombstone: String(row['value'] === null),
    })),
  )
})

test('keys get columns if they are decoded', async () => {
  const dir = await partitionOf({ key: '{"id":1}', value: '{"a":2}' }, { key: 'no', value: null })
  expect((await exported(dir, '--key-decoder=json')).rows).toMatchObject([
    { 'key.id': '1', 'value.a': '2', undecodedKey: null },
    { 'key.id': null, 'value.a': null, undecodedKey: 'no' },
  ])
  const { stdout } = await runCommand(Export, [dir, '--format=csv', '--key-as=decoded'])
  expect(rowsOf(stdout)[0]).toMatchObject({
    'key.id': '1',
    value: '{"a":2}',
    valueEncoding: 'utf8',
  })
})

test('a decoder module gives dates, bytes and maps', async () => {
  const module = join(temporaryDir(), 'decoder.mjs')
  const value =
    "{ at: new Date(5), a: Buffer.of(255), b: Buffer.from('=1'), m: new Map([[1, 2n]]) }"
  writeFileSync(module, `export default () => (${value})`)
  expect((await exported(await partitionOf('x'), '--value-decoder', module)).values).toEqual([
    {
      'value.at': '1970-01-01T00:00:00.005Z',
      'value.a': '{"base64":"/w=="}',
      'value.b': "'=1",
      'value.m': '{"1":2}',
    },
  ])
})

describe('times', () => {
  test('a record without a time has none, and one beyond the calendar keeps its number', async () => {
    const dir = join(temporaryDir(), 'orders-0')
    const builder = new BatchBuilder({ baseOffset: 0n, partitionLeaderEpoch: 0 })
    for (const time of [-1n, 253402300800000n, 1767225600123456789n])
      builder.append(time, { key: null, value: Buffer.from('1') })
    const log = Log.open(dir)
    log.appendAsFollower(builder.build() ?? Buffer.alloc(0))
    log.close()
    expect((await exported(dir)).rows.map((row) => row['timestamp'])).toEqual([
      null,
      "'+010000-01-01T00:00:00.000Z",
      '1767225600123456789',
    ])
  })

  test('Avro has them in each unit, beside decimals and maps', async () => {
    const log = new SchemaLog(
      'avro',
      avroRecord({
        ms: logical('long', 'timestamp-millis'),
        local: ['null', logical('long', 'local-timestamp-micros')],
        ns: logical('long', 'timestamp-nanos'),
        day: logical('int', 'date'),
        clock: logical('int', 'time-millis'),
        steps: {
          type: 'array',
          items: avroRecord({ n: 'int', at: ['null', logical('int', 'date')] }, 'Step'),
        },
        price: logical('bytes', 'decimal', { precision: 30, scale: 2 }),
        counts: { type: 'map', values: 'long' },
      }),
    )
    const json = `{"ms":${TIME},"local":-1,"ns":${TIME}456789,"day":20454,"clock":45000250,\
"steps":[{"n":1,"at":1},{"n":2,"at":null}],"price":"-12345678901234567890.10","counts":{"a":1}}`
    expect(await log.appendValues(json, json)).toMatchObject({ exitStatus: 0 })
    const row = {
      'value.ms': '2026-01-01T00:00:00.123Z',
      'value.local': '1969-12-31T23:59:59.999999',
      'value.ns': '2026-01-01T00:00:00.123456789Z',
      'value.day': '2026-01-01',
      'value.clock': '12:30:00.250',
      'value.steps': '[{"n":1,"at":"1970-01-02"},{"n":2,"at":null}]',
      'value.price': '-12345678901234567890.10',
      'value.counts': '{"a":1}',
    }
    expect((await exported(log.dir, ...log.decoding)).values).toEqual([row, row])
  })

  test('a later version of a schema may add a field and change a unit', async () => {
    const schemas = join(temporaryDir(), 'schemas')
    const dir = join(dirname(schemas), 'orders-0')
    mkdirSync(schemas)
    const append = async (id: number, unit: string, more: object, lines: string) => {
      const at = logical('long', `timestamp-${unit}`)
      const schema = join(schemas, `${id}.avsc`)
      writeFileSync(
        schema,
        JSON.stringify(avroRecord({ at, all: { type: 'array', items: at }, ...more })),
      )
      const run = await runCommand(Append, [dir, '--value-schema', schema], { stdin: lines })
      expect(run.exitStatus, run.stderr).toBe(0)
    }
    await append(1, 'millis', {}, `{"at":${TIME},"all":[${TIME}]}\n`.repeat(SAMPLE.length))
    await append(2, 'micros', { note: 'string' }, `{"at":${TIME}456,"all":[],"note":"new"}`)
    const { values } = await exported(dir, '--value-decoder=avro', '--value-schema', schemas)
    const time = '2026-01-01T00:00:00.123000Z'
    expect([values[0], values.at(-1)]).toEqual([
      { 'value.at': time, 'value.all': `["${time}"]`, 'value.note': null },
      { 'value.at': '2026-01-01T00:00:00.123456Z', 'value.all': '[]', 'value.note': 'new' },
    ])
  })

  test('Protobuf keeps its nanoseconds', async () => {
    const log = new SchemaLog(
      'protobuf',
      'syntax = "proto3"; import "google/protobuf/timestamp.proto"; message M { google.protobuf.Timestamp at = 1; uint64 id = 2; }',
    )
    const json = '{"at":{"seconds":-1,"nanos":7},"id":18446744073709551615}'
    await log.appendValues(json, json, '{}')
    const row = { 'value.at': '1969-12-31T23:59:59.000000007Z', 'value.id': '18446744073709551615' }
    expect((await exported(log.dir, ...log.decoding)).values).toEqual([
      row,
      row,
      { 'value.at': null, 'value.id': '0' },
    ])
  })

  test('Debezium has zones, infinite times and durations', async () => {
    const fields = [
      ['zoned', 'string', 'ZonedTimestamp'],
      ['day', 'int32', 'Date'],
      ['span', 'int64', 'MicroTime'],
    ].map(([field, type, name = '']) => ({ field, type, name: `io.debezium.time.${name}` }))
    const payloads = [
      { zoned: '2026-01-01T01:00:00.5+01:00', day: 1, span: 5 },
      { zoned: 'infinity', day: -2_147_472_691, span: -5 },
    ]
    const schema = { type: 'struct', fields }
    const dir = await partitionOf(...payloads.map((payload) => JSON.stringify({ schema, payload })))
    const { values, stderr } = await exported(dir, '--value-decoder=debezium')
    expect(values).toEqual([
      {
        'value.zoned': '2026-01-01T00:00:00.500000Z',
        'value.day': '1970-01-02',
        'value.span': '5',
      },
      { 'value.zoned': 'infinity', 'value.day': "'-infinity", 'value.span': '-5' },
    ])
    expect(stderr).toContain('"value.span" has a time outside one day, which ISO 8601 cannot hold')
  })

  test('JSON without a schema may share a list with them', async () => {
    const items = { type: 'int32', name: 'io.debezium.time.Date' }
    const schema = { type: 'struct', fields: [{ field: 'days', type: 'array', items }] }
    const dir = await partitionOf(JSON.stringify({ schema, payload: { days: [1] } }), '{"days":[]}')
    expect((await exported(dir, '--value-decoder=debezium')).values).toEqual([
      { 'value.days': '["1970-01-02"]' },
      { 'value.days': '[]' },
    ])
  })
})

describe('such a file is for reading', () => {
  test.each([
    ['one field', '{"a":1}', DECODED, { 'value.a': '1' }],
    ['a value without fields', '"=1"', DECODED, { value: "'=1" }],
    ['decoded keys alone', 'v', ['--key-as=decoded'], { key: '5', value: 'v' }],
  ])('an import makes a value of each row that has %s', async (_, value, flags, cells) => {
    const dir = await partitionOf({ key: '5', value }, { key: '6', value: null })
    const file = join(temporaryDir(), 'out.txt')
    const run = await runCommand(Export, [dirname(dir), ...flags, '--format=csv', '-o', file])
    expect(run.stderr).toBe('')
    const copy = join(temporaryDir(), 'copy-3')
    expect(await runCommand(Import, [copy, file, '--format=csv'])).toMatchObject({ exitStatus: 0 })
    const { stdout } = await runCommand(Read, [copy, '--template', '[%k,%s]\\n'])
    expect(stdout.split('\n', 2).map((line): unknown => JSON.parse(line))).toMatchObject([
      [5, { topic: 'orders', offset: '0', ...cells }],
      [6, { isTombstone: 'true' }],
    ])
  })

  test('it is neither resumed nor added to', async () => {
    const dir = await partitionOf('{"a":1}')
    const { file, text } = await exported(dir)
    const again = await runCommand(Export, [dir, ...DECODED, '-o', file, '--resume'])
    expect(again.exitStatus).toBe(2)
    expect(again.stderr).toContain('--resume does not work with a column for each field')
    expect((await runCommand(Export, [dir, '-o', file, '--resume'])).exitStatus).toBe(2)
    await expect(exportRecords(dir, { output: file, resume: true })).rejects.toThrow(
      'not an export',
    )
    expect(readdirSync(dirname(file))).toEqual(['out.csv'])
    expect(readFileSync(file, 'utf8')).toBe(text)
  })

  test('damage leaves no file, unless it is skipped', async () => {
    const dir = join(temporaryDir(), 'orders-0')
    for (const stdin of ['{"a":1}', '{"damage":1}', '{"b":1}'])
      await runCommand(Append, [dir], { stdin })
    const log = join(dir, '00000000000000000000.log')
    writeFileSync(log, readFileSync(log, 'latin1').replace('damage', 'DAMAGE'), 'latin1')
    const file = join(temporaryDir(), 'out.csv')
    const argv = [dir, ...DECODED, '-o', file]
    expect((await runCommand(Export, argv)).exitStatus).toBe(3)
    expect(readdirSync(dirname(file))).toEqual([])
    expect((await runCommand(Export, [...argv, '--skip-damaged'])).exitStatus).toBe(3)
    expect(rowsOf(readFileSync(file, 'utf8'))).toMatchObject([
      { 'value.a': '1' },
      { 'value.b': '1' },
    ])
  })
})

test.each([
  ['csv', [], ',"valueEncoding"'],
  ['tsv', [], '\t"valueEncoding"'],
  ['csv', ['--value-as=decoded'], ',"keyEncoding"'],
])('the header of %s with %j shows DuckDB the quote', async (format, flags, end) => {
  const dir = join(temporaryDir(), 'orders-0')
  await runCommand(Append, [dir, '--value={"sku":"A"}'])
  const { stdout } = await runCommand(Export, [dir, '--format', format, ...flags])
  expect(stdout.split('\n')[0]?.slice(-end.length)).toBe(end)
})
