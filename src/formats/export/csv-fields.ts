/**
 * Spreads a decoded key or value over CSV columns, one for each field, for the table that
 * formats/export/csv-table.ts writes.
 */
import { zeroedBuffer } from '../../base/platform/allocation.ts'
import {
  afterDigits,
  LETTER_F,
  LETTER_N,
  LETTER_T,
  MINUS,
  OPEN_LIST,
  OPEN_OBJECT,
  QUOTE,
} from '../../base/text/json-scan.ts'
import type { TextBuffer } from '../../base/text/text-buffer.ts'
import { ByteView, type RecordView } from '../../read/selection/record-view.ts'
import { type ColumnType, TypedValue } from '../decode/types/column-type.ts'
import { ABSENT, JsonMembers } from '../decode/json-members.ts'
import { findJsonRange, JsonValue } from '../decode/json-text.ts'
import { typeWithJson } from '../decode/types/inferred-type.ts'
import type { CsvCells } from './csv-cells.ts'
import {
  fieldTypeOf,
  findTimeWriter,
  hasTimeColumns,
  jsonTimesWriter,
  type TimesWriter,
} from './csv-times.ts'
import { type DecodedTypes, guessTest, isUndecoded, typeMismatchError } from './decoded-types.ts'
import type { Part } from '../decode/part.ts'

/**
 * Matches the field names that are written as `["name"]` in a column's name. After a dot they could
 * be mistaken for another path, or be changed by a program that reads the file.
 */
const UNCLEAR_NAME = /^$|^\s|\s$|[.[\p{Cc}\p{Surrogate}]/u
const NUMBER_KINDS: readonly ColumnType['kind'][] = ['int', 'integer', 'long', 'float', 'double']

const range = new ByteView()

/**
 * The CSV columns of either the decoded keys or the decoded values. The cells are copied from the
 * decoder's text or JSON, so numbers keep all their digits.
 */
export class DecodedCsvColumns {
  readonly names: readonly string[]
  readonly #part: Part
  readonly #cells: CsvCells
  readonly #root: Field
  readonly #isText: boolean
  /** Whether the table has an extra column for the bytes that could not be decoded. */
  readonly #takesUndecoded: boolean
  /**
   * Whether a decoder's result fits the columns. It is checked only while their types are a guess.
   */
  readonly #fits: (decoded: unknown) => boolean

  constructor(part: Part, types: DecodedTypes, cells: CsvCells) {
    const { [part]: type, undecoded, isGuess, withSchemas } = types
    this.names = namesOf(type, part)
    this.#part = part
    this.#cells = cells
    this.#root = new Field(part, type, cells, withSchemas?.includes(part) === true)
    this.#isText = type.kind === 'string'
    this.#takesUndecoded = undecoded.includes(part)
    this.#fits = isGuess === true ? guessTest(type) : () => true
  }

  /**
   * Writes the cells of a record's key or value, each followed by the delimiter. Throws
   * InvalidInputError if it does not fit the columns.
   */
  write(out: TextBuffer, view: RecordView): void {
    if (!this.#write(out, view)) throw typeMismatchError(view, this.#part)
  }

  #write(out: TextBuffer, view: RecordView): boolean {
    const part = this.#part
    const { record, context } = view
    const isNull = context.isControl || view[part].length < 0
    if (isNull || isUndecoded(view, part)) {
      this.#root.writeEmpty(out)
      return isNull || this.#takesUndecoded
    }
    const decoded = record?.decoded?.[part]
    // Plain JSON is checked against the columns while its cells are written, and any other result
    // beforehand.
    const isUntyped = decoded instanceof JsonValue
    if (!isUntyped && !this.#fits(decoded)) return false
    let json = findJsonRange(decoded)
    if (json === undefined) {
      // The record has the JSON as a Buffer, or `'text'` if the part is a string whose bare text is
      // in the view.
      const recordJson = record?.[`${part}Json`]
      if (recordJson === 'text' && this.#isText) {
        this.#cells.write(out, view[part])
        out.byte(this.#cells.delimiter)
        return true
      }
      const text = (): string => JSON.stringify(view[part].toBuffer()?.toString())
      json = new JsonValue(recordJson instanceof Buffer ? recordJson : Buffer.from(text()))
    }
    const from = decoded instanceof TypedValue ? decoded.type : undefined
    return this.#root.write(out, json.source, json.start, json.end, from, isUntyped)
  }
}

/**
 * Returns the names of a type's columns. They are paths in the syntax of `--where`, so no two are
 * equal.
 */
function namesOf(type: ColumnType, path: string): string[] {
  if (type.kind !== 'record' || type.fields.size === 0) return [path]
  return [...type.fields].flatMap(([name, each]) =>
    namesOf(each, path + (UNCLEAR_NAME.test(name) ? `[${JSON.stringify(name)}]` : `.${name}`)),
  )
}

/**
 * A node in the tree of columns. An object with fields has the cells of its fields, and any other
 * type has one cell.
 */
class Field {
  readonly #name: string
  readonly #type: ColumnType
  readonly #kind: ColumnType['kind']
  readonly #cells: CsvCells
  readonly #fields: readonly Field[]
  readonly #members: JsonMembers | undefined
  /** The output for a null, which is one delimiter for each cell. */
  readonly #empty: Buffer
  readonly #takesNumbers: boolean
  /**
   * Whether a whole number is written with `.0`. That is done for the floats and doubles of a
   * schema, because readers of CSV infer a column's type from its cells.
   */
  readonly #needsPoint: boolean
  readonly #hasTimes: boolean
  /** The writer of a cell that is a time, or a list with times. It is undefined for other cells. */
  readonly #writeTimes: TimesWriter | undefined

  constructor(name: string, type: ColumnType, cells: CsvCells, hasSchema: boolean) {
    const fields = type.kind === 'record' ? [...type.fields] : []
    this.#name = name
    this.#type = type
    this.#kind = type.kind
    this.#cells = cells
    this.#fields = fields.map(([each, itsType]) => new Field(each, itsType, cells, hasSchema))
    this.#members = fields.length > 0 ? new JsonMembers(fields.map(([each]) => each)) : undefined
    const width = this.#fields.reduce((sum, field) => sum + field.#empty.length, 0)
    this.#empty = zeroedBuffer(Math.max(width, 1)).fill(cells.delimiter)
    this.#needsPoint = hasSchema && (type.kind === 'double' || type.kind === 'float')
    this.#hasTimes = hasTimeColumns(type)
    this.#takesNumbers = NUMBER_KINDS.includes(type.kind) && !this.#hasTimes
    this.#writeTimes =
      this.#hasTimes && type.kind === 'list' ? jsonTimesWriter(type) : findTimeWriter(type)
  }

  writeEmpty(out: TextBuffer): void {
    out.bytes(this.#empty)
  }

  /**
   * Writes the cells for a range of valid JSON without whitespace. Returns false if the value does
   * not fit the columns.
   *
   * @param from the value's type in its own record's schema, if it has one
   * @param isUntyped whether the value is plain JSON, whose type has not been checked against the
   * column's yet
   */
  write(
    out: TextBuffer,
    bytes: Buffer,
    start: number,
    end: number,
    from: ColumnType | undefined,
    isUntyped: boolean,
  ): boolean {
    const first = start === ABSENT ? LETTER_N : (bytes[start] ?? 0)
    const members = this.#members
    if (first === LETTER_N) this.writeEmpty(out)
    else if (members === undefined) {
      const fits =
        !isUntyped ||
        this.#acceptsAll(first) ||
        typeWithJson(this.#type, bytes, start, end) === this.#type
      if (!fits) return false
      this.#writeCell(out, bytes, start, end, from)
      out.byte(this.#cells.delimiter)
    } else {
      if (first !== OPEN_OBJECT || !members.find(bytes, start, end)) return false
      const { starts, ends } = members
      let index = 0
      for (const field of this.#fields) {
        const type = field.#hasTimes ? fieldTypeOf(from, field.#name) : undefined
        if (!field.write(out, bytes, starts[index] ?? ABSENT, ends[index++] ?? 0, type, isUntyped))
          return false
      }
    }
    return true
  }

  /**
   * Whether the column accepts every JSON value that begins with the byte `first`. A cell looks the
   * same for all types of numbers and of list items, so a new such type does not force the export
   * to start again.
   */
  #acceptsAll(first: number): boolean {
    const kind = this.#kind
    if (kind === 'json') return true
    switch (first) {
      case QUOTE:
        return kind === 'string'
      case OPEN_LIST:
        return kind === 'list' && !this.#hasTimes
      case OPEN_OBJECT:
        return false
      case LETTER_T:
      case LETTER_F:
        return kind === 'boolean'
      default:
        return this.#takesNumbers
    }
  }

  #writeCell(
    out: TextBuffer,
    bytes: Buffer,
    start: number,
    end: number,
    from: ColumnType | undefined,
  ): void {
    const cells = this.#cells
    const first = bytes[start]
    if (this.#writeTimes !== undefined) {
      const before = out.length
      this.#writeTimes(out, bytes, start, end, from)
      cells.finish(out, before)
    } else if (first === QUOTE && this.#kind !== 'json') cells.writeString(out, bytes, start, end)
    else if (first === QUOTE || first === OPEN_LIST || first === OPEN_OBJECT)
      cells.write(out, range.set(bytes, start, end - start))
    else {
      out.bytes(bytes, start, end)
      if (this.#needsPoint && afterDigits(bytes, first === MINUS ? start + 1 : start, end) === end)
        out.ascii('.0')
    }
  }
}
