import avro from 'avsc'
import * as fc from 'fast-check'
import protobuf from 'protobufjs'
import { expect, test } from 'vitest'
import { avroDecoder } from '../../../src/formats/decode/avro/decoder.ts'
import { protobufDecoder } from '../../../src/formats/decode/protobuf/decoder.ts'
import { shortestFloat } from '../../../src/formats/decode/shortest-float.ts'

async function throughProtobuf(text: string, message: Record<string, unknown>): Promise<unknown> {
  const type = protobuf.parse(text).root.lookupType('M')
  const decode = await protobufDecoder({ text, references: [] }, 'M')
  return decode(Buffer.from(type.encode(type.fromObject(message)).finish()), [0]).value
}

test.each([19.99, 0.1, -0, 1e-45, 3.4028235e38, 16777216, 1.0000001, NaN, -Infinity])(
  'the float %d keeps its digits',
  (float) => expect(shortestFloat(Math.fround(float))).toBe(float),
)

test('a shortened float has the same bits', async () => {
  await fc.assert(
    fc.property(fc.float(), (float) => Object.is(Math.fround(shortestFloat(float)), float)),
  )
})

test('floats of Avro are shortened wherever they stand, and doubles are not', async () => {
  const types = {
    one: 'float',
    union: ['null', { type: 'float' }],
    list: { type: 'array', items: 'float' },
    map: { type: 'map', values: 'float' },
    wide: 'double',
  }
  const fields = Object.entries(types).map(([name, type]) => ({ name, type }))
  const schema = { type: 'record', name: 'M', fields }
  const value = { one: 19.99, union: 0.1, list: [0.2], map: { a: 0.3 }, wide: Math.fround(0.1) }
  const decode = await avroDecoder({ text: JSON.stringify(schema), references: [] })
  const bytes = avro.Type.forSchema(schema as avro.Schema).toBuffer(value)
  expect(decode(bytes, false).value).toEqual(value)
})

test('floats of Protobuf are shortened wherever they stand', async () => {
  const text = `syntax = "proto3"; message N { float x = 1; optional float y = 2; }
    message M { repeated float list = 1; map<string, float> map = 2; map<int64, N> inner = 3; }`
  const value = { list: [0.1], map: { a: 0.2 }, inner: { 7: { x: 19.99 } } }
  expect(await throughProtobuf(text, value)).toStrictEqual(value)
})

test.each([
  ['syntax = "proto2";', 'optional', {}],
  ['syntax = "proto3";', 'optional', {}],
  ['edition = "2023";', '', {}],
  ['syntax = "proto3";', '', { status: 'PAID', count: 0n }],
  [
    'edition = "2023"; option features.field_presence = IMPLICIT;',
    '',
    { status: 'PAID', count: 0n },
  ],
])('unset fields of %s %s have a value only without presence', async (head, label, unset) => {
  const text = `${head} enum Status { PAID = 0; }
    message M { ${label} Status status = 1; ${label} int64 count = 2; repeated M parts = 3; }`
  const zeros = { status: 'PAID', count: 0n, parts: [] }
  expect(await throughProtobuf(text, { parts: [{}, { ...zeros, count: 0 }] })).toStrictEqual({
    ...unset,
    parts: [{ ...unset, parts: [] }, zeros],
  })
})
