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

/** Notices that a key occurs in several partitions of one topic. */
export class SharedKeys {
  readonly #topic: string
  /** Undefined once the note is given. */
  #seen: LowestKeys<Ranked & { readonly partition: number }> | undefined = new LowestKeys(
    TOPIC_KEYS,
  )

  constructor(topic: string) {
    this.#topic = topic
  }

  /** Returns the note if this is the first sample that shares a key with another partition. */
  add(partition: number, sample: KeySample): string | undefined {
    const seen = this.#seen
    if (seen === undefined) return undefined
    for (const [key, { rank }] of sample) {
      if (rank >= seen.limit) continue
      const other = seen.keys.get(key)
      if (other === undefined) seen.add(key, { rank, partition })
      else if (other.partition !== partition) {
        this.#seen = undefined
        return `some keys of ${this.#topic} occur in several partitions, as they do after partitions were added; --latest-per-key takes each partition by itself, so it keeps a record whose key was updated or deleted in another one`
      }
    }
    return undefined
  }
}
