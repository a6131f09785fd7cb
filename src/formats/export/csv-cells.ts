import { isUtf8 } from 'node:buffer'
import { ByteEscapes, type TextBuffer } from '../../base/text/text-buffer.ts'
import {
  encodedPieces,
  fixedPieces,
  LARGE_BYTES,
  pieceEscaper,
} from '../../base/text/text-pieces.ts'
import type { Encoding } from '../../sources/read/record-json.ts'
import type { ByteRange } from '../../sources/read/record-view.ts'

/** Between the fields of a row: a comma in csv, a tab in tsv. */
export type Delimiter = ',' | '\t'

const BLANK = 0x20
const QUOTE = 0x22
const APOSTROPHE = 0x27
/** The first six bits of bytes whose base64 begins with a plus. */
const BASE64_PLUS = 62
const QUOTES_DOUBLED = new ByteEscapes((byte) => (byte === QUOTE ? '""' : undefined))
const FORMULA_STARTS = tableOf('=+-@')
const SIGNED_NUMBER = /^[+-](?:\d+\.?\d*|\.\d+)(?:e[+-]?\d+)?$/i
const MAX_NUMBER_BYTES = 400

/** Writes cells straight from bytes. A library would need a string for each cell, which takes most of the time. */
export class CsvCells {
  /** The code of the character. */
  readonly delimiter: number
  readonly #escapes: boolean
  /** Other programs take a carriage return for the end of a record, so it needs quotes too. A spreadsheet may split at any delimiter, and find a formula after it. */
  readonly #needsQuotes: Uint8Array

  constructor(delimiter: Delimiter, escapesFormulas = true) {
    this.delimiter = delimiter.charCodeAt(0)
    this.#escapes = escapesFormulas
    this.#needsQuotes = tableOf(`${escapesFormulas ? ',;\t' : delimiter}"\n\r`)
  }

  /** Writes a list or an object, which cannot be a formula. */
  writeJson(out: TextBuffer, json: Buffer): void {
    out.byte(QUOTE)
    out.escaped(json, 0, json.length, QUOTES_DOUBLED)
    out.byte(QUOTE)
  }

  /** Writes bytes or a null, and returns the encoding that they have in the file. */
  write(out: TextBuffer, range: ByteRange, wanted: Encoding = 'utf8'): Encoding | 'escaped' {
    if (range.length < 0) return wanted
    if (wanted === 'utf8') {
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
