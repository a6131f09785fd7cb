import { expect, it } from 'vitest'
import {
  checkpointLines,
  parseCheckpoint,
} from '../../../src/storage/checkpoints/text-checkpoint.ts'

it('a checkpoint is not read beyond two million entries', () => {
  const bytes = Buffer.from(`0\n2000001\n${'7\n'.repeat(2_000_001)}`)
  let count = 0
  expect(() => {
    for (const { fields } of checkpointLines(bytes, 'epochs', 1)) count += fields.length
  }).toThrow('cannot read epochs: it has more than the 2000000 entries')
  expect(count).toBe(2_000_000)
})

it('a line is not split into more than a thousand fields', () => {
  const bytes = Buffer.from(`0\n1\n${'7 '.repeat(5000)}`)
  expect(() => parseCheckpoint(bytes, 'epochs', 2)).toThrow('has 1000 or more fields instead of 2')
})
