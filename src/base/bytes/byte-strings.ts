import { grownBuffer } from './grown-buffer.ts'

/**
 * A dictionary that assigns the ids 0, 1, 2, … to distinct byte strings, in the order in which they
 * are added. A lookup allocates no object or string.
 */
export class ByteStrings {
  #bytes = Buffer.allocUnsafe(64)
  /**
   * The boundaries in `#bytes`. The string with id `i` runs from `#bounds[i]` up to `#bounds[i +
   * 1]`.
   */
  readonly #bounds = [0]
  /**
   * A hash table with linear probing that is at most half full. A slot holds the id of a string
   * plus 1, or 0 if it is empty.
   */
  #slots = new Int32Array(16)

  get count(): number {
    return this.#bounds.length - 1
  }

  /** The size of all strings together. */
  get sizeInBytes(): number {
    return this.#bounds[this.count] ?? 0
  }

  /** Returns a view of the first `count` strings, concatenated. */
  joined(count: number): Buffer {
    return this.#bytes.subarray(0, this.#bounds[count])
  }

  /**
   * Returns the id of the bytes from `start` up to `end`, or {@link count} if they have not been
   * added.
   */
  find(source: Uint8Array, start: number, end: number): number {
    const idPlusOne = this.#slots[this.#slotOf(source, start, end)] ?? 0
    return idPlusOne > 0 ? idPlusOne - 1 : this.count
  }

  /**
   * Returns the id of the bytes from `start` up to `end`. If they are new, they are copied and get
   * the next id.
   */
  add(source: Uint8Array, start: number, end: number): number {
    const slot = this.#slotOf(source, start, end)
    const idPlusOne = this.#slots[slot] ?? 0
    if (idPlusOne > 0) return idPlusOne - 1
    let at = this.sizeInBytes
    const needed = at + end - start
    if (needed > this.#bytes.length) this.#bytes = grownBuffer(this.#bytes, at, needed)
    const bytes = this.#bytes
    for (let i = start; i < end; i++) bytes[at++] = source[i] ?? 0
    this.#bounds.push(at)
    this.#slots[slot] = this.count
    if (2 * this.count > this.#slots.length) this.#grow()
    return this.count - 1
  }

  /**
   * Returns the slot that holds these bytes, or the empty slot in which they belong. The hash is
   * FNV-1a.
   */
  #slotOf(source: Uint8Array, start: number, end: number): number {
    let hash = 0x811c9dc5 | 0
    for (let i = start; i < end; i++) hash = Math.imul(hash ^ (source[i] ?? 0), 0x01000193)
    const bytes = this.#bytes
    const mask = this.#slots.length - 1
    for (let slot = (hash ^ (hash >>> 16)) & mask; ; slot = (slot + 1) & mask) {
      const idPlusOne = this.#slots[slot] ?? 0
      if (idPlusOne === 0) return slot
      let at = this.#bounds[idPlusOne - 1] ?? 0
      if (at + end - start !== this.#bounds[idPlusOne]) continue
      let i = start
      while (i < end && source[i] === bytes[at++]) i++
      if (i === end) return slot
    }
  }

  #grow(): void {
    const bounds = this.#bounds
    this.#slots = new Int32Array(4 * this.#slots.length)
    for (let i = 1; i < bounds.length; i++) {
      this.#slots[this.#slotOf(this.#bytes, bounds[i - 1] ?? 0, bounds[i] ?? 0)] = i
    }
  }
}
