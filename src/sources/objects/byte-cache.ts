/** Something that takes memory until the cache evicts it. */
export interface Cached {
  readonly size: number
  evict(): void
}

/** Keeps what was used last within a number of bytes. The newest entry stays, however large it is. */
export class ByteCache {
  readonly #maxBytes: number
  /** The least recently used comes first. */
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
