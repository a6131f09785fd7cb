/**
 * Checks the types of the records and numbers that a user of the library passes to `BatchBuilder`,
 * because callers in plain JavaScript have no compiler to do so.
 */
import { types } from 'node:util'
import { InvalidArgumentError } from '../base/errors.ts'
import type { RecordInput } from './record.ts'

/** A record as a program gives it to a builder. A missing key or value is null. */
export interface NewRecord {
  readonly key?: Uint8Array | null | undefined
  readonly value?: Uint8Array | null | undefined
  readonly headers?:
    | readonly { readonly key: Uint8Array; readonly value?: Uint8Array | null | undefined }[]
    | undefined
}

/**
 * Validates a record, and returns it in the form that the encoder takes, with null for a missing
 * key or value. Without this check the encoder would write a string as zeros. A record that already
 * has that form is returned as it is.
 * @throws InvalidArgumentError for a field of the wrong type
 */
export function checkedRecord(record: NewRecord): RecordInput {
  if (isRecordInput(record)) return record
  const given: unknown = record
  if (typeof given !== 'object' || given === null || Array.isArray(given) || isBytes(given)) {
    throw wrongType('a record', 'an object such as { key, value }', given)
  }
  const headers: unknown = record.headers ?? []
  if (!Array.isArray(headers)) {
    throw wrongType('the headers of a record', 'an array of { key, value }', headers)
  }
  return {
    key: bytesOrNull(record.key, 'the key of a record'),
    value: bytesOrNull(record.value, 'the value of a record'),
    headers: (record.headers ?? []).map((header: Header | null | undefined) => {
      if (!isBytes(header?.key)) throw wrongType('the key of a header', BYTES, header?.key)
      return { key: header.key, value: bytesOrNull(header.value, 'the value of a header') }
    }),
  }
}

/** @throws InvalidArgumentError unless `value` is a bigint */
export function checkBigint(value: unknown, what: string): void {
  if (typeof value !== 'bigint') throw wrongType(what, 'a bigint', value)
}

type Header = NonNullable<NewRecord['headers']>[number]

const BYTES = 'a Buffer or a Uint8Array'

/**
 * Whether a record already has the form that the encoder takes. This runs for every record, so it
 * allocates nothing.
 */
function isRecordInput(record: NewRecord | null | undefined): record is RecordInput {
  if (record === null || record === undefined) return false
  const { key, value, headers } = record
  if (!(key === null || isBytes(key)) || !(value === null || isBytes(value))) return false
  return headers === undefined || (Array.isArray(headers) && headers.every(isEncodableHeader))
}

function isEncodableHeader(header: Header | null | undefined): boolean {
  return isBytes(header?.key) && (header.value === null || isBytes(header.value))
}

/**
 * Whether `value` is a Uint8Array, which includes a Buffer. `instanceof` comes first because it is
 * quick, but it fails for arrays from another realm, such as Jest's.
 */
export function isBytes(value: unknown): value is Uint8Array {
  return value instanceof Uint8Array || types.isUint8Array(value)
}

function bytesOrNull(value: unknown, what: string): Uint8Array | null {
  if (value === undefined || value === null) return null
  if (isBytes(value)) return value
  throw wrongType(what, `${BYTES}, or null`, value)
}

function wrongType(what: string, expected: string, value: unknown): InvalidArgumentError {
  const found = value === null ? 'null' : isBytes(value) ? 'bytes' : `of type ${typeof value}`
  const message = `${what} must be ${expected}, but it is ${found}`
  if (typeof value === 'string' && expected.startsWith(BYTES)) {
    return new InvalidArgumentError(message, { hint: 'convert text with Buffer.from(text)' })
  }
  if (typeof value === 'number' && expected === 'a bigint') {
    return new InvalidArgumentError(message, { hint: 'convert a number with BigInt(number)' })
  }
  return new InvalidArgumentError(message)
}
