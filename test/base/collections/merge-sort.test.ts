import { expect, it } from 'vitest'
import { mergeSort } from '../../../src/base/collections/merge-sort.ts'

it('sorts as an array does, equal items too, with few comparisons in a step', () => {
  const items = Array.from({ length: 5000 }, (_, i) => ({ i, key: (i * 7919) % 101 }))
  let count = 0
  const steps = mergeSort(items, (a, b) => {
    count++
    return a.key - b.key
  })
  let step
  do {
    count = 0
    step = steps.next()
    expect(count).toBeLessThan(4000)
  } while (step.done !== true)
  expect(step.value).toEqual(items.toSorted((a, b) => a.key - b.key))
})
