import { copyRange, padded } from '../../base/bytes/copy-range.ts'
import { grownBuffer } from '../../base/bytes/grown-buffer.ts'
import { Views } from '../../base/bytes/views.ts'
import { unpooledBuffer } from '../../base/platform/allocation.ts'
import type { Field, InputTable } from '../../records/input-table.ts'

const QUOTE = 0x22
const ZERO = 0x30
const CAPACITY = 64 * 1024

/** What JSON writes for each byte that it escapes. */
const ESCAPES = Array.from({ length: 256 }, (_, byte) => {
  const text = JSON.stringify(String.fromCharCode(byte)).slice(1, -1)
  return text.length === 1 ? undefined : text
})
const IS_ESCAPED = Uint8Array.from(ESCAPES, (escape) => (escape === undefined ? 0 : 1))

/** Memory for what a reader makes of rows, such as their JSON. It is used again once they are no longer needed. */
export class RowBuffer {
  /** Bytes written so far. Whoever writes into {@link reserve}'s buffer advances it. */
  length = 0
  #views: Views

  constructor(capacity = CAPACITY) {
    this.#views = new Views(unpooledBuffer(capacity))
  }

  /** The buffer as it is now. Writing may replace it. */
  get views(): Views {
    return this.#views
  }

  /** The buffer, with room for `count` more bytes after {@link length}. */
  reserve(count: number): Buffer {
    const { bytes } = this.#views
    if (this.length + count <= bytes.length) return bytes
    this.#views = new Views(grownBuffer(bytes, this.length, this.length + count))
    return this.#views.bytes
  }

  /** What was written from `start` on. */
  since(start: number, end = this.length): Uint8Array {
    return this.#views.of(start, end)
  }

  /** Makes what was written from `start` on a field of the table's next row. */
  place(start: number, to: InputTable, field: Field, end = this.length): void {
    to.setRange(to.count, field, this.#views, start, end - start)
  }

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

  /** A short text of ASCII. */
  ascii(text: string): void {
    const target = this.reserve(text.length)
    let at = this.length
    for (let i = 0; i < text.length; i++) target[at++] = text.charCodeAt(i)
    this.length = at
  }

  /** The whole part of a number below 2^31, with zeros before it up to `width` digits. */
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
    // A call of `set` takes as long as a loop over some ten bytes.
    if (source.length > 10) target.set(source, at)
    else for (let i = 0; i < source.length; i++) target[at + i] = source[i] ?? 0
    this.length = at + source.length
  }

  /** UTF-8 as a string of JSON, with the escapes of `JSON.stringify`. Returns whether all of it is ASCII. */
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

/** A column in the JSON object of a row. */
export interface JsonMember {
  readonly column: number
  /** All that stands before its value, such as `,"name":`. */
  readonly prefix: Views
  readonly prefixBytes: number
}

/**
 * The members of the JSON object that a row becomes. Names that are integers come first, as in every object of JavaScript: records
 * that were imported earlier have them so, and the same file must give the same bytes.
 *
 * @param names undefined for a column that is left out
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
