import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { JavaLongHashMap } from '../../../src/storage/producers/java-long-hash-map.ts'

/** All of these have the hash 0. */
function sameHash(n: bigint): bigint {
  return (n << 32n) | n
}

const key = fc.oneof(
  fc.bigInt(0n, 40n),
  fc.bigInt(0n, 30n).map((n) => n * 64n),
  fc.bigInt(0n, 30n).map(sameHash),
  fc.bigInt(-(2n ** 63n), 2n ** 63n - 1n),
)
const step = fc.record({ key, value: fc.option(fc.nat(), { nil: undefined }) })

test('it holds what a Map holds', async () => {
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 300 }), (steps) => {
      const map = new JavaLongHashMap<number>()
      const model = new Map<bigint, number>()
      for (const { key, value } of steps) {
        if (value === undefined) {
          expect(map.delete(key)).toBe(model.delete(key))
        } else {
          map.put(key, value)
          model.set(key, value)
        }
        expect(map.get(key)).toBe(model.get(key))
        expect(map.get(key) !== undefined).toBe(model.has(key))
        expect(map.size).toBe(model.size)
      }
      expect(new Map(map.entries())).toEqual(model)
      map.clear()
      expect([...map.entries(), map.size]).toEqual([0])
    }),
  )
})

test('keys with the same hash are found as fast as others, in the order in which they came', () => {
  const map = new JavaLongHashMap<bigint>()
  const count = 100_000n
  for (let n = 0n; n < count; n++) map.put(sameHash(n), n)
  for (let n = 0n; n < count; n++) if (map.get(sameHash(n)) !== n) expect.fail(`${n}`)
  expect([...map.values()]).toEqual(Array.from({ length: Number(count) }, (_, n) => BigInt(n)))
  for (const n of map.values()) if (n % 2n === 0n) map.delete(sameHash(n))
  expect(map.size).toBe(50_000)
})
