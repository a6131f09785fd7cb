/**
 * Converts the results of decoders to JSON text, and defines the decoded values that stay unparsed
 * JSON. "Compact" JSON has no whitespace between its tokens.
 */
import { isAscii, isUtf8 } from 'node:buffer'
import { asBuffer } from '../../base/bytes/views.ts'
import { compactJson } from '../../base/text/compact-json.ts'
import type { ByteWindow } from '../../base/text/json-loop.ts'
import { LETTER_N, QUOTE } from '../../base/text/json-scan.ts'
import { LARGE_BYTES } from '../../base/text/text-pieces.ts'
import { type ColumnType, TypedValue, typeOfValue } from './types/column-type.ts'
import { LosslessNumber, parseJsonLossless } from './lossless-numbers.ts'

/**
 * Returns a decoded value as one line of JSON. Integers keep all their digits, bytes become a
 * string if they are UTF-8 and otherwise `{"base64":"…"}`, a Map becomes an object, and a Date is
 * in ISO 8601. A number that JSON lacks becomes a string, such as "NaN".
 */
export function jsonTextOf(value: unknown): string {
  switch (typeof value) {
    case 'bigint':
      return value.toString()
    case 'number':
      return Number.isFinite(value) ? String(value) : `"${value}"`
    case 'object':
      return value === null ? 'null' : objectText(value)
    case 'undefined':
    case 'function':
    case 'symbol':
      return 'null'
    default:
      return JSON.stringify(value)
  }
}

/**
 * A JSON object, array, number or literal that is kept as a range of compact text. It is not
 * parsed, because a large value would then take many times its size.
 */
export class JsonValue {
  readonly source: Buffer
  readonly start: number
  readonly end: number
  /**
   * The window whose bytes are `source`. It may hold further values, so that WebAssembly can load
   * them all at once.
   */
  readonly window: ByteWindow

  constructor(source: Buffer, start = 0, end = source.length, window?: ByteWindow) {
    this.source = source
    this.start = start
    this.end = end
    this.window = window ?? { bytes: source, end, generation: 0 }
  }

  get bytes(): Buffer {
    const { source, start, end } = this
    return end - start === source.length ? source : source.subarray(start, end)
  }
}

/**
 * A typed value that was decoded in WebAssembly (formats/decode/loop/decode-loop.ts). `range` locates
 * its JSON in the table of decoded rows.
 */
export class TypedJson extends TypedValue {
  readonly range: JsonValue

  constructor(read: () => unknown, type: ColumnType, range: JsonValue) {
    super(read, type)
    this.range = range
  }
}

/**
 * Returns the JSON of a decoder's result if it exists as a range of bytes already, and otherwise
 * undefined.
 */
export function findJsonRange(decoded: unknown): JsonValue | undefined {
  return decoded instanceof JsonValue
    ? decoded
    : decoded instanceof TypedJson
      ? decoded.range
      : undefined
}

/** Whether a range of valid JSON is `null`. */
export function isNullAt(json: Buffer, start: number, end: number): boolean {
  return end - start === 'null'.length && json[start] === LETTER_N
}

/**
 * Validates JSON, and returns it as a {@link JsonValue}, or as a string if it is a JSON string.
 * Throws SyntaxError.
 */
export function decodeJson(bytes: Buffer): JsonValue | string {
  const json = compactJson(isUtf8(bytes) ? bytes : Buffer.from(bytes.toString()))
  if (json !== undefined && json[0] !== QUOTE) return new JsonValue(json)
  // The JSON is a string or is invalid, in which case `JSON.parse` supplies the error message.
  return JSON.parse(bytes.toString()) as string
}

/** Wraps the result of any decoder in a `TypedValue`, and infers the type if it has none. */
export function typedValueOf(decoded: unknown): TypedValue {
  if (decoded instanceof TypedValue) return decoded
  const json = decoded instanceof JsonValue ? decoded.bytes : undefined
  const value = json === undefined ? decoded : parseJsonLossless(json.toString())
  return new TypedValue(value, typeOfValue(value), json)
}

/** Matches half of a surrogate pair. UTF-8 cannot encode it, but JSON has an escape for it. */
const LONE_SURROGATE = /\p{Surrogate}/u

/**
 * Returns the two forms in which a record holds a decoded value: its UTF-8 `text`, and its `json`.
 * The latter is `'text'` if the JSON is just that text as a string, so that it need not be kept
 * twice.
 *
 * @param bytes the stored bytes, which are reused if they are large and equal the text
 */
export function decodedBytesOf(
  value: unknown,
  bytes: Buffer,
): {
  readonly text: Buffer
  readonly json: Buffer | 'text'
} {
  if (value instanceof TypedValue) {
    const { json } = value
    return json === undefined ? decodedBytesOf(value.value, bytes) : { text: json, json }
  }
  if (value instanceof JsonValue) return { text: value.bytes, json: value.bytes }
  if (typeof value !== 'string') {
    const json = Buffer.from(jsonTextOf(value))
    return { text: json, json }
  }
  const json = LONE_SURROGATE.test(value) ? Buffer.from(jsonTextOf(value)) : 'text'
  return { text: equalsLargeAscii(bytes, value) ? bytes : Buffer.from(value), json }
}

/** Whether `bytes` are large, are ASCII and equal `text`. */
function equalsLargeAscii(bytes: Buffer, text: string): boolean {
  if (bytes.length < LARGE_BYTES || bytes.length !== text.length || !isAscii(bytes)) return false
  for (let at = 0; at < text.length; at += LARGE_BYTES) {
    if (text.slice(at, at + LARGE_BYTES) !== bytes.toString('latin1', at, at + LARGE_BYTES)) {
      return false
    }
  }
  return true
}

function objectText(value: object): string {
  if (value instanceof Uint8Array) {
    const bytes = asBuffer(value)
    return isUtf8(bytes)
      ? JSON.stringify(bytes.toString())
      : `{"base64":"${bytes.toString('base64')}"}`
  }
  if (value instanceof LosslessNumber) return value.text
  if (value instanceof Date) return JSON.stringify(value)
  if (Array.isArray(value)) return `[${value.map(jsonTextOf).join(',')}]`
  const entries: Iterable<[unknown, unknown]> =
    value instanceof Map ? value.entries() : Object.entries(value)
  const fields = [...entries].map(
    ([key, each]) => `${JSON.stringify(String(key))}:${jsonTextOf(each)}`,
  )
  return `{${fields.join(',')}}`
}
