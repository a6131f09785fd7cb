import { secretHash } from '../../../bytes/safe-key.ts'

const PARTS = 64

interface Subscribers {
  readonly name: string
  count: number
}

/**
 * How many members subscribe to each topic by its name. Members may name a million topics: one `Map` of so many takes 50 ms to grow, so there are
 * many, by the names' hashes.
 */
export class SubscriberCounts {
  readonly #parts: (Map<string, Subscribers> | undefined)[] = []
  #size = 0

  /** The number of names. */
  get size(): number {
    return this.#size
  }

  /** 0 for a name that nobody subscribes to. */
  get(name: string): number {
    return this.#parts[partOf(name)]?.get(name)?.count ?? 0
  }

  /**
   * @param names gets the equal strings that are known here. Those would else stay beside its own when their list has gone.
   * @param by 1 for who comes, −1 for who leaves
   */
  add(names: readonly string[], by: 1 | -1): void {
    const shared = names as string[]
    for (const [i, name] of names.entries()) {
      const place = partOf(name)
      const part = (this.#parts[place] ??= new Map<string, Subscribers>())
      const known = part.get(name) ?? { name, count: 0 }
      shared[i] = known.name
      const before = known.count
      const count = (known.count += by)
      if (count <= 0) part.delete(name)
      else if (before === 0) part.set(name, known)
      if (part.size === 0) this.#parts[place] = undefined
      this.#size += Number(count > 0) - Number(before > 0)
    }
  }

  *keys(): Generator<string, void, void> {
    for (const part of this.#parts) if (part !== undefined) yield* part.keys()
  }
}

/** The last part gets twice as many as the first. Equal parts would all grow at the same moment. */
function partOf(name: string): number {
  return Math.floor(PARTS * Math.log2(1 + (secretHash(name) >>> 0) / 2 ** 32))
}
