import { encodeBytes } from '../../read/print/record-json.ts'

/** The number of distinct keys up to which the counts are exact. */
const MAX_COUNTED = 2000
/** The number of bytes that are kept of a longer key. */
const MAX_KEY_BYTES = 64
const MAX_LISTED = 10

/** A key that many records have. */
export interface FrequentKey {
  /** The key as text, or as `{"base64":"…"}` for other bytes. It has at most the first 64 bytes. */
  readonly key: string | { readonly base64: string }
  /**
   * A lower bound on the number of records with this key. It is exact while there are at most 2,000
   * distinct keys.
   */
  readonly records: number
}

interface Counted {
  count: number
  /**
   * The key's bytes as a Latin-1 string. A buffer takes several times the memory, and is slow to
   * pass between threads.
   */
  readonly key: string
}

/** A counter's contents as plain data, which another thread's counter can merge. */
export interface FrequentKeyCounts {
  readonly counted: ReadonlyMap<number, Counted>
  readonly maxError: number
}

/**
 * Finds the most frequent keys for `stats`, in bounded memory. When there are too many keys, all
 * counts are lowered by the same amount, and those that reach zero are dropped.
 *
 * Misra, Gries: Finding repeated elements, 1982.
 */
export class FrequentKeys {
  readonly #counted = new Map<number, Counted>()
  /** The largest amount by which a count can be below the true one. */
  #maxError = 0

  /**
   * Counts one key, which is the bytes from `start` up to `end`.
   * @param hash the key's hash, which identifies it
   */
  add(hash: number, bytes: Buffer, start = 0, end = bytes.length): void {
    const known = this.#counted.get(hash)
    if (known !== undefined) {
      known.count++
      return
    }
    const key = bytes.toString('latin1', start, Math.min(end, start + MAX_KEY_BYTES))
    this.#counted.set(hash, { count: 1, key })
    if (this.#counted.size > 2 * MAX_COUNTED) this.#lower()
  }

  merge({ counted, maxError }: FrequentKeyCounts): void {
    for (const [hash, { count, key }] of counted) {
      const known = this.#counted.get(hash)
      if (known === undefined) this.#counted.set(hash, { count, key })
      else known.count += count
    }
    this.#maxError += maxError
    if (this.#counted.size > 2 * MAX_COUNTED) this.#lower()
  }

  #lower(): void {
    const counts = Array.from(this.#counted.values(), ({ count }) => count).sort((a, b) => b - a)
    const by = counts[MAX_COUNTED] ?? 0
    this.#maxError += by
    for (const [hash, each] of this.#counted) {
      each.count -= by
      if (each.count <= 0) this.#counted.delete(hash)
    }
  }

  state(): FrequentKeyCounts {
    return { counted: this.#counted, maxError: this.#maxError }
  }

  /**
   * Returns the most frequent keys first. It omits keys that occur once, and those whose count is
   * within the possible error.
   */
  result(): readonly FrequentKey[] {
    return [...this.#counted.values()]
      .filter(({ count }) => count > Math.max(1, this.#maxError))
      .sort((a, b) => b.count - a.count || Number(a.key > b.key) - Number(a.key < b.key))
      .slice(0, MAX_LISTED)
      .map(({ count, key }) => ({
        key: encodeBytes(Buffer.from(key, 'latin1'), 'utf8') ?? '',
        records: count,
      }))
  }
}
