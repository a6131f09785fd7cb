import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import {
  countAssignedPartitions,
  NOTHING_ASSIGNED,
  runAssignorSteps,
  type Assignment,
  type GroupAssignment,
} from '../../../src/kafka/assignors/assignment.ts'
import { assignSimplyInSteps } from '../../../src/kafka/assignors/simple.ts'

function assigned(
  subscriptions: Readonly<Record<string, readonly string[]>>,
  counts: Readonly<Record<string, number>>,
  before: GroupAssignment = new Map(),
): GroupAssignment {
  const members = Object.entries(subscriptions).map(([memberId, topics]) => ({
    ...{ memberId, instanceId: null, topics },
    assigned: before.get(memberId) ?? NOTHING_ASSIGNED,
  }))
  const isHomogeneous = new Set(members.map(({ topics }) => topics.join())).size === 1
  const partitionCounts = new Map(Object.entries(counts))
  const assignable = new Map(
    partitionCounts.entries().map(([topic, count]) => [topic, [...Array(count).keys()]]),
  )
  return runAssignorSteps(
    assignSimplyInSteps({ members, isHomogeneous, partitionCounts }, assignable),
  )
}

const namesOf = (assignment: Assignment = NOTHING_ASSIGNED): string[] =>
  [...assignment].flatMap(([topic, partitions]) => partitions.map((each) => `${topic}${each}`))

const alike = (ids: readonly number[]): Record<string, string[]> =>
  Object.fromEntries(ids.map((id) => [`m${id}`, ['a', 'b']]))

describe('the simple assignor', () => {
  it('gives every partition the same number of members, and balances the members', async () => {
    const step = fc.record({
      ids: fc.uniqueArray(fc.nat(15), { minLength: 1, maxLength: 16 }),
      counts: fc.record({ a: fc.integer({ min: 1, max: 9 }), b: fc.nat(9) }),
    })
    await fc.assert(
      fc.property(fc.array(step, { minLength: 1, maxLength: 5 }), (steps) => {
        let targets: GroupAssignment = new Map()
        for (const { ids, counts } of steps) {
          targets = assigned(alike(ids), counts, targets)
          const lists = [...targets.values()].map(namesOf)
          for (const list of lists) expect(new Set(list).size).toBe(list.length)
          const count = counts.a + counts.b
          const sharing = Map.groupBy(lists.flat(), (name) => name).values()
          expect(Array.from(sharing, ({ length }) => length)).toEqual(
            Array(count).fill(Math.ceil(ids.length / count)),
          )
          const sizes = lists.map(({ length }) => length)
          expect(Math.max(...sizes) - Math.min(...sizes)).toBeLessThanOrEqual(1)
          const again = assigned(alike(ids.toReversed()), counts, targets)
          for (const [id, target] of targets)
            expect(namesOf(again.get(id)).sort()).toEqual(namesOf(target).sort())
        }
      }),
      { numRuns: 500 },
    )
  })

  it('moves only the partitions that a new member needs', () => {
    const counts = { a: 6, b: 6 }
    const before = assigned(alike([1, 2]), counts)
    const after = assigned(alike([0, 1, 2]), counts, before)
    for (const id of ['m1', 'm2']) {
      expect(countAssignedPartitions(after.get(id))).toBe(4)
      expect(namesOf(before.get(id))).toEqual(expect.arrayContaining(namesOf(after.get(id))))
    }
  })

  it('divides each topic among its subscribers if the subscriptions differ', () => {
    const targets = assigned({ x: ['a'], y: ['a', 'b'], z: ['b'] }, { a: 4, b: 1 })
    expect([...targets.values()].map(namesOf)).toEqual([['a0', 'a2'], ['a1', 'a3', 'b0'], ['b0']])
  })
})
