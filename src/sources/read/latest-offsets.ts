import { hash } from 'node:crypto'
import { freeBuffer } from '../../base/bytes/free-buffer.ts'

/** A slot has three words of the key's hash, of which the first is never 0, and two of the offset. */
const SLOT_WORDS = 5
const OFFSET_WORD = 3
/** The tables grow one at a time and in small steps, so that little memory is held twice or unused. */
const TABLE_COUNT = 16
const GROWTH = 1.25
const MAX_LOAD = 0.85
const FIRST_SLOTS = 16

/**
 * The last offset of each key, in under 30 bytes for a key of any length. Like the cleaner's `OffsetMap`, it keeps a hash in place
 * of the key, but it grows, because a reader cannot leave keys for a later round.
 */
export class LatestOffsets {
  readonly #tables = Array.from({ length: TABLE_COUNT }, () => new Table())
  readonly #slot = new Int32Array(SLOT_WORDS)
  readonly #offset = new BigInt64Array(1)
  readonly #offsetWords = new Int32Array(this.#offset.buffer)

  /** @param offset -1 leaves the key out, unless it is put again */
  put(key: Uint8Array, offset: bigint): void {
    // A string costs less than a buffer.
    const digest = hash('sha256', key, 'binary')
    const slot = this.#slot
    slot[0] = wordAt(digest, 0) | 1
    slot[1] = wordAt(digest, 4)
    slot[2] = wordAt(digest, 8)
    this.#offset[0] = offset
    slot.set(this.#offsetWords, OFFSET_WORD)
    this.#tables[digest.charCodeAt(12) % TABLE_COUNT]?.put(slot, 0)
  }

  /** Returns the offsets in rising order, and gives back all other memory. */
  finish(): BigInt64Array {
    const offsets = new BigInt64Array(this.#tables.reduce((sum, { size }) => sum + size, 0))
    const target = new Int32Array(offsets.buffer)
    let count = 0
    for (const { words } of this.#tables.splice(0)) {
      for (let at = 0; at < words.length; at += SLOT_WORDS) {
        if (words[at] === 0) continue
        target[2 * count] = words[at + OFFSET_WORD] ?? 0
        target[2 * count + 1] = words[at + OFFSET_WORD + 1] ?? 0
        if (offsets[count] !== -1n) count++
      }
      freeBuffer(new Uint8Array(words.buffer))
    }
    return offsets.subarray(0, count).sort()
  }
}

function wordAt(bytes: string, at: number): number {
  let word = 0
  for (let i = at; i < at + 4; i++) word = (word << 8) | bytes.charCodeAt(i)
  return word
}

/** A hash table with linear probing. */
class Table {
  words = new Int32Array(FIRST_SLOTS * SLOT_WORDS)
  size = 0

  /** Copies the slot that begins at `from`. */
  put(source: Int32Array, from: number): void {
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
    if (words[at] === 0) this.size++
    for (let i = 0; i < SLOT_WORDS; i++) words[at + i] = source[from + i] ?? 0
    if (this.size > slots * MAX_LOAD) this.#grow(Math.ceil(slots * GROWTH))
  }

  #grow(slots: number): void {
    const old = this.words
    this.words = new Int32Array(slots * SLOT_WORDS)
    this.size = 0
    for (let at = 0; at < old.length; at += SLOT_WORDS) if (old[at] !== 0) this.put(old, at)
    freeBuffer(new Uint8Array(old.buffer))
  }
}
