import { expect, test } from 'vitest'
import type { ReplicaDamage } from '../../src/operations/diff/replica-diff.ts'
import { diffText } from '../../src/render/summary/diff.ts'

test('the damaged places that a diff lists and counts add up to all of them', () => {
  const nothing = { ranges: [], moreRanges: 0, batches: 0, records: 0, bytes: 0 }
  const places = (replica: 'a' | 'b', length: number): ReplicaDamage[] =>
    Array.from({ length }, () => ({ replica, file: 'f', position: 0, bytes: 1, message: 'm' }))
  const text = diffText({
    same: false,
    commonOffset: null,
    commonEpoch: null,
    firstDifference: null,
    onlyA: nothing,
    onlyB: nothing,
    damage: [...places('a', 997), ...places('b', 3)],
    moreDamage: 20,
  })
  expect(text.match(/^.*(Damaged|more).*$/gm)).toEqual([
    'Damaged in A:',
    '  and 987 more places',
    'Damaged in B:',
    'Damaged in A or B: 20 more places',
  ])
})
