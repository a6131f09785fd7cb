/**
 * Finds chosen fields in the bytes of a JSON value without parsing it into objects, for code that
 * tests millions of records. A "checked" string or number is one whose syntax
 * base/text/json-scan.ts has validated. As in that file, each `after…` function returns the
 * position after what it has scanned, or `NOT_JSON`. The "loop" is the WebAssembly scanner of
 * base/text/json-loop.ts.
 */
import { type ByteWindow, findJsonLoop, type WantedField } from './json-loop.ts'
import {
  afterBlanks,
  afterColon,
  afterStringIn,
  afterValue,
  BACKSLASH,
  BLANK,
  CLOSE_LIST,
  CLOSE_OBJECT,
  COLON,
  COMMA,
  LETTER_F,
  LETTER_N,
  LETTER_T,
  NOT_JSON,
  numberAt,
  OPEN_LIST,
  OPEN_OBJECT,
  QUOTE,
  stringAt,
} from './json-scan.ts'
import type { JsonTimestamp } from './json-timestamp.ts'
import { quoteNonFinite } from './non-finite.ts'

export type JsonFieldKind = 'missing' | 'null' | 'true' | 'false' | 'number' | 'string' | 'nested'

const NOTHING = Buffer.alloc(0)

/** A string that is compared with JSON strings, mostly by their bytes and without decoding them. */
export class WantedString {
  readonly text: string
  /** The text in quotes. It is undefined if a difference in the bytes would not prove a difference in the texts. */
  readonly quoted: Buffer | undefined

  constructor(text: string) {
    const quoted = JSON.stringify(text)
    this.text = text
    this.quoted = /[\\\ufffd]/.test(quoted) ? undefined : Buffer.from(quoted)
  }

  /**
   * Whether the checked JSON string from `start` up to `end`, including its quotes, equals this
   * string.
   */
  isAt(bytes: Buffer, start: number, end: number): boolean {
    const quoted = this.quoted
    if (quoted !== undefined) {
      let same = 1
      while (same < quoted.length && bytes[start + same] === quoted[same]) same++
      if (same === quoted.length) return true
      // A different byte proves a different text, unless it begins an escape, which must be
      // decoded.
      if (bytes[start + same] !== BACKSLASH) return false
    }
    return stringAt(bytes, start, end) === this.text
  }
}

/** A field and all fields inside it, each before its children. */
interface FieldTree {
  readonly fields: readonly JsonField[]
  /**
   * The same fields for the WebAssembly scanner, or undefined if one of their names cannot be
   * compared by its bytes.
   */
  readonly wanted: readonly WantedField[] | undefined
}

/**
 * A JSON value, or a field in it. Declare the wanted fields with {@link fieldAt}, and each
 * {@link read} then finds where they lie in the bytes. All other fields are only validated. As in
 * JavaScript, the last of two equal names counts, and an array has a `length`.
 */
export class JsonField {
  kind: JsonFieldKind = 'missing'
  readonly #name: WantedString
  /** The array index that the name stands for, or -1 if the name is not a number. */
  readonly #index: number
  readonly #children: JsonField[] = []
  #bytes: Buffer = NOTHING
  #view: DataView | undefined
  #tree: FieldTree | undefined
  #start = 0
  #end = 0
  /** The field's numeric value if the WebAssembly scanner has computed it, and otherwise NaN. */
  #number = Number.NaN
  /**
   * Whether a caller has asked for this field. {@link readIn} skips a field that only leads to
   * others.
   */
  #isWanted = false

  constructor(name = '') {
    this.#name = new WantedString(name)
    this.#index = /^(?:0|[1-9]\d{0,8})$/.test(name) ? Number(name) : -1
  }

  /**
   * Declares that the field at a path of names is wanted, and returns the object that each read
   * updates for it.
   */
  fieldAt([name, ...rest]: readonly string[]): JsonField {
    // The parent of `length` is wanted too, because an array's length is set when the array is
    // located.
    this.#isWanted ||= name === undefined || name === 'length'
    if (name === undefined) return this
    this.#tree = undefined
    let child = this.#children.find((each) => each.#name.text === name)
    if (child === undefined) this.#children.push((child = new JsonField(name)))
    return child.fieldAt(rest)
  }

  /**
   * Scans a JSON value, and locates the declared fields. Returns false if the range is not JSON.
   * The fields are valid as long as the bytes are. `NaN` and `Infinity` in an object or an array
   * are read as strings.
   */
  read(bytes: Buffer, start: number, end: number): boolean {
    const after = this.#afterOwnValue(bytes, afterBlanks(bytes, start, end), end)
    if (after !== NOT_JSON) return afterBlanks(bytes, after, end) === end
    // The scan has failed. An object or an array gets a second one, with quotes around any `NaN`
    // and `Infinity`.
    if (this.kind !== 'nested') return false
    const written = bytes.subarray(start, end)
    const json = quoteNonFinite(written)
    return json !== written && this.read(json, 0, json.length)
  }

  /**
   * Like {@link read}, for one of many values in the same buffer. It uses the faster WebAssembly
   * scanner where it can.
   */
  readIn(window: ByteWindow, start: number, end: number): boolean {
    const { bytes } = window
    const { fields, wanted } = (this.#tree ??= this.#newTree())
    const loop = findJsonLoop()
    if (wanted === undefined || loop?.read(window, start, end, wanted) !== true)
      return this.read(bytes, start, end)
    // Children are updated first, so that an array can then overwrite its child `length`.
    for (let i = fields.length - 1; i >= 0; i--) {
      const field = fields[i] as JsonField
      if (!field.#isWanted) continue
      const at = loop.startOf(i)
      if (at === -1) field.kind = 'missing'
      else {
        field.#end = loop.endOf(i)
        field.#number = loop.numberOf(i)
        if (field.#beginAt(bytes, at) === OPEN_LIST) field.#setLength(loop.itemCountOf(i))
      }
    }
    return true
  }

  #newTree(): FieldTree {
    const fields = this.#withDescendants()
    const wanted = fields.flatMap((field) => {
      const { quoted } = field.#name
      const fieldCount = field.#withDescendants().length
      return quoted === undefined ? [] : [{ quoted, index: field.#index, fieldCount }]
    })
    return { fields, wanted: wanted.length === fields.length ? wanted : undefined }
  }

  #withDescendants(all: JsonField[] = []): JsonField[] {
    all.push(this)
    for (const child of this.#children) child.#withDescendants(all)
    return all
  }

  /** The text of a string, or any other value as it is written. */
  text(): string {
    return this.kind === 'string'
      ? stringAt(this.#bytes, this.#start, this.#end)
      : this.#bytes.toString('utf8', this.#start, this.#end)
  }

  /** A byte of the value as it is written, with its quotes. A negative index counts from the end. */
  byteAt(index: number): number {
    return this.#bytes[(index < 0 ? this.#end : this.#start) + index] ?? 0
  }

  is(wanted: WantedString): boolean {
    return this.kind === 'string' && wanted.isAt(this.#bytes, this.#start, this.#end)
  }

  /**
   * Parses the field into `into`. Returns false unless the field is a string with the kind of time
   * that `into` reads.
   */
  readTimestamp(into: JsonTimestamp): boolean {
    return this.kind === 'string' && into.read(this.#bytes, this.#start, this.#end)
  }

  /** Whether a cheap test proves that the field is not this time. False proves nothing. */
  plainlyDiffersFrom(timestamp: JsonTimestamp): boolean {
    return this.kind === 'string' && timestamp.plainlyDiffers(this.#bytes, this.#start, this.#end)
  }

  /** Returns the value of a numeric field as the nearest double. */
  number(): number {
    return Number.isNaN(this.#number) ? numberAt(this.#bytes, this.#start, this.#end) : this.#number
  }

  #forgetChildren(): void {
    for (const child of this.#children) {
      child.kind = 'missing'
      if (child.#children.length > 0) child.#forgetChildren()
    }
  }

  /** Records that the field's value begins at `start`, and returns its first byte. */
  #beginAt(bytes: Buffer, start: number): number {
    const first = bytes[start] ?? 0
    this.kind = kindOf(first)
    if (this.#bytes !== bytes) {
      this.#bytes = bytes
      this.#view = undefined
    }
    this.#start = start
    return first
  }

  /**
   * Scans this field's value and locates its children. Returns the position after the value, or
   * `NOT_JSON`.
   */
  #afterOwnValue(bytes: Buffer, start: number, end: number): number {
    const first = this.#beginAt(bytes, start)
    this.#number = Number.NaN
    if (this.#children.length > 0) {
      this.#forgetChildren()
      if (first === OPEN_OBJECT) return (this.#end = this.#afterObject(bytes, start, end))
      if (first === OPEN_LIST) return (this.#end = this.#afterList(bytes, start, end))
    }
    return (this.#end = afterValue(bytes, start, end))
  }

  #afterObject(bytes: Buffer, start: number, end: number): number {
    let at = afterBlanks(bytes, start + 1, end)
    if (at < end && bytes[at] === CLOSE_OBJECT) return at + 1
    const view = (this.#view ??= new DataView(bytes.buffer, bytes.byteOffset, bytes.length))
    // Most JSON has no blanks, so each step first tries the form without them.
    for (;;) {
      const nameEnd = afterStringIn(view, bytes, at, end)
      if (nameEnd === NOT_JSON) return NOT_JSON
      const first = bytes[nameEnd + 1] ?? 0
      const value =
        bytes[nameEnd] === COLON && first > BLANK ? nameEnd + 1 : afterColon(bytes, nameEnd, end)
      if (value === NOT_JSON) return NOT_JSON
      const child = this.#childNamed(bytes, at, nameEnd)
      if (child !== undefined) at = child.#afterOwnValue(bytes, value, end)
      else if (bytes[value] === QUOTE) at = afterStringIn(view, bytes, value, end)
      else at = afterValue(bytes, value, end)
      if (at === NOT_JSON) return NOT_JSON
      if (bytes[at] === COMMA && bytes[at + 1] === QUOTE) {
        at++
        continue
      }
      if ((at = afterBlanks(bytes, at, end)) === end) return NOT_JSON
      if (bytes[at] !== COMMA) return bytes[at] === CLOSE_OBJECT ? at + 1 : NOT_JSON
      at = afterBlanks(bytes, at + 1, end)
    }
  }

  #afterList(bytes: Buffer, start: number, end: number): number {
    let at = afterBlanks(bytes, start + 1, end)
    let count = 0
    for (; at < end && bytes[at] !== CLOSE_LIST; count++) {
      if (count > 0) {
        if (bytes[at] !== COMMA) return NOT_JSON
        at = afterBlanks(bytes, at + 1, end)
      }
      const child = this.#children.find((each) => each.#index === count)
      at = child === undefined ? afterValue(bytes, at, end) : child.#afterOwnValue(bytes, at, end)
      if (at === NOT_JSON) return NOT_JSON
      at = afterBlanks(bytes, at, end)
    }
    this.#setLength(count)
    return at < end ? at + 1 : NOT_JSON
  }

  /** Gives an array's child `length`, if one is declared, the number of items as its value. */
  #setLength(count: number): void {
    const length = this.#children.find((each) => each.#name.text === 'length')
    length?.read(Buffer.from(String(count)), 0, String(count).length)
  }

  #childNamed(bytes: Buffer, start: number, end: number): JsonField | undefined {
    // This runs for each member, where an index costs less than an iterator.
    for (let i = 0; i < this.#children.length; i++) {
      const child = this.#children[i] as JsonField
      if (child.#name.isAt(bytes, start, end)) return child
    }
    return undefined
  }
}

function kindOf(firstByte: number): JsonFieldKind {
  switch (firstByte) {
    case QUOTE:
      return 'string'
    case OPEN_OBJECT:
    case OPEN_LIST:
      return 'nested'
    case LETTER_N:
      return 'null'
    case LETTER_T:
      return 'true'
    case LETTER_F:
      return 'false'
    default:
      return 'number'
  }
}
