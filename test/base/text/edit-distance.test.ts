import { expect, test } from 'vitest'
import { editDistance } from '../../../src/base/text/edit-distance.ts'

test('the edit distance counts letters that are added, left out, wrong or swapped', () => {
  expect(editDistance('verify', 'verify')).toBe(0)
  expect(editDistance('verifi', 'verify')).toBe(1)
  expect(editDistance('vreify', 'verify')).toBe(1)
  expect(editDistance('verfy', 'verify')).toBe(1)
  expect(editDistance('', 'read')).toBe(4)
})
