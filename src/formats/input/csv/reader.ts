import { InvalidArgumentError } from '../../../base/errors.ts'
import { shellQuoted } from '../../../base/text/shell-quoted.ts'
import { type InputField, type InputTable, VALUE } from '../../../records/input-table.ts'
import { MAX_LARGE_ROW_BYTES } from '../limits.ts'
import { distinctNames } from '../distinct-names.ts'
import { atLine, InvalidLineError, quotedExcerpt } from '../record-groups.ts'
import { type JsonMember, jsonMembersOf, RowBuffer } from '../row-buffer.ts'
import type { CellKind, Row } from '../row.ts'
import { Table, type TableOptions } from '../table.ts'
import type { TextReader } from '../text-reader.ts'
import { TimeColumn } from '../time-column.ts'
import { isPlainCell, withValueColumn } from '../value-column.ts'
import { asBuffer, type Views } from '../../../base/bytes/views.ts'
import {
  chosenNamesOf,
  type CsvDialect,
  type CsvInputOptions,
  delimiterNameOf,
  dialectOf,
} from './dialect.ts'
import { CsvRowScanner, INCOMPLETE_ROW } from './row-scanner.ts'
import {
  beginsWithUnits,
  findDataInHeader,
  fits,
  hasData,
  hasChosenNames,
  isEvidentHeader,
  isProse,
} from './header.ts'
import { type CsvLoop, ROW_DECLINED, findCsvLoop } from './loop.ts'
import { repeatsHeader, withoutLineEnd } from './repeated-header.ts'
import type { SampleRow } from './sample.ts'
import { ColumnSums } from './totals.ts'

const BLANK = 0x20

interface ReadingOptions extends CsvInputOptions, TableOptions {
  /**
   * Whether the format is only a guess, so that the first rows must prove that the text is a table.
   */
  readonly isGuessed?: boolean | undefined
}

/**
 * Reads the records of a CSV or TSV input for `import`. It first detects the dialect and the header
 * from a sample, and then converts one row after another.
 */
export class CsvReader implements TextReader {
  position = 0
  line = 1
  maxRowBytes: number | undefined
  readonly longRowHint = 'a quote may be left open; --quoting none takes all quotes for text'
  readonly #options: ReadingOptions
  readonly #usualDelimiter: string
  #rows: CsvRows | undefined

  constructor(usualDelimiter: string, options: ReadingOptions) {
    this.#usualDelimiter = usualDelimiter
    this.#options = options
  }

  read(window: Views, isLast: boolean, to: InputTable): void {
    const { bytes } = window
    try {
      const rows = (this.#rows ??= this.#begin(bytes, isLast))
      if (rows === undefined) return
      rows.clear()
      while (this.position < bytes.length && !to.isFull) {
        const next = rows.scan(window, this.position, isLast)
        if (next === INCOMPLETE_ROW || rows.mayBeTotals(this.line, bytes, next, isLast)) return
        rows.add(this.line, bytes, this.position, next, to)
        this.position = next
        this.line += rows.fields.lines
      }
    } catch (error) {
      throw atLine(error, this.line)
    }
  }

  /**
   * Detects the dialect, and moves to the first row of the table. Returns undefined if more input
   * is needed.
   */
  #begin(bytes: Buffer, isLast: boolean): CsvRows | undefined {
    const dialect = dialectOf(bytes, isLast, this.#usualDelimiter, this.#options)
    if (dialect === undefined) return undefined
    if (this.#options.isGuessed === true) refuseOtherText(dialect, this.#options)
    const { position, line } = dialect.rows[0] ?? dialect.start
    this.position = position
    this.line = line
    const isExport = dialect.rows[0]?.cells.includes('timestampType') === true
    if (isExport || this.#options.hasLargeRows === true) this.maxRowBytes = MAX_LARGE_ROW_BYTES
    if (dialect.titles.length > 0) {
      const title = quotedExcerpt(dialect.titles[0]?.cells.find((cell) => cell !== '') ?? '')
      this.#options.onNote(
        `line ${line} names the columns, and what stands above it (${title}) is left out; --skip-lines N decides where the table begins`,
      )
    }
    return new CsvRows(dialect, this.#options)
  }
}

/**
 * Refuses text that is not evidently a table. Any lines would pass as a table of one column, and
 * the first of them would be lost as its name.
 */
function refuseOtherText({ rows, titles, start }: CsvDialect, options: ReadingOptions): void {
  const [header] = rows
  const isEvident = (row: SampleRow): boolean =>
    titles.length === 0 &&
    (/^(?:key|value)$/i.test(row.cells[0] ?? '') ||
      isEvidentHeader(rows, titles, chosenNamesOf(options.columns)))
  // The first row must have several fields and not be a sentence, or be an evident header. A cell
  // with `":` is a piece of JSON.
  const hasNames =
    header !== undefined &&
    !header.cells.some((name) => name.includes('":')) &&
    ((header.extent > 1 && !isProse(header)) || isEvident(header))
  const misfit = hasNames ? rows.find((row) => !fits(header, row)) : (header ?? start)
  if (misfit === undefined) return
  const reason = hasNames ? `another number of fields than line ${header.line}` : 'no evident names'
  throw new InvalidLineError(
    misfit.line,
    `this is neither JSON nor a table: it has ${reason}`,
    undefined,
    '"kafkats append" makes a record of each line, and --format csv reads a table',
  )
}

/** The columns of a table. */
interface Columns {
  readonly table: Table
  readonly members: readonly JsonMember[]
  /** The number of fields in a row, not counting empty ones after the last column. */
  readonly count: number
  /** The columns before the last one that have neither a name nor data in the first rows. */
  readonly empty: readonly number[]
  /** The header as it is written, without its line end. Undefined if the table has none. */
  readonly header: Buffer | undefined
}

/**
 * Converts the rows of a table to records, as its `fields` scan them. The first row defines the
 * columns. The object is also the `Row` through which `Table` reads the current row.
 */
class CsvRows implements Row {
  readonly fields: CsvRowScanner
  readonly #dialect: CsvDialect
  readonly #options: ReadingOptions
  readonly #unescaped = new RowBuffer()
  readonly #json = new RowBuffer()
  #columns: Columns | undefined
  #loop: CsvLoop | undefined
  /**
   * The sums that detect a final row of totals. They are kept only if whole rows become values
   * without the user's `--whole-row`.
   */
  #sums: ColumnSums | undefined
  /** The range of the current row's JSON in `#json`. It is empty until the JSON is written. */
  #jsonStart = 0
  #jsonEnd = 0
  #isRepeatNoted = false

  constructor(dialect: CsvDialect, options: ReadingOptions) {
    this.fields = new CsvRowScanner(dialect.syntax, this.#unescaped)
    this.#dialect = dialect
    this.#options = options
  }

  /** Reuses the memory of the rows that were added, which must have been consumed. */
  clear(): void {
    this.#unescaped.length = this.#json.length = 0
    this.#loop?.reset()
  }

  /**
   * Scans the next row as {@link CsvRowScanner.scan} does, with the loop in WebAssembly where it
   * can.
   */
  scan(window: Views, start: number, isLast: boolean): number {
    const loop = this.#loop
    const next = loop?.scan(window, start, this.fields) ?? ROW_DECLINED
    if (loop === undefined || next === ROW_DECLINED) {
      this.#jsonStart = this.#jsonEnd = 0
      return this.fields.scan(window, start, isLast)
    }
    this.#jsonStart = loop.jsonStart
    this.#jsonEnd = loop.jsonEnd
    return next
  }

  /**
   * Checks whether the scanned row is a spreadsheet's row of totals. Throws if it is one and ends
   * the input. Returns true if it looks like one, and more input must show whether it is the last
   * row.
   *
   * @param end The position after the row.
   */
  mayBeTotals(line: number, bytes: Buffer, end: number, isLast: boolean): boolean {
    const label = this.#sums?.findTotalLabel(this.fields)
    if (label === undefined) return false
    const { delimiter } = this.#dialect.syntax
    if (bytes.subarray(end).some((byte) => byte > BLANK && byte !== delimiter)) return false
    if (!isLast) return true
    throw new InvalidArgumentError(
      `the last row has ${quotedExcerpt(label)} and the sums of the columns, so it is a row of totals`,
      {
        hint: `"head -n ${line - 1} FILE | kafkats import …" leaves it out, and --whole-row takes it for data`,
      },
    )
  }

  /**
   * Adds the record of the row in `[start, end)`, unless it is the header, repeats the header, or
   * is blank.
   */
  add(line: number, bytes: Buffer, start: number, end: number, to: InputTable): void {
    const { fields } = this
    const { extent } = fields
    if (extent === 0) return
    if (this.#columns === undefined) {
      this.#columns = this.#columnsOf(line, bytes.subarray(start, end))
      const { table, members } = this.#columns
      this.#loop = findCsvLoop(
        this.#dialect.syntax,
        table.layout.isWholeRow ? members : [],
        this.#json,
      )
      if (table.layout.isWholeRow && this.#options.columns?.isWholeRow !== true)
        this.#sums = new ColumnSums(this.#columns.count)
      if (this.#columns.header !== undefined) return
    }
    const { table, count, empty, header } = this.#columns
    // In a table of one column, a line that equals the header may as well be a value.
    if (header !== undefined && count > 1 && repeatsHeader(header, bytes, start, end))
      return this.#noteRepeat(line)
    if (extent > count || fields.count < count) {
      // A line of only blanks is skipped. `extent` counts the fields without the nulls at the row's
      // end.
      if (extent === 1 && fields.bytesOf(0).every((byte) => byte <= BLANK)) return
      throw this.#wrongCount(extent > count ? extent : fields.count, count)
    }
    for (const column of empty) {
      if (fields.isNull(column) || fields.bytesOf(column).every((byte) => byte <= BLANK)) continue
      throw new InvalidArgumentError(`column ${column + 1} has a field, but no name`, {
        hint: `--skip-lines ${this.#dialect.rows[0]?.line ?? 1} --columns NAME,… names all columns`,
      })
    }
    this.#sums?.add(fields)
    table.add(this, line, to)
  }

  #noteRepeat(line: number): void {
    if (this.#isRepeatNoted) return
    this.#isRepeatNoted = true
    this.#options.onNote(`line ${line} repeats the names of the columns; such lines are left out`)
  }

  /** Throws if the supposed header is a row of data, or is followed by a row of units. */
  #checkHeader(line: number, header: SampleRow, below: readonly SampleRow[]): void {
    const cell = findDataInHeader(header, below, chosenNamesOf(this.#options.columns))
    if (cell === undefined && below[0] !== undefined && beginsWithUnits(below)) {
      const names = shellQuoted(header.cells.map((name) => name.trim()).join())
      const hint = `--skip-lines ${below[0].line} --columns ${names} leaves it out, and --skip-lines ${line - 1} takes it for data`
      throw new InvalidLineError(below[0].line, 'it looks like a row of units', undefined, hint)
    }
    if (cell === undefined) return
    throw new InvalidArgumentError(
      `it should name the columns, but ${quotedExcerpt(cell)} looks like data`,
      {
        hint: `--no-header or --columns NAME,… reads it as a row, and --skip-lines ${line - 1} takes it for the names`,
      },
    )
  }

  #wrongCount(found: number, count: number): InvalidArgumentError {
    const delimiter = delimiterNameOf(this.#dialect.syntax)
    const quotes = found > count ? `a field with a ${delimiter} in it needs quotes; ` : ''
    return new InvalidArgumentError(
      `it has ${found} ${found === 1 ? 'field' : 'fields'}, but the table has ${count} ${count === 1 ? 'column' : 'columns'} by line ${this.#dialect.rows[0]?.line ?? 1}`,
      {
        hint: `${quotes}--delimiter names another delimiter than the ${delimiter}, and --skip-lines N passes over a title`,
      },
    )
  }

  #columnsOf(line: number, row: Buffer): Columns {
    const { hasHeader = true, names: given, onNote } = this.#options
    const [first, ...rest] = this.#dialect.rows
    const isRepeat = ({ cells }: SampleRow): boolean =>
      cells.length > 1 && cells.every((cell, at) => cell.trim() === first?.cells[at]?.trim())
    const below = hasHeader ? rest.filter((row) => !isRepeat(row)) : rest
    if (hasHeader && first !== undefined && this.#options.skipLines === undefined)
      this.#checkHeader(line, first, below)
    const { count } = this.fields
    const written = hasHeader
      ? this.#names()
      : (given ?? Array.from({ length: count }, (_, column) => String(column + 1)))
    const names = distinctNames(written, onNote)
    const text = {
      delimiter: String.fromCharCode(this.#dialect.syntax.delimiter),
      sample: below.map(({ cells }) => cells),
    }
    const options = withValueColumn(this.#options, names, (column) =>
      isPlainCell(text.sample.find((cells) => cells[column])?.[column] ?? ''),
    )
    const times = new TimeColumn(options)
    const table = new Table(names, { ...options, text, times })
    table.announce()
    // A later row with the cells `key` and `value` may be the real header.
    const laterHeader = below.find((row) => hasChosenNames(row, []))
    if (hasHeader && table.layout.isWholeRow && laterHeader !== undefined)
      onNote(
        `line ${laterHeader.line} is read as data; if it names the columns, give --skip-lines ${laterHeader.line - 1}`,
      )
    this.#options.onDecided?.({
      delimiter: delimiterNameOf(this.#dialect.syntax),
      headerLine: hasHeader ? line : undefined,
    })
    const cells = text.sample.map((row) => row[table.layout.timestamp]?.trim() ?? '')
    for (const cell of cells) table.dates.learn(cell)
    times.setSample(cells)
    const used = names.findLastIndex((name) => name !== undefined) + 1
    const empty = [...names.keys()].filter((column) => column < used && names[column] === undefined)
    return {
      table,
      members: jsonMembersOf(names),
      count: used,
      empty,
      header: hasHeader ? Buffer.from(withoutLineEnd(row)) : undefined,
    }
  }

  /**
   * Returns the names in the header. An empty column gets undefined. The first column with data but
   * no name is named "", and further ones are named by their number.
   */
  #names(): (string | undefined)[] {
    const below = this.#dialect.rows.slice(1)
    let unnamed = 0
    return Array.from({ length: this.fields.count }, (_, column) => {
      const name = asBuffer(this.fields.bytesOf(column)).toString().trim()
      if (name !== '') return name
      if (!hasData(below, column)) return undefined
      return unnamed++ === 0 ? '' : `column${column + 1}`
    })
  }

  kindOf(column: number): CellKind {
    return this.fields.isNull(column) ? 'null' : 'text'
  }

  bytesOf(column: number): Uint8Array {
    return this.fields.bytesOf(column)
  }

  placeText(column: number, to: InputTable, field: InputField): void {
    this.fields.place(column, to, field)
  }

  json(): Uint8Array {
    this.#writeJson()
    return this.#json.since(this.#jsonStart, this.#jsonEnd)
  }

  placeJson(to: InputTable): void {
    this.#writeJson()
    this.#json.place(this.#jsonStart, to, VALUE, this.#jsonEnd)
  }

  #writeJson(): void {
    if (this.#jsonEnd > this.#jsonStart) return
    this.#jsonStart = this.#json.length
    this.fields.writeJson(this.#columns?.members ?? [], this.#json)
    this.#jsonEnd = this.#json.length
  }
}
