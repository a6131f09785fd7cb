import { InvalidArgumentError } from '../../../base/errors.ts'
import { UTF8_MARK } from '../../../base/text/charset.ts'
import { quoteNonFinite } from '../../../base/text/non-finite.ts'
import type { InputField, InputTable } from '../../../records/input-table.ts'
import { inMebibytes, MAX_LARGE_ROW_BYTES, MAX_NAMES_BYTES } from '../limits.ts'
import { atLine } from '../record-groups.ts'
import { RowBuffer } from '../row-buffer.ts'
import type { CellKind, Row } from '../row.ts'
import type { Table, TableOptions } from '../table.ts'
import { LINE_FEED, LOOP_FROM_BYTES, type TextReader } from '../text-reader.ts'
import { isPlainCell } from '../value-column.ts'
import { asBuffer, Views } from '../../../base/bytes/views.ts'
import { CLOSE_LIST, COMMA, OPEN_LIST, OPEN_OBJECT } from '../../../base/text/json-scan.ts'
import { INCOMPLETE_JSON, isBlank, JsonItems, NotJsonError, unexpectedAt } from './items.ts'
import { OBJECT_DECLINED, findObjectLoop, type ObjectLoop } from './loop.ts'
import { normalizeInputJson } from './normalize.ts'
import { type LookAheadResult, JsonTables } from './tables.ts'

/** The last token that the reader has passed outside the objects. */
type LastToken = 'start' | '[' | 'object' | ',' | ']'

/** The amount of input that is searched for a field that a flag names and an object lacks. */
const LOOK_AHEAD_BYTES = 64 * 1024 * 1024
/**
 * Matches the fields that every object of an export has within its first bytes. An export's rows
 * may exceed the usual limit.
 */
const EXPORT_START = /"offset":\d+,"timestamp":-?\d+,"timestampType":/
const EXPORT_START_BYTES = 512

/**
 * Reads the records of a JSON input, whether its objects are one on each line, indented, or in a
 * list. Each object is a row whose columns are its members, and objects with the same member names
 * share one `Table` (formats/input/table.ts), which converts them. The reader is also the `Row`
 * through which that table reads the current object.
 */
export class JsonReader implements TextReader, Row {
  position = 0
  line = 1
  maxRowBytes: number | undefined
  readonly #buffer = new RowBuffer()
  readonly #items = new JsonItems(this.#buffer)
  #loop: ObjectLoop | undefined
  /** The scanner that holds the current object: `#items`, or the faster `#loop` in WebAssembly. */
  #cells: JsonItems | ObjectLoop = this.#items
  readonly #tables: JsonTables
  /**
   * The table of the last object, and its member names as they were written. The next object seldom
   * has others.
   */
  #last: { readonly table: Table; readonly names: readonly Buffer[] } | undefined
  readonly #hasValueSchema: boolean
  #views = new Views()
  /** The position after the current object. */
  #end = 0
  #lastToken: LastToken = 'start'
  #isList = false

  constructor(options: TableOptions) {
    this.#tables = new JsonTables(options)
    this.#hasValueSchema = options.schemas?.value === true
    if (options.hasLargeRows === true) this.maxRowBytes = MAX_LARGE_ROW_BYTES
  }

  read(window: Views, isLast: boolean, to: InputTable): void {
    const { bytes } = (this.#views = window)
    this.#buffer.length = 0
    if (bytes.length >= LOOP_FROM_BYTES) this.#loop ??= findObjectLoop(this.#buffer)
    try {
      while (this.#findObject(bytes)) {
        const table = this.#scan(window, isLast)
        if (table === undefined) return
        table.add(this, this.line, to)
        this.#lastToken = 'object'
        this.position = this.#end
        this.line += this.#cells.lineFeeds
        if (to.isFull) return
      }
      if (isLast && this.#isList) throw new NotJsonError('the input ends before the list does')
    } catch (error) {
      throw atLine(error, this.line)
    } finally {
      this.#loop?.finish()
    }
  }

  /**
   * Scans the object at `position`, and returns its table, or undefined if more input is needed.
   */
  #scan(window: Views, isLast: boolean): Table | undefined {
    const { bytes } = window
    if (this.#loop !== undefined && this.#last !== undefined) {
      this.#cells = this.#loop
      this.#end = this.#loop.scan(window, this.position, this.#last.names)
      if (this.#end !== OBJECT_DECLINED)
        return this.#isLineComplete(bytes, isLast) ? this.#last.table : undefined
    }
    this.#cells = this.#items
    this.#end = this.#items.scan(window, this.position)
    if (this.#end !== INCOMPLETE_JSON)
      return this.#isLineComplete(bytes, isLast) ? this.#table(bytes, isLast) : undefined
    if (isLast) throw new NotJsonError('the input ends before the object does')
    if (this.#isAtExport(bytes)) this.maxRowBytes = MAX_LARGE_ROW_BYTES
    return undefined
  }

  /** Advances to the next object. Returns false if the bytes end before one. */
  #findObject(bytes: Buffer): boolean {
    for (; this.position < bytes.length; this.position++) {
      const byte = bytes[this.position]
      const lastToken = this.#lastToken
      const needsComma = this.#isList && lastToken === 'object'
      if (byte === OPEN_OBJECT && !needsComma && lastToken !== ']') return true
      if (byte === LINE_FEED) this.line++
      if (isBlank(byte)) continue
      if (byte === OPEN_LIST && (lastToken === 'start' || lastToken === ']')) this.#lastToken = '['
      else if (byte === COMMA && needsComma) this.#lastToken = ','
      else if (byte === CLOSE_LIST && (lastToken === '[' || needsComma)) this.#lastToken = ']'
      // Concatenated files have a byte order mark where each of them began.
      else if (UTF8_MARK.equals(bytes.subarray(this.position, this.position + UTF8_MARK.length)))
        this.position += UTF8_MARK.length - 1
      else
        throw Object.assign(
          unexpectedAt(bytes, this.position),
          lastToken === 'start' ? {} : { hint: 'each record must be a JSON object' },
        )
      this.#isList = this.#lastToken === '[' || this.#lastToken === ','
    }
    return false
  }

  /**
   * Whether the rest of the object's line has been seen, and is valid. A line is refused as a whole
   * if garbage follows its object, so the object cannot be added before.
   */
  #isLineComplete(bytes: Buffer, isLast: boolean): boolean {
    if (this.#isList) return true
    for (let at = this.#end; at < bytes.length; at++) {
      if (bytes[at] === LINE_FEED || bytes[at] === OPEN_OBJECT) return true
      if (!isBlank(bytes[at])) throw unexpectedAt(bytes, at)
    }
    return isLast
  }

  #isAtExport(bytes: Buffer): boolean {
    return EXPORT_START.test(
      bytes.toString('latin1', this.position, this.position + EXPORT_START_BYTES),
    )
  }

  /**
   * Returns the table for the member names of the scanned object, or undefined if more input is
   * needed.
   */
  #table(bytes: Buffer, isLast: boolean): Table | undefined {
    if (this.#last !== undefined && hasNames(this.#items, bytes, this.#last.names))
      return this.#last.table
    return this.#otherTable(namesOf(this.#items, bytes), isLast)
  }

  #otherTable(names: readonly Buffer[], isLast: boolean): Table | undefined {
    const table = this.#tables.next(`[${names.join()}]`, {
      line: this.line,
      isPlain: (column) =>
        this.kindOf(column) !== 'null' && isPlainCell(asBuffer(this.bytesOf(column)).toString()),
      search: (test) => this.#search(test, isLast),
    })
    this.#last = table && { table, names }
    return table
  }

  /**
   * Searches the later objects for one whose names pass the test. Returns undefined if more input
   * is needed.
   */
  #search(test: (names: string) => boolean, isLast: boolean): LookAheadResult | undefined {
    const { bytes } = this.#views
    const items = new JsonItems(this.#buffer)
    let names: readonly Buffer[] = []
    try {
      for (let at = this.#end; ;) {
        while (at < bytes.length && bytes[at] !== OPEN_OBJECT) at++
        at = items.scan(this.#views, at)
        if (at === INCOMPLETE_JSON) break
        if (hasNames(items, bytes, names)) continue
        names = namesOf(items, bytes)
        if (test(`[${names.join()}]`)) return 'found'
      }
    } catch (error) {
      // The import will end at that invalid object, and report it with its line.
      if (error instanceof InvalidArgumentError) return 'unknown'
      throw error
    }
    if (isLast) return 'absent'
    return bytes.length - this.position < LOOK_AHEAD_BYTES ? undefined : 'unknown'
  }

  kindOf(column: number): CellKind {
    return this.#cells.kindOf(column)
  }

  bytesOf(column: number): Uint8Array {
    return this.#cells.bytesOf(column)
  }

  timeOf(column: number): bigint | undefined {
    return this.#cells === this.#loop ? this.#loop.timeOf(column) : undefined
  }

  placeText(column: number, to: InputTable, field: InputField): void {
    this.#cells.placeText(column, to, field)
  }

  placeHeaders(column: number, to: InputTable): boolean {
    return this.#cells === this.#loop && this.#loop.placeHeaders(column, to)
  }

  jsonOf(column: number): Uint8Array {
    return normalizeInputJson(asBuffer(this.#cells.bytesOf(column)))
  }

  json(): Uint8Array {
    const written = this.#views.bytes.subarray(this.position, this.#end)
    const hasNonFinite = this.#cells === this.#items && this.#items.hasNonFinite
    const json = hasNonFinite ? quoteNonFinite(written) : written
    // With a schema the JSON is not normalized, because the schema must refuse a repeated name, of
    // which the normal form keeps only the last.
    return this.#hasValueSchema ? json : normalizeInputJson(json)
  }
}

/** Returns copies of an object's member names, as they are written. */
function namesOf(items: JsonItems, bytes: Buffer): Buffer[] {
  const names = Array.from({ length: items.count }, (_, item) =>
    bytes.subarray(items.nameStarts[item], items.nameEnds[item]),
  )
  if (names.reduce((sum, name) => sum + name.length, 0) <= MAX_NAMES_BYTES)
    return names.map((name) => Buffer.from(name))
  throw new InvalidArgumentError(
    `its names have more than ${inMebibytes(MAX_NAMES_BYTES)}, which is the limit`,
  )
}

function hasNames(items: JsonItems, bytes: Buffer, names: readonly Buffer[]): boolean {
  if (items.count !== names.length) return false
  for (let item = 0; item < names.length; item++) {
    const name = names[item] ?? bytes
    const start = items.nameStarts[item] ?? 0
    if ((items.nameEnds[item] ?? 0) - start !== name.length) return false
    for (let i = 0; i < name.length; i++) if (bytes[start + i] !== name[i]) return false
  }
  return true
}
