import { TextBuffer } from '../../base/text/text-buffer.ts'
import type { PartitionColumns } from '../../read/print/record-json.ts'
import { ByteView, type RecordView } from '../../read/selection/record-view.ts'
import type { ColumnKinds } from './column-kinds.ts'
import { CsvCells, type Delimiter } from './csv-cells.ts'
import { DecodedCsvColumns } from './csv-fields.ts'
import { CsvTimeFormat } from './csv-times.ts'
import { CommonColumns, type CsvExportOptions, headerLine } from './csv.ts'
import { type DecodedTypes, isUndecoded } from './decoded-types.ts'
import {
  exportColumnsOf,
  type ExportWriter,
  textWriter,
  TOMBSTONE_COLUMN,
  UNDECODED_COLUMNS,
  withTextPieces,
} from './export-writer.ts'
import type { Part } from '../decode/part.ts'

/** The settings of {@link csvTableWriter} as plain data, which can be sent to a worker thread. */
export interface CsvTableJob extends CsvExportOptions {
  readonly format: 'csv table'
  readonly delimiter: Delimiter
  readonly kinds: ColumnKinds
  readonly types: DecodedTypes
}

const PARTS = ['key', 'value'] as const
const RECORD_TIME = new CsvTimeFormat({ kind: 'timestamp', unit: 'MILLIS', isUtc: true })

/**
 * Returns the writer of CSV or TSV with a column for each field of the decoded keys or values. A
 * key or value that is not decoded has one column and a column for its encoding, as in the plain
 * CSV export. The writer throws InvalidInputError for a record that does not fit the columns, and
 * leaves its row out.
 */
export function csvTableWriter(job: CsvTableJob): ExportWriter {
  const table = new CsvTable(job)
  const writer = textWriter({
    begin: table.header(),
    write: (out, view, from) => {
      const before = out.length
      try {
        table.write(out, view, from)
      } catch (error) {
        out.truncate(before)
        throw error
      }
    },
  })
  return withTextPieces(writer, job)
}

class CsvTable {
  readonly #job: CsvTableJob
  readonly #cells: CsvCells
  readonly #common: CommonColumns
  readonly #fields: Readonly<Record<Part, DecodedCsvColumns | undefined>>

  constructor(job: CsvTableJob) {
    const cells = new CsvCells(job.delimiter, job.escapeFormulas)
    const fieldsOf = (part: Part): DecodedCsvColumns | undefined =>
      job.kinds[part] === 'decoded' ? new DecodedCsvColumns(part, job.types, cells) : undefined
    this.#job = job
    this.#cells = cells
    this.#common = new CommonColumns(cells)
    this.#fields = { key: fieldsOf('key'), value: fieldsOf('value') }
  }

  header(): string {
    const { isLabelled, types, delimiter } = this.#job
    const names = [
      ...exportColumnsOf(isLabelled).flatMap(
        (name) =>
          (name === 'key' || name === 'value' ? this.#fields[name]?.names : undefined) ?? name,
      ),
      TOMBSTONE_COLUMN,
      ...PARTS.flatMap((part) => (this.#fields[part] === undefined ? `${part}Encoding` : [])),
      ...types.undecoded.flatMap((part) => [
        UNDECODED_COLUMNS[part],
        `${UNDECODED_COLUMNS[part]}Encoding`,
      ]),
    ]
    const cellOf = (name: string): string => {
      const out = new TextBuffer()
      this.#cells.write(out, ByteView.of(Buffer.from(name)))
      return out.toString()
    }
    return headerLine(names.map(cellOf), delimiter)
  }

  write(out: TextBuffer, view: RecordView, from: PartitionColumns | undefined): void {
    const cells = this.#cells
    const { delimiter } = cells
    this.#common.writeLocation(out, view, from)
    const before = out.length
    if (view.timestamp !== -1 && view.timestamp !== -1n) RECORD_TIME.write(out, view.timestamp)
    cells.finish(out, before)
    out.byte(delimiter)
    out.ascii(view.context.timestampType)
    out.byte(delimiter)
    const keyEncoding = this.#writePart(out, view, 'key')
    const valueEncoding = this.#writePart(out, view, 'value')
    this.#common.writeRest(out, view)
    out.ascii(view.value.length < 0 ? 'true' : 'false')
    this.#appendWord(out, keyEncoding)
    this.#appendWord(out, valueEncoding)
    for (const part of this.#job.types.undecoded) {
      out.byte(delimiter)
      const isThere = !view.context.isControl && isUndecoded(view, part)
      this.#appendWord(out, isThere ? cells.write(out, view[part], this.#job.encodings[part]) : '')
    }
    out.ascii('\n')
  }

  /**
   * Writes the cells of the key or value. Returns its encoding, or undefined if it is decoded and
   * so has none.
   */
  #writePart(out: TextBuffer, view: RecordView, part: Part): string | undefined {
    const fields = this.#fields[part]
    if (fields !== undefined) {
      fields.write(out, view)
      return undefined
    }
    const encoding = this.#cells.write(out, view[part], this.#job.encodings[part])
    out.byte(this.#cells.delimiter)
    return encoding
  }

  #appendWord(out: TextBuffer, word: string | undefined): void {
    if (word === undefined) return
    out.byte(this.#cells.delimiter)
    out.ascii(word)
  }
}
