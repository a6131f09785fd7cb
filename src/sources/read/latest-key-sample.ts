import { shellQuoted } from '../../base/text/shell-quoted.ts'
import { WrongRecordsError } from './wrong-records-error.ts'

/** A sample has at least this many keys of a partition that has them, and fewer than twice as many. */
const PARTITION_KEYS = 1024
const TOPIC_KEYS = 32 * PARTITION_KEYS

interface Ranked {
  /** A hash that is the same in every thread and run, so that all partitions prefer the same keys. */
  readonly rank: number
}

/** The keys of one partition that have the lowest ranks, as plain data. A key is its bytes in Latin-1, or those of its digest. */
export type KeySample = ReadonlyMap<string, Ranked>

/** Keeps the keys with the lowest ranks. */
export class LowestKeys<T extends Ranked = Ranked> {
  readonly keys = new Map<string, T>()
  /** Only a key with a lower rank may be added. */
  limit = Infinity
  readonly #count: number

  constructor(count = PARTITION_KEYS) {
    this.#count = count
  }

  add(key: string, entry: T): void {
    const { keys } = this
    if (keys.set(key, entry).size < 2 * this.#count) return
    this.limit = Int32Array.from(keys.values(), ({ rank }) => rank).sort()[this.#count] ?? 0
    for (const [each, { rank }] of keys) if (rank >= this.limit) keys.delete(each)
  }
}

/** Notices that a key occurs in several partitions of one topic, whose offsets do not tell which record is the latest. */
export class SharedKeys {
  readonly #topic: string
  readonly #seen = new LowestKeys<Ranked & { readonly partition: number }>(TOPIC_KEYS)

  constructor(topic: string) {
    this.#topic = topic
  }

  /** Throws WrongRecordsError if the sample shares a key with that of another partition. */
  add(partition: number, sample: KeySample): void {
    const seen = this.#seen
    for (const [key, { rank }] of sample) {
      if (rank >= seen.limit) continue
      const other = seen.keys.get(key)
      if (other === undefined) seen.add(key, { rank, partition })
      else if (other.partition !== partition) throw this.#error(other.partition, partition)
    }
  }

  #error(first: number, second: number): WrongRecordsError {
    return new WrongRecordsError(
      `a key of ${this.#topic} occurs in both the partitions ${first} and ${second}, as keys do after partitions were added, so --latest-per-key would give outdated or deleted records`,
      {
        hint: `--partition N gives the table of one partition; "kafkats copy SOURCE NEW_DIR --topic ${shellQuoted(this.#topic)} --partitions 1" merges them by time`,
      },
    )
  }
}
