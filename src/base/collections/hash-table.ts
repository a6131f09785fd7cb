import { freeBuffer } from '../platform/free-buffer.ts'

/**
 * The number of tables over which a caller shards its keys. The shards grow one at a time and in
 * small steps, so that little memory is unused, or held twice during a rehash.
 */
export const TABLE_COUNT = 16
const GROWTH = 1.25
const MAX_LOAD = 0.85
const FIRST_SLOTS = 16

/**
 * A hash table with linear probing in one Int32Array, for millions of keys. It stores a key's hash
 * instead of the key. Each slot has `slotWords` int32s: three of the hash, and then the caller's
 * data. The first word of a hash must never be 0, which marks an empty slot.
 */
export class HashTable {
  /**
   * All slots, one after another. Growing replaces the array and frees the old one, so do not keep
   * it across `put` or `reserve`.
   */
  words: Int32Array
  size = 0
  readonly #slotWords: number
  readonly #mask: number

  /** @param mask the bits of the third word that belong to the hash */
  constructor(slotWords: number, mask = -1) {
    this.words = new Int32Array(FIRST_SLOTS * slotWords)
    this.#slotWords = slotWords
    this.#mask = mask
  }

  /**
   * Looks up the hash that begins at index `from` of `source`. Returns the index in {@link words}
   * of the slot with that hash, or of the empty slot in which it belongs.
   */
  find(source: Int32Array, from: number): number {
    const { words } = this
    const slotWords = this.#slotWords
    const first = source[from] ?? 0
    // Slots lie in the order of their hashes, so growing reads and writes memory from one end to the other.
    let at = Math.floor(((first >>> 0) / 2 ** 32) * (words.length / slotWords)) * slotWords
    while (words[at] !== 0) {
      if (
        words[at] === first &&
        words[at + 1] === source[from + 1] &&
        (((words[at + 2] ?? 0) ^ (source[from + 2] ?? 0)) & this.#mask) === 0
      )
        break
      at += slotWords
      if (at === words.length) at = 0
    }
    return at
  }

  /**
   * Inserts or overwrites an entry, by copying the slot that begins at index `from` of `source`.
   * `at` is the result of {@link find}, if the caller has it.
   */
  put(source: Int32Array, from: number, at = this.find(source, from)): void {
    const { words } = this
    const slotWords = this.#slotWords
    if (words[at] === 0) this.size++
    for (let i = 0; i < slotWords; i++) words[at + i] = source[from + i] ?? 0
    if (this.size * slotWords > words.length * MAX_LOAD) this.#grow(0)
  }

  /**
   * Makes room for `count` more entries. Call it before inserting entries in the order of their
   * hashes, which would crowd at one end of a table that is too small.
   */
  reserve(count: number): void {
    const slots = Math.ceil((this.size + count) / MAX_LOAD)
    if (slots * this.#slotWords > this.words.length) this.#grow(slots)
  }

  #grow(leastSlots: number): void {
    const [old, slotWords] = [this.words, this.#slotWords]
    const slots = Math.max(leastSlots, Math.ceil((old.length / slotWords) * GROWTH))
    this.words = new Int32Array(slots * slotWords)
    this.size = 0
    for (let at = 0; at < old.length; at += slotWords) if (old[at] !== 0) this.put(old, at)
    freeBuffer(new Uint8Array(old.buffer))
  }
}
