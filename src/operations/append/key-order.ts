import { HashTable } from '../../base/collections/hash-table.ts'
import { memoized } from '../../base/collections/memoized.ts'
import type { InvalidInputError } from '../../base/errors.ts'
import { NO_TIMESTAMP } from '../../records/batch.ts'
import type { InputRows } from '../../records/input-table.ts'
import { partitionDirName } from '../../storage/index.ts'
import { hashOfRow, originFinder } from './row-origins.ts'
import { misplacedRecord } from './partitioner.ts'

/**
 * The number of 32-bit words in the hash table's slot for one key. Words 0 and 1 are two hashes of
 * the key, the first of which is never 0, since that marks an empty slot. Word 2 numbers the topic,
 * word 3 is the partition of the key's last row, and words 4 and 5 hold its newest timestamp as a
 * float64.
 */
const SLOT_WORDS = 6
const PARTITION = 3
const TIME = 4

/**
 * Checks that exported rows can be placed by their keys without reordering the values of a key. A
 * key has rows in two partitions if its topic has gained partitions. An export may then list the
 * older row later, and once both rows go to one partition, the old value would hide the newer one.
 * This class finds the first such row, for operations/append/partition-chooser.ts. It takes about
 * 32 bytes for each key.
 */
export class KeyOrder {
  readonly #originOf = originFinder()
  #topicCount = 0
  readonly #numberOf = memoized<string, number>(() => this.#topicCount++)
  readonly #keys = new HashTable(SLOT_WORDS)
  readonly #slot = new Int32Array(SLOT_WORDS)
  readonly #slotTime = new Float64Array(this.#slot.buffer, TIME * Int32Array.BYTES_PER_ELEMENT, 1)
  /**
   * Makes the error for the first row that would hide a newer value. It is undefined while there is
   * none.
   */
  #conflict: ((hint: string) => InvalidInputError) | undefined

  /**
   * Throws InvalidInputError, with `hint`, if one of the added rows would hide a newer value of its
   * key.
   */
  ensureRising(hint: string): void {
    if (this.#conflict !== undefined) throw this.#conflict(hint)
  }

  readonly add = ({ table, start, end }: InputRows): void => {
    const slot = this.#slot
    for (let row = start; row < end && this.#conflict === undefined; row++) {
      const from = this.#originOf(table, row)
      const timestamp = table.timestampOf(row) ?? NO_TIMESTAMP
      if (from === undefined || timestamp === NO_TIMESTAMP || !table.hasKey(row)) continue
      slot[0] = (hashOfRow('murmur2', table, row) << 1) | 1
      slot[1] = hashOfRow('fnv1a', table, row)
      slot[2] = this.#numberOf(from.topic)
      const at = this.#keys.find(slot, 0)
      const { words } = this.#keys
      const time = Number(timestamp)
      // An empty slot means that this is the first row of its key.
      const newestTime = words[at] === 0 ? time : this.#timeAt(at)
      const earlierPartition = words[at + PARTITION] ?? 0
      // Within one partition the rows keep their order, so an older row is a conflict only if it
      // comes from another partition than the key's last row.
      if (time < newestTime && earlierPartition !== from.partition) {
        const fact = `comes from ${table.partitionOf(row)}, and would hide a newer value of its key from ${partitionDirName(from.topic, earlierPartition)}`
        const place = table.placeOf(row)
        this.#conflict = (hint) => misplacedRecord(place, fact, hint)
      }
      slot[PARTITION] = from.partition
      this.#slotTime[0] = Math.max(time, newestTime)
      this.#keys.put(slot, 0, at)
    }
  }

  #timeAt(at: number): number {
    this.#slot[TIME] = this.#keys.words[at + TIME] ?? 0
    this.#slot[TIME + 1] = this.#keys.words[at + TIME + 1] ?? 0
    return this.#slotTime[0] ?? 0
  }
}
