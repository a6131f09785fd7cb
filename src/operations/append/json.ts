import { parse as parseLossless, stringify as stringifyLossless } from 'lossless-json'
import { InvalidArgumentError } from '../../errors.ts'
import { messageOf } from '../../platform/system-errors.ts'
import type { RecordHeader } from '../../records/record.ts'
import type { Encoding, Encodings } from '../read/record-json.ts'
import { asRecord, type TableColumns } from './columns.ts'
import { partitionNameOf, problemWithFields, unknownFields } from './fields.ts'

/**
 * Records from lines of JSON, as `read/record-json.ts` writes them. Nothing is guessed or repaired.
 */

/** A record to append, as a line or a row holds it. */
export interface ParsedRecord {
  /** Milliseconds since 1970; absent if the input has none. */
  readonly timestamp?: bigint
  readonly key: Buffer | null
  readonly value: Buffer | null
  readonly headers: RecordHeader[]
  /** Name of the partition it was exported from, in an export of several partitions. */
  readonly partition?: string
}

/** A line or row of the input is not a record. */
export class InvalidLineError extends InvalidArgumentError {
  /** From 1. */
  readonly lineNumber: number

  constructor(lineNumber: number, message: string, cause?: unknown, hint?: string) {
    super(`line ${lineNumber}: ${message}`, { cause, hint })
    this.lineNumber = lineNumber
  }
}

/** Control records cannot be appended: a commit or an abort writes them. Throws InvalidLineError. */
export function refuseControl(isControl: boolean, line: number): void {
  if (!isControl) return
  throw new InvalidLineError(
    line,
    'isControl: a control record cannot be appended',
    undefined,
    'export or read the records without --control',
  )
}

const INT64_MAX = 2n ** 63n - 1n
const INT64_MIN = -(2n ** 63n)

/**
 * Bytes from a JSON value, or those that were made of one: null, a string in `encoding`, or `{"base64":"…"}` under any. Nothing is guessed or repaired:
 * anything else is an {@link InvalidArgumentError} that begins with `what`.
 */
export function decodeBytes(value: unknown, encoding: Encoding, what: string): Buffer | null {
  if (value === null) return null
  if (typeof value === 'string') return decodeText(value, encoding, what)
  if (Buffer.isBuffer(value)) return value
  if (typeof value === 'object' && 'base64' in value && Object.keys(value).length === 1) {
    if (typeof value.base64 === 'string') return decodeText(value.base64, 'base64', what)
  }
  const isDecoded = typeof value === 'object' && 'data' in value
  throw new InvalidArgumentError(
    `${what} is ${kindOf(value)}; give a string, null, or {"base64":"…"}`,
    isDecoded ? { hint: '"kafkats read --decoder none" prints records as they are' } : {},
  )
}

/** Bytes from text in `encoding`. Throws InvalidArgumentError, which begins with `what`. */
export function decodeText(text: string, encoding: Encoding, what: string): Buffer {
  const bytes = Buffer.from(text, encoding)
  switch (encoding) {
    case 'utf8':
      // Half a surrogate pair has no UTF-8; Buffer.from would put U+FFFD in its place.
      if (/[\uD800-\uDFFF]/u.test(text)) {
        throw new InvalidArgumentError(`${what} has half a surrogate pair, which is not text`)
      }
      return bytes
    case 'hex':
      // Buffer.from stops at the first invalid digit.
      if (bytes.length * 2 !== text.length) throw new InvalidArgumentError(`${what} is not hex`)
      return bytes
    case 'base64':
      // Buffer.from skips what is not base64; only valid base64 survives the round trip.
      if (bytes.toString('base64') !== text) {
        throw new InvalidArgumentError(`${what} is not base64 (with its padding)`)
      }
      return bytes
  }
}

/**
 * A record to append from a line of JSON. The fields of an exported record that belong to its old log are ignored, and
 * fields of other programs if there is a `value`. Throws {@link InvalidLineError}, which names line and field: for a control
 * record, because only a commit or an abort writes markers, and for a field that is probably misspelt.
 *
 * @param columns takes objects with any fields, see {@link asRecord}
 */
export function parseRecordLine(
  text: string,
  lineNumber: number,
  encodings: Encodings,
  columns?: TableColumns,
): ParsedRecord {
  const object = parseObject(text, lineNumber)
  const line = columns === undefined ? object : arranged(object, text, lineNumber, columns)
  refuseControl(line['isControl'] !== undefined && line['isControl'] !== false, lineNumber)
  checkFields(line, lineNumber)
  try {
    const timestamp = parseTimestamp(line['timestamp'], text)
    const partition = partitionNameOf(line['topic'], line['partition'])
    return {
      ...(timestamp !== undefined && { timestamp }),
      key: decodeBytes(line['key'] ?? null, encodings.key, 'key'),
      value: decodeBytes(line['value'] ?? null, encodings.value, 'value'),
      headers: parseHeaders(line['headers'], encodings.value),
      ...(partition !== undefined && { partition }),
    }
  } catch (error) {
    throw atLine(error, lineNumber)
  }
}

/** The error for a line or row whose contents are refused; any other error as it is. */
export function atLine(error: unknown, lineNumber: number): unknown {
  if (!(error instanceof InvalidArgumentError) || error instanceof InvalidLineError) return error
  return new InvalidLineError(lineNumber, error.message, error, error.hint)
}

/** An object as a record. What becomes JSON keeps all digits of its numbers. */
function arranged(
  object: Readonly<Record<string, unknown>>,
  text: string,
  lineNumber: number,
  columns: TableColumns,
): Readonly<Record<string, unknown>> {
  try {
    return asRecord(object, columns, (name) => {
      const exact = parseLossless(text, null, {
        onDuplicateKey: ({ newValue }) => newValue,
      }) as Record<string, unknown>
      return stringifyLossless(name === undefined ? exact : exact[name]) ?? 'null'
    })
  } catch (error) {
    throw atLine(error, lineNumber)
  }
}

function checkFields(line: Readonly<Record<string, unknown>>, lineNumber: number): void {
  const names = Object.keys(line)
  const problem = problemWithFields(names)
  if (problem !== undefined) throw new InvalidLineError(lineNumber, problem)
  const [unknown] = names.includes('value') ? [] : unknownFields(names)
  if (unknown === undefined) return
  throw new InvalidLineError(
    lineNumber,
    `it has no "value", and "${unknown}" is not a field of a record; give "value":null for a null`,
  )
}

function parseObject(text: string, lineNumber: number): Record<string, unknown> {
  let value: unknown
  try {
    value = JSON.parse(text)
  } catch (error) {
    const reason = messageOf(error)
    throw new InvalidLineError(lineNumber, `this is not JSON: ${reason}`, error)
  }
  if (typeof value !== 'object' || value === null || Array.isArray(value)) {
    throw new InvalidLineError(lineNumber, `a record is a JSON object, not ${kindOf(value)}`)
  }
  return value as Record<string, unknown>
}

const ISO_TIME =
  /^\d{4}-\d{2}-(\d{2})(?:[T ]\d{2}:\d{2}(?::\d{2}(?:\.\d+)?)?(Z|[+-]\d{2}:\d{2})?)?$/i

/** Milliseconds since 1970 from ISO 8601, in UTC without a zone; undefined for any other text. */
export function isoTimestamp(text: string): bigint | undefined {
  const match = ISO_TIME.exec(text)
  if (match === null) return undefined
  const [, day, zone] = match
  const hasTime = text.length > 10
  const ms = Date.parse(`${text.replace(' ', 'T')}${hasTime && zone === undefined ? 'Z' : ''}`)
  // Date.parse may make the 2nd of March of the 30th of February.
  const isDay = new Date(`${text.slice(0, 10)}T00:00:00Z`).getUTCDate() === Number(day)
  return Number.isNaN(ms) || !isDay ? undefined : BigInt(ms)
}

function parseTimestamp(value: unknown, line: string): bigint | undefined {
  if (value === undefined) return undefined
  const iso = typeof value === 'string' ? isoTimestamp(value) : undefined
  if (iso !== undefined) return iso
  if (typeof value === 'number' && Number.isSafeInteger(value)) return BigInt(value)
  // Beyond 2^53 the double has lost digits, so the line is read again by a parser that keeps them.
  if (typeof value === 'number' && Number.isInteger(value)) {
    const exact = parseLossless(line, null, {
      parseNumber: (digits) => (/^-?\d+$/.test(digits) ? BigInt(digits) : Number(digits)),
      onDuplicateKey: ({ newValue }) => newValue,
    }) as Record<string, unknown>
    const timestamp = exact['timestamp']
    if (typeof timestamp === 'bigint' && timestamp >= INT64_MIN && timestamp <= INT64_MAX) {
      return timestamp
    }
  }
  throw new InvalidArgumentError('timestamp is not an integer of 64 bits')
}

function parseHeaders(value: unknown, encoding: Encoding): RecordHeader[] {
  if (value === undefined) return []
  if (!Array.isArray(value)) {
    throw new InvalidArgumentError(`headers is ${kindOf(value)}; give a list of [key, value] pairs`)
  }
  return value.map((pair: unknown, index) => {
    const what = `headers[${index}]`
    if (!Array.isArray(pair) || pair.length !== 2) {
      throw new InvalidArgumentError(`${what} is not a [key, value] pair`)
    }
    const key = decodeBytes(pair[0], 'utf8', `the key of ${what}`)
    if (key === null) throw new InvalidArgumentError(`the key of ${what} is null`)
    return { key, value: decodeBytes(pair[1], encoding, `the value of ${what}`) }
  })
}

function kindOf(value: unknown): string {
  if (value === null) return 'null'
  if (Array.isArray(value)) return 'a list'
  return typeof value === 'object' ? 'an object' : `a ${typeof value}`
}
