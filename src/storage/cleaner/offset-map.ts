import { hash as digest } from 'node:crypto'
import { InvalidArgumentError } from '../../base/errors.ts'
import { zeroedBuffer } from '../../base/platform/allocation.ts'
import { freeBuffer } from '../../base/platform/free-buffer.ts'
import { int32Key } from '../../base/collections/safe-key.ts'

const HASH_BYTES = 16
export const SLOT_BYTES = HASH_BYTES + 8

/**
 * The last offset of each key, in a fixed amount of memory: 24 bytes a slot, the key's MD5 and the offset. Keys with the
 * same MD5 are one key. It never forgets a key; who fills it stops in time.
 *
 * Kafka: storage/internals/log/SkimpyOffsetMap.java
 */
export class OffsetMap {
  readonly #slots: Buffer
  /** How many keys fit. */
  readonly slotCount: number
  #size = 0
  /** The offset up to which (included) the log is in the map; -1 at the start. */
  latestOffset = -1n

  /** @param memoryBytes `log.cleaner.dedupe.buffer.size` for one log */
  constructor(memoryBytes: number) {
    this.slotCount = Math.floor(memoryBytes / SLOT_BYTES)
    this.#slots = zeroedBuffer(this.slotCount * SLOT_BYTES)
  }

  /** Number of keys. */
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

  /** The offset of a key, -1 if it is not in the map. */
  get(key: Uint8Array): bigint {
    if (this.slotCount === 0) return -1n
    const { at, isEmpty } = this.#find(md5(key))
    return isEmpty ? -1n : this.#slots.readBigInt64BE(at + HASH_BYTES)
  }

  /** Gives its memory back. Nothing can be put or looked up afterwards. */
  free(): void {
    freeBuffer(this.#slots)
  }

  /** The slot of a hash, or the empty one in which it would go; if all are taken, any that is not empty. */
  #find(hash: Buffer): { readonly at: number; readonly isEmpty: boolean } {
    const slots = this.#slots
    // Keys can be chosen so that their hashes are neighbours.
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

/** Valid until the next call. A `Hash` and a buffer for each key would pile up outside of the heap until they are collected. */
function md5(key: Uint8Array): Buffer {
  lastHash.write(digest('md5', key, 'binary'), 'binary')
  return lastHash
}

function isZero(bytes: Buffer, at: number): boolean {
  for (let i = at; i < at + HASH_BYTES; i++) if (bytes[i] !== 0) return false
  return true
}
