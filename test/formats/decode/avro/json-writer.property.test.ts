import avro from 'avsc'
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { avroDecoder } from '../../../../src/formats/decode/avro/decoder.ts'
import { jsonTextOf } from '../../../../src/formats/decode/json-text.ts'

function recordOf(types: Record<string, unknown>): object {
  const fields = Object.entries(types).map(([name, type]) => ({ name, type }))
  return { type: 'record', name: 'Node', fields }
}

const decoderOf = (schema: unknown) => avroDecoder({ text: JSON.stringify(schema), references: [] })

test('the JSON that is written from the bytes is that of the value that the library reads', async () => {
  const schema = recordOf({
    id: 'long',
    isNew: 'boolean',
    note: ['null', 'string', 'double'],
    counts: { type: 'map', values: 'int' },
    nothing: { type: 'record', name: 'Nothing', fields: [] },
    children: { type: 'array', items: 'Node' },
  })
  const text = fc.string({ unit: fc.constantFrom(...'a "\\\n\0\x7fé😀') })
  const decimal = fc
    .tuple(fc.oneof(fc.integer(), fc.maxSafeInteger()), fc.nat(8))
    .map(([digits, scale]) => digits / 10 ** scale)
  const node = (children: fc.Arbitrary<unknown[]>) =>
    fc.record({
      id: fc.integer({ min: -(2 ** 51), max: 2 ** 51 }),
      isNew: fc.boolean(),
      note: fc.option(fc.oneof(text, fc.double(), decimal)),
      counts: fc.dictionary(fc.constantFrom('b', '2', '1'), fc.integer()),
      nothing: fc.constant({}),
      children,
    })
  const type = avro.Type.forSchema(schema as avro.Schema)
  const decode = await decoderOf(schema)
  await fc.assert(
    fc.property(node(fc.array(node(fc.constant([])))), (value) => {
      const bytes = type.toBuffer(value)
      const decoded = decode(bytes, false)
      expect(decoded.json?.toString()).toBe(jsonTextOf(type.fromBuffer(bytes)))
      expect(jsonTextOf(decoded.value)).toBe(decoded.json?.toString())
    }),
  )
})

test.each([
  ['long', 'ffffffffffffffffff01', '-9223372036854775808'],
  ['long', '8180808080808010', '-4503599627370497'],
  ['string', '0661ff0a', '"a\ufffd\\n"'],
  [{ type: 'array', items: 'int' }, '03040204020600', '[1,2,3]'],
])('%j of the bytes %s is %s', async (type, hex, json) => {
  const decode = await decoderOf(recordOf({ a: type }))
  expect(decode(Buffer.from(hex, 'hex'), false).json?.toString()).toBe(`{"a":${json}}`)
})

test.each([
  ['string', '0661', 'truncated buffer'],
  ['string', '01', 'truncated buffer'],
  ['int', '0202', 'trailing data'],
  [['null', 'int'], '04', 'a union has no branch 2'],
  [{ type: 'array', items: 'double' }, 'feffffffff7f', 'truncated buffer'],
  [{ type: 'array', items: 'null' }, 'feffffffff7f00', 'which is the limit'],
  [{ type: 'map', values: 'int' }, 'feffffffff7f', 'truncated buffer'],
])('%j of the bytes %s is refused', async (type, hex, message) => {
  const decode = await decoderOf(recordOf({ a: type }))
  expect(() => decode(Buffer.from(hex, 'hex'), false)).toThrow(message)
})
