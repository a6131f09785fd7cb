import { parquetMetadata, parquetReadObjects, type SchemaElement } from 'hyparquet'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import Append from '../../../src/commands/append.ts'
import Export from '../../../src/commands/export.ts'
import { TYPE_SAMPLE_RECORDS } from '../../../src/operations/export/type-passes.ts'
import { exportRecords } from '../../../src/operations/index.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { skipUnlessTaken } from '../../support/part.ts'
import { listenForTest } from '../../support/server/listening.ts'
import { runCommand } from '../../support/run-command.ts'
import { appendHex, avroRecord, SchemaLog } from '../../support/schema-log.ts'
import { served } from '../../support/server/served.ts'
import {
  exportDays,
  SCHEMA_FORMATS,
  SCHEMA_PLACES,
  weekOfOrders,
  writeSubject,
} from '../../support/week-of-orders.ts'

const bytesOf = (file: string): ArrayBuffer => new Uint8Array(readFileSync(file)).buffer
const schemaOf = (file: string): SchemaElement[] => parquetMetadata(bytesOf(file)).schema

/** The elements of a part, as in `amount:DOUBLE`. */
function columnsOf(file: string, part = 'value', next = 'headers'): string {
  const schema = schemaOf(file)
  const at = (wanted: string): number => schema.findIndex(({ name }) => name === wanted)
  return schema
    .slice(at(part), at(next))
    .map(({ name, type, logical_type: logical }) => {
      if (logical?.type === 'NULL') return `${name}:NULL`
      return type ? `${name}:${type.replace('BYTE_ARRAY', 'TEXT')}` : name
    })
    .join(' ')
}

async function exported(...words: string[]): Promise<string> {
  const file = join(temporaryDir(), 'day.parquet')
  const run = await runCommand(Export, [...words, '-o', file])
  expect(run).toMatchObject({ stderr: '', exitStatus: 0 })
  return file
}

async function valuesOf(file: string): Promise<unknown[]> {
  return (await parquetReadObjects({ file: bytesOf(file) })).map((row): unknown => row['value'])
}

const ORDER = 'value id:INT64 amount:DOUBLE tip:DOUBLE address city:TEXT'
const NOTHING = '--until-offset=0'

describe.each(SCHEMA_FORMATS)('the days of a topic of %s', (format) => {
  test.each(SCHEMA_PLACES)('have the same columns with a %s', async (place) => {
    skipUnlessTaken(3)
    const week = await weekOfOrders(format, place)
    const files = await exportDays(week, 'parquet')
    expect(files.map((file) => columnsOf(file))).toEqual(files.map(() => ORDER))
    expect(new Set(files.map((file) => JSON.stringify(schemaOf(file)))).size).toBe(1)
    const texts = (await exportDays(week, 'csv')).map((file) => readFileSync(file, 'utf8'))
    expect(new Set(texts.map((text) => text.split('\n')[0])).size).toBe(1)
    expect(texts[0]).toContain(',value.id,value.amount,value.tip,value.address.city,')
    expect(texts[1]).toContain(',k,1,10.0,,,')
  })

  test('have them in the library, and if the log is empty', async () => {
    const { logDir } = await weekOfOrders(format, '_schemas')
    const empty = join(temporaryDir(), 'orders-0')
    mkdirSync(empty)
    writeFileSync(join(empty, `${'0'.repeat(20)}.log`), '')
    const output = join(temporaryDir(), 'day.parquet')
    await exportRecords(empty, { output, valueDecoder: format, valueSchema: logDir })
    expect(columnsOf(output)).toBe(ORDER)
  })
})

describe('the days of JSON without a schema', () => {
  async function logOf(...lines: string[]): Promise<string[]> {
    const dir = join(temporaryDir(), 'orders-0')
    await runCommand(Append, [dir], { stdin: lines.join('\n') })
    return [dir, '--value-as=decoded']
  }

  test.each([
    ['20.00', 'a:DOUBLE'],
    ['-2e1', 'a:DOUBLE'],
    ['-20', 'a:INT64'],
    ['null', 'a:NULL'],
    ['[]', 'a list element:NULL'],
  ])('type %s', async (a, columns) => {
    expect(columnsOf(await exported(...(await logOf(`{"a":${a}}`))))).toBe(`value ${columns}`)
  })

  test('have the null type for the values of an empty log', async () => {
    const dir = join(temporaryDir(), 'orders-0')
    mkdirSync(dir)
    writeFileSync(join(dir, `${'0'.repeat(20)}.log`), '')
    expect(columnsOf(await exported(dir, '--value-as=decoded'))).toBe('value:NULL')
  })

  test('have the types of the first and last records of each partition of a cluster', async () => {
    const broker = await served({ topics: { orders: { partitions: 2 } } })
    const quiet = Array<string>(300).fill('{"amount":20,"geo":null}')
    const values = ['{"amount":0.5}', ...quiet, '{"geo":{"lat":1}}']
    await broker.seed('orders', [
      ...values.map((value) => ({ partition: 0, value })),
      { partition: 1, value: '{"tip":1}' },
    ])
    const words = ['-b', broker.bootstrapServers.join(), '--topic=orders', '--value-as=decoded']
    for (const day of [[], [NOTHING], ['--where=amount = 20']])
      expect(columnsOf(await exported(...words, ...day))).toBe(
        'value amount:DOUBLE geo lat:INT64 tip:INT64',
      )
  })

  test('do not become JSON text for a stray record at an end', async () => {
    const words = await logOf('1', '{"a":"x","b":0.5}', '{"a":1,"b":1}', '"test"')
    const file = await exported(...words, '--offset=2', '--until-offset=3')
    expect(columnsOf(file)).toBe('value a:INT64 b:DOUBLE')
  })
})

test('a day has keys of bytes if a key at an end of the log is not UTF-8', async () => {
  const dir = join(temporaryDir(), 'orders-0')
  await appendHex(dir, '000000000000007f:31', '0000000000000080:32')
  const file = join(temporaryDir(), 'day.parquet')
  for (const values of ['decoded', 'utf8']) {
    await runCommand(Export, [
      dir,
      `--value-as=${values}`,
      '--until-offset=1',
      '--force',
      '-o',
      file,
    ])
    expect(schemaOf(file).find(({ name }) => name === 'key')?.converted_type).toBeUndefined()
  }
})

describe('a JSON Schema', () => {
  const [integer, number, string] = [{ type: 'integer' }, { type: 'number' }, { type: 'string' }]
  const object = (properties: object) => ({ type: 'object', properties })

  async function logOf(a: unknown, ...lines: string[]): Promise<string[]> {
    const log = new SchemaLog('json-schema', { ...object({ a }), $defs: { n: number } })
    await runCommand(Append, [log.dir], { stdin: lines.join('\n') })
    return [log.dir, ...log.decoding]
  }

  test.each<[object, string]>([
    [{ type: ['null', 'boolean'] }, 'a:BOOLEAN'],
    [{ oneOf: [{ type: 'null' }, { $ref: '#/$defs/n' }] }, 'a:DOUBLE'],
    [{ anyOf: [integer, number] }, 'a:DOUBLE'],
    [{ type: ['integer', 'string'] }, 'a:TEXT'],
    [{ enum: [1, 2, null] }, 'a:INT64'],
    [{ const: 0.5 }, 'a:DOUBLE'],
    [{ type: 'array', items: object({ b: number }) }, 'a list element b:DOUBLE'],
    [{ prefixItems: [string], items: integer }, 'a list element:TEXT'],
    [{ allOf: [object({ b: integer }), object({ c: number })] }, 'a b:INT64 c:DOUBLE'],
    [{ oneOf: [object({ b: integer }), object({ c: number })] }, 'a b:INT64 c:DOUBLE'],
    [{ ...object({ b: number }), oneOf: [object({ b: integer }), object({})] }, 'a b:DOUBLE'],
    [{ ...object({ b: integer }), anyOf: [{ required: ['b'] }] }, 'a b:INT64'],
    [{ ...object({ b: integer }), if: {}, then: object({ c: number }) }, 'a b:INT64 c:DOUBLE'],
    [{ type: 'object', additionalProperties: integer }, 'a:TEXT'],
    [{ $ref: '#' }, 'a:TEXT'],
    [{}, 'a:TEXT'],
  ])('types %j', async (a, columns) => {
    expect(columnsOf(await exported(...(await logOf(a, '{}'))))).toBe(`value ${columns}`)
  })

  test('keeps an integer that is written with a fraction', async () => {
    expect(await valuesOf(await exported(...(await logOf(integer, '{"a":2.0}'))))).toEqual([
      { a: 2n },
    ])
  })

  test('rounds no fraction in a field that should be an integer', async () => {
    const file = await exported(...(await logOf(integer, '{"a":2.0}', '{"a":0.5}')))
    expect(await valuesOf(file)).toEqual([{ a: 2 }, { a: 0.5 }])
  })

  test('keeps a map as JSON, whatever names it has', async () => {
    const file = await exported(...(await logOf({ type: 'object' }, '{"a":{"x":1}}')))
    expect(await valuesOf(file)).toEqual([{ a: '{"x":1}' }])
  })

  test.each([1, TYPE_SAMPLE_RECORDS + 1])(
    'loses nothing that it lacks after %i values',
    async (n) => {
      const lines = [...Array<string>(n).fill('{"a":1}'), '{"a":9007199254740993,"b":true}']
      const values = await valuesOf(await exported(...(await logOf(number, ...lines))))
      expect(values.at(-1)).toEqual({
        a: n === 1 ? 9007199254740993n : '9007199254740993',
        b: true,
      })
    },
  )

  test('that cannot be read leaves the columns to the records', async () => {
    const file = join(temporaryDir(), 'day.parquet')
    const words = await logOf({ $ref: 'other.json' }, '{"a":1}')
    const { stderr, exitStatus } = await runCommand(Export, [...words, '-o', file])
    expect([exitStatus, stderr]).toEqual([0, expect.stringContaining('records decide the columns')])
    expect(columnsOf(file)).toBe('value a:INT64')
  })
})

describe('versions of Avro that disagree on a type', () => {
  /** Each value is the number of a version and the hex of its field. */
  async function logOf(types: string[], ...values: string[]): Promise<string[]> {
    const logDir = temporaryDir()
    await appendHex(join(logDir, 'orders-0'), ...values.map((hex) => `61:000000000${hex}`))
    await writeSubject(
      logDir,
      types.map((a) => ({ schema: JSON.stringify(avroRecord({ a })) })),
    )
    return [join(logDir, 'orders-0'), '--value-decoder=avro']
  }
  const HALF = '2000000000000e03f'

  test('give a double to every day if a long was promoted', async () => {
    const words = await logOf(['long', 'double'], '114', '128', HALF)
    expect(await valuesOf(await exported(...words))).toEqual([{ a: 10 }, { a: 20 }, { a: 0.5 }])
    expect(await valuesOf(await exported(...words, '-n2'))).toEqual([{ a: 10 }, { a: 20 }])
  })

  test('round no long', async () => {
    const words = await logOf(['long', 'double'], '114', '18280808080808020', HALF)
    const values = ['10', '9007199254740993', '0.5'].map((a) => ({ a }))
    expect(await valuesOf(await exported(...words))).toEqual(values)
  })

  test('do not turn the column of the other records into JSON', async () => {
    const words = await logOf(['string', 'int'], '10278', '202')
    expect(await valuesOf(await exported(...words, '-n1'))).toEqual([{ a: 'x' }])
    expect(await valuesOf(await exported(...words, '--offset=1'))).toEqual([{ a: 1 }])
    expect(await valuesOf(await exported(...words))).toEqual([{ a: '"x"' }, { a: '1' }])
  })
})

describe('an empty day', () => {
  test('has the Protobuf message of the other days', async () => {
    const proto = 'syntax = "proto3"; message A { string a = 1; } message B { int32 b = 1; }'
    const { dir, decoding } = new SchemaLog('protobuf', proto)
    await appendHex(dir, '61:000000000702020801')
    for (const flags of [[], [NOTHING]])
      expect(columnsOf(await exported(dir, ...decoding, ...flags))).toBe('value b:INT32')
  })

  test('has the types of Connect and of keys', async () => {
    const dir = join(temporaryDir(), 'orders-0')
    const schema = { type: 'struct', fields: [{ field: 'n', type: 'int32' }] }
    const value = Buffer.from(JSON.stringify({ schema, payload: { n: 1 } })).toString('hex')
    await appendHex(dir, `0000000000000005:${value}`)
    const words = [dir, '--key-decoder=long', '--value-decoder=connect']
    const [full, empty] = [await exported(...words), await exported(...words, NOTHING)]
    expect(columnsOf(empty, 'key')).toBe('key:INT64 value n:INT32')
    expect(schemaOf(empty)).toEqual(schemaOf(full))
  })

  test('has the columns of the other days in a cluster', async () => {
    const { bootstrapServers } = await served()
    const log = new SchemaLog('avro', avroRecord({ a: 'int' }))
    const topic = ['--bootstrap-server', bootstrapServers.join(), '--topic=orders']
    await runCommand(Append, [...topic, '--value={"a":1}', '--value-schema', log.schema])
    const words = [...topic, '--value-decoder=avro', '--value-schema', log.root]
    expect(await valuesOf(await exported(...words))).toEqual([{ a: 1 }])
    expect(columnsOf(await exported(...words, '--offset=1'))).toBe('value a:INT32')
  })

  test('is not told of records that it does not have', async () => {
    const { dir, decoding } = new SchemaLog('avro', avroRecord({ a: 'int' }))
    await appendHex(dir, '61:000000000702', '61:ff', '61:000000000802')
    expect(columnsOf(await exported(dir, ...decoding, NOTHING))).toBe('value a:INT32')
  })

  test.each([403, 404])('has its columns if a registry answers %i for subjects', async (status) => {
    const server = createServer(({ url = '' }, response) => {
      const schema = JSON.stringify(avroRecord({ a: 'int' }))
      if (url.startsWith('/schemas/ids/7')) response.end(JSON.stringify({ schema }))
      else response.writeHead(status).end()
    })
    const registry = `--schema-registry=http://127.0.0.1:${await listenForTest(server)}`
    const dir = join(temporaryDir(), 'orders-0')
    await appendHex(dir, '61:000000000702')
    const file = await exported(dir, '--value-decoder=avro', registry, NOTHING)
    expect(columnsOf(file)).toBe('value a:INT32')
  })
})
