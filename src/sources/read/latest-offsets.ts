import { createHash, hash, randomFillSync } from 'node:crypto'
import { freeBuffer } from '../../base/bytes/free-buffer.ts'
import { type KeySample, LowestKeys } from './latest-key-sample.ts'
import { type OffsetList, offsetListOf } from './offset-list.ts'

/** A slot has three words of the key's hash, of which the first is never 0, and two of the offset. */
const SLOT_WORDS = 5
const OFFSET_WORD = 3
/** The tables grow one at a time and in small steps, so that little memory is held twice or unused. */
const TABLE_BITS = 4
const TABLE_COUNT = 1 << TABLE_BITS
const GROWTH = 1.25
const MAX_LOAD = 0.85
const FIRST_SLOTS = 16
/** A longer key is replaced by its SHA-256, which is then the faster hash. */
const MAX_TABULATED_BYTES = 128
const DIGEST_BYTES = 32

/**
 * Four random words for each value of a byte at each position, and then for those of a digest. A key's hash is the XOR of the words
 * of its bytes (tabulation hashing). Keys are other people's input, but any two collide only as often as two random numbers do.
 */
const RANDOM = withRanks(
  randomFillSync(new Int32Array((MAX_TABULATED_BYTES + DIGEST_BYTES) * 256 * 4)),
)

/** The lowest bits of the fourth word choose a table. The others get fixed values, and so give a key's rank in the sample for free. */
function withRanks(words: Int32Array): Int32Array {
  const fixed = new Int32Array(words.length / 4)
  new Uint8Array(fixed.buffer).set(
    createHash('shake128', { outputLength: fixed.byteLength }).digest(),
  )
  for (let i = 0, at = 3; i < fixed.length; i++, at += 4)
    words[at] = ((fixed[i] ?? 0) << TABLE_BITS) | ((words[at] ?? 0) & (TABLE_COUNT - 1))
  return words
}

/**
 * The last offset of each key, in under 30 bytes for a key of any length. Like the cleaner's `OffsetMap`, it keeps a hash in place
 * of the key, but it grows, because a reader cannot leave keys for a later round.
 */
export class LatestOffsets {
  readonly #tables = Array.from({ length: TABLE_COUNT }, () => new Table())
  readonly #slot = new Int32Array(SLOT_WORDS)
  readonly #digest = Buffer.alloc(DIGEST_BYTES)
  readonly #sample = new LowestKeys()

  /** Some of the keys, including those that were left out. It depends only on the keys that were put. */
  get sample(): KeySample {
    return this.#sample.keys
  }

  get keyCount(): number {
    return this.#tables.reduce((sum, { size }) => sum + size, 0)
  }

  /**
   * Notes the key that lies from `start` to `end`.
   * @param offset -1 leaves the key out, unless it is put again
   */
  put(bytes: Buffer, start: number, end: number, offset: number | bigint): void {
    const slot = this.#slot
    const isNumber = typeof offset === 'number'
    slot[OFFSET_WORD] = isNumber ? Math.floor(offset / 2 ** 32) : Number(offset >> 32n)
    slot[OFFSET_WORD + 1] = isNumber ? offset : Number(BigInt.asIntN(32, offset))
    if (end - start <= MAX_TABULATED_BYTES) return this.#putHashed(bytes, start, end, 0)
    // A string costs less than a new buffer.
    this.#digest.write(hash('sha256', bytes.subarray(start, end), 'binary'), 'binary')
    this.#putHashed(this.#digest, 0, DIGEST_BYTES, MAX_TABULATED_BYTES)
  }

  #putHashed(bytes: Buffer, start: number, end: number, firstPosition: number): void {
    const random = RANDOM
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
    slot[0] = a | 1
    slot[1] = b
    slot[2] = c
    const isNew = this.#tables[d & (TABLE_COUNT - 1)]?.put(slot, 0)
    const rank = d >>> TABLE_BITS
    if (isNew === true && rank < this.#sample.limit)
      this.#sample.add(bytes.toString('latin1', start, end), { rank })
  }

  /** Returns the offsets, and gives back all other memory. */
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

/** A hash table with linear probing. */
class Table {
  words = new Int32Array(FIRST_SLOTS * SLOT_WORDS)
  size = 0

  /** Copies the slot that begins at `from`, and returns whether its key is new. */
  put(source: Int32Array, from: number): boolean {
    const { words } = this
    const slots = words.length / SLOT_WORDS
    const first = source[from] ?? 0
    // Slots lie in the order of their hashes, so growing reads and writes memory from one end to the other.
    let at = Math.floor(((first >>> 0) / 2 ** 32) * slots) * SLOT_WORDS
    while (words[at] !== 0) {
      if (
        words[at] === first &&
        words[at + 1] === source[from + 1] &&
        words[at + 2] === source[from + 2]
      )
        break
      at += SLOT_WORDS
      if (at === words.length) at = 0
    }
    const isNew = words[at] === 0
    if (isNew) this.size++
    for (let i = 0; i < SLOT_WORDS; i++) words[at + i] = source[from + i] ?? 0
    if (this.size > slots * MAX_LOAD) this.#grow(Math.ceil(slots * GROWTH))
    return isNew
  }

  #grow(slots: number): void {
    const old = this.words
    this.words = new Int32Array(slots * SLOT_WORDS)
    this.size = 0
    for (let at = 0; at < old.length; at += SLOT_WORDS) if (old[at] !== 0) this.put(old, at)
    freeBuffer(new Uint8Array(old.buffer))
  }
}
