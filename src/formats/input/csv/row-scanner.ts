import { InvalidArgumentError } from '../../../base/errors.ts'
import type { InputField, InputTable } from '../../../records/input-table.ts'
import { MAX_INPUT_COLUMNS } from '../limits.ts'
import type { JsonMember, RowBuffer } from '../row-buffer.ts'
import { CARRIAGE_RETURN, LINE_FEED } from '../text-reader.ts'
import { Views } from '../../../base/bytes/views.ts'

/**
 * The ways to escape a quote inside a quoted field: doubled as in RFC 4180, or with a backslash.
 * With `none`, every quote is ordinary text.
 */
export const QUOTINGS = ['double', 'backslash', 'none'] as const

export interface CsvSyntax {
  /** The byte between fields, which is an ASCII character. */
  readonly delimiter: number
  readonly quoting: (typeof QUOTINGS)[number]
  /** Whether blanks at the start of a field are skipped. */
  readonly skipsBlanks: boolean
  /** Whether a carriage return alone ends a line, as on old Macs. Otherwise it is text. */
  readonly endsAtReturn: boolean
}

/** The result of a scan if the bytes end before the row does. */
export const INCOMPLETE_ROW = -1
/**
 * The result for a field whose opening quote is ordinary text, because the field continues after
 * the next quote.
 */
const NOT_QUOTED = -2

const QUOTE = 0x22
const BACKSLASH = 0x5c
const BLANK = 0x20
const CLOSE_OBJECT = 0x7d

/**
 * Each field is stored as three numbers, here and in `packages/loops/csv.c`: its start, its end and
 * its form.
 */
export const FIELD_NUMBERS = 3
const START = 0
const END = 1
const FORM = 2

/** The bits of a field's form. */
const IS_QUOTED = 1
const HAS_ESCAPES = 2

/**
 * Scans one CSV row at a time, and stores only the positions of its fields. No library is used,
 * because they make a string of every field, and the fast ones cannot distinguish a null, which is
 * an empty field, from an empty text, which is `""`.
 */
export class CsvRowScanner {
  count = 0
  /** The number of line ends in the row, including its own. */
  lines = 0
  /** The number of fields that contain a quote as ordinary text. */
  bareQuotes = 0
  #scanned = new Int32Array(16 * FIELD_NUMBERS)
  /**
   * The array that describes the row's fields, from the index {@link #first} on. It is `#scanned`,
   * or the results of the loop in WebAssembly.
   */
  #numbers: Int32Array = this.#scanned
  #first = 0
  readonly #syntax: CsvSyntax
  readonly #buffer: RowBuffer
  #views = new Views()

  /** @param buffer Receives the unescaped text of the fields that have escapes. */
  constructor(syntax: CsvSyntax, buffer: RowBuffer) {
    this.#syntax = syntax
    this.#buffer = buffer
  }

  /**
   * Scans the row that begins at `start`, and returns the position of the next one, or
   * {@link INCOMPLETE_ROW}. Throws InvalidArgumentError.
   *
   * @param isLast Whether the input ends with these bytes.
   */
  scan(views: Views, start: number, isLast: boolean): number {
    this.moveTo(views, this.#scanned, 0)
    const { bytes } = views
    const { delimiter, quoting, skipsBlanks } = this.#syntax
    this.count = this.lines = this.bareQuotes = 0
    for (let at = start; this.count < MAX_INPUT_COLUMNS; at++) {
      if (skipsBlanks) while (bytes[at] === BLANK) at++
      const isQuoted = at < bytes.length && bytes[at] === QUOTE && quoting !== 'none'
      const end = isQuoted ? this.#scanQuoted(at, isLast) : NOT_QUOTED
      at = end === NOT_QUOTED ? this.#scanUnquoted(at) : end
      if (at === INCOMPLETE_ROW || (at === bytes.length && !isLast)) return INCOMPLETE_ROW
      this.count++
      if (at < bytes.length && bytes[at] === delimiter) continue
      this.lines++
      const next = this.#afterLineEnd(at)
      // A CR at the end of the bytes may be followed by a line feed in the next chunk.
      return next === bytes.length && bytes[next - 1] !== LINE_FEED && !isLast
        ? INCOMPLETE_ROW
        : next
    }
    throw new InvalidArgumentError(
      `it has more than ${MAX_INPUT_COLUMNS} columns, which is the limit`,
    )
  }

  /**
   * Moves to a row that has been scanned already, and whose fields are described in `numbers` from
   * the index `first` on.
   */
  moveTo(views: Views, numbers: Int32Array, first: number): void {
    this.#views = views
    this.#numbers = numbers
    this.#first = first
  }

  /** Whether a field is null, which means empty and without quotes. */
  isNull(field: number): boolean {
    return this.#get(field, START) === this.#get(field, END) && this.#get(field, FORM) === 0
  }

  /** The number of fields up to and including the last one that is not null. */
  get extent(): number {
    let extent = this.count
    while (extent > 0 && this.isNull(extent - 1)) extent--
    return extent
  }

  /**
   * Returns the first three bytes of a field as one number, with letters in lower case, for a fast
   * comparison. Returns 0 for a shorter field and for a quoted one.
   */
  initialsOf(field: number): number {
    const start = this.#get(field, START)
    if (this.#get(field, FORM) !== 0 || this.#get(field, END) < start + 3) return 0
    const { bytes } = this.#views
    return (
      ((bytes[start] ?? 0) << 16) |
      ((bytes[start + 1] ?? 0) << 8) |
      (bytes[start + 2] ?? 0) |
      0x202020
    )
  }

  /** The input bytes, to which {@link startOf} refers. */
  get written(): Buffer {
    return this.#views.bytes
  }

  startOf(field: number): number {
    return this.#get(field, START)
  }

  /** Returns the number of bytes of a field as it is written, before unescaping. */
  lengthOf(field: number): number {
    return this.#get(field, END) - this.#get(field, START)
  }

  bytesOf(field: number): Uint8Array {
    if (this.#hasEscapes(field)) return this.#buffer.since(this.#unescape(field))
    return this.#views.of(this.#get(field, START), this.#get(field, END))
  }

  /** Makes a field's bytes the key or value of the next row of `to`. */
  place(field: number, to: InputTable, as: InputField): void {
    if (this.#hasEscapes(field)) return this.#buffer.place(this.#unescape(field), to, as)
    const start = this.#get(field, START)
    to.setRange(to.count, as, this.#views, start, this.#get(field, END) - start)
  }

  #hasEscapes(field: number): boolean {
    return (this.#get(field, FORM) & HAS_ESCAPES) !== 0
  }

  /** Writes the unescaped text of a field to the buffer, and returns its start there. */
  #unescape(field: number): number {
    const start = this.#get(field, START)
    const end = this.#get(field, END)
    const { bytes } = this.#views
    const buffer = this.#buffer
    const target = buffer.reserve(end - start)
    const first = buffer.length
    let to = first
    for (let at = start; at < end; at++) target[to++] = bytes[this.#isEscape(at) ? ++at : at] ?? 0
    buffer.length = to
    return first
  }

  /**
   * Writes the row as a JSON object. `target` must not be the buffer that the constructor was
   * given.
   */
  writeJson(members: readonly JsonMember[], target: RowBuffer): void {
    for (const { column, prefix, prefixBytes } of members) {
      target.range(prefix, 0, prefixBytes)
      if (this.isNull(column)) target.ascii('null')
      else if (this.#hasEscapes(column)) target.jsonString(this.bytesOf(column))
      else target.jsonString(this.#views.bytes, this.#get(column, START), this.#get(column, END))
    }
    target.byte(CLOSE_OBJECT)
  }

  /** Whether the byte at `at` in a quoted field is an escape for the next byte. */
  #isEscape(at: number): boolean {
    const { bytes } = this.#views
    if (bytes[at] === QUOTE) return bytes[at + 1] === QUOTE
    if (bytes[at] !== BACKSLASH || this.#syntax.quoting !== 'backslash') return false
    return bytes[at + 1] === QUOTE || bytes[at + 1] === BACKSLASH
  }

  /** Scans a field without quotes, and returns the position after it. */
  #scanUnquoted(start: number): number {
    const { bytes } = this.#views
    const { delimiter } = this.#syntax
    let hasQuote = false
    let at = start
    for (; at < bytes.length; at++) {
      const byte = bytes[at] ?? 0
      if (byte === delimiter) break
      if (byte > QUOTE) continue
      if (byte === QUOTE) hasQuote = true
      else if (byte <= CARRIAGE_RETURN && this.#afterLineEnd(at) > at) break
    }
    if (hasQuote) this.bareQuotes++
    this.#set(start, at, 0)
    return at
  }

  /**
   * Scans a field that begins with a quote. Returns the position after it, `NOT_QUOTED` or
   * `INCOMPLETE_ROW`.
   */
  #scanQuoted(start: number, isLast: boolean): number {
    const { bytes } = this.#views
    let isEscaped = false
    let lines = 0
    for (let at = start + 1; at < bytes.length; at++) {
      const byte = bytes[at]
      if (byte === LINE_FEED) lines++
      if (byte !== QUOTE && byte !== BACKSLASH) continue
      if (this.#isEscape(at)) {
        isEscaped = true
        at++
      } else if (byte === QUOTE) {
        const end = this.#afterClosingQuote(at)
        if (end === NOT_QUOTED) return end
        this.#set(start + 1, at, isEscaped ? IS_QUOTED | HAS_ESCAPES : IS_QUOTED)
        this.lines += lines
        return end
      }
    }
    if (!isLast) return INCOMPLETE_ROW
    throw new InvalidArgumentError('a field begins with a quote that is never closed', {
      hint: '--quoting none takes all quotes for text',
    })
  }

  /**
   * Returns the end of the field if only blanks follow this quote in it, and otherwise
   * `NOT_QUOTED`.
   */
  #afterClosingQuote(quote: number): number {
    const { bytes } = this.#views
    const { delimiter, quoting } = this.#syntax
    let at = quote + 1
    while (at < bytes.length && bytes[at] === BLANK && delimiter !== BLANK) at++
    if (at === bytes.length || bytes[at] === delimiter || this.#afterLineEnd(at) > at) return at
    if (bytes[quote - 1] !== BACKSLASH || quoting !== 'double') return NOT_QUOTED
    throw new InvalidArgumentError('a quote inside a quoted field has a backslash before it', {
      hint: '--quoting backslash reads such fields, and --quoting none takes all quotes for text',
    })
  }

  /**
   * Returns the start of the next line if a line ends at `at`, and otherwise `at`. Python on
   * Windows ends lines with CR CR LF.
   */
  #afterLineEnd(at: number): number {
    const { bytes } = this.#views
    let end = at
    while (end < bytes.length && end < at + 2 && bytes[end] === CARRIAGE_RETURN) end++
    if (end === bytes.length) return end
    if (bytes[end] === LINE_FEED) return end + 1
    return end > at && this.#syntax.endsAtReturn ? at + 1 : at
  }

  #set(start: number, end: number, form: number): void {
    const at = FIELD_NUMBERS * this.count
    if (at === this.#scanned.length) {
      this.#scanned = new Int32Array(2 * at)
      this.#scanned.set(this.#numbers)
      this.#numbers = this.#scanned
    }
    this.#scanned[at + START] = start
    this.#scanned[at + END] = end
    this.#scanned[at + FORM] = form
  }

  #get(field: number, which: number): number {
    return this.#numbers[this.#first + FIELD_NUMBERS * field + which] ?? 0
  }
}
