import { gunzipSync, inflateRawSync } from 'node:zlib'
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { GzipBody, GzipOutput } from '../../../src/formats/output/gzip-output.ts'

const step = fc.record({ size: fc.nat(600_000), byte: fc.nat(255), isJoined: fc.boolean() })

test('whatever is written or joined, including nothing, is one gzip member', async () => {
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 5 }), async (steps) => {
      const written: Uint8Array[] = []
      const output = new GzipOutput({ write: (bytes) => void written.push(bytes) })
      for (const { size, byte, isJoined } of steps) {
        const parts: Buffer[] = []
        const body = new GzipBody((part) => parts.push(part))
        await (isJoined ? body : output).write(Buffer.alloc(size, byte))
        body.flush()
        if (isJoined) await output.join(Buffer.concat(parts), body.sum)
      }
      await output.finish()
      const file = Buffer.concat(written)
      const plain = Buffer.concat(steps.map(({ size, byte }) => Buffer.alloc(size, byte)))
      expect(gunzipSync(file).equals(plain)).toBe(true)
      // This stops at the end of the first member.
      expect(inflateRawSync(file.subarray(10)).equals(plain)).toBe(true)
    }),
    { numRuns: 20, examples: [[[]]] },
  )
})

test('nothing is written after a failed write, because the file would have a gap', async () => {
  let count = 0
  const write = (): void => {
    if (++count === 2) throw new Error('the disk is full')
  }
  const output = new GzipOutput({ write })
  await expect(output.write(Buffer.alloc(600_000))).rejects.toThrow('the disk is full')
  await output.write(Buffer.alloc(600_000))
  await output.finish()
  expect(count).toBe(2)
})
