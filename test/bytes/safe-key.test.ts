import fc from 'fast-check'
import { expect, it } from 'vitest'
import { int32Key } from '../../src/bytes/safe-key.ts'

it('different numbers have different keys, also those that differ in one bit', () => {
  fc.assert(
    fc.property(fc.integer(), fc.integer(), fc.nat(31), (a, b, bit) => {
      expect(int32Key(a) === int32Key(b)).toBe(a === b)
      expect(int32Key(a ^ (1 << bit))).not.toBe(int32Key(a))
    }),
  )
})
