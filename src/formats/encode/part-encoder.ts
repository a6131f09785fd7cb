import { isUtf8 } from 'node:buffer'
import { asBuffer } from '../../base/bytes/views.ts'
import { InvalidInputError } from '../../base/errors.ts'
import { OPEN_OBJECT } from '../../base/text/json-scan.ts'
import { type Field, type InputTable, KEY, VALUE } from '../../records/input-table.ts'
import { frameOf } from '../decode/framing.ts'
import { jsonTextOf } from '../decode/json-text.ts'
import { type Form, originOf, type RowOrigin, type TableOrigin } from '../input/origin.ts'
import { inFile, InvalidLineError } from '../input/record.ts'
import type { RowBuffer } from '../input/row-buffer.ts'
import { Cells, isJson, takesText } from './cells.ts'
import { JsonNodes } from './json-nodes.ts'
import { Mismatch } from './mismatch.ts'
import type { Serializer } from './serializer.ts'
import { TableRows } from './table-rows.ts'

/** Replaces the keys or the values of rows by their bytes in Confluent's wire format. */
export class PartEncoder {
  readonly #part: 'key' | 'value'
  readonly #field: Field
  readonly #serializer: Serializer
  readonly #onNote: (text: string) => void
  readonly #frame: Buffer
  /** A text that begins like an object can only be JSON. */
  readonly #wantsJson: boolean
  readonly #json = new JsonNodes()
  readonly #rows = new WeakMap<TableOrigin, TableRows>()
  #last: { readonly table: TableOrigin | undefined; readonly cells: Cells } | undefined

  constructor(
    part: 'key' | 'value',
    serializer: Serializer,
    id: number,
    onNote: (text: string) => void,
  ) {
    this.#onNote = onNote
    this.#part = part
    this.#field = part === 'key' ? KEY : VALUE
    this.#serializer = serializer
    this.#frame = frameOf(id)
    this.#wantsJson = !takesText(serializer.kinds)
  }

  /** A null stays null. Throws InvalidLineError, or InvalidInputError for a row that has no line. */
  encode(table: InputTable, row: number, out: RowBuffer): void {
    if (table.lengthOf(row, this.#field) < 0) return
    const origin = originOf(table, row)
    const start = out.length
    out.bytes(this.#frame)
    try {
      this.#serializer.write(this.#scan(table, row, origin), out)
    } catch (error) {
      throw error instanceof Mismatch ? this.#refusal(error, origin) : error
    }
    table.setRange(row, this.#field, out.views, start, out.length - start)
  }

  #scan(table: InputTable, row: number, origin: RowOrigin | undefined): JsonNodes {
    const json = this.#json
    const source = table.sourceOf(row, this.#field)
    const start = table.startOf(row, this.#field)
    const end = start + table.lengthOf(row, this.#field)
    const bytes = source.of(start, end)
    const form = (this.#field === KEY ? origin?.keyForm : origin?.valueForm) ?? 'text'
    const isText = form === 'text' || form === 'string'
    if (!isUtf8(bytes)) {
      if (isText && this.#serializer.kinds.includes('bytes'))
        return json.scanText(jsonTextOf(bytes))
      throw new Mismatch('it is not UTF-8', this.#hintIfEncoded(bytes))
    }
    if (isText && !(this.#wantsJson && bytes[0] === OPEN_OBJECT))
      return json.scanText(this.#jsonOfText(bytes, form, origin?.table))
    json.scan(source, start, end)
    if (form !== 'row' || origin?.table === undefined) return json
    let rows = this.#rows.get(origin.table)
    if (rows === undefined)
      this.#rows.set(
        origin.table,
        (rows = new TableRows(origin.table, this.#serializer, this.#onNote)),
      )
    return rows.changesRows ? json.scanText(rows.jsonOf(json)) : json
  }

  /** In lines and in CSV, `read` and `export` print a string without quotes, and anything else as JSON. */
  #jsonOfText(bytes: Uint8Array, form: Form, table: TableOrigin | undefined): string {
    const { kinds, fields } = this.#serializer
    const text = asBuffer(bytes).toString()
    const hint = kinds.includes('bytes') ? undefined : this.#hintIfEncoded(bytes)
    if (hint !== undefined) throw new Mismatch('it begins with the id of a schema already', hint)
    // JSON that was read without a decoder is a string.
    const isNested = this.#wantsJson && /^\s*[{[]/.test(text)
    if (form === 'string' && !isNested) return JSON.stringify(text)
    if (isNested || kinds.length === 0) return text
    // Connect's keys are records of one field, which a plain column can fill.
    const [only] = this.#part === 'key' && this.#wantsJson && fields.size === 1 ? fields : []
    if (only !== undefined)
      return `{${JSON.stringify(only[0])}:${this.#cellsOf(table).jsonOf(text, only[1].kinds)}}`
    const isPrinted = table === undefined || table.layout.valueEncoding !== -1
    const mayBeJson =
      (this.#wantsJson && kinds.some((kind) => kind !== 'word')) ||
      (!kinds.includes('string') && text.startsWith('"'))
    if (isPrinted && mayBeJson && isJson(text)) return text
    return this.#cellsOf(table).jsonOf(text, kinds)
  }

  #cellsOf(table: TableOrigin | undefined): Cells {
    if (this.#last !== undefined && this.#last.table === table) return this.#last.cells
    const cells = new Cells(table?.dates, table?.text?.delimiter)
    for (const row of table?.text?.sample ?? [])
      cells.learn(row[table?.layout[this.#part] ?? 0] ?? '', this.#serializer.kinds)
    this.#last = { table, cells }
    return cells
  }

  /** `read` prints the stored bytes if it has no decoder, and a schema of strings would take them for a text. */
  #hintIfEncoded(bytes: Uint8Array): string | undefined {
    return bytes.length > this.#frame.length && bytes[0] === 0 && bytes[1] === 0
      ? `read the records with --${this.#part}-decoder, or append them without a schema`
      : undefined
  }

  #refusal(mismatch: Mismatch, origin: RowOrigin | undefined): unknown {
    const { path, field, hint } = mismatch
    const what = `${path.length === 0 ? '' : `the field ${JSON.stringify(field)} of `}the ${this.#part}`
    const message = `${what} is refused: ${mismatch.message}`
    if (origin === undefined) return new InvalidInputError(message, { hint })
    return inFile(new InvalidLineError(origin.line, message, undefined, hint), origin.file)
  }
}
