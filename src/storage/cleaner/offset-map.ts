import { hash as digest } from 'node:crypto'
import { InvalidArgumentError } from '../../base/errors.ts'
import { zeroedBuffer } from '../../base/platform/allocation.ts'
import { freeBuffer } from '../../base/platform/free-buffer.ts'
import { int32Key } from '../../base/collections/safe-key.ts'

const HASH_BYTES = 16
export const SLOT_BYTES = HASH_BYTES + 8

/**
 * Maps each key to its last offset, in a fixed amount of memory. A slot has 24 bytes: the key's MD5
 * and the offset. Keys with the same MD5 count as one key. Entries are never evicted, so the caller
 * must stop before the map is full.
 *
 * Kafka: storage/internals/log/SkimpyOffsetMap.java
 */
export class OffsetMap {
  readonly #slots: Buffer
  /** The number of keys that fit. */
  readonly slotCount: number
  #size = 0
  /** The last offset of the log that the map covers, or -1 at the start. */
  latestOffset = -1n

  /** @param memoryBytes `log.cleaner.dedupe.buffer.size` for one log */
  constructor(memoryBytes: number) {
    this.slotCount = Math.floor(memoryBytes / SLOT_BYTES)
    this.#slots = zeroedBuffer(this.slotCount * SLOT_BYTES)
  }

  /** The number of keys in the map. */
  get size(): number {
    return this.#size
  }

  /** Sets the offset of a key, which becomes {@link latestOffset}. */
  put(key: Uint8Array, offset: bigint): void {
    const hash = md5(key)
    const { at, isEmpty } = this.#find(hash)
    if (isEmpty) {
      if (this.#size === this.slotCount) {
        throw new InvalidArgumentError(`the offset map is full with ${this.#size} keys`)
      }
      hash.copy(this.#slots, at)
      this.#size++
    }
    this.#slots.writeBigInt64BE(offset, at + HASH_BYTES)
    this.latestOffset = offset
  }

  /** Returns the offset of a key, or -1 if it is not in the map. */
  get(key: Uint8Array): bigint {
    if (this.slotCount === 0) return -1n
    const { at, isEmpty } = this.#find(md5(key))
    return isEmpty ? -1n : this.#slots.readBigInt64BE(at + HASH_BYTES)
  }

  /** Releases the map's memory. The map cannot be used afterwards. */
  free(): void {
    freeBuffer(this.#slots)
  }

  /**
   * Returns the position of the slot that holds a hash, or of the empty slot where it belongs, by
   * linear probing. If the map is full and lacks the hash, it returns the first slot.
   */
  #find(hash: Buffer): { readonly at: number; readonly isEmpty: boolean } {
    const slots = this.#slots
    // The hash is scrambled again, because a producer could choose keys whose MD5s fall into
    // neighbouring slots.
    let slot = (int32Key(hash.readInt32BE(0)) >>> 0) % this.slotCount
    for (let probes = 0; probes < this.slotCount; probes++) {
      const at = slot * SLOT_BYTES
      if (slots.compare(hash, 0, HASH_BYTES, at, at + HASH_BYTES) === 0)
        return { at, isEmpty: false }
      if (isZero(slots, at)) return { at, isEmpty: true }
      slot = slot + 1 === this.slotCount ? 0 : slot + 1
    }
    return { at: 0, isEmpty: this.#size < this.slotCount }
  }
}

const lastHash = zeroedBuffer(HASH_BYTES)

/**
 * Returns a key's MD5 in a shared buffer, which is valid until the next call. A `Hash` object and a
 * buffer for each key would pile up outside the heap until they are collected.
 */
function md5(key: Uint8Array): Buffer {
  lastHash.write(digest('md5', key, 'binary'), 'binary')
  return lastHash
}

function isZero(bytes: Buffer, at: number): boolean {
  for (let i = at; i < at + HASH_BYTES; i++) if (bytes[i] !== 0) return false
  return true
}
