/**
 * Quotes and escapes the cells of an exported CSV or TSV file. By default it also protects text
 * that a spreadsheet would run as a formula, by putting an apostrophe before it.
 */
import { isUtf8 } from 'node:buffer'
import {
  BACKSLASH,
  BLANK,
  hasEscapes,
  NINE,
  QUOTE,
  stringAt,
  ZERO,
} from '../../base/text/json-scan.ts'
import { ByteEscapes, type TextBuffer } from '../../base/text/text-buffer.ts'
import {
  encodedPieces,
  fixedPieces,
  LARGE_BYTES,
  pieceEscaper,
} from '../../base/text/text-pieces.ts'
import type { Encoding } from '../../read/print/record-json.ts'
import { ByteView } from '../../read/selection/record-view.ts'

/** The character between the cells of a row: a comma in CSV, and a tab in TSV. */
export type Delimiter = ',' | '\t'

const APOSTROPHE = 0x27
const FIRST_NOT_ASCII = 0x80
/**
 * The maximum length for the fast path, which copies a text before it knows whether quotes are
 * needed. A longer text probably needs them.
 */
const MAX_PLAIN_BYTES = 64
/** The first six bits of bytes whose base64 begins with a plus, which would look like a formula. */
const BASE64_PLUS = 62
const QUOTES_DOUBLED = new ByteEscapes((byte) => (byte === QUOTE ? '""' : undefined))
const FORMULA_STARTS = tableOf('=+-@')
const SIGNED_NUMBER = /^[+-](?:\d+\.?\d*|\.\d+)(?:e[+-]?\d+)?$/i
const MAX_NUMBER_BYTES = 400

const text = new ByteView()

/** Writes cells straight from bytes. A library would need a string for each cell, which takes most of the time. */
export class CsvCells {
  /** The character code of the delimiter. */
  readonly delimiter: number
  readonly #escapesFormulas: boolean
  /**
   * The table of the bytes that make a cell need quotes. It includes the carriage return, which
   * other programs take for the end of a row. If formulas are escaped it includes every common
   * delimiter, because a spreadsheet may split at any of them and find a formula after it.
   */
  readonly #needsQuotes: Uint8Array
  /**
   * The bytes at which the fast path gives up. Besides those that need quotes, these are non-ASCII
   * bytes in stored text, and the backslash in a JSON string.
   */
  readonly #specialInBytes: Uint8Array
  readonly #specialInString: Uint8Array

  constructor(delimiter: Delimiter, escapesFormulas = true) {
    this.delimiter = delimiter.charCodeAt(0)
    this.#escapesFormulas = escapesFormulas
    this.#needsQuotes = tableOf(`${escapesFormulas ? ',;\t' : delimiter}"\n\r`)
    this.#specialInBytes = this.#needsQuotes.slice().fill(1, FIRST_NOT_ASCII)
    this.#specialInString = this.#needsQuotes.slice().fill(1, BACKSLASH, BACKSLASH + 1)
  }

  /** Writes a JSON array or object as a quoted cell. It cannot be a formula. */
  writeJson(out: TextBuffer, json: Buffer): void {
    out.byte(QUOTE)
    out.escaped(json, 0, json.length, QUOTES_DOUBLED)
    out.byte(QUOTE)
  }

  /**
   * Turns the time or list that was appended to `out` after `length` into a valid cell, by quoting
   * or escaping it. A time that begins with a digit needs neither.
   */
  finish(out: TextBuffer, length: number): void {
    const first = out.byteAt(length)
    if (first === undefined || (first >= ZERO && first <= NINE)) return
    const written = ByteView.of(Buffer.from(out.since(length)))
    out.truncate(length)
    this.write(out, written)
  }

  /**
   * Writes bytes as a cell, or nothing for a null, and returns the encoding that they have in the
   * file. That is `'escaped'` for a text that got an apostrophe before it. If `wanted` is `utf8`
   * and the bytes are not, they are written as base64, or as hex if the base64 would look like a
   * formula.
   */
  write(out: TextBuffer, range: ByteView, wanted: Encoding = 'utf8'): Encoding | 'escaped' {
    if (range.length < 0) return wanted
    if (wanted === 'utf8') {
      if (this.#writePlain(out, range.source, range.start, range.end, this.#specialInBytes))
        return wanted
      const isEscaped = this.#escapesFormulas && looksLikeFormula(range)
      if (this.#writeText(out, range, isEscaped)) return isEscaped ? 'escaped' : wanted
    }
    const bytes = range.source.subarray(range.start, range.end)
    const hasPlus = this.#escapesFormulas && (bytes[0] ?? 0) >> 2 === BASE64_PLUS
    const encoding = wanted !== 'utf8' ? wanted : hasPlus ? 'hex' : 'base64'
    // An empty value is quoted, so that it differs from a null. A large one is encoded a little at
    // a time when the buffer is written.
    if (bytes.length > 0 && bytes.length < LARGE_BYTES) out.ascii(bytes.toString(encoding))
    else {
      out.byte(QUOTE)
      if (bytes.length > 0) out.large(encodedPieces(bytes, encoding))
      out.byte(QUOTE)
    }
    return encoding
  }

  /** Writes the text of a valid JSON string, whose range includes its quotes. */
  writeString(out: TextBuffer, json: Buffer, start: number, end: number): void {
    if (this.#writePlain(out, json, start + 1, end - 1, this.#specialInString)) return
    if (hasEscapes(json, start, end))
      this.write(out, ByteView.of(Buffer.from(stringAt(json, start, end))))
    else this.write(out, text.set(json, start + 1, end - start - 2))
  }

  /**
   * The fast path for a short text that needs neither quotes nor an apostrophe, as most cells are.
   * Returns false, and writes nothing, for any other text.
   */
  #writePlain(
    out: TextBuffer,
    source: Buffer,
    start: number,
    end: number,
    special: Uint8Array,
  ): boolean {
    const first = source[start] ?? 0
    const isPlain =
      end > start && end - start <= MAX_PLAIN_BYTES && first > BLANK && FORMULA_STARTS[first] !== 1
    return isPlain && out.bytesWithout(special, source, start, end)
  }

  /**
   * Writes a text, with quotes if it needs them. Returns false, and writes nothing, if the bytes
   * are not UTF-8.
   */
  #writeText(out: TextBuffer, { source, start, end }: ByteView, isEscaped: boolean): boolean {
    const isLarge = end - start >= LARGE_BYTES
    if (isLarge && !isUtf8(source.subarray(start, end))) return false
    const needsQuotes = this.#needsQuotes
    let isQuoted = isLarge || start === end
    for (let at = start; at < end && !isQuoted; at++) isQuoted = needsQuotes[source[at] ?? 0] === 1
    const before = out.length
    if (isQuoted) out.byte(QUOTE)
    if (isEscaped) out.byte(APOSTROPHE)
    if (isLarge) out.large(fixedPieces(source.subarray(start, end), pieceEscaper(QUOTES_DOUBLED)))
    const isText = isLarge || out.escaped(source, start, end, QUOTES_DOUBLED)
    if (isQuoted) out.byte(QUOTE)
    if (isText || isUtf8(source.subarray(start, end))) return true
    out.truncate(before)
    return false
  }
}

/**
 * Whether a spreadsheet might run a text as a formula. It may skip blanks and control characters
 * before one. A sign alone and a signed number are harmless.
 */
function looksLikeFormula({ source, start, end }: ByteView): boolean {
  while (start < end && (source[start] ?? 0) <= BLANK) start++
  if (end - start < 2 || FORMULA_STARTS[source[start] ?? 0] !== 1) return false
  return (
    end - start > MAX_NUMBER_BYTES || !SIGNED_NUMBER.test(source.toString('latin1', start, end))
  )
}

/** Returns a table of 256 bytes that has a 1 at the code of each of the characters. */
function tableOf(characters: string): Uint8Array {
  const table = new Uint8Array(256)
  for (const byte of Buffer.from(characters)) table[byte] = 1
  return table
}
