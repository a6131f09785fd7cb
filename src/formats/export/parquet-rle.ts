import { ByteWriter } from 'hyparquet-writer'

const GROUP = 8

/**
 * Encodes levels, booleans and dictionary indexes in Parquet's hybrid of run-length encoding and
 * bit packing. hyparquet-writer can encode only a whole array. This class encodes numbers as they
 * arrive, so the nulls of a sparse column take neither time nor memory.
 *
 *   a run           varint count << 1, then the number in whole bytes
 *   packed groups   varint groups << 1 | 1, then eight numbers for each group, from the lowest bit on
 *
 * Format: https://parquet.apache.org/docs/file-format/data-pages/encodings/
 */
export class RleEncoder {
  readonly bitWidth: number
  #encoded: ByteWriter | undefined
  #packed: ByteWriter | undefined
  #packedCount = 0
  #bits = 0
  #bitCount = 0
  #last = 0
  #repeats = 0

  /**
   * @param maxValue the largest number, which must be below 2^24. If it is 0, the encoding is
   * empty.
   */
  constructor(maxValue: number) {
    this.bitWidth = 32 - Math.clz32(maxValue)
  }

  add(value: number, count: number): void {
    if (value !== this.#last) {
      this.#endRun()
      this.#last = value
    }
    this.#repeats += count
  }

  /** Adds the last number `count` more times. */
  repeat(count: number): void {
    this.#repeats += count
  }

  /** Returns the encoded numbers, and resets the encoder. */
  take(): Uint8Array {
    this.#endRun()
    const bytes = this.#endGroups().getBytes()
    this.#encoded = this.#packed = undefined
    return this.bitWidth === 0 ? bytes.subarray(0, 0) : bytes
  }

  #endRun(): void {
    const value = this.#last
    let count = this.#repeats
    this.#repeats = 0
    // A run may begin only after a complete packed group, and needs at least eight numbers. Until
    // then they are packed.
    for (; count > 0 && (count < GROUP || this.#packedCount % GROUP > 0); count--) this.#pack(value)
    if (count === 0) return
    const encoded = this.#endGroups()
    encoded.appendVarInt(count << 1)
    for (let shift = 0; shift < this.bitWidth; shift += 8) encoded.appendUint8(value >> shift)
  }

  #pack(value: number): void {
    const packed = (this.#packed ??= new ByteWriter(16))
    this.#packedCount++
    this.#bits |= value << this.#bitCount
    for (this.#bitCount += this.bitWidth; this.#bitCount >= 8; this.#bitCount -= 8) {
      packed.appendUint8(this.#bits)
      this.#bits >>= 8
    }
  }

  #endGroups(): ByteWriter {
    const encoded = (this.#encoded ??= new ByteWriter(16))
    if (this.#packed === undefined || this.#packedCount === 0) return encoded
    while (this.#packedCount % GROUP > 0) this.#pack(0)
    encoded.appendVarInt(((this.#packedCount / GROUP) << 1) | 1)
    encoded.appendBytes(this.#packed.getBytes())
    this.#packed.index = this.#packedCount = 0
    return encoded
  }
}
