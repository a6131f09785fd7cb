import { createHash, hash } from 'node:crypto'
import { zeroedBuffer } from '../platform/allocation.ts'
import { freeBuffer } from '../platform/free-buffer.ts'
import { HashTable, TABLE_COUNT } from './hash-table.ts'
import { type OffsetList, offsetListOf } from './offset-list.ts'

/** A slot has three words of the key's hash, of which the first is never 0, and two of the offset. */
const SLOT_WORDS = 5
const OFFSET_WORD = 3
export const HASH_WORDS = 3
/**
 * The maximum length of a key that is hashed directly. A longer key is first replaced by its
 * SHA-256, which is faster at such lengths.
 */
const MAX_TABULATED_BYTES = 128
const DIGEST_BYTES = 32

/**
 * The hashes of keys, {@link HASH_WORDS} words for each. The lowest bit of a key's first word is
 * not part of the hash: it is 1 if the key was left out, by a `put` with offset -1.
 */
export type KeyHashes = Int32Array

let lastWords: { readonly seed: string; readonly words: Int32Array } | undefined

/**
 * Returns the random table for tabulation hashing, in which a key's hash is the XOR of the table's
 * words for its bytes. The table has four words for each byte value at each position of a key, and
 * then at each position of a digest. Keys are untrusted input, but any two collide only as often as
 * two random numbers do.
 */
function randomWordsOf(seed: string): Int32Array {
  if (lastWords?.seed !== seed) {
    const words = new Int32Array((MAX_TABULATED_BYTES + DIGEST_BYTES) * 256 * 4)
    const bytes = createHash('shake128', { outputLength: words.byteLength }).update(seed).digest()
    new Uint8Array(words.buffer).set(bytes)
    lastWords = { seed, words }
  }
  return lastWords.words
}

/**
 * Tracks the latest offset of each record key, in under 30 bytes for a key of any length. Like the
 * cleaner's `OffsetMap`, it stores a hash in place of the key. Unlike that map it grows, because a
 * reader cannot leave keys for a later round.
 */
export class LatestOffsets {
  readonly #tables = Array.from({ length: TABLE_COUNT }, () => new HashTable(SLOT_WORDS))
  readonly #slot = new Int32Array(SLOT_WORDS)
  readonly #digest = zeroedBuffer(DIGEST_BYTES)
  readonly #random: Int32Array

  /** @param seed a random string. Threads that use the same seed give a key the same hash. */
  constructor(seed: string) {
    this.#random = randomWordsOf(seed)
  }

  get keyCount(): number {
    return this.#tables.reduce((sum, { size }) => sum + size, 0)
  }

  /**
   * Sets the offset of the key that lies in `bytes` from `start` up to `end`.
   *
   * @param offset -1 leaves the key out of the result of {@link finish}, unless it is put again
   */
  put(bytes: Buffer, start: number, end: number, offset: number | bigint): void {
    this.#setOffset(offset)
    this.#hash(bytes, start, end)?.put(this.#slot, 0)
  }

  /** Replaces the offset of a key that was put. Other keys are ignored. */
  update(key: Buffer, change: (offset: bigint) => bigint): void {
    const table = this.#hash(key, 0, key.length)
    const at = table?.find(this.#slot, 0) ?? 0
    if (table === undefined || table.words[at] === 0) return
    const high = BigInt(table.words[at + OFFSET_WORD] ?? 0)
    this.#setOffset(change((high << 32n) | BigInt((table.words[at + OFFSET_WORD + 1] ?? 0) >>> 0)))
    table.put(this.#slot, 0, at)
  }

  /** Writes an offset into the scratch slot `#slot`, with the upper 32 bits first. */
  #setOffset(offset: number | bigint): void {
    const slot = this.#slot
    const isNumber = typeof offset === 'number'
    slot[OFFSET_WORD] = isNumber ? Math.floor(offset / 2 ** 32) : Number(offset >> 32n)
    slot[OFFSET_WORD + 1] = isNumber ? offset : Number(BigInt.asIntN(32, offset))
  }

  /**
   * Writes the hash of a key into the scratch slot `#slot`, and returns the table that the key
   * belongs in.
   */
  #hash(bytes: Buffer, start: number, end: number): HashTable | undefined {
    if (end - start <= MAX_TABULATED_BYTES) return this.#tabulate(bytes, start, end, 0)
    // Getting the digest as a string costs less than getting it in a new buffer.
    this.#digest.write(hash('sha256', bytes.subarray(start, end), 'binary'), 'binary')
    return this.#tabulate(this.#digest, 0, DIGEST_BYTES, MAX_TABULATED_BYTES)
  }

  /**
   * Does the work of `#hash` by tabulation. Three words of the result go into `#slot`, and the
   * fourth chooses the table. `firstPosition` is the position in the random table of the first
   * byte: 0 for a key, and {@link MAX_TABULATED_BYTES} for a digest.
   */
  #tabulate(
    bytes: Buffer,
    start: number,
    end: number,
    firstPosition: number,
  ): HashTable | undefined {
    const random = this.#random
    let a = 0
    let b = 0
    let c = 0
    let d = 0
    for (let at = start, position = firstPosition; at < end; at++, position++) {
      const word = ((position << 8) | (bytes[at] ?? 0)) << 2
      a ^= random[word] ?? 0
      b ^= random[word + 1] ?? 0
      c ^= random[word + 2] ?? 0
      d ^= random[word + 3] ?? 0
    }
    const slot = this.#slot
    // A first word of 0 would mark the slot as empty.
    slot[0] = a | 1
    slot[1] = b
    slot[2] = c
    return this.#tables[d & (TABLE_COUNT - 1)]
  }

  /** The hashes of all keys, including those that were left out. */
  hashes(): KeyHashes {
    const hashes = new Int32Array(this.keyCount * HASH_WORDS)
    let to = 0
    for (const { words } of this.#tables) {
      for (let at = 0; at < words.length; at += SLOT_WORDS) {
        if (words[at] === 0) continue
        const isLeftOut = words[at + OFFSET_WORD] === -1
        // The lowest bit is always set in a slot, so it stays set only for a key that was left out.
        hashes[to++] = (words[at] ?? 0) ^ Number(!isLeftOut)
        hashes[to++] = words[at + 1] ?? 0
        hashes[to++] = words[at + 2] ?? 0
      }
    }
    return hashes
  }

  /**
   * Returns the latest offsets in ascending order, and frees the hash tables. The object cannot be
   * used afterwards.
   */
  finish(): OffsetList {
    const offsets = new BigInt64Array(this.keyCount)
    const halves = new DataView(new ArrayBuffer(8))
    let count = 0
    for (const { words } of this.#tables.splice(0)) {
      for (let at = 0; at < words.length; at += SLOT_WORDS) {
        if (words[at] === 0) continue
        halves.setInt32(0, words[at + OFFSET_WORD] ?? 0)
        halves.setInt32(4, words[at + OFFSET_WORD + 1] ?? 0)
        if ((offsets[count] = halves.getBigInt64(0)) !== -1n) count++
      }
      freeBuffer(new Uint8Array(words.buffer))
    }
    const list = offsetListOf(offsets.subarray(0, count).sort())
    freeBuffer(new Uint8Array(offsets.buffer))
    return list
  }
}
