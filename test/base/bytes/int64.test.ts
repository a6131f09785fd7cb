import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { int64At, int64ToNumber, putInt64 } from '../../../src/base/bytes/int64.ts'

test('an int64 is the number nearest to it', async () => {
  const int64 = fc.oneof(
    fc.constantFrom(0n, -1n, 2n ** 53n, -(2n ** 53n), 2n ** 63n - 1n, -(2n ** 63n), 2n ** 32n),
    fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n }),
    fc.maxSafeInteger().map(BigInt),
  )
  await fc.assert(
    fc.property(int64, (value) => {
      expect(int64ToNumber(value)).toBe(Number(value))
    }),
  )
})

test('an int64 is written as Buffer writes it, and refused if it does not fit', async () => {
  await fc.assert(
    fc.property(fc.bigInt({ min: -(2n ** 64n), max: 2n ** 64n }), (value) => {
      const [mine, theirs] = [Buffer.alloc(10), Buffer.alloc(10)]
      if (BigInt.asIntN(64, value) === value) {
        putInt64(mine, 1, value)
        theirs.writeBigInt64BE(value, 1)
        expect(mine).toEqual(theirs)
        expect(int64At(mine, 1)).toBe(value)
      } else expect(() => putInt64(mine, 1, value)).toThrow(RangeError)
    }),
  )
})
