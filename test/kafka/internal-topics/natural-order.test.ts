import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { naturalOrder } from '../../../src/base/text/natural-order.ts'

it('puts 2 before 10', () => {
  const names = [
    'a',
    'a1',
    'a01b',
    'a1b',
    'a2',
    'a10',
    'a10-2',
    'a10-10',
    'a9999999999999999999',
    'b',
    'orders',
    'orders1',
  ]
  expect(names.toReversed().sort(naturalOrder)).toEqual(names.toSorted(naturalOrder))
  expect(['t-10', 't-2', 't', 't-1', 't-010'].sort(naturalOrder)).toEqual([
    't',
    't-1',
    't-2',
    't-010',
    't-10',
  ])
})

it('is an order', async () => {
  const name = fc
    .array(fc.constantFrom('0', '1', '2', 'a', '-'), { maxLength: 6 })
    .map((of) => of.join(''))
  await fc.assert(
    fc.property(name, name, name, (a, b, c) => {
      expect(Math.sign(naturalOrder(a, b))).toBe(-Math.sign(naturalOrder(b, a)) || 0)
      if (naturalOrder(a, b) < 0 && naturalOrder(b, c) < 0)
        expect(naturalOrder(a, c)).toBeLessThan(0)
    }),
    { numRuns: 20_000 },
  )
})
