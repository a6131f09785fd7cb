import { isAscii, isUtf8 } from 'node:buffer'
import { asBuffer } from '../../base/bytes/views.ts'
import { compactJson } from '../../base/text/compact-json.ts'
import type { ByteWindow } from '../../base/text/json-loop.ts'
import { LETTER_N, QUOTE } from '../../base/text/json-scan.ts'
import { LARGE_BYTES } from '../../base/text/text-pieces.ts'
import { type ColumnType, TypedValue, typeOfValue } from './column-type.ts'
import { LongNumber, parseJsonLossless } from './long-numbers.ts'

/**
 * A decoded value as JSON on one line: integers with all their digits, bytes as text or `{"base64":"…"}`, a map as an object, a date
 * in ISO 8601. What JSON has no number for is a text, such as "NaN".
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

/** An object, list, number or word of JSON as it was written, but for blanks: a large one would take many times its size if it were parsed. */
export class JsonValue {
  readonly source: Buffer
  readonly start: number
  readonly end: number
  /** Has the source, and maybe further values in it. */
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

/** A value that the loop has decoded, with its JSON where that lies. */
export class TypedJson extends TypedValue {
  readonly range: JsonValue

  constructor(read: () => unknown, type: ColumnType, range: JsonValue) {
    super(read, type)
    this.range = range
  }
}

/** The JSON of what a decoder has returned, if that is in a range already. */
export function findJsonRange(decoded: unknown): JsonValue | undefined {
  return decoded instanceof JsonValue
    ? decoded
    : decoded instanceof TypedJson
      ? decoded.range
      : undefined
}

/** Whether a range of checked JSON is `null`. */
export function isNullAt(json: Buffer, start: number, end: number): boolean {
  return end - start === 'null'.length && json[start] === LETTER_N
}

/** A {@link JsonValue}, or the text that the JSON is. Throws SyntaxError. */
export function decodeJson(bytes: Buffer): JsonValue | string {
  const json = compactJson(isUtf8(bytes) ? bytes : Buffer.from(bytes.toString()))
  if (json !== undefined && json[0] !== QUOTE) return new JsonValue(json)
  // It says what is wrong, too.
  return JSON.parse(bytes.toString()) as string
}

/** What any decoder has returned, with its type. */
export function typedValueOf(decoded: unknown): TypedValue {
  if (decoded instanceof TypedValue) return decoded
  const json = decoded instanceof JsonValue ? decoded.bytes : undefined
  const value = json === undefined ? decoded : parseJsonLossless(json.toString())
  return new TypedValue(value, typeOfValue(value), json)
}

/** Half of a pair alone: UTF-8 has no bytes for it, and JSON an escape. */
const LONE_SURROGATE = /\p{Surrogate}/u

/**
 * A decoded value as a record has it: as UTF-8, and as JSON; `text` if that is only the same in quotes, so that it need not be held twice.
 *
 * @param bytes what it was decoded from; they are used again if they are the text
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
  return { text: isText(bytes, value) ? bytes : Buffer.from(value), json }
}

/** Whether large bytes are ASCII and the text. */
function isText(bytes: Buffer, text: string): boolean {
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
  if (value instanceof LongNumber) return value.text
  if (value instanceof Date) return JSON.stringify(value)
  if (Array.isArray(value)) return `[${value.map(jsonTextOf).join(',')}]`
  const entries: Iterable<[unknown, unknown]> =
    value instanceof Map ? value.entries() : Object.entries(value)
  const fields = [...entries].map(
    ([key, each]) => `${JSON.stringify(String(key))}:${jsonTextOf(each)}`,
  )
  return `{${fields.join(',')}}`
}
