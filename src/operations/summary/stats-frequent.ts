import { encodeBytes } from '../../sources/read/record-json.ts'

/** Up to this many different keys are counted exactly. */
const MAX_COUNTED = 2000
/** The rest of a longer key is not kept. */
const MAX_KEY_BYTES = 64
const SHOWN = 10

/** A key that many records have. */
export interface FrequentKey {
  /** Text, or `{"base64":"…"}` for other bytes; at most the first 64 bytes. */
  readonly key: string | { readonly base64: string }
  /** At least so many, and exactly so many while there are at most 2,000 different keys. */
  readonly records: number
}

interface Counted {
  count: number
  /** Its bytes in Latin-1. A buffer takes several times the memory, and is slow to pass between threads. */
  readonly key: string
}

/** What a counter holds, for another thread's to take in. */
export interface FrequentKeyCounts {
  readonly counted: ReadonlyMap<number, Counted>
  readonly missed: number
}

/**
 * Finds the keys that most records have, in bounded memory: if there are too many, all counts are lowered alike and those
 * without a rest are dropped. Misra, Gries: Finding repeated elements, 1982.
 */
export class FrequentKeys {
  readonly #counted = new Map<number, Counted>()
  /** No count is lower than the real one by more than this. */
  #missed = 0

  /** @param hash of the bytes from `start` up to `end` */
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

  merge({ counted, missed }: FrequentKeyCounts): void {
    for (const [hash, { count, key }] of counted) {
      const known = this.#counted.get(hash)
      if (known === undefined) this.#counted.set(hash, { count, key })
      else known.count += count
    }
    this.#missed += missed
    if (this.#counted.size > 2 * MAX_COUNTED) this.#lower()
  }

  #lower(): void {
    const counts = Array.from(this.#counted.values(), ({ count }) => count).sort((a, b) => b - a)
    const by = counts[MAX_COUNTED] ?? 0
    this.#missed += by
    for (const [hash, each] of this.#counted) {
      each.count -= by
      if (each.count <= 0) this.#counted.delete(hash)
    }
  }

  state(): FrequentKeyCounts {
    return { counted: this.#counted, missed: this.#missed }
  }

  /** The most frequent first, without those that may be no more frequent than others. */
  result(): readonly FrequentKey[] {
    return [...this.#counted.values()]
      .filter(({ count }) => count > Math.max(1, this.#missed))
      .sort((a, b) => b.count - a.count || Number(a.key > b.key) - Number(a.key < b.key))
      .slice(0, SHOWN)
      .map(({ count, key }) => ({
        key: encodeBytes(Buffer.from(key, 'latin1'), 'utf8') ?? '',
        records: count,
      }))
  }
}
