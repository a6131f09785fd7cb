import { InvalidArgumentError } from '../../../base/errors.ts'
import type { InputField, InputTable } from '../../../records/input-table.ts'
import {
  afterValue,
  BACKSLASH,
  BLANK,
  CLOSE_LIST,
  CLOSE_OBJECT,
  COLON,
  COMMA,
  LETTER_N,
  LETTER_U,
  NINE,
  OPEN_LIST,
  OPEN_OBJECT,
  QUOTE,
  ZERO,
} from '../../../base/text/json-scan.ts'
import { quoteNonFinite } from '../../../base/text/non-finite.ts'
import { MAX_INPUT_COLUMNS, MAX_JSON_DEPTH } from '../limits.ts'
import type { RowBuffer } from '../row-buffer.ts'
import type { CellKind } from '../row.ts'
import { LINE_FEED } from '../text-reader.ts'
import { asBuffer, Views } from '../../../base/bytes/views.ts'

/** The result of a scan if the bytes end before the JSON does. */
export const INCOMPLETE_JSON = -1

/**
 * The byte that each character after a backslash stands for; 0 for `u` and for an invalid escape.
 */
const UNESCAPED = new Uint8Array(256)
for (const letter of '"\\/bfnrt') {
  UNESCAPED[letter.charCodeAt(0)] = (JSON.parse(`"\\${letter}"`) as string).charCodeAt(0)
}
/** The value of each hexadecimal digit; -1 for other bytes. */
const HEX_DIGITS = Int8Array.from({ length: 256 }, (_, byte) =>
  '0123456789abcdef'.indexOf(String.fromCharCode(byte).toLowerCase()),
)
const UNICODE_ESCAPE_BYTES = 6
const WORDS = ['null', 'true', 'false'].map((word) => Buffer.from(word))

export function isBlank(byte: number | undefined): boolean {
  return byte === BLANK || byte === LINE_FEED || byte === 0x0d || byte === 0x09
}

/** Names the kind of JSON that begins with these bytes, such as "a list", for a message. */
export function jsonKindOf([first = 0]: Uint8Array): string {
  const kinds: Readonly<Record<string, string>> = {
    '{': 'an object',
    '[': 'a list',
    '"': 'a string',
    t: 'a boolean',
    f: 'a boolean',
    n: 'null',
  }
  return kinds[String.fromCharCode(first)] ?? 'a number'
}

/**
 * Scans one JSON object or list of the input, checks its syntax, and stores only the positions of
 * its items, which for an object are its members. Unlike with `JSON.parse`, numbers keep their
 * digits, strings keep their bytes, and a large value takes no heap.
 */
export class JsonItems {
  count = 0
  /** The number of line feeds inside the object or list. */
  lineFeeds = 0
  /**
   * Whether it contains `NaN` or `Infinity`, and so is valid JSON only after
   * {@link quoteNonFinite}.
   */
  hasNonFinite = false
  /** The start and the end of each member's name, including its quotes. */
  readonly nameStarts: number[] = []
  readonly nameEnds: number[] = []
  readonly #starts: number[] = []
  readonly #ends: number[] = []
  readonly #hasEscapes: boolean[] = []
  readonly #buffer: RowBuffer
  #views = new Views()
  #stringHasEscapes = false

  /** @param buffer Receives the unescaped text of the strings that have escapes. */
  constructor(buffer: RowBuffer) {
    this.#buffer = buffer
  }

  /**
   * Scans the object or list that begins at `start`, and returns the position after it, or
   * {@link INCOMPLETE_JSON}. Throws InvalidArgumentError for invalid JSON, and if a limit is
   * exceeded.
   */
  scan(views: Views, start: number): number {
    const { bytes } = (this.#views = views)
    const isObject = bytes[start] === OPEN_OBJECT
    const close = isObject ? CLOSE_OBJECT : CLOSE_LIST
    this.count = this.lineFeeds = 0
    this.hasNonFinite = false
    let at = this.#afterBlanks(start + 1)
    if (bytes[at] === close) return at + 1
    for (let item = 0; item < MAX_INPUT_COLUMNS; item++) {
      if (isObject) {
        if (bytes[at] !== QUOTE) return this.#unexpected(at)
        this.nameStarts[item] = at
        at = this.#afterBlanks((this.nameEnds[item] = this.#afterString(at)))
        if (bytes[at] !== COLON) return this.#unexpected(at)
        at = this.#afterBlanks(at + 1)
      }
      this.#starts[item] = at
      at = this.#afterBlanks((this.#ends[item] = this.#afterValue(at)))
      this.#hasEscapes[item] = this.#stringHasEscapes
      this.count++
      if (bytes[at] === close) return at + 1
      if (bytes[at] !== COMMA) return this.#unexpected(at)
      at = this.#afterBlanks(at + 1)
    }
    throw new InvalidArgumentError(
      `it has more than ${MAX_INPUT_COLUMNS} fields or headers, which is the limit`,
    )
  }

  /** Scans an item of `outer` if it is an object or a list, and returns the item's first byte. */
  scanItem(outer: JsonItems, item: number): number | undefined {
    const start = outer.#starts[item] ?? 0
    const first = outer.#views.bytes[start]
    if (first === OPEN_OBJECT || first === OPEN_LIST) this.scan(outer.#views, start)
    return first
  }

  kindOf(item: number): Exclude<CellKind, 'bytes'> {
    const first = this.#views.bytes[this.#starts[item] ?? 0]
    return first === QUOTE ? 'text' : first === LETTER_N ? 'null' : 'json'
  }

  /** Returns the unescaped UTF-8 of a string, or the JSON of any other value as it is written. */
  bytesOf(item: number): Uint8Array {
    const start = this.#starts[item] ?? 0
    const end = this.#ends[item] ?? 0
    if (this.#views.bytes[start] !== QUOTE) {
      const json = this.#views.of(start, end)
      return this.hasNonFinite ? quoteNonFinite(asBuffer(json)) : json
    }
    return this.#hasEscapes[item] === true
      ? this.#buffer.since(this.#unescape(start + 1, end - 1))
      : this.#views.of(start + 1, end - 1)
  }

  /** Makes the UTF-8 of a string the key or value of the next row of `to`. */
  placeText(item: number, to: InputTable, field: InputField): void {
    const start = (this.#starts[item] ?? 0) + 1
    const end = (this.#ends[item] ?? 0) - 1
    if (this.#hasEscapes[item] === true) this.#buffer.place(this.#unescape(start, end), to, field)
    else to.setRange(to.count, field, this.#views, start, end - start)
  }

  /** Returns the unescaped UTF-8 of a member's name. */
  nameOf(item: number): Uint8Array {
    return this.#buffer.since(
      this.#unescape((this.nameStarts[item] ?? 0) + 1, (this.nameEnds[item] ?? 0) - 1),
    )
  }

  /** Writes the unescaped UTF-8 of a string to the buffer, and returns its start there. */
  #unescape(start: number, end: number): number {
    const { bytes } = this.#views
    const buffer = this.#buffer
    const target = buffer.reserve(end - start)
    const first = buffer.length
    let to = first
    for (let at = start; at < end;) {
      const byte = bytes[at] ?? 0
      if (byte !== BACKSLASH) {
        target[to++] = byte
        at++
      } else if (bytes[at + 1] !== LETTER_U) {
        target[to++] = UNESCAPED[bytes[at + 1] ?? 0] ?? 0
        at += 2
      } else {
        const code = codePointAt(bytes, at)
        to = writeCodePoint(code, target, to)
        at += (code > 0xffff ? 2 : 1) * UNICODE_ESCAPE_BYTES
      }
    }
    buffer.length = to
    return first
  }

  // Each `#after…` method returns the position after a token, or the length of the bytes if the
  // token does not end within them.

  #afterBlanks(start: number): number {
    const { bytes } = this.#views
    let at = start
    for (; at < bytes.length && isBlank(bytes[at]); at++)
      if (bytes[at] === LINE_FEED) this.lineFeeds++
    return at
  }

  #afterValue(start: number): number {
    const first = this.#views.bytes[start]
    if (first === QUOTE) return this.#afterString(start)
    return first === OPEN_OBJECT || first === OPEN_LIST
      ? this.#afterNested(start)
      : this.#afterScalar(start)
  }

  #afterString(start: number): number {
    const { bytes } = this.#views
    const { length } = bytes
    this.#stringHasEscapes = false
    for (let at = start + 1; at < length; at++) {
      const byte = bytes[at] ?? 0
      if (byte > QUOTE && byte !== BACKSLASH) continue
      if (byte === QUOTE) return at + 1
      if (byte < BLANK)
        throw new NotJsonError(
          byte === LINE_FEED || byte === 0x0d
            ? 'a string has no closing quote'
            : 'a string has a control character',
        )
      if (byte !== BACKSLASH || ++at === length) continue
      this.#stringHasEscapes = true
      if (UNESCAPED[bytes[at] ?? 0] !== 0) continue
      if (at + 5 > length) break
      if (bytes[at] !== LETTER_U || unitAt(bytes, at - 1) < 0)
        throw new NotJsonError('a backslash begins no escape')
    }
    return length
  }

  #afterNested(start: number): number {
    const { bytes } = this.#views
    // The depth begins at 1, for the enclosing object or list.
    let depth = 1
    for (let at = start; at < bytes.length; at++) {
      const byte = bytes[at]
      if (byte === QUOTE) at = this.#afterString(at) - 1
      else if (byte === LINE_FEED) this.lineFeeds++
      else if (byte === OPEN_OBJECT || byte === OPEN_LIST) {
        if (++depth <= MAX_JSON_DEPTH) continue
        throw new InvalidArgumentError(
          `its JSON is nested more than ${MAX_JSON_DEPTH} levels deep, which is the limit`,
        )
      } else if ((byte === CLOSE_OBJECT || byte === CLOSE_LIST) && --depth === 1) {
        const isEmptyList = at === start + 1 && bytes[start] === OPEN_LIST && byte === CLOSE_LIST
        return isEmptyList ? at + 1 : this.#afterValidated(start, at + 1)
      }
    }
    return bytes.length
  }

  #afterScalar(start: number): number {
    const { bytes } = this.#views
    let isInteger = true
    for (let at = start; at < bytes.length; at++) {
      const byte = bytes[at] ?? 0
      if (byte >= ZERO && byte <= NINE) continue
      if (byte !== COMMA && byte !== CLOSE_OBJECT && byte !== CLOSE_LIST && !isBlank(byte)) {
        isInteger = false
        continue
      }
      if (at === start) return this.#unexpected(at)
      const isPlain = isInteger
        ? bytes[start] !== ZERO || at === start + 1
        : isWord(bytes, start, at)
      return isPlain ? at : this.#afterValidated(start, at)
    }
    return bytes.length
  }

  /**
   * Validates the value in `[start, end)` and returns `end`. `NaN` and `Infinity` are accepted, and
   * set `hasNonFinite`.
   */
  #afterValidated(start: number, end: number): number {
    const { bytes } = this.#views
    if (afterValue(bytes, start, end) === end) return end
    const json = quoteNonFinite(bytes.subarray(start, end))
    this.hasNonFinite = afterValue(json, 0, json.length) === json.length
    if (this.hasNonFinite) return end
    throw new NotJsonError(
      `the value that begins with ${bytes.toString('utf8', start, Math.min(end, start + 20))} is invalid`,
    )
  }

  #unexpected(at: number): number {
    const { bytes } = this.#views
    if (at >= bytes.length) return INCOMPLETE_JSON
    throw unexpectedAt(bytes, at)
  }
}

/** The error for input that breaks the syntax of JSON, as opposed to one of our limits. */
export class NotJsonError extends InvalidArgumentError {
  override readonly name = 'InvalidArgumentError'

  constructor(reason: string) {
    super(`this is not JSON: ${reason}`)
  }
}

export function unexpectedAt(bytes: Buffer, at: number): InvalidArgumentError {
  const [character] = bytes.toString('utf8', at, at + 4)
  return new NotJsonError(`${JSON.stringify(character)} is not expected here`)
}

function isWord(bytes: Buffer, start: number, end: number): boolean {
  for (const word of WORDS) {
    let same = 0
    while (same < word.length && bytes[start + same] === word[same]) same++
    if (same === word.length) return start + same === end
  }
  return false
}

/**
 * Returns the UTF-16 code unit of the escape `\uXXXX` at `at`, or a negative number if there is no
 * such escape.
 */
function unitAt(bytes: Buffer, at: number): number {
  if (bytes[at] !== BACKSLASH || bytes[at + 1] !== LETTER_U) return -1
  let unit = 0
  for (let i = at + 2; i < at + UNICODE_ESCAPE_BYTES; i++) {
    unit = (unit << 4) | (HEX_DIGITS[bytes[i] ?? 0] ?? -1)
  }
  return unit
}

/** Returns the code point of the escape at `at`, or of the two escapes of a surrogate pair. */
function codePointAt(bytes: Buffer, at: number): number {
  const unit = unitAt(bytes, at)
  if (unit < 0xd800 || unit > 0xdfff) return unit
  const second = unitAt(bytes, at + UNICODE_ESCAPE_BYTES)
  if (unit < 0xdc00 && second >= 0xdc00 && second <= 0xdfff)
    return 0x10000 + ((unit & 0x3ff) << 10) + (second & 0x3ff)
  throw new InvalidArgumentError('a string has half a surrogate pair, which is not text')
}

/**
 * Writes a code point as UTF-8, and returns the position after it. A call of `Buffer.write` would
 * take many times as long.
 */
function writeCodePoint(code: number, target: Buffer, position: number): number {
  let following = code < 0x80 ? 0 : code < 0x800 ? 1 : code < 0x10000 ? 2 : 3
  let at = position
  target[at++] = following === 0 ? code : (0xff80 >> following) | (code >> (6 * following))
  while (following-- > 0) target[at++] = 0x80 | ((code >> (6 * following)) & 0x3f)
  return at
}
