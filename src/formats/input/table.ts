import { asBuffer } from '../../base/bytes/views.ts'
import { InvalidArgumentError } from '../../base/errors.ts'
import { compactJson } from '../../base/text/compact-json.ts'
import { shellQuoted } from '../../base/text/shell-quoted.ts'
import { type Headers, type InputTable, KEY, VALUE } from '../../records/input-table.ts'
import { partitionNameOf } from '../export/partition-name.ts'
import type { Encoding, Encodings } from '../../read/print/record-json.ts'
import {
  missingColumnError,
  type ChosenField,
  type ColumnChoice,
  type Layout,
  layoutOf,
} from './column-layout.ts'
import { YearLastDates } from './dates.ts'
import { decodedError, type PartDecoderNames } from './decoded-parts.ts'
import type { ImportDecisions } from './decisions.ts'
import { type CellEncoding, decodeCell, ESCAPED_TOPIC } from '../encoding.ts'
import { exactBytesOf, parseHeaders } from './json/record-fields.ts'
import { jsonKindOf } from './json/items.ts'
import type { NamedFields } from './json/named-fields.ts'
import {
  type PartForm,
  setNextOrigin,
  type OriginOptions,
  type TableOrigin,
  withoutSchemaIds,
} from './row-origin.ts'
import { type PathColumn, withPathColumns } from './path-columns.ts'
import { quotedList, NO_HEADERS, quotedExcerpt } from './record-groups.ts'
import type { Row } from './row.ts'
import { TimeColumn } from './time-column.ts'
import type { TimeUnit } from './timestamp.ts'

/** The options that control how rows become records, in every input format. */
export interface TableOptions extends OriginOptions {
  /**
   * The columns that the user has chosen. Undefined where only records are accepted, as in
   * `append`, and no other tables.
   */
  readonly columns: ColumnChoice | undefined
  /**
   * The encodings of keys and values that are text, unless the table has columns that name them.
   */
  readonly encodings: Encodings
  /**
   * The parser of dates with the year last. It is shared, so that the whole input has one order of
   * day and month.
   */
  readonly dates?: YearLastDates | undefined
  /** The unit of timestamps that are numbers. */
  readonly timeUnit?: TimeUnit | undefined
  /**
   * The reader of timestamps, if several tables of one input share it, because all or none of their
   * rows must have times.
   */
  readonly times?: TimeColumn | undefined
  /**
   * Tracks whether a field that a flag names occurs in any JSON object. It is given only for files,
   * whose records are rolled back if the field never occurs.
   */
  readonly namedFields?: NamedFields | undefined
  /**
   * The columns from directory names such as `region=eu`. Each is added to every row, unless the
   * table has a column of that name.
   */
  readonly pathColumns?: readonly PathColumn[] | undefined
  /** Whether text rows may be as large as those of an export. */
  readonly hasLargeRows?: boolean | undefined
  /**
   * The decoders that have changed the keys and values, according to the metadata of an exported
   * file.
   */
  readonly decoders?: PartDecoderNames | undefined
  readonly onNote: (text: string) => void
  readonly onDecided?: ((decisions: ImportDecisions) => void) | undefined
}

/**
 * The most bytes that are read of a cell that holds a name or a keyword, such as a topic or an
 * encoding.
 */
const MAX_WORD_BYTES = 1024
/**
 * The patterns of how `read` prints the decoded key of a coordinator's record, and the value of a
 * metadata record.
 */
const INTERNAL_RECORD = {
  key: /^\{\s*"type":\s*"\w+",\s*"data":\s*\{/,
  value: /^\{\s*"type":\s*"\w+Record",\s*"version":\s*\d+,\s*"data":\s*\{/,
}
const MAX_START_BYTES = 128
const JSON_NULL = Buffer.from('null')

/**
 * Converts the rows of one input table to records, so that CSV, JSON and Parquet follow the same
 * rules. The table's `Layout` (formats/input/column-layout.ts) says which columns become the key, the
 * value, the timestamp and the headers. All methods throw InvalidArgumentError for input that they
 * refuse.
 */
export class Table {
  readonly dates: YearLastDates
  #layout: Layout
  readonly #names: readonly (string | undefined)[]
  readonly #withPathColumns: ((row: Row) => Row) | undefined
  readonly #origin: TableOrigin | undefined
  /**
   * The parts that an export may hold in decoded form, and for which neither a schema nor a flag
   * says what to do. Each row is checked for them, and refused if they are decoded.
   */
  readonly #mayBeDecoded: readonly ('key' | 'value')[]
  #isAnnounced = false
  #hasHadHeaders = false
  readonly #times: TimeColumn
  readonly #options: TableOptions
  readonly #headerEncoding: Encoding
  /**
   * The last text of each column that seldom changes, so that no new string is made for each row.
   */
  readonly #words: ({ readonly bytes: Uint8Array; readonly text: string } | undefined)[] = []
  /**
   * The last row's topic and partition, and the partition directory's name that was made of them.
   */
  #partition: { topic?: unknown; partition?: unknown; name?: string | undefined } = {}

  /**
   * @param names The names of the columns; undefined for an empty column.
   *
   * @param headerEncoding The encoding of header values, unless the table has a column that names
   * it.
   */
  constructor(
    names: readonly (string | undefined)[],
    options: TableOptions & Pick<TableOrigin, 'text' | 'isTyped'>,
    headerEncoding: Encoding = 'utf8',
  ) {
    const added = options.pathColumns?.filter(({ name }) => !names.includes(name)) ?? []
    this.#names = [...names, ...added.map(({ name }) => name)]
    this.#withPathColumns = added.length === 0 ? undefined : withPathColumns(names.length, added)
    this.#layout = layoutOf(this.#names, options.columns, options.schemas)
    this.dates = options.dates ?? new YearLastDates()
    this.#times = options.times ?? new TimeColumn(options)
    this.#origin = options.schemas && {
      names: this.#names,
      layout: this.#layout,
      dates: this.dates,
      text: options.text,
      isTyped: options.isTyped,
    }
    this.#options = options
    this.#mayBeDecoded = (['key', 'value'] as const).filter(
      (part) =>
        (options.decoders?.[part] !== undefined ||
          this.#layout[`${part}SchemaId`] !== -1 ||
          this.#layout[`${part}Decoder`] !== -1) &&
        !this.#takesDecoded(part) &&
        this.#layout[part] !== -1,
    )
    this.#headerEncoding = headerEncoding
  }

  get layout(): Layout {
    return this.#layout
  }

  /** Returns the error for a field that a flag names, but that no JSON object of the input has. */
  absentError(field: ChosenField): InvalidArgumentError {
    const more = field === 'key' ? '; without --key-column the keys are null' : ''
    return missingColumnError(this.#options.columns?.[field] ?? field, this.#names, more)
  }

  /**
   * Checks the layout, and reports it to `onDecided` and its dropped columns to `onNote`. Only the
   * first call has an effect. Throws if the layout would lose data.
   *
   * @param isFirst False for a later JSON object, which may omit a null key.
   */
  announce(dropped = this.#layout.dropped, isFirst = true): void {
    if (this.#isAnnounced) return
    if (this.#layout.lacksValue) throw this.#absentValue()
    if (this.#layout.dropsData) throw this.#droppedData()
    const { isWholeRow, key, value, timestamp, headers } = this.#layout
    const named = this.#options.columns
    const hasKeys = key !== -1 || named?.key !== undefined
    if (isFirst && isWholeRow && !hasKeys && this.#options.schemas?.key === true) {
      throw new InvalidArgumentError('the keys have a schema, but no column', {
        hint: '--key-column NAME names their column; for null keys, give no schema of keys',
      })
    }
    const hasTimes = timestamp !== -1 || (named?.timestamp ?? '') !== ''
    if (isFirst && !hasTimes && this.#options.timeUnit !== undefined) {
      throw new InvalidArgumentError('the timestamps have a unit, but no column', {
        hint: '--timestamp-column NAME names their column',
      })
    }
    this.#isAnnounced = true
    const [keyColumn, valueColumn, timestampColumn, headersColumn] = [
      key,
      value,
      timestamp,
      headers,
    ].map((column) => this.#names[column])
    this.#options.onDecided?.({
      isWholeRow,
      keyColumn: keyColumn ?? named?.key,
      valueColumn,
      timestampColumn,
      headersColumn,
    })
    this.#noteDropped(dropped)
  }

  #noteDropped(names: readonly string[]): void {
    if (names.length === 0) return
    const what = `${columnsText(names)} ${names.length === 1 ? 'is' : 'are'}`
    this.#options.onNote(
      `${what} left out; ${this.#wholeRowFlag()} keeps all columns, as a JSON value`,
    )
  }

  /**
   * Returns the error for a row without a value. A null value deletes its key from a compacted
   * topic, so the input must state it explicitly.
   */
  #absentValue(): InvalidArgumentError {
    const name = this.#options.columns?.value
    if (name === undefined) {
      return new InvalidArgumentError('it has a key, but no "value"', {
        hint: `${this.#wholeRowFlag()} makes a JSON value of each row; to delete a key, write "value":null, or an empty cell in a column value`,
      })
    }
    const field = JSON.stringify(name)
    const filter = `jq -c ${shellQuoted(`select(has(${field}))`)} FILE | kafkats import …`
    return missingColumnError(
      name,
      this.#names,
      `; --whole-row in place of --value-column makes a JSON value of each object, and "${filter}" leaves out those without the field; to delete a key, write ${field}:null`,
    )
  }

  #droppedData(): InvalidArgumentError {
    // With `--whole-row`, timestamps are taken only from a column that a flag names, so the hint
    // needs that flag too.
    const time = this.#names[this.#layout.timestamp]
    const isNamed = this.#options.columns?.timestamp !== undefined
    const timeFlag = time === undefined || isNamed ? '' : ` --timestamp-column ${shellQuoted(time)}`
    return new InvalidArgumentError(
      `a record has no place for ${columnsText(this.#layout.dropped)}`,
      {
        hint: `${this.#wholeRowFlag()}${timeFlag} makes a JSON value of each row, and --value-column value takes that column alone`,
      },
    )
  }

  #wholeRowFlag(): string {
    return this.#options.columns === undefined ? '"kafkats import" with --whole-row' : '--whole-row'
  }

  /** Adds the record of a row to `to`. `line` is the row's number in the input, for messages. */
  add(sourceRow: Row, line: number, to: InputTable): void {
    const row = this.#withPathColumns?.(sourceRow) ?? sourceRow
    const layout = this.#layout
    if (layout.isControl !== -1) this.#refuseControl(row)
    // A column that was taken for the index of pandas is the user's data if it holds more than a
    // row number.
    if (layout.index !== -1 && !/^\d*$/.test(this.#wordOf(row, layout.index) ?? ''))
      throw this.#droppedData()
    if (this.#mayBeDecoded.length > 0) this.#refuseDecoded(row)
    const timestamp = this.#times.read(row, line, layout, this.#names, this.dates)
    this.#setKeyOrValue(row, layout.key, layout.keyEncoding, 'key', to)
    if (!layout.isWholeRow)
      this.#setKeyOrValue(row, layout.value, layout.valueEncoding, 'value', to)
    else if (row.placeJson === undefined) to.setBytes(to.count, VALUE, row.json())
    else row.placeJson(to)
    if (layout.headers !== -1) this.#placeHeaders(row, layout.headers, to)
    if (this.#origin !== undefined) this.#setOrigin(row, line, this.#origin, to)
    to.lines[to.count] = line
    to.endRow(timestamp, layout.partition === -1 ? undefined : this.#partitionOf(row))
  }

  #setOrigin(row: Row, line: number, table: TableOrigin, to: InputTable): void {
    const { key, value, isWholeRow } = this.#layout
    const keyForm = this.#isDecodedNull(row, 'key') ? 'json' : formOf(row, key, table)
    const ownForm = this.#isDecodedNull(row, 'value') ? 'json' : formOf(row, value, table)
    const valueForm = isWholeRow ? 'row' : ownForm
    const keyType = typeNamesOf(row, this.#layout.keyType)
    const valueType = typeNamesOf(row, this.#layout.valueType)
    setNextOrigin(to, {
      line,
      file: this.#options.file,
      keyForm,
      valueForm,
      keyType,
      valueType,
      keySchemaId: schemaIdOf(row, this.#layout.keySchemaId),
      valueSchemaId: schemaIdOf(row, this.#layout.valueSchemaId),
      table,
    })
  }

  #setKeyOrValue(
    row: Row,
    column: number,
    encodingColumn: number,
    name: 'key' | 'value',
    to: InputTable,
  ): void {
    const field = name === 'key' ? KEY : VALUE
    if (
      row.placeText !== undefined &&
      column !== -1 &&
      row.kindOf(column) === 'text' &&
      this.#encodingOf(row, column, encodingColumn, name) === 'utf8'
    )
      row.placeText(column, to, field)
    else to.setBytes(to.count, field, this.#bytesOf(row, column, encodingColumn, name))
  }

  /** Returns the bytes of a row's key or value, or null. */
  #bytesOf(
    row: Row,
    column: number,
    encodingColumn: number,
    field: 'key' | 'value',
  ): Uint8Array | null {
    const kind = column === -1 ? 'null' : row.kindOf(column)
    if (kind === 'null') {
      if (this.#isDecodedNull(row, field)) return JSON_NULL
      // An export puts the bytes that it could not decode into a second column, and leaves this one
      // null.
      const undecoded = field === 'key' ? this.#layout.undecodedKey : this.#layout.undecodedValue
      return undecoded === -1 || undecoded === column
        ? null
        : this.#bytesOf(row, undecoded, -1, field)
    }
    const bytes = row.bytesOf(column)
    if (kind === 'text') {
      const encoding = this.#encodingOf(row, column, encodingColumn, field)
      return decodeCell(bytes, encoding, field)
    }
    if (kind === 'bytes' || this.#options.schemas?.[field] === true) return bytes
    // The cell is JSON. `{"base64":"…"}` stands for those bytes, and other JSON is stored as text
    // where the layout allows that.
    const exact = this.#layout.plainJson.includes(field) ? undefined : exactBytesOf(bytes, field)
    if (exact !== undefined) return exact
    if (!this.#layout.takesJson) throw notBytes(bytes, field)
    if (this.#layout.isFromLog && !this.#takesDecoded(field))
      refuseOtherBytes(bytes, field, this.#encodingOf(row, column, encodingColumn, field))
    return row.jsonOf?.(column) ?? bytes
  }

  /**
   * Whether a null cell stands for a key or value that was decoded to JSON's `null`, and not for a
   * missing one. A JSON export says so in `hasKey` or `isTombstone`, and a typed export has `null`
   * in its column of undecoded bytes.
   */
  #isDecodedNull(row: Row, part: 'key' | 'value'): boolean {
    const { key, value, undecodedKey, undecodedValue, hasKey, isTombstone } = this.#layout
    const column = part === 'key' ? key : value
    const undecoded = part === 'key' ? undecodedKey : undecodedValue
    if (column === -1 || row.kindOf(column) !== 'null') return false
    if (undecoded !== -1)
      return row.kindOf(undecoded) !== 'null' && isSame(row.bytesOf(undecoded), JSON_NULL)
    return part === 'key'
      ? this.#wordOf(row, hasKey) === 'true'
      : this.#wordOf(row, isTombstone) === 'false'
  }

  #encodingOf(
    row: Row,
    column: number,
    encodingColumn: number,
    field: 'key' | 'value',
  ): CellEncoding {
    const { base64 } = this.#layout
    if (base64.length > 0 && base64.includes(column)) return 'base64'
    const word = this.#wordOf(row, encodingColumn)
    if (word === undefined)
      return field === 'key' ? this.#options.encodings.key : this.#options.encodings.value
    if (word === 'utf8' || word === 'base64' || word === 'hex' || word === 'escaped') return word
    if (word === 'decoded') {
      if (this.#takesDecoded(field)) return 'utf8'
      throw decodedError(field, undefined, this.#options.columns !== undefined)
    }
    throw new InvalidArgumentError(
      `${quotedExcerpt(word)} is not an encoding: give utf8, base64 or hex`,
    )
  }

  #placeHeaders(row: Row, column: number, to: InputTable): void {
    const encoding = this.#headerEncodingOf(row)
    const areUnchanged = encoding === 'utf8' && this.#options.schemas === undefined
    if (!areUnchanged || row.placeHeaders?.(column, to) !== true)
      to.setHeaders(to.count, this.#headersOf(row, column, encoding))
    this.#hasHadHeaders ||= row.kindOf(column) !== 'null'
  }

  #headerEncodingOf(row: Row): Encoding {
    const word = this.#wordOf(row, this.#layout.headerEncoding) ?? this.#headerEncoding
    if (word === 'utf8' || word === 'base64' || word === 'hex') return word
    throw new InvalidArgumentError(
      `headerEncoding ${quotedExcerpt(word)} is not utf8, base64 or hex`,
    )
  }

  #headersOf(row: Row, column: number, encoding: Encoding): Headers {
    if (row.kindOf(column) === 'null') return NO_HEADERS
    try {
      return withoutSchemaIds(parseHeaders(row.bytesOf(column), encoding), this.#options.schemas)
    } catch (error) {
      const isGuess = this.#layout.areHeadersGuessed && !this.#hasHadHeaders
      if (!(error instanceof InvalidArgumentError) || !isGuess) throw error
      // The column holds no headers, although its name suggested that, so it is dropped.
      const hint = error.hint === undefined ? '' : `; ${error.hint}`
      this.#options.onNote(
        `${error.message}, so the column ${quotedExcerpt(this.#names[column] ?? '')} is left out${hint}`,
      )
      this.#options.onDecided?.({ headersColumn: undefined })
      this.#layout = { ...this.#layout, headers: -1 }
      return NO_HEADERS
    }
  }

  /**
   * Whether decoded text is accepted for the part, because it has a schema or the user has chosen
   * its column.
   */
  #takesDecoded(part: 'key' | 'value'): boolean {
    const { schemas, columns } = this.#options
    return schemas?.[part] === true || columns?.[part] !== undefined
  }

  #refuseDecoded(row: Row): void {
    const { decoders, columns } = this.#options
    for (const part of this.#mayBeDecoded) {
      const decoder = decoders?.[part] ?? this.#wordOf(row, this.#layout[`${part}Decoder`])
      // Without a decoder's name, a schema id shows that the row was decoded. With one, every part
      // that is present was.
      const isDecoded =
        decoder === undefined
          ? row.kindOf(this.#layout[`${part}SchemaId`]) !== 'null'
          : row.kindOf(this.#layout[part]) !== 'null' || this.#isDecodedNull(row, part)
      if (isDecoded) throw decodedError(part, decoder, columns !== undefined)
    }
  }

  #partitionOf(row: Row): string | undefined {
    const layout = this.#layout
    const topic = this.#wordOf(row, layout.topic)
    const partition = this.#wordOf(row, layout.partition) ?? null
    // A partition's number without a topic names no partition directory.
    if (topic === undefined && row.kindOf(layout.partition) === 'json') return undefined
    if (topic !== this.#partition.topic || partition !== this.#partition.partition) {
      const name = partitionNameOf(topic?.replace(ESCAPED_TOPIC, ''), partition)
      this.#partition = { topic, partition, name }
    }
    return this.#partition.name
  }

  /** Refuses an exported control record. Only a commit or an abort may write one. */
  #refuseControl(row: Row): void {
    const word = this.#wordOf(row, this.#layout.isControl)
    if (word === undefined || word === 'false' || /^(?:false|0|)$/i.test(word)) return
    throw new InvalidArgumentError('isControl: a control record cannot be appended', {
      hint: 'export or read the records without --control',
    })
  }

  /**
   * Returns the text of a short cell, such as a topic or an encoding, or undefined if the cell is
   * null or the column is -1.
   */
  #wordOf(row: Row, column: number): string | undefined {
    if (column === -1 || row.kindOf(column) === 'null') return undefined
    const bytes = row.bytesOf(column)
    const last = this.#words[column]
    if (last !== undefined && isSame(last.bytes, bytes)) return last.text
    const text = asBuffer(bytes).toString('utf8', 0, MAX_WORD_BYTES)
    this.#words[column] = { bytes: Buffer.from(text), text }
    return text
  }
}

function columnsText(names: readonly string[]): string {
  return `the ${names.length === 1 ? 'column' : 'columns'} ${quotedList(names)}`
}

/**
 * Returns the form of a cell for the encoder. A null counts as text, because `--key` may still
 * replace it by text.
 */
function formOf(row: Row, column: number, table: TableOrigin): PartForm {
  const kind = column === -1 ? 'null' : row.kindOf(column)
  if (kind === 'null' || table.text !== undefined) return 'text'
  return kind === 'json' || (kind === 'bytes' && row.isJson?.(column) === true) ? 'json' : 'string'
}

/**
 * Parses a `keyType` or `valueType` cell, which holds a type's name or a tree of names. A text cell
 * may hold the JSON of a tree.
 */
function typeNamesOf(row: Row, column: number): unknown {
  if (column === -1 || row.kindOf(column) === 'null') return undefined
  const bytes = asBuffer(row.bytesOf(column))
  return compactJson(bytes) === undefined ? bytes.toString() : JSON.parse(bytes.toString())
}

function schemaIdOf(row: Row, column: number): string | undefined {
  if (column === -1 || row.kindOf(column) === 'null') return undefined
  return asBuffer(row.bytesOf(column)).toString()
}

function isSame(a: Uint8Array, b: Uint8Array): boolean {
  if (a.length !== b.length) return false
  for (let i = 0; i < a.length; i++) if (a[i] !== b[i]) return false
  return true
}

function notBytes(json: Uint8Array, field: 'key' | 'value'): InvalidArgumentError {
  return new InvalidArgumentError(
    `${field} is ${jsonKindOf(json)}; give a string, null, or {"base64":"…"}`,
    { hint: `"kafkats import" takes it as JSON; --${field}-subject NAME encodes it by a schema` },
  )
}

/**
 * Throws if a row that was printed from a log shows that the original record had other bytes than
 * this JSON.
 */
function refuseOtherBytes(json: Uint8Array, field: 'key' | 'value', encoding: CellEncoding): void {
  if (encoding === 'hex' || encoding === 'base64') {
    throw new InvalidArgumentError(
      `the ${field} is ${jsonKindOf(json)}, and no text in ${encoding}`,
      {
        hint: `the program that has rewritten the export must read the column ${field} as text`,
      },
    )
  }
  if (!INTERNAL_RECORD[field].test(asBuffer(json).toString('latin1', 0, MAX_START_BYTES))) return
  throw new InvalidArgumentError(`the ${field} is the decoded form of an internal topic's record`, {
    hint: `"kafkats read --decoder none" prints records as they are, and "kafkats import" with --${field}-column ${field} takes it as JSON`,
  })
}
