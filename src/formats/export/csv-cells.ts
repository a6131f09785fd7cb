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
import type { Encoding } from '../../sources/read/record-json.ts'
import { ByteRange } from '../../sources/read/record-view.ts'

/** Between the fields of a row: a comma in csv, a tab in tsv. */
export type Delimiter = ',' | '\t'

const APOSTROPHE = 0x27
const FIRST_NOT_ASCII = 0x80
/** A longer text probably needs quotes, so it is not copied in the hope that it does not. */
const MAX_PLAIN_BYTES = 64
/** The first six bits of bytes whose base64 begins with a plus. */
const BASE64_PLUS = 62
const QUOTES_DOUBLED = new ByteEscapes((byte) => (byte === QUOTE ? '""' : undefined))
const FORMULA_STARTS = tableOf('=+-@')
const SIGNED_NUMBER = /^[+-](?:\d+\.?\d*|\.\d+)(?:e[+-]?\d+)?$/i
const MAX_NUMBER_BYTES = 400

const text = new ByteRange()

/** Writes cells straight from bytes. A library would need a string for each cell, which takes most of the time. */
export class CsvCells {
  /** The code of the character. */
  readonly delimiter: number
  readonly #escapes: boolean
  /** Other programs take a carriage return for the end of a record, so it needs quotes too. A spreadsheet may split at any delimiter, and find a formula after it. */
  readonly #needsQuotes: Uint8Array
  /** These also have the bytes that need a closer look in stored text, and in a string of JSON. */
  readonly #specialInBytes: Uint8Array
  readonly #specialInString: Uint8Array

  constructor(delimiter: Delimiter, escapesFormulas = true) {
    this.delimiter = delimiter.charCodeAt(0)
    this.#escapes = escapesFormulas
    this.#needsQuotes = tableOf(`${escapesFormulas ? ',;\t' : delimiter}"\n\r`)
    this.#specialInBytes = this.#needsQuotes.slice().fill(1, FIRST_NOT_ASCII)
    this.#specialInString = this.#needsQuotes.slice().fill(1, BACKSLASH, BACKSLASH + 1)
  }

  /** Writes a list or an object, which cannot be a formula. */
  writeJson(out: TextBuffer, json: Buffer): void {
    out.byte(QUOTE)
    out.escaped(json, 0, json.length, QUOTES_DOUBLED)
    out.byte(QUOTE)
  }

  /** Makes a cell of the time or the list that was written since the buffer had this length. Only a time that begins with a digit is one already. */
  finish(out: TextBuffer, length: number): void {
    const first = out.byteAt(length)
    if (first === undefined || (first >= ZERO && first <= NINE)) return
    const written = ByteRange.of(Buffer.from(out.since(length)))
    out.truncate(length)
    this.write(out, written)
  }

  /** Writes bytes or a null, and returns the encoding that they have in the file. */
  write(out: TextBuffer, range: ByteRange, wanted: Encoding = 'utf8'): Encoding | 'escaped' {
    if (range.length < 0) return wanted
    if (wanted === 'utf8') {
      if (this.#writePlain(out, range.source, range.start, range.end, this.#specialInBytes))
        return wanted
      const isEscaped = this.#escapes && looksLikeFormula(range)
      if (this.#writeText(out, range, isEscaped)) return isEscaped ? 'escaped' : wanted
    }
    const bytes = range.source.subarray(range.start, range.end)
    const hasPlus = this.#escapes && (bytes[0] ?? 0) >> 2 === BASE64_PLUS
    const encoding = wanted !== 'utf8' ? wanted : hasPlus ? 'hex' : 'base64'
    if (bytes.length > 0 && bytes.length < LARGE_BYTES) out.ascii(bytes.toString(encoding))
    else {
      out.byte(QUOTE)
      if (bytes.length > 0) out.large(encodedPieces(bytes, encoding))
      out.byte(QUOTE)
    }
    return encoding
  }

  /** Writes the text of a checked string of JSON, whose range includes its quotes. */
  writeString(out: TextBuffer, json: Buffer, start: number, end: number): void {
    if (this.#writePlain(out, json, start + 1, end - 1, this.#specialInString)) return
    if (hasEscapes(json, start, end))
      this.write(out, ByteRange.of(Buffer.from(stringAt(json, start, end))))
    else this.write(out, text.set(json, start + 1, end - start - 2))
  }

  /** Most cells are short texts that need neither quotes nor an apostrophe. Returns false, and writes nothing, for any other. */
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

  /** Writes nothing, and returns false, if the bytes are not UTF-8. */
  #writeText(out: TextBuffer, { source, start, end }: ByteRange, isEscaped: boolean): boolean {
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

/** A spreadsheet may skip blanks and control characters before a formula. It takes a sign alone as text, and a number with a sign as a number. */
function looksLikeFormula({ source, start, end }: ByteRange): boolean {
  while (start < end && (source[start] ?? 0) <= BLANK) start++
  if (end - start < 2 || FORMULA_STARTS[source[start] ?? 0] !== 1) return false
  return (
    end - start > MAX_NUMBER_BYTES || !SIGNED_NUMBER.test(source.toString('latin1', start, end))
  )
}

/** Has a 1 at the code of each of the characters. */
function tableOf(characters: string): Uint8Array {
  const table = new Uint8Array(256)
  for (const byte of Buffer.from(characters)) table[byte] = 1
  return table
}
