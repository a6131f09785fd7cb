import assert from 'node:assert/strict'
import { grownBuffer } from '../../base/bytes/grown-buffer.ts'

/**
 * A list of encoded record batches, stored one after the other in a single buffer. A separate
 * Buffer object for each would take more memory than a small batch does. `bench write` keeps the
 * batches of a replayed log in it.
 */
export class BatchList implements Iterable<Buffer> {
  #bytes: Buffer = Buffer.alloc(0)
  /** The end position of each batch in `#bytes`, excluded. */
  readonly #ends: number[] = []

  get length(): number {
    return this.#ends.length
  }

  get sizeInBytes(): number {
    return this.#ends.at(-1) ?? 0
  }

  /** Appends a copy of the batch. */
  push(batch: Buffer): void {
    const start = this.sizeInBytes
    const end = start + batch.length
    if (end > this.#bytes.length) this.#bytes = grownBuffer(this.#bytes, start, end)
    this.#bytes.set(batch, start)
    this.#ends.push(end)
  }

  /** Returns a view of the batch with this index, and not a copy. */
  at(index: number): Buffer {
    assert(index < this.length)
    return this.#bytes.subarray(index === 0 ? 0 : this.#ends[index - 1], this.#ends[index])
  }

  *[Symbol.iterator](): Generator<Buffer, void, void> {
    for (let index = 0; index < this.length; index++) yield this.at(index)
  }
}
