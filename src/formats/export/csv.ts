/**
 * Writes the plain CSV and TSV export, in which the key and the value have one column each. The
 * format is that of RFC 4180, but each row ends with `\n`. A null is an empty cell, and an empty
 * text is `""`. Headers are JSON, as in NDJSON.
 */
import { TextBuffer } from '../../base/text/text-buffer.ts'
import {
  writeHeadersJson,
  type Encodings,
  type PartitionColumns,
} from '../../read/print/record-json.ts'
import { ByteView, type RecordContext, type RecordView } from '../../read/selection/record-view.ts'
import { CsvCells, type Delimiter } from './csv-cells.ts'
import { NamedSchemas } from './named-schemas.ts'
import { exportColumnsOf, textWriter, type ExportWriter } from './export-writer.ts'

export interface CsvExportOptions {
  readonly encodings: Encodings
  /** Whether the file has the columns `topic` and `partition`. */
  readonly isLabelled: boolean
  /**
   * Whether cells are escaped so that no spreadsheet takes them for formulas. The default is true.
   */
  readonly escapeFormulas?: boolean | undefined
}

/**
 * The last two columns, which state the encoding of each record's own key and value. Bytes that are
 * not UTF-8 are `base64`, whatever the other records have. A text that got an apostrophe before it
 * is `escaped`, and one that a decoder has made from other bytes is `decoded`.
 */
const ENCODING_COLUMNS = ['keyEncoding', 'valueEncoding']

/** Returns the header line of a file. `hasLabel` adds the columns `topic` and `partition`. */
export function csvHeader(hasLabel: boolean, delimiter: Delimiter): Buffer {
  return Buffer.from(headerLine([...exportColumnsOf(hasLabel), ...ENCODING_COLUMNS], delimiter))
}

/**
 * Joins column names to a header line. The last name is quoted, because DuckDB treats all quotes as
 * text if the first 20,480 lines of a file have none.
 */
export function headerLine(cells: readonly string[], delimiter: Delimiter): string {
  return `${cells.with(-1, `"${cells.at(-1)}"`).join(delimiter)}\n`
}

export function csvWriter(delimiter: Delimiter, options: CsvExportOptions): ExportWriter {
  const { encodings } = options
  const cells = new CsvCells(delimiter, options.escapeFormulas)
  const common = new CommonColumns(cells)
  const schemas = new NamedSchemas()
  return textWriter({
    begin: csvHeader(options.isLabelled, delimiter).toString(),
    write: (out, view, from) => {
      common.writeLocation(out, view, from)
      out.int64(view.timestamp)
      out.byte(cells.delimiter)
      out.ascii(view.context.timestampType)
      out.byte(cells.delimiter)
      const keyEncoding = cells.write(out, view.key, encodings.key)
      out.byte(cells.delimiter)
      const valueEncoding = cells.write(out, view.value, encodings.value)
      out.byte(cells.delimiter)
      common.writeRest(out, view)
      schemas.add(view)
      // `schemas.last` says whether this record names a schema or a decoder, so that its text is
      // not its stored bytes.
      out.ascii(schemas.last.key && keyEncoding === 'utf8' ? 'decoded' : keyEncoding)
      out.byte(cells.delimiter)
      out.ascii(schemas.last.value && valueEncoding === 'utf8' ? 'decoded' : valueEncoding)
      out.ascii('\n')
    },
  })
}

/**
 * Writes the columns that all CSV exports share, which are all but the times, keys and values. A
 * delimiter follows each cell.
 */
export class CommonColumns {
  readonly #cells: CsvCells
  readonly #headers = new TextBuffer()
  readonly #batchText = new TextBuffer()
  #context: RecordContext | undefined
  /**
   * The cells after `headers`, which are the same for all records of a batch. The record's sequence
   * is inserted at `#sequenceAt`.
   */
  #batchCells = this.#batchText.view()
  #sequenceAt = 0
  #from: PartitionColumns | undefined
  #topic = new ByteView()
  #partition = new ByteView()

  constructor(cells: CsvCells) {
    this.#cells = cells
  }

  /** Writes the columns up to and including `offset`. */
  writeLocation(out: TextBuffer, view: RecordView, from: PartitionColumns | undefined): void {
    if (from !== undefined) this.#writePartition(out, from)
    out.int64(view.offset)
    out.byte(this.#cells.delimiter)
  }

  /** Writes the columns from `headers` to `controlType`. */
  writeRest(out: TextBuffer, view: RecordView): void {
    const { context } = view
    if (context !== this.#context) this.#beginBatch(context)
    this.#writeHeaders(out, view)
    const cells = this.#batchCells
    if (context.producerId < 0n) return out.bytes(cells)
    out.bytes(cells, 0, this.#sequenceAt)
    out.number(view.sequence)
    out.bytes(cells, this.#sequenceAt)
  }

  #writePartition(out: TextBuffer, from: PartitionColumns): void {
    if (from !== this.#from) {
      this.#from = from
      this.#topic = ByteView.of(Buffer.from(from.topic ?? ''))
      this.#partition = ByteView.of(
        from.partition === null ? null : Buffer.from(`${from.partition}`),
      )
    }
    if (from.topic !== undefined) {
      this.#cells.write(out, this.#topic)
      out.byte(this.#cells.delimiter)
    }
    this.#cells.write(out, this.#partition)
    out.byte(this.#cells.delimiter)
  }

  #writeHeaders(out: TextBuffer, view: RecordView): void {
    if (!view.hasHeaders) {
      out.ascii('[]')
      return
    }
    this.#headers.clear()
    writeHeadersJson(this.#headers, view, 'utf8')
    this.#cells.writeJson(out, this.#headers.view())
  }

  /**
   * Prepares the shared cells of a new batch. The producer's cells are empty if the batch has no
   * producer id.
   */
  #beginBatch(context: RecordContext): void {
    const out = this.#batchText
    const { delimiter } = this.#cells
    const hasProducer = context.producerId >= 0n
    out.clear()
    out.byte(delimiter)
    out.number(context.partitionLeaderEpoch)
    out.byte(delimiter)
    if (hasProducer) out.int64(context.producerId)
    out.byte(delimiter)
    if (hasProducer) out.number(context.producerEpoch)
    out.byte(delimiter)
    this.#sequenceAt = out.length
    out.byte(delimiter)
    if (hasProducer) out.ascii(context.isTransactional ? 'true' : 'false')
    out.byte(delimiter)
    out.ascii(context.isControl ? 'true' : 'false')
    out.byte(delimiter)
    out.ascii(context.controlType ?? '')
    out.byte(delimiter)
    this.#context = context
    this.#batchCells = out.view()
  }
}
