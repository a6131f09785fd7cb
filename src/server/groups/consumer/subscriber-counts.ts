import { secretHash } from '../../../base/collections/safe-key.ts'

const PARTS = 64
/** A second copy of such a name costs little more than an object, and a million objects keep the collector busy. */
const SHORT_NAME_LENGTH = 64

/** That of a longer name comes with the string of its key. */
type Count = number | { readonly name: string; readonly count: number }

/**
 * How many members subscribe to each topic by its name. Members may name a million topics: one `Map` of so many takes 50 ms to grow, so there are
 * many, by the names' hashes.
 */
export class SubscriberCounts {
  readonly #parts: (Map<string, Count> | undefined)[] = []
  #size = 0

  /** The number of names. */
  get size(): number {
    return this.#size
  }

  /** 0 for a name that nobody subscribes to. */
  get(name: string): number {
    return numberOf(this.#parts[partOf(name)]?.get(name))
  }

  /**
   * @param names its long names are replaced by the equal keys, which would otherwise stay beside them
   * @param by 1 for who comes, −1 for who leaves
   */
  add(names: readonly string[], by: 1 | -1): void {
    const shared = names as string[]
    names.forEach((given, i) => {
      const place = partOf(given)
      const part = (this.#parts[place] ??= new Map<string, Count>())
      const known = part.get(given)
      const name = typeof known === 'object' ? (shared[i] = known.name) : given
      const before = numberOf(known)
      const count = before + by
      if (count > 0) part.set(name, name.length > SHORT_NAME_LENGTH ? { name, count } : count)
      else part.delete(name)
      if (part.size === 0) this.#parts[place] = undefined
      this.#size += Number(count > 0) - Number(before > 0)
    })
  }

  *keys(): Generator<string, void, void> {
    for (const part of this.#parts) if (part !== undefined) yield* part.keys()
  }
}

function numberOf(count: Count = 0): number {
  return typeof count === 'number' ? count : count.count
}

/** The last part gets twice as many as the first. Equal parts would all grow at the same moment. */
function partOf(name: string): number {
  return Math.floor(PARTS * Math.log2(1 + (secretHash(name) >>> 0) / 2 ** 32))
}
