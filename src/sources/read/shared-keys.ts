import { freeBuffer } from '../../base/platform/free-buffer.ts'
import { HashTable, TABLE_COUNT } from '../../base/collections/hash-table.ts'
import { HASH_WORDS, type KeyHashes } from '../../base/collections/latest-offsets.ts'

/**
 * The low bits of a slot's third word have the place of the partition, and below it whether the key is deleted there.
 */
const OWN_BITS = 20
const HASH_MASK = -1 << OWN_BITS

/**
 * Finds a key that occurs in several partitions of one topic, whose offsets do not tell which record is the latest. It
 * keeps 79 bits of each key's hash, in about 16 bytes.
 */
export class SharedKeys {
  readonly #tables = Array.from({ length: TABLE_COUNT }, () => new HashTable(HASH_WORDS, HASH_MASK))
  /** The number of each partition, by its place. */
  readonly #partitions: number[] = []

  /**
   * Takes the keys of a partition, and frees them. A key that is deleted everywhere has no row, in whatever order.
   * @returns another partition that has one of them
   */
  add(partition: number, hashes: KeyHashes): number | undefined {
    if (!this.#partitions.includes(partition)) this.#partitions.push(partition)
    const place = this.#partitions.indexOf(partition)
    const slot = new Int32Array(HASH_WORDS)
    for (const table of this.#tables) table.reserve(hashes.length / HASH_WORDS / TABLE_COUNT)
    for (let from = 0; from < hashes.length; from += HASH_WORDS) {
      const first = hashes[from] ?? 0
      const third = hashes[from + 2] ?? 0
      const isDeleted = first & 1
      slot[0] = first | 1
      slot[1] = hashes[from + 1] ?? 0
      slot[2] = (third & HASH_MASK) | (place << 1) | isDeleted
      const table = this.#tables[third & (TABLE_COUNT - 1)] as HashTable
      const at = table.find(slot, 0)
      const known = table.words[at] === 0 ? undefined : (table.words[at + 2] ?? 0) & ~HASH_MASK
      if (known === undefined) table.put(slot, 0, at)
      else if (known >> 1 !== place && (known & isDeleted) === 0)
        return this.#partitions[known >> 1]
    }
    freeBuffer(new Uint8Array(hashes.buffer))
    return undefined
  }
}
