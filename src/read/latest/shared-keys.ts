import { freeBuffer } from '../../base/platform/free-buffer.ts'
import { HashTable, TABLE_COUNT } from '../../base/collections/hash-table.ts'
import { HASH_WORDS, type KeyHashes } from '../../base/collections/latest-offsets.ts'

/**
 * The number of low bits in a slot's third word that are not part of the hash. Bit 0 says whether
 * the key is deleted in its partition, and the bits above it are that partition's index in
 * `#partitions`.
 */
const PARTITION_BITS = 20
const HASH_MASK = -1 << PARTITION_BITS

/**
 * Finds a key that occurs in several partitions of one topic, for `--latest-per-key`. Offsets of
 * different partitions do not show which record is the latest, so such a topic is refused. It keeps
 * 79 bits of each key's hash in a slot of three 32-bit words, which takes about 16 bytes.
 */
export class SharedKeys {
  readonly #tables = Array.from({ length: TABLE_COUNT }, () => new HashTable(HASH_WORDS, HASH_MASK))
  /** The numbers of the partitions, in the order in which they were added. */
  readonly #partitions: number[] = []

  /**
   * Adds the keys of a partition, and frees the memory of `hashes`. A key that is deleted in both
   * partitions does not count, because it has no row in either order.
   * @returns the number of another partition that has one of the keys, or undefined if there is
   * none
   */
  add(partition: number, hashes: KeyHashes): number | undefined {
    if (!this.#partitions.includes(partition)) this.#partitions.push(partition)
    const partitionIndex = this.#partitions.indexOf(partition)
    const slot = new Int32Array(HASH_WORDS)
    for (const table of this.#tables) table.reserve(hashes.length / HASH_WORDS / TABLE_COUNT)
    for (let from = 0; from < hashes.length; from += HASH_WORDS) {
      const first = hashes[from] ?? 0
      const third = hashes[from + 2] ?? 0
      // Bit 0 of a hash's first word marks a deleted key. In a slot it is always set, because 0
      // marks an empty slot.
      const isDeleted = first & 1
      slot[0] = first | 1
      slot[1] = hashes[from + 1] ?? 0
      slot[2] = (third & HASH_MASK) | (partitionIndex << 1) | isDeleted
      const table = this.#tables[third & (TABLE_COUNT - 1)] as HashTable
      const at = table.find(slot, 0)
      const known = table.words[at] === 0 ? undefined : (table.words[at + 2] ?? 0) & ~HASH_MASK
      if (known === undefined) table.put(slot, 0, at)
      // The key is in another partition too, and is not deleted in both.
      else if (known >> 1 !== partitionIndex && (known & isDeleted) === 0)
        return this.#partitions[known >> 1]
    }
    freeBuffer(new Uint8Array(hashes.buffer))
    return undefined
  }
}
