import { parse as parseLossless, stringify as stringifyLossless } from 'lossless-json'
import { InvalidArgumentError } from '../../../errors.ts'
import { compactJson } from '../../../text/compact-json.ts'
import { inMebibytes, MAX_NAMES_BYTES } from '../limits.ts'
import { atLine, type ParsedRecord } from '../record.ts'
import { RowBuffer } from '../row-buffer.ts'
import type { CellKind, Row } from '../row.ts'
import { Table, type TableOptions } from '../table.ts'
import { LINE_FEED, type TextReader } from '../text-reader.ts'
import { asBuffer, Views } from '../../../bytes/views.ts'
import {
  CLOSE_LIST,
  COMMA,
  INCOMPLETE,
  isBlank,
  JsonItems,
  notJson,
  OPEN_LIST,
  OPEN_OBJECT,
  unexpectedAt,
} from './items.ts'

/** What came last outside the objects. */
type Place = 'start' | '[' | 'object' | ',' | ']'

/** The tables of so many sets of names are kept, if their names are short. */
const MAX_TABLES = 1000
const MAX_KEPT_NAMES_LENGTH = 4096
/** Objects whose names are data could each have another column to note. */
const MAX_NOTED_COLUMNS = 20
/** A byte order mark in UTF-8. Files that were joined have one where each of them began. */
const MARK = Buffer.from('\ufeff')

/** Reads JSON objects, however they are laid out: one on each line, indented, or in a list. Each object is a row. */
export class JsonReader implements TextReader, Row {
  position = 0
  line = 1
  readonly #options: TableOptions
  readonly #buffer = new RowBuffer()
  readonly #items = new JsonItems(this.#buffer)
  readonly #tables = new Map<string, Table>()
  readonly #noted = new Set<string>()
  /** The table of the last object, and its names as they were written. The next object seldom has others. */
  #last: { readonly table: Table; readonly names: readonly Buffer[] } | undefined
  #views = new Views()
  #end = 0
  #place: Place = 'start'
  #isList = false

  constructor(options: TableOptions) {
    this.#options = options
  }

  *read(bytes: Buffer, isLast: boolean): Generator<ParsedRecord, void, void> {
    this.#views = new Views(bytes)
    this.position = 0
    try {
      while (this.#findObject(bytes)) {
        this.#end = this.#items.scan(this.#views, this.position)
        if (this.#end === INCOMPLETE && isLast)
          throw notJson('the input ends before the object does')
        if (this.#end === INCOMPLETE || !this.#isLineComplete(bytes, isLast)) return
        this.#buffer.length = 0
        yield this.#table(bytes).recordOf(this)
        this.#place = 'object'
        this.position = this.#end
        this.line += this.#items.lineFeeds
      }
      if (isLast && this.#isList) throw notJson('the input ends before the list does')
    } catch (error) {
      throw atLine(error, this.line)
    }
  }

  /** Advances to the next object; false if the bytes end before one. */
  #findObject(bytes: Buffer): boolean {
    for (; this.position < bytes.length; this.position++) {
      const byte = bytes[this.position]
      const place = this.#place
      const needsComma = this.#isList && place === 'object'
      if (byte === OPEN_OBJECT && !needsComma && place !== ']') return true
      if (byte === LINE_FEED) this.line++
      if (isBlank(byte)) continue
      if (byte === OPEN_LIST && (place === 'start' || place === ']')) this.#place = '['
      else if (byte === COMMA && needsComma) this.#place = ','
      else if (byte === CLOSE_LIST && (place === '[' || needsComma)) this.#place = ']'
      else if (MARK.equals(bytes.subarray(this.position, this.position + MARK.length)))
        this.position += MARK.length - 1
      else
        throw Object.assign(
          unexpectedAt(bytes, this.position),
          place === 'start' ? {} : { hint: 'each record must be a JSON object' },
        )
      this.#isList = this.#place === '[' || this.#place === ','
    }
    return false
  }

  /** A line is refused as a whole if something follows its object, so the rest of the line has to be seen first. */
  #isLineComplete(bytes: Buffer, isLast: boolean): boolean {
    if (this.#isList) return true
    for (let at = this.#end; at < bytes.length; at++) {
      if (bytes[at] === LINE_FEED || bytes[at] === OPEN_OBJECT) return true
      if (!isBlank(bytes[at])) throw unexpectedAt(bytes, at)
    }
    return isLast
  }

  #table(bytes: Buffer): Table {
    const items = this.#items
    if (this.#last !== undefined && hasNames(items, bytes, this.#last.names))
      return this.#last.table
    const written = Array.from({ length: items.count }, (_, item) =>
      bytes.subarray(items.nameStarts[item], items.nameEnds[item]),
    )
    if (written.reduce((sum, name) => sum + name.length, 0) > MAX_NAMES_BYTES) {
      throw new InvalidArgumentError(
        `its names have more than ${inMebibytes(MAX_NAMES_BYTES)}, which is the limit`,
      )
    }
    const list = `[${written.join()}]`
    const table = this.#tables.get(list) ?? this.#newTable(JSON.parse(list) as string[])
    if (this.#tables.size < MAX_TABLES && list.length <= MAX_KEPT_NAMES_LENGTH)
      this.#tables.set(list, table)
    this.#last = { table, names: written.map((name) => Buffer.from(name)) }
    return table
  }

  #newTable(names: readonly string[]): Table {
    const table = new Table(names, this.#options, this.#options.encodings.value)
    if (this.#noted.size >= MAX_NOTED_COLUMNS) return table
    const dropped = table.dropped.filter((name) => !this.#noted.has(name))
    for (const name of dropped) this.#noted.add(name)
    table.noteDropped(dropped)
    return table
  }

  kindOf(column: number): CellKind {
    return this.#items.kindOf(column)
  }

  bytesOf(column: number): Uint8Array {
    return this.#items.bytesOf(column)
  }

  jsonOf(column: number): Uint8Array {
    return normalJson(asBuffer(this.#items.bytesOf(column)))
  }

  json(): Uint8Array {
    return normalJson(this.#views.bytes.subarray(this.position, this.#end))
  }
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

/** Escapes that are not needed, and names that are integers: `JSON.stringify` writes these in another way. */
const NOT_NORMAL = /\\[u/]|"\d+":/
/** Larger JSON would take too much of the heap as objects. */
const MAX_PARSED_BYTES = 4 * 1024 * 1024

/** JSON as `JSON.stringify` writes it, but with all digits of its numbers. */
function normalJson(json: Buffer): Buffer {
  const compact = compactJson(json) ?? json
  if (compact.length > MAX_PARSED_BYTES || !NOT_NORMAL.test(compact.toString('latin1')))
    return compact
  const parsed = parseLossless(compact.toString(), null, {
    onDuplicateKey: ({ newValue }) => newValue,
  })
  return Buffer.from(stringifyLossless(parsed) ?? 'null')
}
