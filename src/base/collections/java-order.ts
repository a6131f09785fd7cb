/**
 * Hash codes of Java and the order in which its hash tables list their keys. Kafka's decisions depend on it: which member
 * an assignor serves first, and which of two equal protocols wins a vote.
 */
import { ChurnedMap } from './churned-map.ts'

/** `String.hashCode`: s[0]·31^(n−1) + … + s[n−1] over UTF-16 units, in 32 bits. */
export function javaStringHash(text: string): number {
  let hash = 0
  for (let i = 0; i < text.length; i++) hash = (Math.imul(hash, 31) + text.charCodeAt(i)) | 0
  return hash
}

const BASE64URL = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_'
/**
 * The 6-bit value of each base64url character, indexed by its character code, or -1 for any other
 * character.
 */
const BITS = Int8Array.from({ length: 128 }, (_, code) =>
  BASE64URL.indexOf(String.fromCharCode(code)),
)
const UUID_LENGTH = 22

/**
 * Computes `Uuid.hashCode` from the text form of an id: the XOR of both halves of both longs.
 * Returns 0 for a text that is no id.
 */
export function javaUuidHash(uuid: string): number {
  if (uuid.length !== UUID_LENGTH) return 0
  let hash = 0
  for (let i = 0; i < UUID_LENGTH; i++) {
    const bits = BITS[uuid.charCodeAt(i)] ?? -1
    if (bits < 0) return 0
    // The four 32-bit words are XORed together, so each character's 6 bits go to their position
    // modulo 32, and may wrap around.
    const place = (6 * i) % 32
    const top = bits << 26
    hash ^= (top >>> place) | (place === 0 ? 0 : top << (32 - place))
  }
  return hash
}

/** `Integer.hashCode`. */
export function javaIntegerHash(value: number): number {
  return value
}

const LEAST_SLOTS = 16
/** Java's default load factor. A table is doubled when it is fuller than this. */
const LOAD = 0.75

/**
 * Orders keys by their slot in a table of `slots` slots, and within a slot in insertion order. Java
 * turns a slot with eight keys or more into a tree, which is not modelled here.
 */
function bySlot<Key>(keys: readonly Key[], hashOf: (key: Key) => number, slots: number): Key[] {
  const { length } = keys
  const ordered = keys.slice()
  if (length < 2) return ordered
  // The keys of each slot form a linked list of their indexes plus 1, which ends at 0.
  const first = new Array<number>(slots).fill(0)
  const next = new Array<number>(length).fill(0)
  for (let i = length - 1; i >= 0; i--) {
    const hash = hashOf(keys[i] as Key)
    const slot = (hash ^ (hash >>> 16)) & (slots - 1)
    next[i] = first[slot] ?? 0
    first[slot] = i + 1
  }
  let at = 0
  for (let slot = 0; slot < slots; slot++) {
    for (let place = first[slot] ?? 0; place > 0; place = next[place - 1] ?? 0) {
      ordered[at++] = keys[place - 1] as Key
    }
  }
  return ordered
}

/**
 * Returns the iteration order of a `HashMap` or `HashSet` that was filled one key at a time.
 *
 * @param keys the keys in insertion order, without duplicates
 */
export function hashMapOrder<Key>(keys: readonly Key[], hashOf: (key: Key) => number): Key[] {
  let slots = LEAST_SLOTS
  while (keys.length > slots * LOAD) slots *= 2
  return bySlot(keys, hashOf, slots)
}

/**
 * Returns the iteration order of a `new HashMap(n)` that then got n keys. Such a map begins with
 * slots for them, and is doubled when it is too full.
 *
 * @param size n, if `keys` are only some of the map's keys
 */
export function sizedHashMapOrder<Key>(
  keys: readonly Key[],
  hashOf: (key: Key) => number,
  size = keys.length,
): Key[] {
  let slots = 1
  while (size > Math.floor(slots * LOAD)) slots *= 2
  return bySlot(keys, hashOf, slots)
}

/** The order of `new HashSet(collection)`, which makes room for one more key than needed. */
export function hashSetOrder<Key>(keys: readonly Key[], hashOf: (key: Key) => number): Key[] {
  const room = Math.max(Math.floor(keys.length / LOAD) + 1, LEAST_SLOTS)
  let slots = LEAST_SLOTS
  while (slots < room) slots *= 2
  return bySlot(keys, hashOf, slots)
}

/** The multiplier of Fibonacci hashing: 2^64 divided by the golden ratio, as a signed long. */
const FIBONACCI = -7046029254386353131n

interface TimelineEntry<Value> {
  readonly key: string
  /** The key's 32-bit Fibonacci hash, whose top `#slotBits` bits are its slot. */
  readonly spread: number
  value: Value
}

/**
 * A map that lists its keys as Kafka's `TimelineHashMap` does: by slot, within one the newest first. The order depends on
 * how the table grew.
 *
 * Kafka: server-common, timeline/BaseHashTable.java
 */
export class TimelineMap<Value> {
  readonly #entries = new ChurnedMap<string, TimelineEntry<Value>>()
  /**
   * The entries in iteration order. No array of slots is kept, because it would stay large after a
   * large consumer group has shrunk.
   */
  readonly #orderedEntries: TimelineEntry<Value>[] = []
  /** The base-2 logarithm of the number of slots in Kafka's table. */
  #slotBits = 1

  get size(): number {
    return this.#entries.size
  }

  get(key: string): Value | undefined {
    return this.#entries.get(key)?.value
  }

  has(key: string): boolean {
    return this.#entries.has(key)
  }

  set(key: string, value: Value): void {
    if ((this.#entries.size + 1) * LOAD > 2 ** this.#slotBits) this.#grow()
    const known = this.#entries.get(key)
    if (known !== undefined) {
      known.value = value
      return
    }
    const product = BigInt.asUintN(64, BigInt(javaStringHash(key)) * FIBONACCI)
    const entry = { key, spread: Number(product >> 32n), value }
    this.#orderedEntries.splice(this.#startOfSlot(entry), 0, entry)
    this.#entries.set(key, entry)
  }

  delete(key: string): void {
    const entry = this.#entries.get(key)
    if (entry === undefined) return
    this.#entries.delete(key)
    // A client can put thousands of keys into one slot: an entry is found by identity, not by comparing long keys.
    this.#orderedEntries.splice(this.#orderedEntries.indexOf(entry, this.#startOfSlot(entry)), 1)
  }

  keys(): string[] {
    return this.#orderedEntries.map(({ key }) => key)
  }

  values(): Value[] {
    return this.#orderedEntries.map(({ value }) => value)
  }

  /** Splits each slot in two. The sort is stable, so the keys of a slot keep their order. */
  #grow(): void {
    this.#slotBits++
    this.#orderedEntries.sort((a, b) => this.#slotOf(a) - this.#slotOf(b))
  }

  #slotOf({ spread }: TimelineEntry<Value>): number {
    return spread >>> (32 - this.#slotBits)
  }

  /** Returns the index in `#orderedEntries` at which the entries of this entry's slot begin. */
  #startOfSlot(entry: TimelineEntry<Value>): number {
    const slot = this.#slotOf(entry)
    let [low, high] = [0, this.#orderedEntries.length]
    while (low < high) {
      const middle = (low + high) >>> 1
      if (this.#slotOf(this.#orderedEntries[middle] ?? entry) < slot) low = middle + 1
      else high = middle
    }
    return low
  }
}
