/** A live, read-only view of several maps as one. Each key must be in at most one of them. */
export class JoinedMap<K, V> implements ReadonlyMap<K, V> {
  readonly #parts: readonly ReadonlyMap<K, V>[]

  constructor(parts: readonly ReadonlyMap<K, V>[]) {
    this.#parts = parts
  }

  get(key: K): V | undefined {
    for (const part of this.#parts) {
      const found = part.get(key)
      if (found !== undefined) return found
    }
    return undefined
  }

  has(key: K): boolean {
    return this.#parts.some((part) => part.has(key))
  }

  get size(): number {
    return this.#parts.reduce((sum, { size }) => sum + size, 0)
  }

  forEach(work: (value: V, key: K, map: ReadonlyMap<K, V>) => void): void {
    for (const [key, value] of this) work(value, key, this)
  }

  *entries(): Generator<[K, V], undefined, unknown> {
    for (const part of this.#parts) yield* part
    return undefined
  }

  *keys(): Generator<K, undefined, unknown> {
    for (const part of this.#parts) yield* part.keys()
    return undefined
  }

  *values(): Generator<V, undefined, unknown> {
    for (const part of this.#parts) yield* part.values()
    return undefined
  }

  [Symbol.iterator](): Generator<[K, V], undefined, unknown> {
    return this.entries()
  }
}
