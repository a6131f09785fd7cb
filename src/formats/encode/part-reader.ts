/**
 * Prepares one part of an input row, which is its key or its value, for a serializer. The input may
 * be JSON, plain text, a table's cell or a whole row, and the serializers take only JSON.
 *
 * The row's form says how the part was written: as untyped `text`, as the contents of a typed
 * `string`, as other `json`, or as a whole `row`. A schema's kinds are the sorts of value that it
 * accepts. The result names the author of its JSON: the `user`, the conversion of text `cells`, or
 * `kafkats`, whose JSON gets no hints about other notations. A layout `isPrinted` if `read` or
 * `export` wrote the table.
 */
import { isUtf8 } from 'node:buffer'
import { asBuffer } from '../../base/bytes/views.ts'
import { OPEN_OBJECT } from '../../base/text/json-scan.ts'
import { type InputField, type InputTable, KEY, VALUE } from '../../records/input-table.ts'
import { ID_BYTES } from '../decode/schemas/framing.ts'
import { jsonTextOf } from '../decode/json-text.ts'
import type { PartForm, RowOrigin, TableOrigin } from '../input/row-origin.ts'
import { RowBuffer } from '../input/row-buffer.ts'
import { Cells, isJson, takesText } from './cells.ts'
import { alreadyEncodedError, looksEncoded } from './already-encoded.ts'
import { AS_PRINTED, type Author, GivenValue, type Notation } from './given-value.ts'
import { JsonNodes, ROOT } from './json-nodes.ts'
import { Mismatch } from './mismatch.ts'
import type { Serializer } from './serializer.ts'
import { TableRows } from './table-rows.ts'

export interface PartOptions {
  readonly notation: Notation
  /**
   * Whether the user has said that no key or value is encoded already, however it looks
   * (`--already-decoded`).
   */
  readonly isDecoded?: boolean | undefined
  /**
   * The kinds of guesses about ambiguous input that have been reported to the user
   * (formats/encode/given-value.ts).
   */
  readonly noted: Set<unknown>
  readonly onNote: (text: string) => void
}

/** Turns the keys or the values of rows, in any input format, into the JSON for a serializer. */
export class PartReader {
  readonly #part: 'key' | 'value'
  readonly #field: InputField
  readonly #serializer: Serializer
  readonly #options: PartOptions
  /**
   * Whether the schema accepts no plain text, so that a text that begins like an object can only be
   * JSON.
   */
  readonly #wantsJson: boolean
  readonly #json = new JsonNodes()
  readonly #buffer = new RowBuffer()
  readonly #rows = new WeakMap<TableOrigin, TableRows>()
  /** The converter of cells for the table that was read last. */
  #lastCells: { readonly table: TableOrigin | undefined; readonly cells: Cells } | undefined

  constructor(part: 'key' | 'value', serializer: Serializer, options: PartOptions) {
    this.#part = part
    this.#field = part === 'key' ? KEY : VALUE
    this.#serializer = serializer
    this.#options = options
    this.#wantsJson = !takesText(serializer.kinds)
  }

  /**
   * Returns the row's key or value as JSON. The result is valid until the next call. Throws
   * Mismatch.
   */
  read(table: InputTable, row: number, origin: RowOrigin | undefined): GivenValue {
    const json = this.#json
    const source = table.sourceOf(row, this.#field)
    const start = table.startOf(row, this.#field)
    const end = start + table.lengthOf(row, this.#field)
    const bytes = source.of(start, end)
    const form = (this.#field === KEY ? origin?.keyForm : origin?.valueForm) ?? 'text'
    const isText = form === 'text' || form === 'string'
    const from = origin?.table
    // Binary data can only be a value of a schema that accepts bytes, which gets it as
    // `{"base64":"…"}`.
    if (!isUtf8(bytes)) {
      if (!isText || !this.#serializer.kinds.includes('bytes'))
        throw looksEncoded(bytes)
          ? alreadyEncodedError(this.#part)
          : new Mismatch('it is not UTF-8')
      json.scanText(jsonTextOf(bytes))
      return this.#given('kafkats', AS_PRINTED)
    }
    if (isText && !(this.#wantsJson && bytes[0] === OPEN_OBJECT))
      return this.#ofText(bytes, form, from)
    // The bytes are JSON already, or a text that begins like the object that the schema needs.
    json.scan(source, start, end)
    if (isText || from === undefined)
      return this.#given(from?.text && from.layout.isPrinted ? 'kafkats' : 'user')
    // The columns of a whole row are matched to the schema's fields, and text cells are converted.
    if (form === 'row') {
      let rows = this.#rows.get(from)
      if (rows === undefined)
        this.#rows.set(from, (rows = new TableRows(from, this.#serializer, this.#options.onNote)))
      if (rows.changesRows) rows.convert(json, this.#buffer)
    }
    if (from.isTyped) return this.#given('kafkats', AS_PRINTED)
    return this.#given(from.text ? 'cells' : from.layout.isPrinted ? 'kafkats' : 'user')
  }

  #given(author: Author, notation = this.#options.notation): GivenValue {
    return new GivenValue(this.#json, notation, author, this.#options.noted)
  }

  #ofText(bytes: Uint8Array, form: PartForm, table: TableOrigin | undefined): GivenValue {
    const { kinds, type } = this.#serializer
    const text = asBuffer(bytes).toString()
    const beginsWithId = text.startsWith('\0\0') && bytes.length > ID_BYTES
    if (beginsWithId && !kinds.includes('bytes') && !this.#options.isDecoded)
      throw alreadyEncodedError(this.#part)
    const { isNative } = this.#options.notation
    // In the lines of Avro's console producer, a string is in quotes, and a union is either null or
    // wrapped in an object.
    const start = kinds.length === 1 ? /^"/ : isNative ? /^["{n]/ : /^\{\s*"(?:string|bytes)"/
    const looksNative = type === 'AVRO' && table === undefined && start.test(text) && isJson(text)
    const json = isNative && looksNative ? text : this.#jsonOfText(text, form, table)
    this.#json.scanText(json)
    const given = this.#given(table?.layout.isPrinted && !isNative ? 'kafkats' : 'cells')
    if (looksNative && json !== text)
      given.guessNotation(ROOT, 'text with its quotes', "in Avro's JSON encoding")
    return given
  }

  /**
   * Converts text to JSON. This reverses `read` and `export`, which in lines and in CSV print a
   * string without quotes and anything else as JSON.
   */
  #jsonOfText(text: string, form: PartForm, table: TableOrigin | undefined): string {
    const { kinds, fields } = this.#serializer
    // JSON that `read` has printed without a decoder arrives as a string, which is parsed if the
    // schema needs an object or list.
    const isNested = this.#wantsJson && /^\s*[{[]/.test(text)
    if (form === 'string' && !isNested) return JSON.stringify(text)
    if (isNested || kinds.length === 0) return text
    // Kafka Connect's keys are records of one field, which a plain column can fill.
    const [onlyField] = this.#part === 'key' && this.#wantsJson && fields.size === 1 ? fields : []
    if (onlyField !== undefined)
      return `{${JSON.stringify(onlyField[0])}:${this.#cellsOf(table).jsonOf(text, onlyField[1].kinds)}}`
    // A plain line, or a table with a `valueEncoding` column, may come from `read` or `export`.
    // Valid JSON in it is then taken as it is, unless the schema could mean it as a string.
    const mayBePrinted = table === undefined || table.layout.valueEncoding !== -1
    const mayBeJson =
      (this.#wantsJson && kinds.some((kind) => kind !== 'word')) ||
      (!kinds.includes('string') && text.startsWith('"'))
    if (mayBePrinted && mayBeJson && isJson(text)) return text
    return this.#cellsOf(table).jsonOf(text, kinds)
  }

  /**
   * Returns the converter for a table's cells, primed with the table's sample rows. The last one is
   * cached.
   */
  #cellsOf(table: TableOrigin | undefined): Cells {
    if (this.#lastCells !== undefined && this.#lastCells.table === table)
      return this.#lastCells.cells
    const cells = new Cells(table?.dates, table?.text?.delimiter)
    for (const row of table?.text?.sample ?? [])
      cells.learn(row[table?.layout[this.#part] ?? 0] ?? '', this.#serializer.kinds)
    this.#lastCells = { table, cells }
    return cells
  }
}
