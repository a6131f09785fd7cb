/**
 * Protects the broker's Maps against hash flooding, by deriving safe keys from numbers and strings
 * that a client chooses. V8 hashes numbers without a secret, so 24,000 numbers that were chosen to
 * collide make a Map take seconds.
 */
import { createHash, randomFillSync } from 'node:crypto'

/**
 * A random XOR mask and a random odd factor. They are drawn at the first use, because most commands
 * never need `node:crypto`.
 */
const secret = new Int32Array(2)

function drawFactor(): number {
  randomFillSync(secret)
  return (secret[1] = (secret[1] ?? 0) | 1)
}

/**
 * Returns a Map key for an int32. Different values get different keys, which a client cannot
 * predict.
 */
export function int32Key(value: number): number {
  const factor = secret[1] || drawFactor()
  return Math.imul(value ^ (secret[0] ?? 0), factor)
}

/**
 * Returns a Map key for an int64. V8 hashes strings with a secret unless they consist only of
 * digits, hence the prefix.
 */
export function int64Key(value: bigint): string {
  return `#${value}`
}

/** From this length on it pays to copy a text, and to hash four bytes at a time. */
const COPIED_CHARS = 32
/**
 * A scratch buffer for {@link secretHash}, with one word for each character of the longest name
 * that a broker keeps.
 */
const words = new Int32Array(1024)
const wordBytes = Buffer.from(words.buffer)

/**
 * Hashes a string to an int32 that a client cannot predict.
 *
 * @param before the hash of the preceding strings, to hash several strings together
 */
export function secretHash(text: string, before = 0): number {
  let hash = int32Key(before + text.length)
  if (text.length < COPIED_CHARS || text.length > words.length) {
    for (let i = 0; i < text.length; i++) hash = mixed(hash, text.charCodeAt(i))
  } else {
    const length = wordBytes.write(text)
    // The last word must not include bytes that an earlier text has left in the buffer.
    wordBytes.writeInt32LE(0, length)
    for (let i = 0; 4 * i < length; i++) hash = mixed(hash, words[i] ?? 0)
  }
  return Math.imul(hash ^ (hash >>> 16), 0xc2b2ae35)
}

function mixed(hash: number, word: number): number {
  const spread = int32Key(hash ^ (hash >>> 15))
  return int32Key(spread ^ (spread >>> 13) ^ word)
}

/**
 * The maximum length of a string whose contents V8 hashes. A longer string is hashed by its length
 * alone, so that a lookup compares it with every key of that length.
 */
export const HASHED_CHARS = 16_383

/**
 * Returns a Map key for a string of any length: the string itself, or its SHA-256 if V8 would not
 * hash it.
 *
 * @param text must not begin with `#`, which marks a digest
 */
export function textKey(text: string): string {
  if (text.length <= HASHED_CHARS) return text
  return `#${createHash('sha256').update(text, 'utf16le').digest('base64')}`
}
