import { readFileSync } from 'node:fs'
import { describe, expect, it } from 'vitest'
import { SchemaComparison } from '../../../src/kafka/schema-types/comparison.ts'
import { parseSchema } from '../../../src/kafka/schema-types/parse-schema.ts'
import type { Schema } from '../../../src/kafka/schema-types/schema.ts'
import type { ParsedSchema } from '../../../src/kafka/schema-types/parsed-schema-type.ts'

const schemaOf = (type: string, given: unknown, referenced = {}): Schema => ({
  type,
  text: typeof given === 'string' ? given : JSON.stringify(given),
  references: Object.entries(referenced).map(([name, each]) => ({
    name,
    schema: schemaOf(type, each),
  })),
})

async function parsed(...given: Parameters<typeof schemaOf>) {
  const schema = await parseSchema(schemaOf(...given))
  await schema.validate?.()
  return schema
}

/** The strictest level at which the new schema may follow the old one. */
function levelOf(old: ParsedSchema, next: ParsedSchema) {
  const reads = (reader: ParsedSchema, writer: ParsedSchema) =>
    Number(reader.problemsReading(writer.model, new SchemaComparison()).length === 0)
  expect([reads(old, old), reads(next, next)]).toEqual([1, 1])
  return ['NONE', 'BACKWARD', 'FORWARD', 'FULL'][reads(next, old) + 2 * reads(old, next)]
}

const compares = (type: string) => async (level: string, old: unknown, next: unknown) =>
  expect(levelOf(await parsed(type, old), await parsed(type, next))).toBe(level)
const refuses = (type: string) => (message: string, schema: unknown) =>
  expect(parsed(type, schema)).rejects.toThrow(message)

describe('recorded verdicts', () => {
  interface Side {
    schema: string
    references?: { name: string; schema: string }[]
  }
  interface Pair extends Record<'old' | 'new', Side>, Record<'backward' | 'forward', boolean> {
    name: string
    type: string
    rare?: unknown
    breaks?: object
  }
  const file = new URL('../../../fixtures/registry/compatibility.ndjson', import.meta.url)
  const lines = readFileSync(file, 'utf8').trimEnd().split('\n')

  it.each(lines.map((line) => JSON.parse(line) as Pair))('$name', async (pair) => {
    const parsedSide = ({ schema, references = [] }: Side) =>
      parsed(
        pair.type,
        schema,
        Object.fromEntries(references.map((each) => [each.name, each.schema])),
      )
    const [old, next] = [await parsedSide(pair.old), await parsedSide(pair.new)]
    for (const [direction, reader, writer] of [
      ['backward', next, old],
      ['forward', old, next],
    ] as const) {
      const problems = reader.problemsReading(writer.model, new SchemaComparison())
      if (!pair[direction] || direction in (pair.breaks ?? {}))
        expect(problems, direction).not.toEqual([])
      else
        expect(
          problems.filter(({ text }) => !(pair.rare && text.includes('cannot judge'))),
          direction,
        ).toEqual([])
    }
  })
})

describe('Avro', () => {
  const record = (field: object, name = 'R', more = {}) => ({
    type: 'record',
    name,
    fields: [{ name: 'a', type: 'int', ...field }],
    ...more,
  })
  const symbols = (text: string, more = {}) => ({
    type: 'enum',
    name: 'E',
    symbols: [...text],
    ...more,
  })

  it.each([
    ['BACKWARD', '"int"', '["null","double"]'],
    ['FULL', '"string"', '"bytes"'],
    ['NONE', record({}), record({ name: 'b' })],
    ['BACKWARD', record({}), record({ name: 'b', aliases: ['a'] })],
    ['FULL', record({}, 'x.R'), record({}, 'y.R')],
    ['BACKWARD', record({}, 'x.R'), record({}, 'x.S', { aliases: ['R'] })],
    ['NONE', record({}, 'x.R'), record({}, 'y.S', { aliases: ['R'] })],
    ['BACKWARD', record({ type: ['int', 'R'] }), record({ type: ['R', 'long'] })],
    ['FORWARD', symbols('AB'), symbols('A')],
    ['FULL', symbols('AB'), symbols('A', { default: 'A' })],
    ['NONE', { type: 'fixed', name: 'F', size: 1 }, { type: 'fixed', name: 'F', size: 2 }],
  ])('%s: %j becomes %j', compares('AVRO'))

  it.each([
    ['"a-b" in R is not a name', record({ name: 'a-b' })],
    ['default of R.a', record({ default: 2 ** 31 })],
    ['default of E', symbols('A', { default: 'B' })],
    ['Gone is not defined', record({ type: 'Gone' })],
    ['R is defined twice', record({ type: record({}) })],
    ['has int twice', ['int', { type: 'int', logicalType: 'date' }]],
  ])('refuses with: %s', refuses('AVRO'))

  it("prints Java's text, with exact numbers", async () => {
    const schema = await parsed(
      'AVRO',
      '{"z":1,"1":1.50,"fields":[{"default":9223372036854775807,"type":["x.R","long"],"name":"a"}],"name":"x.R","type":"record"}',
    )
    const head =
      '{"type":"record","name":"R","namespace":"x","fields":[{"name":"a","type":["R","long"],"default":9223372036854775807}]'
    expect([schema.text(), schema.text(true)]).toEqual([
      `${head},"z":1,"1":1.50}`,
      `${head},"1":1.50,"z":1}`,
    ])
  })

  it('compares a wide union in few steps, and ends any comparison after a million', async () => {
    const wide = await parsed(
      'AVRO',
      Array.from({ length: 1100 }, (_, i) => record({}, `R${i}`)),
    )
    expect(levelOf(wide, wide)).toBe('FULL')
    const namesakes = await parsed(
      'AVRO',
      Array.from({ length: 1100 }, (_, i) => record({}, `n${i}.R`)),
    )
    expect(() => levelOf(namesakes, namesakes)).toThrow('a million steps')
  })
})

describe('Protobuf', () => {
  const three = (body: string) => `syntax = "proto3"; message M { ${body} }`
  const two = (body: string) => `message M { ${body} }`
  const entry =
    'repeated AEntry a = 1; message AEntry { option map_entry = true; string key = 1; int64 value = 2; }'

  it.each([
    ['FULL', three('int32 a = 1; bytes b = 2;'), three('E c = 1; enum E { Z = 0; }')],
    ['NONE', three('int32 a = 1;'), three('sint32 a = 1;')],
    ['NONE', three('optional int32 a = 1;'), three('repeated int32 a = 1;')],
    ['BACKWARD', three(''), three('message N {}')],
    ['NONE', two(''), `package p; ${two('')}`],
    ['NONE', two(''), two('required string a = 1;')],
    ['FULL', three('map<string, int32> a = 1;'), three(entry)],
    ['NONE', three('map<string, string> a = 1;'), three(entry)],
    ['BACKWARD', three('oneof o { bool a = 1; }'), three('oneof o { bool a = 1; bool b = 2; }')],
    ['FORWARD', three('bool a = 1; bool b = 2;'), three('oneof o { bool a = 1; bool b = 2; }')],
    ['NONE', two('optional group G = 1 {}'), two('optional G g = 1; message G {}')],
    ['NONE', two('extensions 5;'), two('extensions 5; extend M { optional bool a = 5; }')],
    [
      'NONE',
      `edition = "2023"; ${two('M a = 1;')}`,
      `edition = "2023"; ${two('M a = 1 [features.message_encoding = DELIMITED];')}`,
    ],
  ])('%s: %s becomes %s', compares('PROTOBUF'))

  it.each([
    ['line 2 needs ";"', three('\nbool a = 1')],
    ['number 1 twice', three('bool a = 1; bool b = 1;')],
    ['has reserved', three('reserved 1 to 3; bool a = 2;')],
    ['neither defined nor imported', three('google.protobuf.Timestamp a = 1;')],
    ['not among the references', `import "gone.proto"; ${two('optional Gone a = 1;')}`],
    ['needs "="', three('bool a-b = 1;')],
    ['nor a descriptor', 'nonsense'],
  ])('refuses with: %s', refuses('PROTOBUF'))

  it('compares the messages of references', async () => {
    const using = (type: string) =>
      parsed('PROTOBUF', 'import "m.proto"; message A { optional M m = 1; }', {
        'm.proto': three(`${type} a = 1;`),
      })
    expect(levelOf(await using('bool'), await using('string'))).toBe('NONE')
  })

  it('keeps a missing import in the text, and leaves it out of the descriptor', async () => {
    const schema = await parsed('PROTOBUF', `package a-1; import "gone.proto"; ${two('')}`)
    expect(schema.text()).toContain('import "gone.proto";')
    expect((await parsed('PROTOBUF', await schema.serialized())).text()).toBe(
      'syntax = "proto2";\npackage a-1;\n\nmessage M {}\n',
    )
  })

  it('knows the well-known imports', async () => {
    for (const name of 'any api descriptor duration empty field_mask source_context struct timestamp type wrappers'.split(
      ' ',
    ))
      expect(
        (await parsed('PROTOBUF', `import "google/protobuf/${name}.proto";`)).text(),
      ).toContain(name)
  })

  it.each([
    ['(r).n.lt = 9, (r).n.gt = 0', '(r) = {n: {gt: 0, lt: 9}}'],
    ['(r) = {t: "b" t: "a" u: [1]}', '(r) = {t: ["b", "a"], u: 1}'],
    [
      '(r) = {m {key: 2 value: 0} m {value: 0 key: 1}}',
      '(r) = {m: [{key: 1, value: 0}, {key: 2, value: 0}]}',
    ],
  ])('normalizes the option %s', async (given, normalized) => {
    expect((await parsed('PROTOBUF', three(`bool a = 1 [${given}];`))).text(true)).toContain(
      `[${normalized}]`,
    )
  })

  it("keeps Connect's options in a descriptor", async () => {
    const option = '[(confluent.field_meta) = {doc: "é\\n", params: [{key: "scale", value: "2"}]}]'
    const schema = await parsed(
      'PROTOBUF',
      `import "confluent/meta.proto"; ${two(`optional bytes a = 1 ${option};`)}`,
    )
    expect((await parsed('PROTOBUF', await schema.serialized())).text()).toContain(option)
  })
})

describe('JSON Schema', () => {
  const [text, integer] = [{ type: 'string' }, { type: 'integer' }]
  const open = (properties: object, more = {}) => ({ type: 'object', properties, ...more })
  const closed = (properties: object, more = {}) =>
    open(properties, { additionalProperties: false, ...more })
  const patterns = { patternProperties: { '^x-': text } }
  const unevaluated = {
    $schema: 'https://json-schema.org/draft/2020-12/schema',
    unevaluatedProperties: false,
  }
  const tuple = (...items: object[]) => ({ type: 'array', minItems: items.length, items })
  const oneOf = (...branches: object[]) => ({ oneOf: branches })
  const either = { type: ['integer', 'string'] }
  const negated = (a: object) => ({ not: { $ref: '#/definitions/a' }, definitions: { a } })
  const four = { $schema: 'http://json-schema.org/draft-04/schema#', minimum: 0 }
  const deep = (a: object) => tuple(tuple(tuple(tuple(tuple(a)))))
  const map = (values: object) => ({
    type: 'object',
    minProperties: 1,
    additionalProperties: values,
  })

  it.each<[string, object, object]>([
    ['BACKWARD', { ...text, format: 'date' }, { ...text, format: 'uuid' }],
    ['BACKWARD', { ...text, format: 'date' }, { const: 'never' }],
    ['BACKWARD', { enum: ['all', -1] }, { ...integer, minimum: 1 }],
    ['BACKWARD', { enum: [null, ''] }, { ...text, minLength: 1 }],
    ['BACKWARD', { const: 1.5 }, integer],
    ['BACKWARD', map(integer), map(text)],
    ['BACKWARD', deep(integer), deep(text)],
    ['BACKWARD', { type: 'object', maxProperties: 1 }, { type: 'object', required: ['a', 'b'] }],
    ['NONE', { enum: ['all', 1] }, { ...integer, minimum: 1 }],
    ['NONE', { ...text, format: 'date' }, text],
    ['NONE', closed({}), open({})],
  ])('%s: only %j and %j are left to tell the branches of a oneOf apart', (level, a, b) =>
    compares('JSON')(
      level,
      oneOf(tuple(integer, a), tuple(text, b)),
      oneOf(tuple(either, a), tuple(text, b)),
    ),
  )

  it.each([
    ['FORWARD', open({}), open({ a: text })],
    ['BACKWARD', closed({}), closed({ a: text, ['constructor' as string]: text })],
    ['FORWARD', closed({ a: text }), closed({ a: text }, { required: ['a'] })],
    ['BACKWARD', closed({}), closed({ a: { default: 0 } }, { required: ['a'] })],
    ['BACKWARD', integer, { type: ['null', 'number'] }],
    ['BACKWARD', { oneOf: [text, integer] }, { anyOf: [text, integer] }],
    ['BACKWARD', oneOf(tuple(integer), tuple(text)), oneOf(tuple(either), text)],
    ['NONE', oneOf(tuple(integer), tuple(text)), oneOf(tuple(either), tuple(text))],
    ['NONE', oneOf(tuple(integer), tuple(text)), oneOf(tuple(text), tuple(either))],
    [
      'NONE',
      oneOf(open({ a: integer }), open({ a: text })),
      oneOf(open({ a: either }), open({ a: text })),
    ],
    ['BACKWARD', oneOf(tuple(integer), tuple(text)), oneOf(tuple({ type: 'number' }), tuple(text))],
    [
      'BACKWARD',
      oneOf(tuple({ const: 1 }, integer), tuple({ const: 2 }, text)),
      oneOf(tuple({ const: 1 }, either), tuple({ const: 2 }, text)),
    ],
    [
      'BACKWARD',
      oneOf(open({ a: text }), integer),
      oneOf(open({ a: text }), integer, open({ b: text })),
    ],
    ['BACKWARD', '{"maximum":9007199254740992}', '{"maximum":9007199254740993}'],
    ['BACKWARD', { multipleOf: 0.3 }, { multipleOf: 0.1 }],
    ['BACKWARD', { multipleOf: 100 }, { multipleOf: 25 }],
    ['BACKWARD', '{"enum":[10]}', '{"enum":[10.0,2]}'],
    ['FORWARD', four, { ...four, exclusiveMinimum: true }],
    ['BACKWARD', closed({}, patterns), closed({ a: integer }, patterns)],
    ['FORWARD', closed({}, patterns), closed({ 'x-a': { ...text, maxLength: 1 } }, patterns)],
    ['NONE', open({ a: text }, unevaluated), open({}, unevaluated)],
    ['NONE', negated(text), negated(integer)],
    ['FULL', negated(text), negated({ ...text, title: 'A' })],
    ['BACKWARD', closed({ next: { $ref: '#' } }), closed({ next: { $ref: '#' }, a: text })],
    [
      'BACKWARD',
      closed({}, { anyOf: [{ minProperties: 1 }, text] }),
      closed({ a: text }, { anyOf: [{ minProperties: 1 }, text] }),
    ],
    ['NONE', { $ref: '#' }, text],
    ['FULL', closed({}), { description: 'A', allOf: [closed({})] }],
    ['FULL', { allOf: [text, { minLength: 1 }] }, { allOf: [{ minLength: 1 }, text] }],
    ['BACKWARD', { propertyNames: { enum: ['a'] } }, { propertyNames: { enum: ['a', 'b'] } }],
    ['NONE', { items: [text] }, { items: [text, text] }],
    ['NONE', { items: [text] }, { items: text }],
    [
      'NONE',
      { ...unevaluated, allOf: [{ allOf: [open({ a: text })] }] },
      { ...unevaluated, allOf: [{ allOf: [open({})] }] },
    ],
    ['NONE', patterns, { patternProperties: { '^y-': text } }],
    ['NONE', { prefixItems: [text] }, { $schema: unevaluated.$schema, prefixItems: [text] }],
    ['NONE', { ...unevaluated, allOf: [open({ a: text })] }, { ...unevaluated, allOf: [open({})] }],
  ])('%s: %j becomes %j', compares('JSON'))

  it.each<[string, (a: object) => object]>([
    ['.a', (a) => ({ allOf: [{ $ref: '#/definitions/a' }], definitions: { a } })],
    ['.c.a', (c) => ({ type: 'object', allOf: [open({ b: text }), open({ c })] })],
    ['.d.a', (d) => ({ ...unevaluated, allOf: [open({ b: text }), open({ d })] })],
    ['.e.a', (e) => ({ ...unevaluated, allOf: [{ allOf: [open({}), open({ e })] }, open({})] })],
    ['.items.1.a', (a) => ({ items: [text, a], additionalItems: false })],
    ['.additionalItems.a', (a) => ({ items: [text], additionalItems: a })],
    ['.prefixItems.0.a', (a) => ({ prefixItems: [a] })],
    ['.patternProperties.^x.a', (a) => ({ patternProperties: { '^x': a } })],
  ])('judges a nested change at %s', async (path, wrap) => {
    const having = (properties: object) => parsed('JSON', wrap(closed(properties)))
    const old = await having({ a: text })
    expect(levelOf(old, await having({ a: text, b: text }))).toBe('BACKWARD')
    expect(
      (await having({ a: integer })).problemsReading(old.model, new SchemaComparison()),
    ).toEqual([{ path, text: 'the type "string" cannot be read as "integer"' }])
  })

  it('compares a wide allOf in few steps', async () => {
    const wide = await parsed('JSON', {
      allOf: Array.from({ length: 1100 }, (_, i) => open({ [i]: text })),
    })
    expect(levelOf(wide, wide)).toBe('FULL')
  })

  it.each([
    ['#/type must be', { type: 'text' }],
    ['does not comply with draft-04', { ...four, exclusiveMinimum: 1 }],
    ['#/gone is neither', { $ref: '#/gone' }],
    ['neither an object', [text]],
  ])('refuses with: %s', refuses('JSON'))

  it('follows a pointer into a reference that has the same $id', async () => {
    const $id = 'https://shop.example/order.json'
    const using = (a: object) =>
      parsed(
        'JSON',
        { $id, $ref: 'a.json#/x/b', x: { a: text } },
        { 'a.json': { $id, x: { a, b: { $ref: '#/x/a' } } } },
      )
    expect(levelOf(await using(integer), await using({ type: 'number' }))).toBe('BACKWARD')
  })
})

const withDefault = (type: string, value: string) =>
  `{"type":"record","name":"R","fields":[{"name":"a","type":"${type}","default":${value}}]}`

it.each([
  [true, 'AVRO', withDefault('double', '"0"'), withDefault('double', '0.0')],
  [true, 'AVRO', withDefault('float', '"1.50"'), withDefault('float', '1.5')],
  [false, 'AVRO', withDefault('string', '"1.50"'), withDefault('string', '"1.5"')],
  [false, 'AVRO', withDefault('double', '-0.0'), withDefault('double', '0.0')],
  [true, 'AVRO', '{"type":"int","a":0.00,"b":1e7}', '{"type":"int","b":1.0E7,"a":0.0}'],
  [false, 'AVRO', '{"type":"int","a":1}', '{"type":"int","a":1.0}'],
  [false, 'AVRO', '{"type":"int","a":9007199254740992}', '{"type":"int","a":9007199254740993}'],
  [true, 'JSON', '{"enum":[1e-07,1e3,1e-2]}', '{"enum":[1E-7,1E+3,0.01]}'],
  [false, 'JSON', '{"const":1.5}', '{"const":1.50}'],
  [false, 'JSON', '{"a":1,"b":2}', '{"b":2,"a":1}'],
  [
    true,
    'PROTOBUF',
    'message A { message B {} map<bool, B> m = 1 [json_name="n", deprecated=true]; }',
    'message A { map<bool, B> m = 1 [deprecated=true, json_name="n"]; message B {} }',
  ],
  [
    true,
    'PROTOBUF',
    'import public "google/protobuf/any.proto"; import "google/protobuf/empty.proto";',
    'import "google/protobuf/empty.proto"; import public "google/protobuf/any.proto";',
  ],
  [false, 'PROTOBUF', 'message A {} message B {}', 'message B {} message A {}'],
])('it is %s that the %s schemas %s and %s are the same', async (isSame, type, ...texts) => {
  const [a, b] = await Promise.all(texts.map((text) => parsed(type, text)))
  expect(a.text()).not.toBe(b.text())
  expect(a.identity(false) === b.identity(false)).toBe(isSame)
})
