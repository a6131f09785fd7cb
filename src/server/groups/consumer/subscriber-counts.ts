import { secretHash } from '../../../base/collections/safe-key.ts'

const SHARD_COUNT = 64
/**
 * The length up to which the string of a name is not shared among members. A copy of such a name
 * costs little more than the object needed to share it, and a million objects keep the garbage
 * collector busy.
 */
const SHORT_NAME_LENGTH = 64

/**
 * The number of a topic's subscribers. For a long name it is stored with the key's string, which
 * members can then share.
 */
type Count = number | { readonly name: string; readonly count: number }

/**
 * The number of members of a consumer group that subscribe to each topic by name. Members may name
 * a million topics, and a `Map` of that size blocks for 50 ms when it grows. The names are
 * therefore spread over many maps by their hashes.
 */
export class SubscriberCounts {
  readonly #shards: (Map<string, Count> | undefined)[] = []
  #size = 0

  /** The number of distinct topic names. */
  get size(): number {
    return this.#size
  }

  /** Returns the number of a topic's subscribers, which is 0 for an unknown name. */
  get(name: string): number {
    return numberOf(this.#shards[shardOf(name)]?.get(name))
  }

  /**
   * Counts a member's subscription in or out.
   * @param names the member's topics. This array is modified: each long name is replaced by the
   * equal string that is already stored, so that only one copy stays in memory.
   * @param by 1 to add the subscription, −1 to remove it
   */
  add(names: readonly string[], by: 1 | -1): void {
    const shared = names as string[]
    names.forEach((given, i) => {
      const shardIndex = shardOf(given)
      const shard = (this.#shards[shardIndex] ??= new Map<string, Count>())
      const known = shard.get(given)
      const name = typeof known === 'object' ? (shared[i] = known.name) : given
      const before = numberOf(known)
      const count = before + by
      if (count > 0) shard.set(name, name.length > SHORT_NAME_LENGTH ? { name, count } : count)
      else shard.delete(name)
      if (shard.size === 0) this.#shards[shardIndex] = undefined
      this.#size += Number(count > 0) - Number(before > 0)
    })
  }

  *keys(): Generator<string, void, void> {
    for (const shard of this.#shards) if (shard !== undefined) yield* shard.keys()
  }
}

function numberOf(count: Count = 0): number {
  return typeof count === 'number' ? count : count.count
}

/**
 * Returns the index of the map for a name. The distribution is uneven on purpose, with twice as
 * many names in the last map as in the first, because maps of equal size would all grow at the same
 * moment.
 */
function shardOf(name: string): number {
  return Math.floor(SHARD_COUNT * Math.log2(1 + (secretHash(name) >>> 0) / 2 ** 32))
}
