/** Smaller maps are rebuilt each time, and so are those in which more values have changed. */
const MANY_ENTRIES = 1000

/** Whoever makes it sets each key once. It never changes after that. */
export type MapVersion<Value> = ReadonlyMap<string, Value> & {
  set(key: string, value: Value): unknown
}

/**
 * Makes the maps of one image after the other. Those with the same keys share a table: most changes of a cluster concern a few
 * topics, and a new table for all topics each time keeps the collector busy.
 */
export class MapVersions<Value extends object> {
  #base = new Map<string, Value>()
  #changed = new Map<string, Value>()
  #revision: object | undefined

  /** @param revision the same as before only if the keys, of which there are `size`, are the same */
  next(revision: object, size: number): MapVersion<Value> {
    // The base is incomplete if its maker has given up.
    const isAlike = revision === this.#revision && this.#base.size === size
    const shares = isAlike && size > MANY_ENTRIES && this.#changed.size <= MANY_ENTRIES
    this.#revision = revision
    this.#changed = new Map()
    return shares
      ? new PatchedMap(this.#base, this.#changed)
      : (this.#base = new Map<string, Value>())
  }
}

class PatchedMap<Value extends object> implements ReadonlyMap<string, Value> {
  readonly #base: ReadonlyMap<string, Value>
  readonly #changed: Map<string, Value>

  constructor(base: ReadonlyMap<string, Value>, changed: Map<string, Value>) {
    this.#base = base
    this.#changed = changed
  }

  get size(): number {
    return this.#base.size
  }

  set(key: string, value: Value): void {
    if (this.#base.get(key) !== value) this.#changed.set(key, value)
  }

  get(key: string): Value | undefined {
    return this.#changed.get(key) ?? this.#base.get(key)
  }

  has(key: string): boolean {
    return this.#base.has(key)
  }

  keys(): MapIterator<string> {
    return this.#base.keys()
  }

  *values(): MapIterator<Value> {
    for (const [key, value] of this.#base) yield this.#changed.get(key) ?? value
  }

  *entries(): MapIterator<[string, Value]> {
    for (const [key, value] of this.#base) yield [key, this.#changed.get(key) ?? value]
  }

  [Symbol.iterator](): MapIterator<[string, Value]> {
    return this.entries()
  }

  forEach(work: (value: Value, key: string, map: ReadonlyMap<string, Value>) => void): void {
    for (const [key, value] of this) work(value, key, this)
  }
}
