import { isUtf8 } from 'node:buffer'
import { ByteEscapes, TextBuffer } from '../../base/text/text-buffer.ts'
import {
  encodedPieces,
  fixedPieces,
  LARGE_BYTES,
  pieceEscaper,
} from '../../base/text/text-pieces.ts'
import {
  writeHeadersJson,
  type Encoding,
  type Encodings,
  type PartitionColumns,
} from '../../sources/read/record-json.ts'
import { ByteRange, type RecordContext, type RecordView } from '../../sources/read/record-view.ts'
import { columnsOf, textWriter, type ExportWriter } from './row.ts'

/** Between the fields of a row: a comma in csv, a tab in tsv. */
export type Delimiter = ',' | '\t'

export interface CsvOptions {
  readonly encodings: Encodings
  /** Whether there are columns that name the partition. */
  readonly isLabelled: boolean
  /** Unless it is false, no cell is written so that a spreadsheet takes it for a formula. */
  readonly escapeFormulas?: boolean | undefined
}

/**
 * CSV as in RFC 4180, but with `\n` after each record: a null is an empty field, an empty text is `""`. `keyEncoding` and
 * `valueEncoding` are those of each record: bytes that are not UTF-8 are base64, whatever the other records have, and a text
 * that got an apostrophe before it is `escaped`. Headers are JSON, as in ndjson.
 */
const ENCODING_COLUMNS = ['keyEncoding', 'valueEncoding']

const BLANK = 0x20
const QUOTE = 0x22
const APOSTROPHE = 0x27
/** The first six bits of bytes whose base64 begins with a plus. */
const BASE64_PLUS = 62
const QUOTES_DOUBLED = new ByteEscapes((byte) => (byte === QUOTE ? '""' : undefined))
const FORMULA_STARTS = tableOf('=+-@')
const SIGNED_NUMBER = /^[+-](?:\d+\.?\d*|\.\d+)(?:e[+-]?\d+)?$/i
const MAX_NUMBER_BYTES = 400

/** The first line of a file. */
export function csvHeader(hasLabel: boolean, delimiter: Delimiter): Buffer {
  return Buffer.from(`${[...columnsOf(hasLabel), ...ENCODING_COLUMNS].join(delimiter)}\n`)
}

export function csvWriter(delimiter: Delimiter, options: CsvOptions): ExportWriter {
  const rows = new CsvRows(delimiter, options)
  return textWriter({
    begin: csvHeader(options.isLabelled, delimiter).toString(),
    write: (out, view, from) => rows.write(out, view, from),
  })
}

/** Writes rows straight from the bytes of records. A library would need a string for each cell, which takes most of the time. */
class CsvRows {
  readonly #delimiter: Delimiter
  readonly #encodings: Encodings
  readonly #escapes: boolean
  /** Other programs take a carriage return for the end of a record, so it needs quotes too. A spreadsheet may split at any delimiter, and find a formula after it. */
  readonly #needsQuotes: Uint8Array
  readonly #headers = new TextBuffer()
  #from: PartitionColumns | undefined
  #topic = new ByteRange()
  #partition = new ByteRange()

  constructor(delimiter: Delimiter, options: CsvOptions) {
    this.#delimiter = delimiter
    this.#encodings = options.encodings
    this.#escapes = options.escapeFormulas !== false
    this.#needsQuotes = tableOf(`${this.#escapes ? ',;\t' : delimiter}"\n\r`)
  }

  write(out: TextBuffer, view: RecordView, from: PartitionColumns | undefined): void {
    const { context } = view
    const encodings = this.#encodings
    const delimiter = this.#delimiter.charCodeAt(0)
    if (from !== undefined) this.#writePartition(out, from)
    out.int64(view.offset)
    out.byte(delimiter)
    out.int64(view.timestamp)
    out.byte(delimiter)
    out.ascii(context.timestampType)
    out.byte(delimiter)
    const keyEncoding = this.#writeBytes(out, view.key, encodings.key)
    out.byte(delimiter)
    const valueEncoding = this.#writeBytes(out, view.value, encodings.value)
    out.byte(delimiter)
    this.#writeHeaders(out, view)
    out.byte(delimiter)
    out.number(context.partitionLeaderEpoch)
    out.byte(delimiter)
    this.#writeProducer(out, context, view.sequence)
    out.ascii(context.isControl ? 'true' : 'false')
    out.byte(delimiter)
    out.ascii(context.controlType ?? '')
    out.byte(delimiter)
    out.ascii(keyEncoding)
    out.byte(delimiter)
    out.ascii(valueEncoding)
    out.ascii('\n')
  }

  #writePartition(out: TextBuffer, from: PartitionColumns): void {
    if (from !== this.#from) {
      this.#from = from
      this.#topic = ByteRange.of(Buffer.from(from.topic ?? ''))
      this.#partition = ByteRange.of(
        from.partition === null ? null : Buffer.from(`${from.partition}`),
      )
    }
    if (from.topic !== undefined) {
      this.#writeBytes(out, this.#topic, 'utf8')
      out.ascii(this.#delimiter)
    }
    this.#writeBytes(out, this.#partition, 'utf8')
    out.ascii(this.#delimiter)
  }

  #writeHeaders(out: TextBuffer, view: RecordView): void {
    if (!view.hasHeaders) {
      out.ascii('[]')
      return
    }
    this.#headers.clear()
    writeHeadersJson(this.#headers, view, 'utf8')
    const json = this.#headers.view()
    out.byte(QUOTE)
    out.escaped(json, 0, json.length, QUOTES_DOUBLED)
    out.byte(QUOTE)
  }

  /** Four cells, each with its delimiter. They are empty if the batch has no producer id. */
  #writeProducer(out: TextBuffer, context: RecordContext, sequence: number): void {
    const delimiter = this.#delimiter
    const hasProducer = context.producerId >= 0n
    if (hasProducer) out.int64(context.producerId)
    out.ascii(delimiter)
    if (hasProducer) out.number(context.producerEpoch)
    out.ascii(delimiter)
    if (hasProducer) out.number(sequence)
    out.ascii(delimiter)
    if (hasProducer) out.ascii(context.isTransactional ? 'true' : 'false')
    out.ascii(delimiter)
  }

  /** Writes a key or value, and returns the encoding that it has in the file. */
  #writeBytes(out: TextBuffer, range: ByteRange, wanted: Encoding): Encoding | 'escaped' {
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
