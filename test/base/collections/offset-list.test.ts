import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { ChosenOffsets } from '../../../src/read/selection/chosen-offsets.ts'
import { indexFrom, offsetAt, offsetListOf } from '../../../src/base/collections/offset-list.ts'

const steps = fc.array(fc.constantFrom(1n, 2n, 65_534n, 65_535n, 65_536n, 2n ** 53n))
const first = fc.constantFrom(0n, 2n ** 53n - 70_000n, 2n ** 62n)

test('a list has the offsets that it was made of, and so has each part of it', async () => {
  await fc.assert(
    fc.property(first, steps, fc.nat(3), fc.nat(3), (offset, all, head, tail) => {
      const offsets = all.map((step) => (offset += step))
      const whole = offsetListOf(BigInt64Array.from(offsets))
      const from = Math.min(head, offsets.length)
      const list = { ...whole, from, to: Math.max(from, offsets.length - tail) }
      const kept = offsets.slice(from, list.to)
      expect(offsets.flatMap((_, index) => offsetAt(list, index) ?? [])).toEqual(kept)
      const chosen = new ChosenOffsets(list)
      const asked = [...new Set(offsets.flatMap((it) => [it - 1n, it, it + 1n]))]
      for (const each of [...asked, ...asked.toReversed()]) {
        expect(indexFrom(list, each)).toBe(from + kept.filter((it) => it < each).length)
        expect(chosen.has(each < 2n ** 53n ? Number(each) : each)).toBe(kept.includes(each))
      }
    }),
  )
})

test('an offset takes about two bytes', () => {
  const offsets = BigInt64Array.from({ length: 100_000 }, (_, n) => BigInt(100 * n))
  expect(offsetListOf(offsets).deltas.buffer.byteLength).toBeLessThan(205_000)
})
