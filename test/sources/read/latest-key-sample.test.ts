import { expect, test } from 'vitest'
import { type KeySample, SharedKeys } from '../../../src/sources/read/latest-key-sample.ts'
import { LatestOffsets } from '../../../src/sources/read/latest-offsets.ts'

/** All keys are deleted, because a tombstone in another partition counts too. */
function sampleOf(from: number, count: number, keyBytes = 0): KeySample {
  const latest = new LatestOffsets()
  for (let id = from; id < from + count; id++) {
    const key = Buffer.from(String(id).padStart(keyBytes))
    latest.put(key, 0, key.length, -1)
  }
  return structuredClone(latest.sample)
}

test('a sample is bounded, and the same in every process', () => {
  const sample = sampleOf(0, 20_000)
  expect(sample.size).toBeLessThan(2048)
  expect([...sample.keys()].slice(0, 4).join()).toBe('2,16,29,51')
})

test.each([
  { partitions: 1, keys: 2000, moved: 1, keyBytes: 200 },
  { partitions: 2, keys: 50_000, moved: 500, keyBytes: 0 },
  { partitions: 70, keys: 1000, moved: 20, keyBytes: 0 },
])('refuses only the keys that have moved: %j', ({ partitions, keys, moved, keyBytes }) => {
  const shared = new SharedKeys('t')
  for (let i = 0; i < partitions; i++) shared.add(i, sampleOf(i * keys, keys, keyBytes))
  const sample = sampleOf(0, moved, keyBytes)
  shared.add(0, sample)
  expect(() => shared.add(partitions, sample)).toThrow(`the partitions 0 and ${partitions}`)
})
