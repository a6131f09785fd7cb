import { isDeepStrictEqual } from 'node:util'
import type { MessageShape } from './message-shape.ts'
import { CONDITIONAL_FIELDS } from './messages/record-fields.ts'

/**
 * A message that was decoded from a bytes field of another message. {@link messageToJson} prints it
 * as nested JSON instead of base64.
 */
export class EmbeddedMessage {
  readonly #message: MessageShape
  readonly #value: unknown
  readonly #version: number

  constructor(message: MessageShape, value: unknown, version: number) {
    this.#message = message
    this.#value = value
    this.#version = version
  }

  toString(): string {
    return messageToJson(this.#message, this.#value, this.#version)
  }
}

/**
 * Formats a record's message as JSON, as Kafka's converters print it. Fields are in the schema's
 * order, without those that the version lacks and without tagged fields at their default. Bytes are
 * in base64, and an int64 has all its digits.
 *
 * Kafka: generator/.../JsonConverterGenerator.java, and Jackson's rules for text and floats
 *
 * @param message any message except a request or a response
 */
export function messageToJson(message: MessageShape, value: unknown, version: number): string {
  return toJson(value, version, message.name)
}

function toJson(value: unknown, version: number, path: string): string {
  if (typeof value === 'bigint') return value.toString()
  if (typeof value === 'string') return quoted(value)
  if (typeof value === 'number') {
    return CONDITIONAL_FIELDS[path]?.isFloat === true ? javaDouble(value) : String(value)
  }
  if (typeof value !== 'object' || value === null) return JSON.stringify(value)
  if (Buffer.isBuffer(value)) return `"${value.toString('base64')}"`
  if (value instanceof EmbeddedMessage) return value.toString()
  if (Array.isArray(value)) {
    return `[${value.map((item) => toJson(item, version, path)).join(',')}]`
  }
  const fields = Object.entries(value).flatMap(([name, item]) => {
    const inner = `${path}.${name}`
    return isLeftOut(inner, item, version)
      ? []
      : [`${JSON.stringify(name)}:${toJson(item, version, inner)}`]
  })
  return `{${fields.join(',')}}`
}

function isLeftOut(path: string, value: unknown, version: number): boolean {
  const field = CONDITIONAL_FIELDS[path]
  if (field === undefined) return false
  const [first, last] = field.versions ?? [0, Infinity]
  if (version < first || version > last) return true
  return field.default !== undefined && isDeepStrictEqual(value, field.default)
}

const ESCAPES: Readonly<Record<string, string>> = {
  '"': '\\"',
  '\\': '\\\\',
  '\b': '\\b',
  '\t': '\\t',
  '\n': '\\n',
  '\f': '\\f',
  '\r': '\\r',
}

function quoted(text: string): string {
  const escaped = text.replace(/["\\]|\p{Cc}/gu, (char) => {
    const code = char.charCodeAt(0)
    if (code >= 0x7f) return char
    return ESCAPES[char] ?? `\\u${code.toString(16).toUpperCase().padStart(4, '0')}`
  })
  return `"${escaped}"`
}

/** Formats a number as Java's `Double.toString` does: 5.0, 0.25, 1.0E7, 1.0E-4. */
function javaDouble(value: number): string {
  if (!Number.isFinite(value)) return `"${value}"`
  if (value === 0) return Object.is(value, -0) ? '-0.0' : '0.0'
  const size = Math.abs(value)
  if (size >= 1e-3 && size < 1e7) return Number.isInteger(value) ? `${value}.0` : String(value)
  const [digits = '', exponent = '0'] = value.toExponential().split('e')
  return `${digits.includes('.') ? digits : `${digits}.0`}E${Number(exponent)}`
}
