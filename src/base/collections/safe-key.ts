/**
 * Keys for numbers and texts that a client chooses. V8 hashes numbers without a secret, so 24,000 that were chosen to collide make a Map take
 * seconds.
 */
import { createHash, randomFillSync } from 'node:crypto'

/** A mask and an odd factor. They are drawn at the first use, because most commands never need `node:crypto`. */
const secret = new Int32Array(2)

function drawFactor(): number {
  randomFillSync(secret)
  return (secret[1] = (secret[1] ?? 0) | 1)
}

/** Another key for each int32, and one that nobody can foresee. */
export function int32Key(value: number): number {
  const factor = secret[1] || drawFactor()
  return Math.imul(value ^ (secret[0] ?? 0), factor)
}

/** Texts have a secret hash, unless they are only digits. */
export function int64Key(value: bigint): string {
  return `#${value}`
}

/** From this length on it pays to copy a text, and to hash four bytes at a time. */
const COPIED_CHARS = 32
/** One for each character of the longest name that a broker keeps. */
const words = new Int32Array(1024)
const wordBytes = Buffer.from(words.buffer)

/** An int32 that a client cannot choose by its text. @param before the hash of the texts before it */
export function secretHash(text: string, before = 0): number {
  let hash = int32Key(before + text.length)
  if (text.length < COPIED_CHARS || text.length > words.length) {
    for (let i = 0; i < text.length; i++) hash = mixed(hash, text.charCodeAt(i))
  } else {
    const length = wordBytes.write(text)
    wordBytes.writeInt32LE(0, length)
    for (let i = 0; 4 * i < length; i++) hash = mixed(hash, words[i] ?? 0)
  }
  return Math.imul(hash ^ (hash >>> 16), 0xc2b2ae35)
}

function mixed(hash: number, word: number): number {
  const spread = int32Key(hash ^ (hash >>> 15))
  return int32Key(spread ^ (spread >>> 13) ^ word)
}

/** V8 hashes a longer text by its length alone, so that a look into a map compares all of that length. */
export const HASHED_CHARS = 16_383

/** @param text does not begin with `#` */
export function textKey(text: string): string {
  if (text.length <= HASHED_CHARS) return text
  return `#${createHash('sha256').update(text, 'utf16le').digest('base64')}`
}
