import { grownBuffer } from '../bytes/grown-buffer.ts'
import { int64ToNumber } from '../bytes/int64.ts'
import { asDataView } from '../bytes/views.ts'
import { unpooledBuffer, zeroedBuffer } from '../platform/allocation.ts'
import { isPlainByte, isPlainWord, plainTextBytes } from './plain-text.ts'

const CAPACITY = 16 * 1024
/**
 * The largest capacity that survives `clear`. A buffer that grew beyond it for one large value is
 * replaced by a small one.
 */
const KEPT_CAPACITY = 1024 * 1024
const MILLION = 1e6
const BILLION = 1e9
/** The maximum length of an escape, such as `\\u001f`. */
const LONGEST_ESCAPE = 6
const ESCAPED_AT_ONCE = 4096
/** Up to this many bytes a loop over them is faster than making a DataView. */
const SHORT_BYTES = 40
/** Up to this many bytes a loop over them is also faster than copying a whole buffer with `set`. */
const FEW_BYTES = 8
/**
 * From this many bytes on it pays to search for unescaped text four bytes at a time, and to copy it
 * whole.
 */
const LONG_BYTES = 256

/**
 * A table of the escapes that an output format writes in place of some bytes. Printable ASCII other
 * than `"` and the backslash must stand for itself.
 */
export class ByteEscapes {
  /** The length of each byte's escape, or 0 if the byte has none. */
  readonly lengths = new Uint8Array(256)
  /** The escape of a byte begins at {@link LONGEST_ESCAPE} times its value. */
  readonly texts = zeroedBuffer(256 * LONGEST_ESCAPE)

  /** @param escapeOf returns ASCII of at most {@link LONGEST_ESCAPE} characters, or undefined for a byte that stays */
  constructor(escapeOf: (byte: number) => string | undefined) {
    for (let byte = 0; byte < 256; byte++) {
      this.lengths[byte] = this.texts.write(escapeOf(byte) ?? '', byte * LONGEST_ESCAPE, 'latin1')
    }
  }
}

/**
 * Builds text as UTF-8 in one reusable buffer. Commands print millions of records, so bytes that
 * are text already are copied straight from their batch, without an intermediate string or buffer.
 * A very large value is not copied, but inserted lazily with {@link large}.
 */
export class TextBuffer {
  #buffer = unpooledBuffer(CAPACITY)
  #words = asDataView(this.#buffer)
  /**
   * The buffer that was last copied from, with its DataView below. Records come from few buffers,
   * so the view can mostly be reused.
   */
  #source: Buffer = this.#buffer
  #sourceWords = this.#words
  #length = 0
  /** The lazily inserted texts, each of which belongs before the byte at index `at`. */
  #large: { readonly at: number; readonly pieces: Iterable<string | Buffer> }[] = []

  /** The number of bytes written so far, not counting text from {@link large}. */
  get length(): number {
    return this.#length
  }

  #reserve(bytes: number): number {
    const at = this.#length
    this.#length = at + bytes
    if (this.#length > this.#buffer.length) this.#use(grownBuffer(this.#buffer, at, this.#length))
    return at
  }

  #use(buffer: Buffer<ArrayBuffer>): void {
    this.#buffer = buffer
    this.#words = asDataView(buffer)
  }

  #wordsOf(source: Buffer): DataView {
    if (source !== this.#source) {
      this.#source = source
      this.#sourceWords = asDataView(source)
    }
    return this.#sourceWords
  }

  byte(value: number): void {
    const at = this.#reserve(1)
    this.#buffer[at] = value
  }

  /** Appends a short ASCII string, one character at a time. */
  ascii(text: string): void {
    const { length } = text
    const at = this.#reserve(length)
    const buffer = this.#buffer
    for (let i = 0; i < length; i++) buffer[at + i] = text.charCodeAt(i)
  }

  /** Appends any string as UTF-8. */
  text(text: string): void {
    // A UTF-16 code unit takes at most 3 bytes in UTF-8.
    const at = this.#reserve(text.length * 3)
    this.#length = at + this.#buffer.write(text, at, 'utf8')
  }

  /** Appends bytes unchanged. They are UTF-8, or are meant to be printed raw. */
  bytes(source: Buffer, start = 0, end = source.length): void {
    const length = end - start
    let at = this.#reserve(length)
    const buffer = this.#buffer
    // The way to copy depends on the size: `set` for a whole buffer, a loop for a short range of a
    // buffer that has no DataView yet, `copy` for a long range, and otherwise steps of 16 bytes.
    if (length === source.length && length > FEW_BYTES) buffer.set(source, at)
    else if (length <= SHORT_BYTES && source !== this.#source) {
      for (let i = start; i < end; i++) buffer[at++] = source[i] ?? 0
    } else if (length >= LONG_BYTES || !this.#copySteps(source, start, end, at)) {
      source.copy(buffer, at, start, end)
    }
  }

  /**
   * Copies 16 bytes at a time, and so up to 15 too many, which the next write replaces. Returns false if a buffer ends too early for
   * that, or if 8 bytes read as a NaN, whose bits need not survive.
   */
  #copySteps(source: Buffer, start: number, end: number, at: number): boolean {
    if (end + 16 > source.length || this.#length + 16 > this.#buffer.length) return false
    const from = this.#wordsOf(source)
    const to = this.#words
    for (; start < end; start += 16, at += 16) {
      const first = from.getFloat64(start, true)
      const second = from.getFloat64(start + 8, true)
      if (Number.isNaN(first) || Number.isNaN(second)) return false
      to.setFloat64(at, first, true)
      to.setFloat64(at + 8, second, true)
    }
    return true
  }

  /** Copies bytes as long as they are printable ASCII other than the backslash, and returns the index of the first other byte. */
  plainRun(source: Buffer, start: number, end: number): number {
    const shift = this.#reserve(end - start) - start
    let at = start
    if (end - start > SHORT_BYTES || source === this.#source) {
      const from = this.#wordsOf(source)
      const to = this.#words
      for (; at + 4 <= end; at += 4) {
        const word = from.getInt32(at, true)
        if (!isPlainWord(word, true)) break
        to.setInt32(at + shift, word, true)
      }
    }
    const buffer = this.#buffer
    for (; at < end && isPlainByte(source[at] ?? 0, true); at++)
      buffer[at + shift] = source[at] ?? 0
    this.#length = at + shift
    return at
  }

  /** Copies a few bytes, unless one of them has a 1 in the table. Returns whether it has copied them. */
  bytesWithout(table: Uint8Array, source: Buffer, start: number, end: number): boolean {
    const before = this.#reserve(end - start)
    const buffer = this.#buffer
    let found = 0
    for (let from = start, to = before; from < end; from++, to++)
      found |= table[(buffer[to] = source[from] ?? 0)] ?? 0
    if (found !== 0) this.#length = before
    return found === 0
  }

  /**
   * Appends bytes, replacing those that have an escape. Returns whether all of them were ASCII,
   * which saves most callers the check for UTF-8.
   */
  escaped(source: Buffer, start: number, end: number, { lengths, texts }: ByteEscapes): boolean {
    if (end - start >= LONG_BYTES) {
      // 0x22 is the double quote, which counts as plain if this format does not escape it.
      const plainEnd = start + plainTextBytes(source.subarray(start, end), lengths[0x22] === 0)
      this.bytes(source, start, plainEnd)
      start = plainEnd
    }
    let bits = 0
    for (let from = start; from < end; from += ESCAPED_AT_ONCE) {
      const to = Math.min(end, from + ESCAPED_AT_ONCE)
      let at = this.#reserve((to - from) * LONGEST_ESCAPE)
      const buffer = this.#buffer
      for (let i = from; i < to; i++) {
        const byte = source[i] ?? 0
        const length = lengths[byte] ?? 0
        bits |= byte
        if (length === 0) buffer[at++] = byte
        else for (let j = 0; j < length; j++) buffer[at++] = texts[byte * LONGEST_ESCAPE + j] ?? 0
      }
      this.#length = at
    }
    return bits < 0x80
  }

  /** Discards everything that was written since the buffer had this length. */
  truncate(length: number): void {
    while ((this.#large.at(-1)?.at ?? -1) > length) this.#large.pop()
    this.#length = length
  }

  /** Appends a safe integer in decimal. */
  number(value: number): void {
    if (value < 0) {
      this.byte(0x2d)
      value = -value
    }
    // Digits of an int32 cost a multiplication each; those of a double cost a division.
    if (value >= BILLION) {
      const high = Math.floor(value / BILLION)
      this.number(high)
      this.#digits(value - high * BILLION, 9)
    } else this.#digits(value, decimalDigits(value))
  }

  /** Appends exactly `digits` decimal digits, with leading zeros. */
  #digits(value: number, digits: number): void {
    const at = this.#reserve(digits)
    const buffer = this.#buffer
    let rest = value | 0
    for (let i = at + digits - 1; i >= at; i--) {
      const quotient = (rest / 10) | 0
      buffer[i] = 0x30 + rest - quotient * 10
      rest = quotient
    }
  }

  /**
   * Appends a finite number as `String` writes it. A decimal of up to 15 digits is the shortest
   * form of its double, so most numbers need no search for that form.
   */
  double(value: number): void {
    const size = Math.abs(value)
    const millionths = Math.round(size * MILLION)
    if (size >= BILLION || millionths / MILLION !== size) return this.ascii(String(value))
    const whole = Math.floor(size)
    if (value < 0) this.byte(0x2d)
    this.number(whole)
    if (whole === size) return
    this.byte(0x2e)
    this.#digits(millionths - whole * MILLION, 6)
    // The trailing zeros of the fraction are dropped.
    while (this.#buffer[this.#length - 1] === 0x30) this.#length--
  }

  /** Appends an int64 in decimal. */
  int64(value: bigint | number): void {
    const number = typeof value === 'number' ? value : int64ToNumber(value)
    if (Number.isSafeInteger(number)) this.number(number)
    else this.ascii(value.toString())
  }

  /**
   * Appends text that is too large to be copied here. `pieces` is iterated only when {@link parts}
   * reaches it.
   */
  large(pieces: Iterable<string | Buffer>): void {
    this.#large.push({ at: this.#length, pieces })
  }

  /** Whether {@link parts} has more than one part. */
  get hasLarge(): boolean {
    return this.#large.length > 0
  }

  /**
   * Yields everything that was written, in order. A part is valid until the next one is requested,
   * or more is written.
   */
  *parts(): Generator<string | Buffer, void, void> {
    let from = 0
    for (const { at, pieces } of this.#large) {
      if (at > from) yield this.#buffer.subarray(from, at)
      yield* pieces
      from = at
    }
    if (this.#length > from) yield this.#buffer.subarray(from, this.#length)
  }

  /**
   * Returns a view of the text, which is valid until more is written, or a copy if {@link large}
   * was used.
   */
  view(): Buffer {
    if (this.hasLarge) return Buffer.concat(Array.from(this.parts(), (part) => Buffer.from(part)))
    return this.#buffer.subarray(0, this.#length)
  }

  /**
   * Returns a view of the text written since the buffer had this length. It is valid until that
   * text is cleared or truncated.
   */
  since(length: number): Buffer {
    return this.#buffer.subarray(length, this.#length)
  }

  /** Returns the byte at `position`, or undefined beyond the end. */
  byteAt(position: number): number | undefined {
    return position < this.#length ? this.#buffer[position] : undefined
  }

  toString(): string {
    return this.view().toString('utf8')
  }

  clear(): void {
    this.#length = 0
    this.#large = []
    if (this.#buffer.length > KEPT_CAPACITY) this.#use(unpooledBuffer(CAPACITY))
    this.#source = this.#buffer
    this.#sourceWords = this.#words
  }
}

const pool: TextBuffer[] = []
const MAX_POOLED = 2

/** An empty buffer, which reuses memory if there is some; return it with {@link releaseTextBuffer}. */
export function acquireTextBuffer(): TextBuffer {
  return pool.pop() ?? new TextBuffer()
}

/** Returns a buffer to the pool. The caller must not use it afterwards. */
export function releaseTextBuffer(buffer: TextBuffer): void {
  buffer.clear()
  if (pool.length < MAX_POOLED) pool.push(buffer)
}

/** How many digits an integer from 0 to 999,999,999 has. */
function decimalDigits(value: number): number {
  let digits = 1
  for (let power = 10; value >= power; power *= 10) digits++
  return digits
}
