import { expect, test } from 'vitest'
import { LosslessNumber, parseJsonLossless } from '../../../src/formats/decode/lossless-numbers.ts'

test.each([
  '1.00000000000000001',
  '-0.123456789012345678',
  '0.000123456789012345678',
  `0.${'0'.repeat(400)}1`,
  '1e999',
  '1e-999',
])('a number that a double would change stays as it is written: %#', (text) => {
  expect(parseJsonLossless(`{"a":${text}}`)).toStrictEqual({ a: new LosslessNumber(text) })
})

test('other fractions are doubles, also beside a large integer', () => {
  const parsed = parseJsonLossless('[0.00012345678901234567,0,1e300,9007199254740993]')
  expect(parsed).toEqual([0.00012345678901234567, 0, 1e300, 9007199254740993n])
})
