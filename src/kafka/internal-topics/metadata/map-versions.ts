/**
 * The threshold for sharing a table. A map with at most this many entries is rebuilt for each
 * version, and so is one in which more values than this have changed.
 */
const MANY_ENTRIES = 1000

/**
 * One version of a map. Its creator must set every key exactly once, and it never changes
 * afterwards.
 */
export type MapVersion<Value> = ReadonlyMap<string, Value> & {
  set(key: string, value: Value): unknown
}

/**
 * Creates the successive versions of a map of topics, one for each metadata image. Versions with
 * the same keys share a base table and store only the values that differ from it. Most changes of a
 * cluster concern a few topics, and a new table of all topics each time would keep the garbage
 * collector busy.
 */
export class MapVersions<Value extends object> {
  #base = new Map<string, Value>()
  #changed = new Map<string, Value>()
  #revision: object | undefined

  /**
   * Returns the next version, for the caller to fill.
   * @param revision a token that may be the same object as last time only if the keys are the same
   * @param size the number of keys
   */
  next(revision: object, size: number): MapVersion<Value> {
    // The size is compared because the base is incomplete if its creator stopped filling it.
    const hasSameKeys = revision === this.#revision && this.#base.size === size
    const shares = hasSameKeys && size > MANY_ENTRIES && this.#changed.size <= MANY_ENTRIES
    this.#revision = revision
    this.#changed = new Map()
    return shares
      ? new PatchedMap(this.#base, this.#changed)
      : (this.#base = new Map<string, Value>())
  }
}

/**
 * A view of a shared base map in which some values are replaced. Its keys are those of the base.
 */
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
