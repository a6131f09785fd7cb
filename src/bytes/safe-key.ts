/**
 * Keys for numbers that a client chooses. V8 hashes numbers without a secret, so 24,000 that were chosen to collide make a Map take
 * seconds.
 */
import { randomBytes } from 'node:crypto'

const SECRET = randomBytes(8)
const MASK = SECRET.readInt32BE(0)
const FACTOR = SECRET.readInt32BE(4) | 1

/** Another key for each int32, and one that nobody can foresee. */
export function int32Key(value: number): number {
  return Math.imul(value ^ MASK, FACTOR)
}

/** Texts have a secret hash, unless they are only digits. */
export function int64Key(value: bigint): string {
  return `#${value}`
}
