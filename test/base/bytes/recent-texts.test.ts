import { expect, it } from 'vitest'
import { textAt } from '../../../src/base/bytes/recent-texts.ts'

it('decodes like Node, whatever it has decoded before', () => {
  // There are 64 times as many pairs of bytes as it remembers texts.
  const pairs = Array.from({ length: 0x10000 }, (_, i) => Buffer.of(0, i >> 8, i & 0xff, 0))
  const texts = ['', 'Größe', 'a'.repeat(64), 'a'.repeat(65)].map((text) =>
    Buffer.from(` ${text} `),
  )
  const wrong = [...texts, ...pairs, ...texts].filter((bytes) => {
    const expected = bytes.toString('utf8', 1, bytes.length - 1)
    return [1, 2].some(() => textAt(bytes, 1, bytes.length - 2) !== expected)
  })
  expect(wrong).toEqual([])
})
