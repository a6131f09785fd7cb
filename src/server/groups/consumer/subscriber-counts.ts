import { secretHash } from '../../../bytes/safe-key.ts'

const PARTS = 64

/**
 * How many members subscribe to each topic by its name. Members may name a million topics: one `Map` of so many takes 50 ms to grow, so there are
 * many, by the names' hashes.
 */
export class SubscriberCounts {
  readonly #parts: (Map<string, number> | undefined)[] = []
  #size = 0

  /** The number of names. */
  get size(): number {
    return this.#size
  }

  /** 0 for a name that nobody subscribes to. */
  get(name: string): number {
    return this.#parts[partOf(name)]?.get(name) ?? 0
  }

  /** @param by 1 for who comes, −1 for who leaves */
  add(names: readonly string[], by: 1 | -1): void {
    for (const name of names) {
      const place = partOf(name)
      const part = (this.#parts[place] ??= new Map<string, number>())
      const before = part.get(name) ?? 0
      const count = before + by
      if (count > 0) part.set(name, count)
      else part.delete(name)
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
