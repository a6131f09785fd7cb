import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { SubscriberCounts } from '../../../src/server/groups/consumer/subscriber-counts.ts'

it('counts names as one map does, whatever their hashes', async () => {
  const short = fc.string({ maxLength: 2 })
  const names = fc.uniqueArray(
    fc.oneof(
      short,
      short.map((name) => name.padEnd(100)),
    ),
  )
  await fc.assert(
    fc.property(fc.array(names), fc.integer({ min: 0, max: 5 }), (lists, left) => {
      const counts = new SubscriberCounts()
      for (const list of lists) counts.add(list, 1)
      for (const list of lists.slice(0, left)) counts.add(list, -1)
      const known = lists.slice(left).flat()
      expect([...counts.keys()].sort()).toEqual([...new Set(known)].sort())
      expect(counts.size).toBe(new Set(known).size)
      for (const name of lists.flat()) {
        expect(counts.get(name)).toBe(known.filter((each) => each === name).length)
      }
    }),
  )
})
