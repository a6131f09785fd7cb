import { expect, test } from 'vitest'
import { LatestOffsets } from '../../../src/base/collections/latest-offsets.ts'
import { offsetAt } from '../../../src/base/collections/offset-list.ts'

test.each([0n, 2n ** 32n - 9000n, 2n ** 62n])(
  'keeps the last offset of each key while it grows, from %d',
  (base) => {
    const latest = new LatestOffsets('seed')
    const model = new Map<string, bigint>()
    for (let i = 0; i < 20_000; i++) {
      const key = i === 0 ? '' : String((i * i) % 15_013).padStart([0, 128, 129][i % 3] ?? 0, '\0')
      const offset = i % 7 === 3 ? -1n : base + BigInt(i)
      latest.put(
        Buffer.from(`<${key}>`),
        1,
        key.length + 1,
        base < 2n ** 53n ? Number(offset) : offset,
      )
      model.delete(key)
      if (offset >= 0n) model.set(key, offset)
    }
    const list = latest.finish()
    expect(Array.from({ length: list.to }, (_, n) => offsetAt(list, n))).toEqual([
      ...model.values(),
    ])
  },
)
