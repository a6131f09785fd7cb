import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import {
  addRate,
  mergeRate,
  newRate,
  rateStats,
  type RateSums,
} from '../../../src/operations/summary/record-rate.ts'

const times = fc.array(fc.bigInt({ min: -1n, max: 2n ** 63n - 1n }), { maxLength: 50 })
const recent = fc.array(fc.bigInt({ min: 1_767_225_600_000n, max: 1_767_325_600_000n }))

function sumsOf(timestamps: readonly bigint[]): RateSums {
  const sums = newRate()
  for (const timestamp of timestamps) addRate(sums, timestamp, 1)
  return sums
}

it('counts every record that has a time, in few periods, however they come', async () => {
  await fc.assert(
    fc.property(fc.oneof(times, recent), fc.oneof(times, recent), (some, others) => {
      const merged = sumsOf(some)
      mergeRate(merged, sumsOf(others))
      const result = rateStats(merged)
      const timed = [...some, ...others].filter((timestamp) => timestamp >= 0n)
      const total = result?.records.reduce((sum, records) => sum + records, 0) ?? 0
      expect(total).toBe(timed.length)
      expect(result?.records.length ?? 0).toBeLessThanOrEqual(60)
    }),
  )
})

it('has periods that people know', () => {
  const minute = 60_000n
  const sums = sumsOf([0n, minute, 59n * minute])
  expect(rateStats(sums)).toMatchObject({ periodMs: 60_000, firstTimestamp: 0n })
  addRate(sums, 60n * minute, 4)
  expect(rateStats(sums)).toEqual({
    periodMs: 300_000,
    firstTimestamp: 0n,
    records: [2, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1, 4],
  })
})
