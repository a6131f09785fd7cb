import { describe, expect, test } from 'vitest'
import Append from '../../../src/commands/append.ts'
import { runCommand } from '../../support/run-command.ts'
import { avroRecord, logical, SchemaLog } from '../../support/schema-log.ts'

async function expectWritten(log: SchemaLog, given: string, printed = given): Promise<void> {
  expect(await log.appendValues(given)).toMatchObject({ exitStatus: 0 })
  expect(await log.values()).toEqual([printed])
}

async function expectRefused(
  log: SchemaLog,
  given: string,
  field: string,
  why: string,
): Promise<void> {
  const { exitStatus, stderr } = await log.appendValues('null', given, 'null')
  expect(stderr).toContain(`line 2: ${field && `the field "${field}" of `}the value is refused: `)
  expect(stderr).toContain(why)
  expect([exitStatus, await log.values()]).toEqual([1, ['null']])
}

describe('Avro', () => {
  const price = logical('bytes', 'decimal', { precision: 4, scale: 2 })
  const millis = logical('long', 'timestamp-millis')
  const mapOf = (values: string): object => ({ type: 'map', values })
  const withDefault = (type: unknown, byDefault: unknown): object => ({
    type: 'record',
    name: 'D',
    fields: [{ name: 'a', type, default: byDefault }],
  })

  test.each<[unknown, string, string?]>([
    ['long', '"-9223372036854775808"', '-9223372036854775808'],
    ['int', '1.20e2', '120'],
    ['double', '"NaN"'],
    ['double', '0.10000000000000001', '0.1'],
    ['float', '19.989999771118164', '19.99'],
    ['string', '"{\\"a\\":1}"'],
    ['bytes', '{"base64":"/w=="}'],
    ['bytes', '"\\"a\\""'],
    [price, '-1.5', '"-1.50"'],
    [logical('bytes', 'big-decimal'), '"1.500"'],
    [logical('int', 'date'), '"1969-12-31"', '-1'],
    [logical('int', 'time-millis'), '"00:01:02.5"', '62500'],
    [logical('long', 'timestamp-nanos'), '"1970-01-01T00:59:59.999999999+01:00"', '-1'],
    [['long', 'string'], '"12"'],
    [[price, 'string'], '"1.5"'],
    [['float', 'long'], '16777217'],
    [[mapOf('double'), avroRecord({ a: 'long' })], '{"a":-2305843009213693950}'],
    [[mapOf('float'), avroRecord({ a: 'int' })], '{"a":1073741820}'],
    [[mapOf('float'), avroRecord({ a: 'double' })], '{"a":19.989999771118164}'],
    [[mapOf('double'), 'long'], '{"long":2305843009213693950}', '2305843009213693950'],
    [[mapOf('double'), avroRecord({ a: price })], '{"a":1.50000000000000000}', '{"a":1.5}'],
    [['null', 'string', 'long'], '{"long":"12"}', '12'],
    [['int', { type: 'map', values: 'int' }], '{"int":1}'],
    [[withDefault('int', 1), avroRecord({})], '{}'],
    [withDefault(price, '\u00ff'), '{}', '{"a":"-0.01"}'],
    [withDefault(['null', 'string'], 'x'), '{}', '{"a":"x"}'],
    [avroRecord({ a: 'int', 'b-c': 'int' }), '{ "b-c": 2, "\\u0061": 1 }', '{"a":1,"b-c":2}'],
    [avroRecord({ a: 'int' }), '"{\\"a\\":1}"', '{"a":1}'],
  ])('%j takes %s', (schema, given, printed = given) =>
    expectWritten(new SchemaLog('avro', schema), given, printed),
  )

  test.each<[unknown, string, string, string]>([
    ['int', '2147483648', '', 'outside the range of a 32-bit integer'],
    ['long', '9223372036854775808', '', 'outside the range of a 64-bit integer'],
    ['long', '1.5', '', 'is not an integer'],
    ['long', '1e999999999', '', 'which is the limit'],
    ['float', '16777217', '', 'more digits than a float keeps'],
    ['double', '9007199254740993', '', 'more digits than a double keeps'],
    ['float', '1e39', '', 'outside the range of a float'],
    ['double', '1e-400', '', 'outside the range of a double'],
    ['string', '"\\u0000\\u0000\\u0000\\u0000\\u0007\\u0002a"', '', '--value-decoder'],
    [price, '1.999', '', 'more decimal places than the scale of 2'],
    [price, '100', '', 'too large for a precision of 4'],
    [logical('fixed', 'decimal', { name: 'F', size: 1, precision: 3 }), '128', '', 'for 8 bits'],
    [logical('long', 'timestamp-nanos'), '"2263-01-01T00:00:00Z"', '', 'too far from 1970'],
    [millis, '"2026-01-01T00:00:00.0001Z"', '', 'finer than the milliseconds'],
    [logical('long', 'local-timestamp-millis'), '"2026-01-01T00:00+01:00"', '', 'has a time zone'],
    [logical('int', 'date'), '"2026-01-01 12:00"', '', 'has a time of day'],
    [logical('string', 'uuid'), '"7"', '', 'is not a UUID'],
    [{ type: 'fixed', name: 'F', size: 2 }, '"a"', '', 'must be 2'],
    [{ type: 'enum', name: 'E', symbols: ['A'] }, '"a"', '', 'is not one of "A"'],
    [avroRecord({ a: 'string' }), '{"a":"\\ud800"}', 'a', 'half a surrogate pair'],
    [avroRecord({ a: 'int' }), '{"a":1,"b":2}', 'b', 'no such field'],
    [avroRecord({ a: 'int' }), '{"a":1,"a":2}', 'a', 'given twice'],
    [avroRecord({ a: ['null', 'int'] }), '{}', 'a', 'has no default'],
    [withDefault('D', {}), '{}', 'a', 'its default is invalid'],
    [
      avroRecord({ a: { type: 'array', items: ['null', 'Order'] } }),
      '{"a":[null,{"a":7}]}',
      'a[1].a',
      '7 is not a list',
    ],
    [
      [avroRecord({ a: 'int' }), avroRecord({ b: millis }, 'B')],
      '{"b":"x"}',
      'b',
      'not a timestamp',
    ],
  ])('%j refuses %s', (schema, ...rest) => expectRefused(new SchemaLog('avro', schema), ...rest))

  test('a file may have comments, and a default keeps all its digits', async () => {
    const log = new SchemaLog('avro', 'int')
    const text = JSON.stringify(withDefault('long', 0)).replace('0', '9007199254740993')
    log.file('7.avsc', `// Orders\n${text}`)
    await expectWritten(log, '{}', '{"a":9007199254740993}')
  })

  test('unions inside unions are tried once for each value', async () => {
    const other = avroRecord({ next: ['null', 'Order', 'B'], n: 'boolean' }, 'B')
    const log = new SchemaLog('avro', avroRecord({ next: ['null', 'Order', other], n: 'int' }))
    await expectWritten(log, `${'{"next":'.repeat(60)}null${',"n":true}'.repeat(59)},"n":1}`)
  })
})

describe('Protobuf', () => {
  const imports = [
    'google/protobuf/timestamp',
    'google/protobuf/wrappers',
    'confluent/type/decimal',
  ]
  const logOf = (fields: string): SchemaLog =>
    new SchemaLog(
      'protobuf',
      `syntax = "proto${fields.includes('required') ? 2 : 3}"; package shop;
      ${imports.map((path) => `import "${path}.proto";`).join('')} enum E { A = 0; } message M { ${fields} }`,
    )

  test.each<[string, string, string?]>([
    ['E a = 1;', '{"a":5}'],
    ['M a = 1; int32 b_c = 2;', '{"bC":"5"}', '{"a":null,"b_c":5}'],
    ['oneof o { int32 a = 1; string b = 2; }', '{"a":0}'],
    ['map<sint64, bool> a = 1;', '{"a":{"-1234567":true,"-9223372036854775808":false}}'],
    ['confluent.type.Decimal a = 1;', '{"a":"-19.990"}'],
    ['google.protobuf.Int64Value a = 1;', '{"a":0}', '{"a":{"value":0}}'],
    ['google.protobuf.Timestamp a = 1;', '{"a":{"seconds":1,"nanos":2}}'],
    [
      'google.protobuf.Timestamp a = 1;',
      '{"a":"1969-12-31T23:59:59.000000002Z"}',
      '{"a":{"seconds":-1,"nanos":2}}',
    ],
  ])('%s takes %s', (fields, given, printed = given) =>
    expectWritten(logOf(fields), given, printed),
  )

  test.each([
    ['repeated M a = 1;', '{"a":[{},{"b":null}]}', 'a[1].b', 'no such field'],
    ['uint32 a = 1;', '{"a":-1}', 'a', 'an unsigned 32-bit integer'],
    ['repeated string a = 1;', '{"a":[null]}', 'a[0]', 'null is not a string'],
    ['map<int32, bool> a = 1;', '{"a":{"x":true}}', 'a.x', 'is not a number'],
    ['oneof o { int32 a = 1; string b = 2; }', '{"a":0,"b":""}', 'b', 'the same oneof'],
    ['required E a = 1;', '{}', 'a', 'is required'],
    ['required E a = 1;', '{"a":5}', 'a', 'is not one of "A"'],
  ])('%s refuses %s', (fields, ...rest) => expectRefused(logOf(fields), ...rest))

  test('a message beyond the depth that readers take is refused', async () => {
    const deep = `${'{"a":'.repeat(100)}{"b":1}${'}'.repeat(100)}`
    const { stderr } = await logOf('M a = 1; google.protobuf.Int32Value b = 2;').appendValues(deep)
    expect(stderr).toMatch(/line 1: .* more than 100 messages deep/)
  })

  test('a record names the message that was chosen', async () => {
    const log = logOf('map<string, string> a = 1; message Line { int32 n = 1; }')
    const append = (name: string) =>
      runCommand(Append, [log.dir, '--value-schema', `${log.schema}#${name}`, '--value', '{"n":1}'])
    expect((await append('Lines')).stderr).toContain('only "shop.M", "shop.M.Line"')
    await append('Line')
    expect(await log.values()).toEqual(['{"n":1}'])
  })
})

describe('JSON Schema', () => {
  const logOf = (a: object, more = {}): SchemaLog =>
    new SchemaLog('json-schema', { properties: { a }, ...more })

  test('the text keeps its digits', () =>
    expectWritten(logOf({ multipleOf: 0.01 }), '{"b":9223372036854775807,"a":19.990}'))

  test.each<[object, object, string, string, string]>([
    [{ multipleOf: 0.01 }, {}, '{"a":0.001}', 'a', 'a multiple of 0.01'],
    [{}, { additionalProperties: false }, '{"b":1}', 'b', 'no such field'],
    [{}, { required: ['toString'], $async: true }, '{}', 'toString', 'is required'],
    [{ oneOf: [{ type: 'null' }, { enum: ['x'] }] }, {}, '{"a":1}', 'a', 'one of "x"'],
    [
      { prefixItems: [{ type: 'string' }] },
      { $schema: 'https://json-schema.org/draft/2020-12/schema' },
      '{"a":[1]}',
      'a[0]',
      'the type string',
    ],
    [
      { minimum: 1, exclusiveMinimum: true },
      { $schema: 'https://json-schema.org/draft-04/schema' },
      '{"a":1}',
      'a',
      'must be > 1',
    ],
    [{ id: 'a', type: 'string' }, { id: 'order' }, '{"a":1}', 'a', 'the type string'],
  ])('%j in %j refuses %s', (a, more, ...rest) => expectRefused(logOf(a, more), ...rest))
})
