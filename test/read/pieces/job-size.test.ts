import { expect, test } from 'vitest'
import { JobSize, usefulWorkers } from '../../../src/read/pieces/job-size.ts'

const MIB = 1024 * 1024

test.each([
  { job: 'a large export', storedMib: 1024, workers: 4 },
  { job: 'a small one', storedMib: 200, workers: 0 },
  { job: 'a compressed one', storedMib: 200, growth: 4, workers: 3 },
  { job: 'one that may end early', storedMib: 100_000, pieces: 2, workers: 2 },
  { job: 'a quick count', storedMib: 1024, ms: 4, workers: 0 },
  { job: 'a long count', storedMib: 4096, ms: 4, workers: 16 },
])('$job can use $workers workers', ({ storedMib, growth = 1, ms = 100, pieces = 20, workers }) => {
  // The first piece is slow, because the code is cold.
  let now = 0
  const size = new JobSize(
    () => storedMib * MIB,
    () => now,
  )
  const estimates = Array.from({ length: pieces }, (_, index) => {
    now += index === 0 ? 300 : ms
    return size.addFinished({ sizeInBytes: (8 * MIB) / growth, recordBytes: 8 * MIB })
  })
  expect(usefulWorkers(Math.max(...estimates))).toBe(workers)
})
