import { HashTable } from '../../base/collections/hash-table.ts'
import { memoized } from '../../base/collections/memoized.ts'
import type { InvalidInputError } from '../../base/errors.ts'
import { NO_TIMESTAMP } from '../../records/batch.ts'
import type { InputRows } from '../../records/input-table.ts'
import { partitionFolderName } from '../../storage/index.ts'
import { hashOfRow, originFinder } from './exported-rows.ts'
import { misplacedRecord } from './partitioner.ts'

/** A slot has two hashes of a key, a number for its topic, its last partition, and its newest time in two words. */
const SLOT_WORDS = 6
const PARTITION = 3
const TIME = 4

/**
 * Finds a row that would hide a newer value of its key, once the keys of several partitions are brought together.
 * A key has rows in two partitions if its topic has grown. Each key takes about 32 bytes.
 */
export class KeyOrder {
  readonly #originOf = originFinder()
  #topicCount = 0
  readonly #numberOf = memoized<string, number>(() => this.#topicCount++)
  readonly #keys = new HashTable(SLOT_WORDS)
  readonly #slot = new Int32Array(SLOT_WORDS)
  readonly #slotTime = new Float64Array(this.#slot.buffer, TIME * Int32Array.BYTES_PER_ELEMENT, 1)
  #conflict: ((hint: string) => InvalidInputError) | undefined

  /** Throws InvalidInputError for the first such row. */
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
      const newest = words[at] === 0 ? time : this.#timeAt(at)
      const earlier = words[at + PARTITION] ?? 0
      if (time < newest && earlier !== from.partition) {
        const fact = `comes from ${table.partitionOf(row)}, and would hide a newer value of its key from ${partitionFolderName(from.topic, earlier)}`
        const place = table.placeOf(row)
        this.#conflict = (hint) => misplacedRecord(place, fact, hint)
      }
      slot[PARTITION] = from.partition
      this.#slotTime[0] = Math.max(time, newest)
      this.#keys.put(slot, 0, at)
    }
  }

  #timeAt(at: number): number {
    this.#slot[TIME] = this.#keys.words[at + TIME] ?? 0
    this.#slot[TIME + 1] = this.#keys.words[at + TIME + 1] ?? 0
    return this.#slotTime[0] ?? 0
  }
}
