import avsc from 'avsc'
import * as fc from 'fast-check'
import { readFileSync } from 'node:fs'
import { describe, expect, it } from 'vitest'
import { InvalidInputError } from '../../../src/base/errors.ts'
import { messagesOf } from '../../../src/formats/decode/protobuf/indexes.ts'
import { SchemaComparison } from '../../../src/kafka/schema-types/comparison.ts'
import { validatorOf } from '../../../src/kafka/schema-types/json/drafts.ts'
import { parseSchema } from '../../../src/kafka/schema-types/parse-schema.ts'
import type { ParsedSchema } from '../../../src/kafka/schema-types/parsed-schema-type.ts'
import { fuzz } from '../../support/fuzz.ts'
import { runs } from '../../support/part.ts'

/** A schema is built from a list of choices, so that changing one of them gives a related schema. */
const choices = fc.array(fc.noBias(fc.nat(2519)), { minLength: 150, maxLength: 150 })
const chooser = (list: number[]) => {
  let at = 0
  return <T extends unknown[]>(...options: T): T[number] =>
    options[(list[at++] ?? 0) % options.length]
}

function avroOf(list: number[]) {
  const pick = chooser(list)
  const names: string[] = []
  const named = (type: string) => {
    const name = `${pick('a', 'a.b')}.T${names.length}`
    names.push(name)
    return { type, name, ...pick({}, { doc: 'é "' }, { z: 1, 7: [null] }) }
  }
  const record = (depth: number): object => ({
    ...named('record'),
    fields: ['p', 'q', 'r'].flatMap((name) => {
      const field = { name, type: plain(depth + 1) }
      const nullable = { name, type: ['null', field.type] }
      const rare =
        typeof field.type === 'string' ? [[], { ...field, name: `${name}2`, aliases: [name] }] : []
      return pick(field, nullable, { ...nullable, default: null }, ...rare)
    }),
  })
  const plain = (depth: number): object | string =>
    pick(
      () => pick('int', 'long', 'float', 'double'),
      () => pick('string', 'bytes', 'boolean'),
      () => ({
        ...named('enum'),
        symbols: pick(['A'], ['A', 'B'], ['C', 'A']),
        ...pick({}, { default: 'A' }),
      }),
      () => ({ ...named('fixed'), size: pick(1, 2) }),
      () => ({ type: 'array', items: [pick('int', 'long', 'string'), pick(...names)] }),
      ...(depth < 3
        ? [() => record(depth), () => ({ type: 'map', values: plain(depth + 1) })]
        : []),
    )()
  return JSON.stringify(record(0))
}

function protobufOf(list: number[]) {
  const pick = chooser(list)
  const syntax = pick('proto2', 'proto3')
  let count = 0
  const type = () => pick('int32', 'string', 'M0', '.p.M0', 'google.protobuf.Duration')
  const tail = () =>
    `f_${++count} = ${pick(count, 999 - count)}${pick('', ' [deprecated=true]', " [json_name='\\x41\\n']")};`
  const member = (depth: number): string =>
    pick(
      () =>
        `${pick('optional', 'repeated', syntax === 'proto2' ? 'required' : '')} ${type()} ${tail()}`,
      () => `map<${pick('string', 'sint64')}, ${type()}> ${tail()}`,
      () => `oneof o${count} { ${type()} ${tail()} ${type()} ${tail()} }`,
      () => `enum E${++count} { A${count} = 0; B${count} = -1; } // a comment\n`,
      () => `reserved ${1000 + ++count}; reserved "r${count}";`,
      ...(depth < 3 ? [() => message(depth + 1)] : []),
    )()
  const message = (depth: number): string =>
    `message M${depth && ++count} { ${[1, 2, 3, 4].map(() => member(depth)).join(' ')} }`
  return `syntax="${syntax}"; package p; import "google/protobuf/duration.proto"; ${message(0)} ${message(1)}`
}

function jsonOf(list: number[]) {
  const pick = chooser(list)
  const schema = (depth: number): unknown =>
    pick(
      () => pick(true, false, {}, { $ref: '#' }, { enum: ['é\n', 1.5, { b: 1, a: [] }] }),
      () => ({
        type: pick('number', ['null', 'integer']),
        [pick('minimum', 'multipleOf')]: pick(0.5, 1e21),
      }),
      ...(depth < 3
        ? [
            () => ({
              properties: { b: schema(depth + 1), 404: schema(depth + 1) },
              required: pick([], ['b']),
            }),
            () => ({ [pick('items', 'not', 'additionalProperties')]: schema(depth + 1) }),
            () => ({ [pick('oneOf', 'anyOf', 'allOf')]: [schema(depth + 1), schema(depth + 1)] }),
          ]
        : []),
    )()
  return JSON.stringify({ $id: 'urn:a', properties: { a: schema(0) } }, null, pick(0, 1))
}

const parse = (type: string, text: string) => parseSchema({ type, text, references: [] })
const reads = (reader: ParsedSchema, writer: ParsedSchema) =>
  reader.problemsReading(writer.model, new SchemaComparison()).length === 0

async function expectStable(type: string, schema: ParsedSchema) {
  for (const normalize of [false, true]) {
    const again = await parse(type, schema.text(normalize))
    expect(again.text(normalize)).toBe(schema.text(normalize))
    expect([reads(again, schema), reads(schema, again)]).toEqual([true, true])
  }
}

const ALL = readFileSync(new URL('../../interop/serve/registry/all.proto', import.meta.url), 'utf8')
const PIECES =
  `{ } [ ] < > ( ) " ' \\ , : ; . = - /* // \n 0 1e999 null true __proto__ group map option max 😀`.split(
    ' ',
  )
const edits = fc.array(
  fc.noBias(fc.tuple(fc.nat(), fc.nat(2), fc.oneof(fc.nat(), fc.constantFrom('', ...PIECES)))),
  { minLength: 1, maxLength: 2 },
)

type Edit = [at: number, count: number, piece: number | string]

/** Replaces tokens with others of the text, or with pieces of syntax. */
function edited(text: string, list: Edit[], token: RegExp) {
  const tokens = text.match(token)
  for (const [at, count, piece] of list)
    tokens.splice(
      at % tokens.length,
      count,
      typeof piece === 'number' ? tokens[piece % tokens.length] : piece,
    )
  return tokens.join('')
}

const refused = (error: unknown) => {
  if (!(error instanceof InvalidInputError)) throw error
}

async function expectStableOrRefused(type: string, text: string) {
  const schema = await parse(type, text).catch(refused)
  const isValid = await (async () => schema && ((await schema.validate?.()) ?? true))().catch(
    refused,
  )
  if (isValid) await expectStable(type, schema)
}

describe.each([
  ['AVRO', choices.map(avroOf)],
  ['JSON', choices.map(jsonOf)],
  ['PROTOBUF', fc.oneof(choices.map(protobufOf), fc.constant(ALL))],
])('%s', (type, texts) => {
  it('a printed schema parses to itself', () =>
    fc.assert(
      fc.property(texts, async (text) => {
        const schema = await parse(type, text)
        await schema.validate?.()
        await expectStable(type, schema)
      }),
    ))

  it('a changed text is refused, or parses to itself too', { timeout: 0 }, () =>
    fuzz(
      fc.property(texts, fc.array(edits, { minLength: 10 }), async (text, lists) => {
        for (const list of lists)
          await expectStableOrRefused(type, edited(text, list, /\w+|\s+|[^]/g))
      }),
      50,
    ),
  )
})

it('a changed descriptor is refused, or parses to itself too', { timeout: 0 }, async () => {
  const bytes = atob(await (await parse('PROTOBUF', ALL)).serialized())
  const change = (at: number, byte: number) =>
    Buffer.from(bytes, 'latin1')
      .fill(byte, at, at + 1)
      .toString('base64')
  const check = (at: number, byte: number) => expectStableOrRefused('PROTOBUF', change(at, byte))
  await fuzz(fc.property(fc.noBias(fc.nat(bytes.length - 1)), fc.nat(255), check), 50)
})

it('messages keep their positions in the printed text and through a descriptor', () =>
  fc.assert(
    fc.property(choices.map(protobufOf), async (text) => {
      const schema = await parse('PROTOBUF', text)
      const normalized = (await parse('PROTOBUF', await schema.serialized())).text(true)
      expect(normalized).toBe(schema.text(true))
      for (const each of [schema.text(), normalized])
        expect(messagesOf(each)).toEqual(messagesOf(text))
    }),
  ))

interface AnyType extends avsc.Type {
  fields?: { name: string; type: AnyType }[]
  itemsType?: AnyType
  valuesType?: AnyType
  types?: AnyType[]
}

function valueOf(type: AnyType, pick: ReturnType<typeof chooser>): unknown {
  const some = (inner: AnyType) => pick([], [0], [0, 1]).map(() => valueOf(inner, pick))
  if (type.fields)
    return Object.fromEntries(type.fields.map((field) => [field.name, valueOf(field.type, pick)]))
  if (type.itemsType) return some(type.itemsType)
  if (type.valuesType) return { ...some(type.valuesType) }
  if (type.types) {
    const branch = pick(...type.types)
    return branch.typeName === 'null' ? null : { [branch.branchName]: valueOf(branch, pick) }
  }
  const values = [0, -77, 2 ** 40, 1.5, true, 'é', 'A', 'B', 'C', Buffer.of(65), Buffer.of(66, 67)]
  return pick(...values.filter((value) => type.isValid(value)))
}

it('a reader that is called compatible decodes random records', async () => {
  // Avro matches names without their namespaces, and the library does not.
  const typeOf = (text: string) =>
    avsc.Type.forSchema(JSON.parse(text.replaceAll('"a.b.', '"a.')) as avsc.Schema, {
      wrapUnions: true,
    })
  const changes = fc.array(fc.noBias(fc.tuple(fc.nat(15), fc.nat(2519))), {
    minLength: 1,
    maxLength: 3,
  })
  await fc.assert(
    fc.property(
      choices,
      changes,
      fc.array(choices, { minLength: 3, maxLength: 3 }),
      async (list, changed, records) => {
        const [written, read] = [list, { ...list, ...Object.fromEntries(changed) }].map(avroOf)
        fc.pre(read !== written && reads(await parse('AVRO', read), await parse('AVRO', written)))
        const [writer, reader] = [typeOf(written), typeOf(read)]
        const resolver = reader.createResolver(writer)
        for (const each of records)
          expect(
            reader.isValid(
              reader.fromBuffer(writer.toBuffer(valueOf(writer, chooser(each))), resolver),
            ),
          ).toBe(true)
      },
    ),
    { numRuns: 300 },
  )
})

/** These schemas lack `default` and `oneOf`, with which Confluent's rules let records break. */
function nestedJsonOf(list: number[], isNewer: boolean) {
  const pick = chooser(list)
  const [tuple, rest] = isNewer ? ['prefixItems', 'items'] : ['items', 'additionalItems']
  const leaf = () =>
    pick(
      true,
      false,
      { type: 'integer' },
      { type: 'number' },
      { type: ['string', 'number'] },
      { enum: ['a'] },
      { required: ['a'] },
    )
  const nested = (inner: () => unknown) => {
    const [a, b] = [inner(), inner()]
    const properties = pick({}, { a: b }, { b })
    return {
      ...pick(
        {
          allOf: pick([a], [a, b], [b, a], [{ properties }, a], [{ anyOf: [a, b] }], [{ not: a }]),
        },
        { [tuple]: pick([a], [a, b]), [rest]: pick(undefined, false, b) },
        {
          patternProperties: pick({ '^a': a }, { '^a': a, b$: b }),
          properties,
          additionalProperties: pick(undefined, false, b),
          propertyNames: pick(undefined, undefined, b),
        },
      ),
      ...(isNewer && pick({}, {}, { unevaluatedProperties: false }, { unevaluatedItems: false })),
    }
  }
  return nested(() => pick(leaf(), nested(leaf)))
}

it.each(['draft-07', '2020-12'] as const)(
  'records stay valid after an accepted change below allOf, a tuple or a pattern in %s',
  { timeout: 0 },
  async (draft) => {
    const around = (values: unknown[]) =>
      values.flatMap((a) => [a, [a], [1, a], [a, a, a], { a }, { b: a }, { ab: a }, { a: 1, c: a }])
    const records = around(around([1, 1.5, 'a', 'b', null, [], {}]))
    const validator = await validatorOf(draft, { allErrors: true })
    const $schema = `https://json-schema.org/${draft}/schema`
    const parsed = (schema: object) => parse('JSON', JSON.stringify({ $schema, ...schema }))
    const changes = fc.array(fc.noBias(fc.tuple(fc.nat(34), fc.nat(2519))), {
      minLength: 2,
      maxLength: 6,
    })
    await fuzz(
      fc.property(choices, changes, async (list, changed) => {
        const [old, next] = [list, { ...list, ...Object.fromEntries(changed) }].map((each) =>
          nestedJsonOf(each, draft === '2020-12'),
        )
        const [writer, reader] = [await parsed(old), await parsed(next)]
        fc.pre(reader.text() !== writer.text() && reads(reader, writer))
        const [wasValid, isValid] = [old, next].map((each) => validator.compile(each))
        const broken = records.filter((each) => wasValid(each) && !isValid(each))
        expect(broken, JSON.stringify([old, next])).toEqual([])
      }),
      runs(100),
    )
  },
)
