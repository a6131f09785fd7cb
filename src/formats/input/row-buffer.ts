import { copyRange, padded } from '../../base/bytes/copy-range.ts'
import { grownBuffer } from '../../base/bytes/grown-buffer.ts'
import { Views } from '../../base/bytes/views.ts'
import { unpooledBuffer } from '../../base/platform/allocation.ts'
import type { InputField, InputTable } from '../../records/input-table.ts'

const QUOTE = 0x22
const ZERO = 0x30
const CAPACITY = 64 * 1024

/** The JSON escape of each byte, or undefined for a byte that needs none. */
const ESCAPES = Array.from({ length: 256 }, (_, byte) => {
  const text = JSON.stringify(String.fromCharCode(byte)).slice(1, -1)
  return text.length === 1 ? undefined : text
})
const IS_ESCAPED = Uint8Array.from(ESCAPES, (escape) => (escape === undefined ? 0 : 1))

/**
 * A growable buffer for the bytes that readers and serializers derive from input rows, such as
 * their JSON or unescaped text. Its owner reuses it by resetting `length`, once those rows have
 * been consumed.
 */
export class RowBuffer {
  /**
   * The number of bytes written so far. A caller that writes directly into {@link reserve}'s buffer
   * must advance it.
   */
  length = 0
  #views: Views

  constructor(capacity = CAPACITY) {
    this.#views = new Views(unpooledBuffer(capacity))
  }

  /** The current memory. A write may replace it by a larger one. */
  get views(): Views {
    return this.#views
  }

  /** Makes room for `count` more bytes after {@link length}, and returns the whole buffer. */
  reserve(count: number): Buffer {
    const { bytes } = this.#views
    if (this.length + count <= bytes.length) return bytes
    this.#views = new Views(grownBuffer(bytes, this.length, this.length + count))
    return this.#views.bytes
  }

  /** Returns a view of the bytes in `[start, end)`, by default up to the last one written. */
  since(start: number, end = this.length): Uint8Array {
    return this.#views.of(start, end)
  }

  /**
   * Makes the bytes in `[start, end)` the key or value of the table's next row, without copying
   * them.
   */
  place(start: number, to: InputTable, field: InputField, end = this.length): void {
    to.setRange(to.count, field, this.#views, start, end - start)
  }

  /** Appends `length` bytes of `source`, from `start` on. */
  range(source: Views, start: number, length: number): void {
    this.reserve(length)
    this.length = copyRange(source, start, length, this.#views, this.length)
  }

  byte(value: number): void {
    this.reserve(1)[this.length++] = value
  }

  text(text: string): void {
    this.length += this.reserve(Buffer.byteLength(text)).write(text, this.length)
  }

  /** Appends a short ASCII text. */
  ascii(text: string): void {
    const target = this.reserve(text.length)
    let at = this.length
    for (let i = 0; i < text.length; i++) target[at++] = text.charCodeAt(i)
    this.length = at
  }

  /**
   * Appends the integer part of a number below 2^31 in decimal, padded with leading zeros to
   * `width` digits.
   */
  digits(value: number, width: number): void {
    let count = 1
    for (let power = 10; power <= value || count < width; power *= 10) count++
    const target = this.reserve(count)
    for (let at = this.length + count - 1, rest = value | 0; at >= this.length; at--) {
      target[at] = ZERO + (rest % 10)
      rest = (rest / 10) | 0
    }
    this.length += count
  }

  bytes(source: Uint8Array): void {
    const target = this.reserve(source.length)
    const at = this.length
    // A call of `set` takes as long as a loop over about ten bytes.
    if (source.length > 10) target.set(source, at)
    else for (let i = 0; i < source.length; i++) target[at + i] = source[i] ?? 0
    this.length = at + source.length
  }

  /**
   * Appends UTF-8 as a JSON string, with the escapes of `JSON.stringify`. Returns whether all of it
   * is ASCII.
   */
  jsonString(source: Uint8Array, start = 0, end = source.length): boolean {
    let target = this.reserve(end - start + 2)
    let at = this.length
    let allBits = 0
    const isEscaped = IS_ESCAPED
    target[at++] = QUOTE
    for (let i = start; i < end; i++) {
      const byte = source[i] ?? 0
      allBits |= byte
      if (isEscaped[byte] === 0) {
        target[at++] = byte
        continue
      }
      this.length = at
      this.ascii(ESCAPES[byte] ?? '')
      target = this.reserve(end - i)
      at = this.length
    }
    target[at++] = QUOTE
    this.length = at
    return allBits < 0x80
  }
}

/** A table's column as a member of the JSON object that a row becomes. */
export interface JsonMember {
  readonly column: number
  /** The text before the member's value, such as `,"name":`. */
  readonly prefix: Views
  readonly prefixBytes: number
}

/**
 * Returns the members of the JSON object that a row becomes. Names that are integers come first, as
 * in every JavaScript object. Keep that order: records that were imported earlier have it, and the
 * same file must give the same bytes.
 *
 * @param names The names of the columns; undefined for a column that is left out.
 */
export function jsonMembersOf(names: readonly (string | undefined)[]): JsonMember[] {
  const entries = names.flatMap((name, column) =>
    name === undefined ? [] : [[name, column] as const],
  )
  return Object.entries(Object.fromEntries(entries)).map(([name, column], index) => {
    const prefix = Buffer.from(`${index === 0 ? '{' : ','}${JSON.stringify(name)}:`)
    return { column, prefix: padded(prefix), prefixBytes: prefix.length }
  })
}
