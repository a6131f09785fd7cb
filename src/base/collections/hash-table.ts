import { freeBuffer } from '../platform/free-buffer.ts'

/** The tables grow one at a time and in small steps, so that little memory is held twice or unused. */
export const TABLE_COUNT = 16
const GROWTH = 1.25
const MAX_LOAD = 0.85
const FIRST_SLOTS = 16

/** A hash table with linear probing. Each slot begins with three words of a hash, of which the first is never 0. */
export class HashTable {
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
   * The index in {@link words} of the slot that has the same hash as the one at `from`, or of the empty one in which it
   * belongs.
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

  /** Copies the slot that begins at `from`. */
  put(source: Int32Array, from: number, at = this.find(source, from)): void {
    const { words } = this
    const slotWords = this.#slotWords
    if (words[at] === 0) this.size++
    for (let i = 0; i < slotWords; i++) words[at + i] = source[from + i] ?? 0
    if (this.size * slotWords > words.length * MAX_LOAD) this.#grow(0)
  }

  /**
   * Makes room for more slots. Those that come in the order of their hashes would crowd at one end of a table that is
   * too small.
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
