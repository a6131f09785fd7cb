/** A cache entry, which takes `size` bytes until the cache calls `evict`. */
export interface Cached {
  readonly size: number
  evict(): void
}

/**
 * A least-recently-used cache with a limit in bytes. The newest entry is never evicted, however
 * large it is.
 */
export class ByteCache {
  readonly #maxBytes: number
  /** The entries, with the least recently used one first. */
  readonly #entries = new Set<Cached>()
  #bytes = 0

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes
  }

  /** Adds an entry, or marks it as used. */
  use(entry: Cached): void {
    if (!this.#entries.delete(entry)) this.#bytes += entry.size
    this.#entries.add(entry)
    for (const oldest of this.#entries) {
      if (this.#bytes <= this.#maxBytes || oldest === entry) return
      this.evict(oldest)
    }
  }

  evict(entry: Cached): void {
    if (!this.#entries.delete(entry)) return
    this.#bytes -= entry.size
    entry.evict()
  }
}
