import { queueMicrotask } from '../platform/timers.ts'

/**
 * Misses are cached only once the map has this many keys and has had this many deletions. Below
 * that, no lookup is slow.
 */
const MIN_COUNT_TO_CACHE = 100
/** The maximum number of cached misses. A full cache is emptied. */
const MAX_ABSENT = 2000

/**
 * A Map for keys that a client of the broker can add and delete at will. V8 keeps each deleted
 * entry in its hash chain until the table is full. After a key was added and deleted 100,000 times
 * in a large map, a lookup of it takes 0.3 ms, and one request can name it 25,000 times. This map
 * therefore caches its misses until the current synchronous work has ended.
 */
export class ChurnedMap<Key, Value extends NonNullable<unknown>> extends Map<Key, Value> {
  #deletions = 0
  #absent: Set<Key> | undefined

  /**
   * The constructor takes no entries, because Map would add them before the fields of this class
   * exist.
   */
  public constructor() {
    super()
  }

  override get(key: Key): Value | undefined {
    if (this.#absent?.has(key) === true) return undefined
    const value = super.get(key)
    if (
      value === undefined &&
      this.#deletions >= MIN_COUNT_TO_CACHE &&
      this.size >= MIN_COUNT_TO_CACHE
    )
      this.#remember(key)
    return value
  }

  override has(key: Key): boolean {
    return this.get(key) !== undefined
  }

  override set(key: Key, value: Value): this {
    this.#absent?.delete(key)
    return super.set(key, value)
  }

  override delete(key: Key): boolean {
    if (!this.has(key)) return false
    this.#deletions++
    return super.delete(key)
  }

  #remember(key: Key): void {
    if (this.#absent === undefined) queueMicrotask(() => (this.#absent = undefined))
    if (this.#absent === undefined || this.#absent.size >= MAX_ABSENT) this.#absent = new Set()
    this.#absent.add(key)
  }
}
