import { createHmac } from 'node:crypto'
import { expect, test } from 'vitest'
import { hmacSha256 } from '../../../src/operations/copy/hmac.ts'

test.each([0, 4, 32, 33, 200])("equals Node's HMAC with a secret of %i letters", (length) => {
  const secret = 'ü'.repeat(length)
  const digestOf = hmacSha256(secret)
  for (const size of [4097, 4096, 100, 1, 0]) {
    const bytes = Buffer.from(Array.from({ length: size }, (_, i) => i * 7))
    expect(digestOf(bytes)).toBe(createHmac('sha256', secret).update(bytes).digest('binary'))
  }
})
