import { describe, expect, test } from 'vitest'
import Append from '../../../src/commands/append.ts'
import Read from '../../../src/commands/read.ts'
import { readSchemaFile } from '../../../src/formats/encode/schema-file.ts'
import { parseSchema } from '../../../src/kafka/schema-types/parse-schema.ts'
import { runCommand } from '../../support/run-command.ts'
import { avroRecord, SchemaLog } from '../../support/schema-log.ts'

/** Takes a schema through the registry's checks, and a value through the encoder and the decoder. */
async function expectUsable(log: SchemaLog, value: string): Promise<void> {
  const parsed = await parseSchema(await readSchemaFile(log.schema, () => undefined))
  await parsed.validate?.()
  const { exitStatus, stderr } = await log.appendValues(value)
  expect(exitStatus, stderr).toBe(0)
  expect(JSON.parse((await log.values()).join())).toMatchObject(JSON.parse(value) as object)
}

const proto3 = (text: string): string => `syntax = "proto3"; ${text}`
const RIGHT = 'enum S { NEW = 0; PAID = 1; GONE = 2; }'
const WRONG = 'enum S { NEW = 0; GONE = 1; PAID = 2; }'

describe('Protobuf', () => {
  test.each<[string, string, Record<string, string>?]>([
    ['a nested message', `package a; message M { S s = 1; message N { ${WRONG} } } ${RIGHT}`],
    ['an outer scope', `message M { S s = 1; ${RIGHT} } ${WRONG}`],
    [
      'a file without a package',
      `package a; import "x.proto"; message M { S s = 1; } ${RIGHT}`,
      { x: WRONG },
    ],
    [
      'a neighbour',
      `package a.b; import "x.proto"; message M { S s = 1; } message N { ${WRONG} }`,
      { x: `package a; ${RIGHT}` },
    ],
    [
      'a file that is not imported',
      'package a.b; import "x.proto"; message M { S s = 1; }',
      { x: `package a; import "y.proto"; ${RIGHT}`, y: `package a.b; ${WRONG}` },
    ],
    [
      'a package around a public import',
      'package a.b; import "x.proto"; message M { S s = 1; }',
      { x: `package a; import public "y.proto"; ${WRONG}`, y: `package a.b; ${RIGHT}` },
    ],
  ])('passes over a namesake in %s', async (_, text, imports = {}) => {
    const log = new SchemaLog('protobuf', proto3(text))
    for (const [name, each] of Object.entries(imports)) log.file(`${name}.proto`, proto3(each))
    await expectUsable(log, '{"s":"GONE"}')
    expect(await log.stored()).toEqual(['000802'])
  })

  test('passes over namesakes in an extension', async () => {
    const other = `message N { message O { message M { extensions 1; } ${WRONG} } extend M { optional S s = 1; } }`
    const log = new SchemaLog('protobuf', `message M { extensions 1; } ${RIGHT} ${other}`)
    await expectUsable(log, '{".N.s":"GONE"}')
    expect(await log.stored()).toEqual(['000802'])
  })

  test("takes #Name for the file's own message, and reads an imported one too", async () => {
    const log = new SchemaLog(
      'protobuf',
      proto3('package b; import "x.proto"; message M { int32 own = 1; }'),
    )
    log.file('x.proto', proto3('package a; message M { int32 x = 1; } message N { int32 y = 1; }'))
    await runCommand(Append, [log.dir, `--value-schema=${log.schema}#M`, '--value={"own":1}'])
    for (const [name, field] of Object.entries({ M: 'own', 'a.M': 'x', N: 'y' })) {
      const flags = ['--value-decoder=protobuf', `--value-schema=${log.schema}#${name}`]
      const { stdout } = await runCommand(Read, [log.dir, ...flags, '--template=%s'])
      expect(stdout).toBe(`{"${field}":1}`)
    }
  })

  test.each([
    proto3('message M { int32 a = 1 [(x) = { y < z: 1 > [a.b]: 2 c: [{}, {}] }]; }'),
    proto3('message M { int32 a = 0x1;; reserved 2 to max; reserved "b"; };'),
    proto3('message M { int32 a = 1; . M b = 2; M . N c = 3; message N {} }'),
    proto3('message M { int32 a = 1; option (x).(y) = -inf; option (z) = + 1; }'),
    proto3('message M { int32 a = 1; string constructor = 2; string toString = 3; }'),
    proto3('message M { int32 a = 1; string message = 2; string option = 3; string _ = 4; }'),
    proto3(
      'message M { int32 a = 1; Object o = 2; function f = 3; } message Object {} message function {}',
    ),
    proto3(
      'message M { int32 a = 1; E e = 2; } enum E { A = 0; B = 0; option allow_alias = true; }',
    ),
    proto3('message M { int32 a = 1; E e = 2; } enum E { A = 0; B = -1; reserved -5 to -2; }'),
    proto3('message M { int32 a = 1; } service S { rpc M (stream .M) returns (.M) {}; }'),
    proto3('message M { int32 a = 1; b.N n = 2; } message N {} package b;'),
    proto3('message M { int32 a = 1; repeated M m = 2; M M = 3; }'),
    'syntax = "pro" "to3"; message M { int32 a = 1; }',
    'message M { optional int32 a = 1; optional float f = 2 [default = 1.5e+3]; optional bytes b = 3 [default = "\\xff\\001"]; }',
    'message M { optional int32 a = 1; optional group G = 2 [deprecated = true] { optional M m = 1; } }',
    'message M { optional int32 a = 1; extensions 5 to 9 [declaration = { number: 5 }, verification = DECLARATION]; }',
    'edition = "2023"; option features.field_presence = IMPLICIT; message M { int32 a = 1; reserved b; }',
  ])('uses %s', (text) => expectUsable(new SchemaLog('protobuf', text), '{"a":1}'))
})

describe('JSON Schema', () => {
  const text = (pattern: string) => ({ type: 'string', pattern })
  const id = { $id: 'https://example.com/id', type: 'integer' }

  test.each<[object, unknown, unknown]>([
    [text('^\\d\\-\\_\\@$'), '1-_@', '1_@'],
    [text('^\\p{L}\\-\\\\p$'), 'é-\\p', 'p{L}-\\p'],
    [text('^[\\w-.]+{x}$'), 'a.-{x}', 'a'],
    [text('^[A-Z]++$'), 'AB', 'bad 1'],
    [text('^(?:a|b)*+c?+\\d{2}+$'), 'abc12', 'abc1212'],
    [text('^\\p{L}+\\++[*+]{1,}+$'), 'éa++*+', 'éa*'],
    [text('(?i)^\\Q*+\\Ea++$'), '*+Aa', '*a'],
    [text('(?i)^ab$'), 'AB', 'AC'],
    [text('\\A(?P<n>a)\\Z'), 'a', 'AaZ'],
    [{ patternProperties: { '^x\\-': { type: 'integer' } } }, { 'x-a': 1 }, { 'x-a': '' }],
    [{ nullable: true, allOf: [{ type: 'integer' }] }, 1, ''],
    [{ nullable: false, type: ['null', 'integer'] }, null, ''],
    [{ nullable: true, properties: { nullable: false } }, {}, { nullable: 1 }],
    [{ items: [id, { ...id, type: 'string' }] }, [1, ''], [1, 1]],
    [{ type: 'object', allOf: [{ $ref: 'http://json-schema.org/draft-04/schema#' }] }, {}, 1],
    [{ nullable: true, items: { $ref: '#' } }, [{ a: [] }], [1]],
  ])('uses %j', async (a, valid, invalid) => {
    const log = new SchemaLog('json-schema', { type: 'object', properties: { a } })
    await expectUsable(log, JSON.stringify({ a: valid }))
    expect((await log.appendValues(JSON.stringify({ a: invalid }))).exitStatus).toBe(1)
  })

  test('refuses only a value that meets a pattern which it cannot read', async () => {
    const log = new SchemaLog('json-schema', { properties: { a: text('^(?>a|ab)c$') } })
    const { exitStatus, stderr } = await log.appendValues('{"a":"x"}')
    expect([exitStatus, stderr]).toEqual([1, expect.stringContaining('"x" cannot be checked')])
    expect(await log.appendValues('{"b":1}')).toMatchObject({ stderr: '', exitStatus: 0 })
    expect(await log.values()).toEqual(['{"b":1}'])
  })
})

describe('Avro', () => {
  test.each<[unknown, string]>([
    [avroRecord({ b: ['null', 'Inner'] }, '.Inner'), '{"b":{"b":null}}'],
    [avroRecord({ b: ['null', '.Order'] }, 'x.Inner'), '{"b":null}'],
    [{ type: 'error', name: 'E', namespace: null, fields: [] }, '{}'],
    [{ type: 'fixed', name: 'F', size: 0 }, '""'],
    [['null', { type: 'enum', name: 'E', symbols: [] }], 'null'],
    [{ type: 'array', items: [] }, '[]'],
    [[avroRecord({}, 'map'), { type: 'map', values: 'int' }], '{"b":1}'],
  ])('uses %j', (a, value) =>
    expectUsable(new SchemaLog('avro', avroRecord({ a })), `{"a":${value}}`),
  )
})
