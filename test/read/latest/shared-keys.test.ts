import { expect, test } from 'vitest'
import { type KeyHashes, LatestOffsets } from '../../../src/base/collections/latest-offsets.ts'
import { SharedKeys } from '../../../src/read/latest/shared-keys.ts'

function hashesOf(from: number, count: number, { keyBytes = 0, offset = 0 } = {}): KeyHashes {
  const latest = new LatestOffsets('seed')
  for (let id = from; id < from + count; id++) {
    const key = Buffer.from(String(id).padStart(keyBytes))
    latest.put(key, 0, key.length, offset)
  }
  return latest.hashes()
}

test.each([
  { partitions: 1, keys: 2000, keyBytes: 200 },
  { partitions: 2, keys: 100_000, keyBytes: 0 },
  { partitions: 70, keys: 1000, keyBytes: 0 },
])('finds any one key that has moved, and no other: %j', ({ partitions, keys, keyBytes }) => {
  const shared = new SharedKeys()
  for (let i = 0; i < partitions; i++)
    expect(shared.add(2 * i, hashesOf(i * keys, keys, { keyBytes }))).toBeUndefined()
  for (let id = 0; id < partitions * keys; id += 997) {
    const own = 2 * Math.floor(id / keys)
    expect(shared.add(own, hashesOf(id, 1, { keyBytes }))).toBeUndefined()
    expect(shared.add(1, hashesOf(id, 1, { keyBytes }))).toBe(own)
  }
})

test.each([
  [0, -1, 0],
  [-1, 0, 0],
  [-1, -1, undefined],
])('a key at the offsets %i and %i counts unless both are deletions', (first, second, other) => {
  const shared = new SharedKeys()
  shared.add(0, hashesOf(0, 1, { offset: first }))
  expect(shared.add(1, hashesOf(0, 1, { offset: second }))).toBe(other)
})
