import { TextBuffer } from '../../base/text/text-buffer.ts'
import {
  writeHeadersJson,
  type Encodings,
  type PartitionColumns,
} from '../../sources/read/record-json.ts'
import { ByteRange, type RecordContext, type RecordView } from '../../sources/read/record-view.ts'
import { CsvCells, type Delimiter } from './csv-cells.ts'
import { NamedSchemas } from './named-schemas.ts'
import { columnsOf, textWriter, type ExportWriter } from './row.ts'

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
 * that got an apostrophe before it is `escaped`. One that was decoded from other bytes is `decoded`. Headers are JSON, as in
 * ndjson.
 */
const ENCODING_COLUMNS = ['keyEncoding', 'valueEncoding']

/** The first line of a file. */
export function csvHeader(hasLabel: boolean, delimiter: Delimiter): Buffer {
  return Buffer.from(headerLine([...columnsOf(hasLabel), ...ENCODING_COLUMNS], delimiter))
}

/** The last name has quotes, because DuckDB takes all quotes for text if the first 20,480 lines of a file have none. */
export function headerLine(cells: readonly string[], delimiter: Delimiter): string {
  return `${cells.with(-1, `"${cells.at(-1)}"`).join(delimiter)}\n`
}

export function csvWriter(delimiter: Delimiter, options: CsvOptions): ExportWriter {
  const { encodings } = options
  const cells = new CsvCells(delimiter, options.escapeFormulas)
  const common = new CommonColumns(cells)
  const schemas = new NamedSchemas()
  return textWriter({
    begin: csvHeader(options.isLabelled, delimiter).toString(),
    write: (out, view, from) => {
      common.writePlace(out, view, from)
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
      out.ascii(schemas.last.key && keyEncoding === 'utf8' ? 'decoded' : keyEncoding)
      out.byte(cells.delimiter)
      out.ascii(schemas.last.value && valueEncoding === 'utf8' ? 'decoded' : valueEncoding)
      out.ascii('\n')
    },
  })
}

/** The columns that do not depend on how times, keys and values are written. A delimiter follows each cell. */
export class CommonColumns {
  readonly #cells: CsvCells
  readonly #headers = new TextBuffer()
  readonly #batchText = new TextBuffer()
  #context: RecordContext | undefined
  /** The cells after the headers, which all records of a batch share, and the place of the sequence among them. */
  #ofBatch = this.#batchText.view()
  #sequenceAt = 0
  #from: PartitionColumns | undefined
  #topic = new ByteRange()
  #partition = new ByteRange()

  constructor(cells: CsvCells) {
    this.#cells = cells
  }

  /** Writes the columns up to `offset`. */
  writePlace(out: TextBuffer, view: RecordView, from: PartitionColumns | undefined): void {
    if (from !== undefined) this.#writePartition(out, from)
    out.int64(view.offset)
    out.byte(this.#cells.delimiter)
  }

  /** Writes the columns from `headers` to `controlType`. */
  writeRest(out: TextBuffer, view: RecordView): void {
    const { context } = view
    if (context !== this.#context) this.#takeContext(context)
    this.#writeHeaders(out, view)
    const cells = this.#ofBatch
    if (context.producerId < 0n) return out.bytes(cells)
    out.bytes(cells, 0, this.#sequenceAt)
    out.number(view.sequence)
    out.bytes(cells, this.#sequenceAt)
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

  /** The cells of the producer are empty if the batch has no producer id. */
  #takeContext(context: RecordContext): void {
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
    this.#ofBatch = out.view()
  }
}
