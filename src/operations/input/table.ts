import { asBuffer } from '../../bytes/views.ts'
import { InvalidArgumentError } from '../../errors.ts'
import { partitionNameOf } from '../export/partition-name.ts'
import type { Encoding, Encodings } from '../read/record-json.ts'
import { type ColumnChoice, type Layout, layoutOf } from './columns.ts'
import { decodeBytes } from './encoding.ts'
import { exactBytesOf, parseHeaders } from './json/record-fields.ts'
import { jsonKindOf } from './json/items.ts'
import { type Headers, listed, NO_HEADERS, type ParsedRecord, quoted } from './record.ts'
import type { Row } from './row.ts'
import { timestampOf } from './timestamp.ts'

/** How rows become records, in every format. */
export interface TableOptions {
  /** Undefined where only records are accepted, and no other tables. */
  readonly columns: ColumnChoice | undefined
  /** Of keys and values that are text, unless the table has columns that say it. */
  readonly encodings: Encodings
  readonly onNote: (text: string) => void
}

/** The fields that hold a name or a word are not read beyond this. */
const MAX_WORD_BYTES = 1024

/** Makes records of the rows of one table. All methods throw InvalidArgumentError. */
export class Table {
  readonly #layout: Layout
  readonly #options: TableOptions
  readonly #headerEncoding: Encoding
  /** The last text of each column that seldom changes, so that it does not become a new string for each row. */
  readonly #words: ({ readonly bytes: Uint8Array; readonly text: string } | undefined)[] = []
  #partition: { topic?: unknown; partition?: unknown; name?: string | undefined } = {}

  /**
   * @param names undefined for an empty column
   * @param headerEncoding of the values of headers
   */
  constructor(
    names: readonly (string | undefined)[],
    options: TableOptions,
    headerEncoding: Encoding = 'utf8',
  ) {
    this.#layout = layoutOf(names, options.columns)
    this.#options = options
    this.#headerEncoding = headerEncoding
  }

  /** The columns whose contents reach no record. */
  get dropped(): readonly string[] {
    return this.#layout.dropped
  }

  /** Tells the user that these columns reach no record. */
  noteDropped(names = this.dropped): void {
    if (names.length === 0) return
    const what =
      names.length === 1 ? `the column ${listed(names)} is` : `the columns ${listed(names)} are`
    const flag =
      this.#options.columns === undefined ? '"kafkats import --whole-row"' : '--whole-row'
    this.#options.onNote(`${what} left out; ${flag} keeps all columns, as a JSON value`)
  }

  recordOf(row: Row): ParsedRecord {
    const layout = this.#layout
    if (layout.isControl !== -1) this.#refuseControl(row)
    return {
      timestamp: layout.timestamp === -1 ? undefined : timestampOf(row, layout.timestamp),
      key: this.#bytesOf(row, layout.key, layout.keyEncoding, 'key'),
      value: layout.isWholeRow
        ? row.json()
        : this.#bytesOf(row, layout.value, layout.valueEncoding, 'value'),
      headers: layout.headers === -1 ? NO_HEADERS : this.#headersOf(row, layout.headers),
      partition: layout.partition === -1 ? undefined : this.#partitionOf(row),
    }
  }

  #bytesOf(
    row: Row,
    column: number,
    encodingColumn: number,
    field: 'key' | 'value',
  ): Uint8Array | null {
    const kind = column === -1 ? 'null' : row.kindOf(column)
    if (kind === 'null') return null
    const bytes = row.bytesOf(column)
    if (kind === 'text')
      return decodeBytes(bytes, this.#encodingOf(row, encodingColumn, field), field)
    if (kind === 'bytes') return bytes
    const isChosen = this.#options.columns?.[field] !== undefined
    const exact = isChosen ? undefined : exactBytesOf(bytes, field)
    if (exact !== undefined) return exact
    if (this.#layout.takesJson) return row.jsonOf?.(column) ?? bytes
    throw notBytes(bytes, field, this.#options.columns !== undefined)
  }

  #encodingOf(row: Row, column: number, field: 'key' | 'value'): Encoding {
    const word = this.#wordOf(row, column)
    if (word === undefined)
      return field === 'key' ? this.#options.encodings.key : this.#options.encodings.value
    if (word === 'utf8' || word === 'base64' || word === 'hex') return word
    throw new InvalidArgumentError(`${quoted(word)} is not an encoding: give utf8, base64 or hex`)
  }

  #headersOf(row: Row, column: number): Headers {
    return row.kindOf(column) === 'null'
      ? NO_HEADERS
      : parseHeaders(row.bytesOf(column), this.#headerEncoding)
  }

  #partitionOf(row: Row): string | undefined {
    const layout = this.#layout
    const topic = this.#wordOf(row, layout.topic)
    const partition = this.#wordOf(row, layout.partition) ?? null
    if (topic === undefined && row.kindOf(layout.partition) === 'json') return undefined
    if (topic !== this.#partition.topic || partition !== this.#partition.partition) {
      this.#partition = { topic, partition, name: partitionNameOf(topic, partition) }
    }
    return this.#partition.name
  }

  /** Only a commit or an abort writes control records. */
  #refuseControl(row: Row): void {
    const word = this.#wordOf(row, this.#layout.isControl)
    if (word === undefined || word === 'false' || /^(?:false|0|)$/i.test(word)) return
    throw new InvalidArgumentError('isControl: a control record cannot be appended', {
      hint: 'export or read the records without --control',
    })
  }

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

function isSame(a: Uint8Array, b: Uint8Array): boolean {
  if (a.length !== b.length) return false
  for (let i = 0; i < a.length; i++) if (a[i] !== b[i]) return false
  return true
}

function notBytes(json: Uint8Array, field: string, hasFlags: boolean): InvalidArgumentError {
  const start = asBuffer(json).toString('latin1', 0, MAX_WORD_BYTES)
  const flags = `--${field}-column ${field} takes it as JSON, and --whole-row makes a JSON value of each row`
  const hint = /^\{"type":.*"data":/.test(start)
    ? '"kafkats read --decoder none" prints records as they are'
    : hasFlags
      ? flags
      : `"kafkats import" takes it as JSON with --${field}-column ${field}`
  return new InvalidArgumentError(
    `${field} is ${jsonKindOf(json)}; give a string, null, or {"base64":"…"}`,
    { hint },
  )
}
