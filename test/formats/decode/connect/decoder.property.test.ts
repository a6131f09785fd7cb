import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { InvalidInputError } from '../../../../src/base/errors.ts'
import { connectDecoder } from '../../../../src/formats/decode/connect/decoder.ts'
import { decodedBytesOf } from '../../../../src/formats/decode/json-text.ts'
import {
  CONNECT_DECIMAL,
  VARIABLE_DECIMAL,
} from '../../../../src/formats/decode/types/logical-types.ts'

const base64 = fc
  .uint8Array({ maxLength: 8 })
  .map((it) => `"${Buffer.from(it).toString('base64')}"`)
const integer = fc.oneof(
  fc.stringMatching(/^-?\d{1,10}$/),
  fc.bigInt(-(2n ** 64n), 2n ** 64n).map(String),
)
const fraction = fc.oneof(
  fc.stringMatching(/^-?[019]{1,2}\.[05]{1,3}(E-?\d)?$/),
  fc.stringMatching(/^\d\.\d{13,18}$/),
)
const text = fc.stringMatching(/^"(a|é|\\n|\\"|\\\\|\\\/|\\u00e9|\\uD83D){0,4}"$/)
const decimal = (scale: number): object => ({
  type: 'bytes',
  name: CONNECT_DECIMAL,
  parameters: { scale },
})
const fields = [
  { field: 'scale', type: 'int32' },
  { field: 'value', type: 'bytes' },
]

test.each<[object, fc.Arbitrary<string>]>([
  [{ type: 'boolean' }, fc.constantFrom('true', 'false', 'null')],
  [{ type: 'int32' }, fc.oneof(integer, fraction)],
  [{ type: 'int64' }, integer],
  [{ type: 'double' }, fraction],
  [{ type: 'string' }, text],
  [{ type: 'bytes' }, base64],
  [decimal(2), fc.oneof(base64, fraction)],
  [decimal(-1), fc.oneof(base64, fraction)],
  [
    { type: 'struct', name: VARIABLE_DECIMAL, fields },
    fc
      .tuple(fc.integer({ min: -1, max: 11 }), base64)
      .map(([scale, it]) => `{"scale":${scale},"value":${it}}`),
  ],
])(
  'a known schema gives what a new one gives, also after a wrong byte: %j',
  async (type, value) => {
    const schema = {
      type: 'struct',
      fields: [
        { ...type, field: 'a' },
        { type: 'array', items: type, field: 'b' },
      ],
    }
    const printed = (decode: (bytes: Buffer) => unknown, payload: string): string => {
      const bytes = Buffer.from(`{"schema":${JSON.stringify(schema)},"payload":${payload}}`)
      try {
        return decodedBytesOf(decode(bytes), bytes).text.toString()
      } catch (error) {
        if (error instanceof InvalidInputError || error instanceof SyntaxError) return 'refused'
        throw error
      }
    }
    const known = connectDecoder('connect')
    expect(printed(known, 'null')).toBe('null')
    const wrong = fc.constantFrom('', ...' ",.0=]}\\\n')
    await fc.assert(
      fc.property(value, fc.array(value, { maxLength: 2 }), fc.nat(40), wrong, (a, b, at, byte) => {
        const json = `{"a":${a},"b":[${b.join()}]}`
        for (const payload of [json, json.slice(0, at) + byte + json.slice(at + 1)])
          expect(printed(known, payload)).toBe(printed(connectDecoder('connect'), payload))
      }),
      { numRuns: 300 },
    )
  },
)
