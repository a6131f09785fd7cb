import { expect, it } from 'vitest'
import { runToCompletion, sortInSteps } from '../../../src/base/concurrency/steps.ts'

it.each([0, 1, 200, 201, 5003])('%d names are sorted with a pause for each 200', (length) => {
  const names = Array.from({ length }, (_, i) => 'é'.repeat(i % 3) + String((i * 7919) % 1009))
  expect(runToCompletion(sortInSteps(names))).toEqual(names.toSorted())
  expect([...sortInSteps(names)].length).toBeGreaterThanOrEqual(Math.floor((length - 1) / 200))
})
