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

export type JsonKind = 'missing' | 'null' | 'true' | 'false' | 'number' | 'string' | 'nested'

const NOTHING = Buffer.alloc(0)

/** A text that is compared with strings of JSON, mostly without decoding them. */
export class WantedString {
  readonly text: string
  /** The text in quotes. It is undefined if a difference in the bytes would not prove a difference in the texts. */
  readonly quoted: Buffer | undefined

  constructor(text: string) {
    const quoted = JSON.stringify(text)
    this.text = text
    this.quoted = /[\\\ufffd]/.test(quoted) ? undefined : Buffer.from(quoted)
  }

  /** The range is that of a checked string, with its quotes. */
  isAt(bytes: Buffer, start: number, end: number): boolean {
    const quoted = this.quoted
    if (quoted !== undefined) {
      let same = 1
      while (same < quoted.length && bytes[start + same] === quoted[same]) same++
      if (same === quoted.length) return true
      if (bytes[start + same] !== BACKSLASH) return false
    }
    return stringAt(bytes, start, end) === this.text
  }
}

/** A field and all fields inside it, each before its children. */
interface FieldTree {
  readonly fields: readonly JsonField[]
  /** Undefined if a name cannot be compared by its bytes. */
  readonly wanted: readonly WantedField[] | undefined
}

/**
 * A JSON value, or a field in it. Name the wanted fields with {@link fieldAt}, and each {@link read} finds where they lie in the
 * bytes. All other fields are only checked. As in JavaScript, the last of two equal names counts, and a list has a `length`.
 */
export class JsonField {
  kind: JsonKind = 'missing'
  readonly #name: WantedString
  /** The place in a list that the name stands for, or -1. */
  readonly #index: number
  readonly #children: JsonField[] = []
  #bytes: Buffer = NOTHING
  #view: DataView | undefined
  #tree: FieldTree | undefined
  #start = 0
  #end = 0
  /** NaN unless WebAssembly has found it. */
  #number = Number.NaN
  /** False for a field that only leads to others, which {@link readIn} passes over. */
  #isWanted = false

  constructor(name = '') {
    this.#name = new WantedString(name)
    this.#index = /^(?:0|[1-9]\d{0,8})$/.test(name) ? Number(name) : -1
  }

  fieldAt([name, ...rest]: readonly string[]): JsonField {
    this.#isWanted ||= name === undefined || name === 'length'
    if (name === undefined) return this
    this.#tree = undefined
    let child = this.#children.find((each) => each.#name.text === name)
    if (child === undefined) this.#children.push((child = new JsonField(name)))
    return child.fieldAt(rest)
  }

  /**
   * Returns false if the range is not JSON. The fields are valid as long as the bytes are. `NaN` and `Infinity` in an object or a
   * list are read as strings.
   */
  read(bytes: Buffer, start: number, end: number): boolean {
    const after = this.#afterOwn(bytes, afterBlanks(bytes, start, end), end)
    if (after !== NOT_JSON) return afterBlanks(bytes, after, end) === end
    if (this.kind !== 'nested') return false
    const written = bytes.subarray(start, end)
    const json = quoteNonFinite(written)
    return json !== written && this.read(json, 0, json.length)
  }

  /** {@link read} for one of many values in a window, which WebAssembly does faster. */
  readIn(window: ByteWindow, start: number, end: number): boolean {
    const { bytes } = window
    const { fields, wanted } = (this.#tree ??= this.#newTree())
    const loop = findJsonLoop()
    if (wanted === undefined || loop?.read(window, start, end, wanted) !== true)
      return this.read(bytes, start, end)
    // Children come first, because a list then sets its `length`.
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

  /** Returns false unless the field is a string with a time of that kind. */
  readTimestamp(into: JsonTimestamp): boolean {
    return this.kind === 'string' && into.read(this.#bytes, this.#start, this.#end)
  }

  plainlyDiffersFrom(timestamp: JsonTimestamp): boolean {
    return this.kind === 'string' && timestamp.plainlyDiffers(this.#bytes, this.#start, this.#end)
  }

  /** The double that is nearest to a number. */
  number(): number {
    return Number.isNaN(this.#number) ? numberAt(this.#bytes, this.#start, this.#end) : this.#number
  }

  #forgetChildren(): void {
    for (const child of this.#children) {
      child.kind = 'missing'
      if (child.#children.length > 0) child.#forgetChildren()
    }
  }

  /** Returns the first byte of the value. */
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

  #afterOwn(bytes: Buffer, start: number, end: number): number {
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
      if (child !== undefined) at = child.#afterOwn(bytes, value, end)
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
      at = child === undefined ? afterValue(bytes, at, end) : child.#afterOwn(bytes, at, end)
      if (at === NOT_JSON) return NOT_JSON
      at = afterBlanks(bytes, at, end)
    }
    this.#setLength(count)
    return at < end ? at + 1 : NOT_JSON
  }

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

function kindOf(firstByte: number): JsonKind {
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
