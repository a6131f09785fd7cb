import { createHash, createHmac, hash } from 'node:crypto'
import { zeroedBuffer } from '../../base/platform/allocation.ts'

const BLOCK_BYTES = 64
const DIGEST_BYTES = 32
/** The size up to which an input is hashed in the reused buffers. */
const SHORT_BYTES = 4096

/**
 * Returns a function that computes HMAC-SHA-256 under one secret, as a string with a character for
 * each byte. For short inputs it computes the two hashes of RFC 2104 itself, in reused buffers,
 * because Node's `createHmac` takes three times as long to set up as they take to compute.
 */
export function hmacSha256(secret: string): (bytes: Buffer) => string {
  const given = Buffer.from(secret)
  const key = given.length > BLOCK_BYTES ? createHash('sha256').update(given).digest() : given
  const inner = zeroedBuffer(BLOCK_BYTES + SHORT_BYTES)
  const outer = zeroedBuffer(BLOCK_BYTES + DIGEST_BYTES)
  for (let i = 0; i < BLOCK_BYTES; i++) {
    inner[i] = (key[i] ?? 0) ^ 0x36
    outer[i] = (key[i] ?? 0) ^ 0x5c
  }
  return (bytes) => {
    if (bytes.length > SHORT_BYTES) return createHmac('sha256', key).update(bytes).digest('binary')
    inner.set(bytes, BLOCK_BYTES)
    const first = hash('sha256', inner.subarray(0, BLOCK_BYTES + bytes.length), 'binary')
    outer.write(first, BLOCK_BYTES, 'binary')
    return hash('sha256', outer, 'binary')
  }
}
