import { grownBuffer } from './grown-buffer.ts'
import { putInt16, putInt32 } from './int32.ts'
import { putInt64 } from './int64.ts'

/** The length up to which a loop over an ASCII string is faster than a native call. */
const SHORT_TEXT_BYTES = 32

/** The size of a text in UTF-8. */
export function textBytes(value: string): number {
  let isShortAscii = value.length <= SHORT_TEXT_BYTES
  for (let i = 0; isShortAscii && i < value.length; i++) isShortAscii = value.charCodeAt(i) < 0x80
  return isShortAscii ? value.length : Buffer.byteLength(value, 'utf8')
}

/** A buffer that grows as it is written, big-endian. {@link Reader} reads it. */
export class Writer {
  #buffer: Buffer
  #length = 0

  /** @param capacity the initial size in bytes, which doubles whenever it is used up */
  constructor(capacity = 256) {
    this.#buffer = Buffer.allocUnsafe(Math.max(capacity, 16))
  }

  /** Bytes written so far. */
  get length(): number {
    return this.#length
  }

  #reserve(bytes: number): number {
    const at = this.#length
    this.#length = at + bytes
    if (this.#length > this.#buffer.length)
      this.#buffer = grownBuffer(this.#buffer, at, this.#length)
    return at
  }

  int8(value: number): this {
    const at = this.#reserve(1)
    if ((value << 24) >> 24 === value) this.#buffer[at] = value
    // The value is no int8, so it is left to Buffer's method, which checks its range.
    else this.#buffer.writeInt8(value, at)
    return this
  }

  int16(value: number): this {
    const at = this.#reserve(2)
    putInt16(this.#buffer, at, value)
    return this
  }

  int32(value: number): this {
    const at = this.#reserve(4)
    putInt32(this.#buffer, at, value)
    return this
  }

  int64(value: bigint): this {
    const at = this.#reserve(8)
    putInt64(this.#buffer, at, value)
    return this
  }

  bytes(value: Uint8Array): this {
    const at = this.#reserve(value.length)
    this.#buffer.set(value, at)
    return this
  }

  /**
   * Writes a string in UTF-8, without a length prefix.
   *
   * @param bytes the string's size in UTF-8, as {@link textBytes} returns it
   */
  text(value: string, bytes: number): this {
    const at = this.#reserve(bytes)
    if (bytes === value.length && bytes <= SHORT_TEXT_BYTES) {
      for (let i = 0; i < bytes; i++) this.#buffer[at + i] = value.charCodeAt(i)
    } else {
      this.#buffer.write(value, at, bytes, 'utf8')
    }
    return this
  }

  /** Overwrites an int32 that was written before. */
  setInt32(at: number, value: number): void {
    putInt32(this.#buffer, at, value)
  }

  /**
   * Returns a view of the bytes written so far. Later writes may change those bytes, or move to a
   * new buffer that the view does not follow.
   */
  view(): Buffer {
    return this.#buffer.subarray(0, this.#length)
  }
}
