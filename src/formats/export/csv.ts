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
import { columnsOf, textWriter, type ExportWriter, type WriterPieces } from './row.ts'

/** Between the fields of a row: a comma in csv, a tab in tsv. */
export type Delimiter = ',' | '\t'

export interface CsvOptions {
  readonly encodings: Encodings
  /** Whether there are columns that name the partition. */
  readonly isLabelled: boolean
  /** Puts an apostrophe before a cell that a spreadsheet would take for a formula. Otherwise such cells get a note. */
  readonly escapeFormulas?: boolean | undefined
  readonly onNote: (text: string, isDamage: boolean) => void
}

/**
 * CSV as in RFC 4180, but with `\n` after each record: a null is an empty field, an empty text is `""`. `keyEncoding` and
 * `valueEncoding` are those of each record: bytes that are not UTF-8 are base64, whatever the other records have. Headers
 * are JSON, as in ndjson.
 */
const ENCODING_COLUMNS = ['keyEncoding', 'valueEncoding']

const TAB = 0x09
const CARRIAGE_RETURN = 0x0d
const QUOTE = 0x22
const APOSTROPHE = 0x27
const QUOTES_DOUBLED = new ByteEscapes((byte) => (byte === QUOTE ? '""' : undefined))
const FORMULA_STARTS = tableOf('=+-@')
const SIGNED_NUMBER = /^[+-](?:\d+\.?\d*|\.\d+)(?:e[+-]?\d+)?$/i
const MAX_NUMBER_BYTES = 400

/** The first line of a file. */
export function csvHeader(hasLabel: boolean, delimiter: Delimiter): Buffer {
  return Buffer.from(`${[...columnsOf(hasLabel), ...ENCODING_COLUMNS].join(delimiter)}\n`)
}

export function csvWriter(
  delimiter: Delimiter,
  options: CsvOptions,
): ExportWriter & { readonly formulas: Pick<WriterPieces, 'takeFacts' | 'join'> } {
  const rows = new CsvRows(delimiter, options)
  const writer = textWriter({
    begin: csvHeader(options.isLabelled, delimiter).toString(),
    write: (out, view, from) => rows.write(out, view, from),
  })
  return {
    ...writer,
    formulas: {
      takeFacts: () => {
        const { formulas } = rows
        rows.formulas = 0
        return formulas
      },
      join: ({ facts }) => void (rows.formulas += facts as number),
    },
    end: () => {
      const { formulas } = rows
      if (formulas > 0 && options.escapeFormulas !== true)
        options.onNote(formulaNote(formulas), false)
      return writer.end()
    },
  }
}

function formulaNote(count: number): string {
  const cells = count === 1 ? '1 cell' : `${count.toLocaleString('en-US')} cells`
  return `a spreadsheet would take ${cells} for a formula, because of a leading =, +, - or @; the export is exact, and --escape-formulas makes one that is safe to open there`
}

/** Writes rows straight from the bytes of records. A library would need a string for each cell, which takes most of the time. */
class CsvRows {
  /** How many cells looked like formulas. */
  formulas = 0
  readonly #delimiter: Delimiter
  readonly #options: CsvOptions
  /** Other programs take a carriage return for the end of a record, so it needs quotes too. */
  readonly #needsQuotes: Uint8Array
  readonly #headers = new TextBuffer()
  #from: PartitionColumns | undefined
  #topic = new ByteRange()
  #partition = new ByteRange()

  constructor(delimiter: Delimiter, options: CsvOptions) {
    this.#delimiter = delimiter
    this.#options = options
    this.#needsQuotes = tableOf(`${delimiter}"\n\r`)
  }

  write(out: TextBuffer, view: RecordView, from: PartitionColumns | undefined): void {
    const { context } = view
    const { encodings } = this.#options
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
  #writeBytes(out: TextBuffer, range: ByteRange, wanted: Encoding): Encoding {
    if (range.length < 0) return wanted
    if (wanted === 'utf8' && range.length < LARGE_BYTES && this.#writeText(out, range))
      return wanted
    const bytes = range.source.subarray(range.start, range.end)
    const encoding = wanted === 'utf8' && !isUtf8(bytes) ? 'base64' : wanted
    if (bytes.length < LARGE_BYTES) {
      this.#writeText(out, ByteRange.of(Buffer.from(bytes.toString(encoding))))
      return encoding
    }
    out.byte(QUOTE)
    const start = ByteRange.of(Buffer.from(bytes.toString(encoding, 0, MAX_NUMBER_BYTES + 1)))
    if (looksLikeFormula(start)) this.#onFormula(out)
    if (encoding === 'utf8') out.large(fixedPieces(bytes, pieceEscaper(QUOTES_DOUBLED)))
    else out.large(encodedPieces(bytes, encoding))
    out.byte(QUOTE)
    return encoding
  }

  /** Writes nothing, and returns false, if the bytes are not UTF-8. */
  #writeText(out: TextBuffer, range: ByteRange): boolean {
    const { source, start, end } = range
    const needsQuotes = this.#needsQuotes
    let isQuoted = start === end
    for (let at = start; at < end && !isQuoted; at++) isQuoted = needsQuotes[source[at] ?? 0] === 1
    const before = out.length
    const { formulas } = this
    if (isQuoted) out.byte(QUOTE)
    if (looksLikeFormula(range)) this.#onFormula(out)
    const isAscii = out.escaped(source, start, end, QUOTES_DOUBLED)
    if (isQuoted) out.byte(QUOTE)
    if (isAscii || isUtf8(source.subarray(start, end))) return true
    out.truncate(before)
    this.formulas = formulas
    return false
  }

  #onFormula(out: TextBuffer): void {
    this.formulas++
    if (this.#options.escapeFormulas === true) out.byte(APOSTROPHE)
  }
}

/** A spreadsheet skips tabs and carriage returns before a formula. It takes a sign alone as text, and a number with a sign as a number. */
function looksLikeFormula({ source, start, end }: ByteRange): boolean {
  while (start < end && (source[start] === TAB || source[start] === CARRIAGE_RETURN)) start++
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
