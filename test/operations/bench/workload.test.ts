import { expect, test } from 'vitest'
import { BenchWorkload } from '../../../src/operations/bench/workload.ts'

const options = { recordSize: 1024, recordsPerBatch: 16, compression: 'none', now: 1n } as const

test('pooled batches share their memory, and the others stay as they are', () => {
  const workload = new BenchWorkload(options)
  const kept = [1, 2, 3].flatMap(() => [workload.encodeBatch(1n), workload.readyBatch()])
  const before = Buffer.concat(kept)
  workload.seekBatchOf(0)
  const pooled = workload.pooledBatch(1n)
  expect(pooled).toEqual(kept[0])
  expect(workload.pooledBatch(1n).buffer).toBe(pooled.buffer)
  expect(Buffer.concat(kept).equals(before)).toBe(true)
})
