import { int64Key } from '../../base/collections/safe-key.ts'

interface Node<V> {
  readonly key: bigint
  readonly hash: number
  value: V
  next: Node<V> | undefined
  /** The previous node of the bucket. In the bucket's first node, it is the last node. */
  before: Node<V> | undefined
}

type Table<V> = (Node<V> | undefined)[]

const INITIAL_CAPACITY = 16
const MAX_CAPACITY = 1 << 30
/** A table smaller than this grows when a bucket gets its ninth key. */
const MIN_TREEIFY_CAPACITY = 64
const TREEIFY_THRESHOLD = 8
/**
 * The most keys in one `Map` of `#overflow`. V8 grows a `Map` in a single step, which took 50 ms
 * for 260,000 keys.
 */
const MAX_KEYS_PER_OVERFLOW_MAP = 32_768

/**
 * A map from int64 to anything that iterates in the order of Java's `HashMap<Long, V>` with the same history of puts
 * and deletes. Kafka writes producer snapshots in that order, so a snapshot has the same bytes only with it.
 *
 * Buckets of linked entries; capacity starts at 16, doubles when more than three quarters are used, and never shrinks.
 * Java rearranges a bucket of nine or more keys in a table of 64 or more into a tree, which changes the order in that
 * one bucket; this map does not. With keys that count up, as producer ids do, such a bucket does not come about.
 *
 * Java: java.util.HashMap, java.lang.Long.hashCode
 */
export class JavaLongHashMap<V> {
  #table: Table<V> = []
  /**
   * An index that holds at least the nodes beyond the first eight of their buckets. It keeps
   * lookups fast if a client chooses ids that all fall into the same bucket.
   */
  #overflow: Map<string, Node<V>>[] | undefined
  #size = 0

  get size(): number {
    return this.#size
  }

  /**
   * The number of buckets. While it stays the same, {@link values} yields each remaining key
   * exactly once, whatever else is put or deleted meanwhile.
   */
  get capacity(): number {
    return this.#table.length
  }

  /** Returns the bucket of a key, which is below {@link capacity} once the map has had a key. */
  bucketOf(key: bigint): number {
    return hashOf(key) & (this.#table.length - 1)
  }

  get(key: bigint): V | undefined {
    return this.#find(key, hashOf(key))?.value
  }

  #find(key: bigint, hash: number): Node<V> | undefined {
    let node = this.#table[hash & (this.#table.length - 1)]
    for (let depth = 0; node !== undefined && node.key !== key; depth++) {
      if (depth === TREEIFY_THRESHOLD) return this.#findInOverflow(int64Key(key))
      node = node.next
    }
    return node
  }

  #findInOverflow(name: string): Node<V> | undefined {
    return this.#overflow?.find((each) => each.has(name))?.get(name)
  }

  /** Sets the value of a key. An existing key keeps its place in the order. */
  put(key: bigint, value: V): void {
    const hash = hashOf(key)
    const known = this.#find(key, hash)
    if (known !== undefined) {
      known.value = value
      return
    }
    if (this.#table.length === 0) this.#table = emptyTable(INITIAL_CAPACITY)
    const node: Node<V> = { key, hash, value, next: undefined, before: undefined }
    const isOverflow = isBucketLong(this.#table[hash & (this.#table.length - 1)])
    append(this.#table, node)
    if (isOverflow) {
      let overflow = this.#overflow?.find(({ size }) => size < MAX_KEYS_PER_OVERFLOW_MAP)
      if (overflow === undefined)
        (this.#overflow ??= []).push((overflow = new Map<string, Node<V>>()))
      overflow.set(int64Key(key), node)
      if (this.#table.length < MIN_TREEIFY_CAPACITY) this.#grow()
    }
    this.#size++
    if (this.#size > this.#table.length * 0.75) this.#grow()
  }

  /** Doubles the table. Each bucket is split in two, in which its keys keep their order. */
  #grow(): void {
    if (this.#table.length >= MAX_CAPACITY) return
    const table = emptyTable<V>(this.#table.length * 2)
    for (let node of this.#table) {
      while (node !== undefined) {
        const { next } = node
        append(table, node)
        node = next
      }
    }
    this.#table = table
  }

  /** Removes a key; returns whether it was there. */
  delete(key: bigint): boolean {
    const node = this.#find(key, hashOf(key))
    if (node === undefined) return false
    const bucket = node.hash & (this.#table.length - 1)
    const first = this.#table[bucket] ?? node
    const { before = node, next } = node
    if (node === first) this.#table[bucket] = next
    else before.next = next
    const after = next ?? first
    after.before = before
    if (this.#overflow !== undefined) {
      const name = int64Key(key)
      for (const each of this.#overflow) each.delete(name)
    }
    this.#size--
    return true
  }

  /** Removes all keys; the capacity stays. */
  clear(): void {
    this.#table.fill(undefined)
    this.#overflow = undefined
    this.#size = 0
  }

  /**
   * Yields the keys and values in Java's order. No key may be added or deleted meanwhile, but
   * values may be replaced.
   */
  *entries(): Generator<[bigint, V], void, void> {
    for (const first of this.#table) {
      for (let node = first; node !== undefined; node = node.next) yield [node.key, node.value]
    }
  }

  /**
   * Yields the values of the buckets from `from` up to `to`, which is excluded, in Java's order.
   * The entry that was just yielded may be deleted.
   */
  *values(from = 0, to = MAX_CAPACITY): Generator<V, void, void> {
    const table = this.#table
    for (let bucket = from; bucket < to && bucket < table.length; bucket++) {
      for (let node = table[bucket]; node !== undefined; node = node.next) yield node.value
    }
  }
}

function emptyTable<V>(capacity: number): Table<V> {
  return new Array<undefined>(capacity).fill(undefined)
}

/** Makes a node the last of its bucket. */
function append<V>(table: Table<V>, node: Node<V>): void {
  const first = (table[node.hash & (table.length - 1)] ??= node)
  node.next = undefined
  if (first !== node && first.before !== undefined) {
    first.before.next = node
    node.before = first.before
  }
  first.before = node
}

/** Whether a bucket has eight keys or more. */
function isBucketLong<V>(first: Node<V> | undefined): boolean {
  let node = first
  for (let i = 1; i < TREEIFY_THRESHOLD; i++) node = node?.next
  return node !== undefined
}

/** Java's spread hash of a Long: both halves, then the upper bits mixed into the lower ones. */
function hashOf(key: bigint): number {
  const half = Number(BigInt.asIntN(32, key)) ^ Number(BigInt.asIntN(32, key >> 32n))
  return half ^ (half >>> 16)
}
