import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { int32Key, secretHash } from '../../../src/base/collections/safe-key.ts'

it('different numbers have different keys, also those that differ in one bit', async () => {
  await fc.assert(
    fc.property(fc.integer(), fc.integer(), fc.nat(31), (a, b, bit) => {
      expect(int32Key(a) === int32Key(b)).toBe(a === b)
      expect(int32Key(a ^ (1 << bit))).not.toBe(int32Key(a))
    }),
  )
})

it.each([31, 32, 33, 35, 1024, 1025])(
  'hashes each of %i characters, and nothing behind them',
  (length) => {
    for (const char of 'a€') {
      const texts = Array.from({ length }, (_, i) => `${char.repeat(i)}b`.padEnd(length, char))
      const hashes = texts.map((text) => secretHash(text))
      expect(hashes).not.toContain(secretHash(char.repeat(length)))
      secretHash('ü'.repeat(1024))
      expect(texts.map((text) => secretHash(text))).toEqual(hashes)
    }
  },
)
