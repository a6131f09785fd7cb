import type { DecodedArray, ParquetParsers, SchemaElement } from 'hyparquet'
import { convert, DEFAULT_PARSERS } from 'hyparquet/src/convert.js'
import { isUtf8 } from 'node:buffer'
import { compactJson } from '../../../text/compact-json.ts'
import { JsonValue, jsonTextOf } from '../../decode/json-text.ts'
import { asBuffer } from '../encoding.ts'
import type { RowBuffer } from '../row-buffer.ts'

/**
 * The values of Parquet with all their digits, and their JSON. The library makes doubles of decimals and milliseconds of all times,
 * so these types are converted here. Text stays bytes.
 */

export type ColumnDecoder = Parameters<typeof convert>[1]

const DAY_SECONDS = 86_400
/** The day 1970-01-01 in the times of 96 bits that Impala and Spark write. */
const JULIAN_1970 = 2_440_588n
/** A Date has no more days before or after 1970. */
const MAX_DAYS = 100_000_000

/** A decimal, as its digits. */
export class Decimal {
  readonly text: string

  constructor(unscaled: bigint | number, scale: number) {
    const digits = String(unscaled < 0 ? -unscaled : unscaled).padStart(scale + 1, '0')
    const point = digits.length - scale
    this.text = `${unscaled < 0 ? '-' : ''}${digits.slice(0, point)}${scale > 0 ? '.' : ''}${digits.slice(point)}`
  }
}

/** A time that is finer than milliseconds. */
export class FineTime {
  readonly #count: bigint
  readonly #digits: 6 | 9
  readonly #isUtc: boolean

  /** @param count microseconds (6 digits) or nanoseconds (9) since 1970 */
  constructor(count: bigint, digits: 6 | 9, isUtc: boolean) {
    this.#count = count
    this.#digits = digits
    this.#isUtc = isUtc
  }

  get milliseconds(): bigint {
    return floorDivide(this.#count, this.#digits === 6 ? 1000n : 1_000_000n)
  }

  /** ISO 8601. A number would lose digits in most programs that read JSON. */
  get text(): string {
    const perSecond = this.#digits === 6 ? 1_000_000n : 1_000_000_000n
    const seconds = floorDivide(this.#count, perSecond)
    const fraction = String(Number(this.#count - seconds * perSecond)).padStart(this.#digits, '0')
    return `${secondText(Number(seconds))}.${fraction}${this.#isUtc ? 'Z' : ''}`
  }
}

/** The entries of a map, which may have a key twice. */
export class Entries {
  readonly entries: readonly (readonly [key: unknown, value: unknown])[]

  constructor(entries: Entries['entries']) {
    this.entries = entries
  }
}

function floorDivide(value: bigint, divisor: bigint): bigint {
  return (value < 0n ? value - divisor + 1n : value) / divisor
}

let lastSecond = { second: NaN, text: '' }

/** Rows are often in the order of time, so the last text is kept. */
function secondText(second: number): string {
  if (second === lastSecond.second) return lastSecond.text
  const days = Math.floor(second / DAY_SECONDS)
  const clock = new Date((second - days * DAY_SECONDS) * 1000).toISOString().slice(10, 19)
  lastSecond = { second, text: dateText(days) + clock }
  return lastSecond.text
}

/** DuckDB stores its infinite dates and times as the largest numbers. */
function dateText(days: number): string {
  if (Math.abs(days) > MAX_DAYS) return days < 0 ? '-infinity' : 'infinity'
  return new Date(days * DAY_SECONDS * 1000).toISOString().slice(0, -'T00:00:00.000Z'.length)
}

/** Inside a VARIANT the library decodes the values, and knows only its own types. */
export const VARIANT_PARSERS: ParquetParsers = {
  ...DEFAULT_PARSERS,
  timestampFromMilliseconds: (ms) => ms,
  timestampFromMicroseconds: (count) => new FineTime(count, 6, false).text,
  timestampFromNanoseconds: (count) => new FineTime(count, 9, false).text,
  dateFromDays: dateText,
}

/** Turns what a column stores into values, in two steps of which a type needs one. */
export interface Conversion {
  readonly ofPage: (stored: DecodedArray) => DecodedArray
  readonly ofValue?: ((stored: unknown) => unknown) | undefined
}

export function conversionOf(decoder: ColumnDecoder): Conversion {
  const { element, schemaPath } = decoder
  if (schemaPath.some((node) => node.element.logical_type?.type === 'VARIANT')) {
    return { ofPage: (stored) => convert(stored, { ...decoder, parsers: VARIANT_PARSERS }) }
  }
  const ofValue = ownConversionOf(element) as Conversion['ofValue']
  const isStored = ofValue !== undefined || isText(element) || timeUnitOf(element) === 'MILLIS'
  return { ofPage: isStored ? (stored) => stored : (stored) => convert(stored, decoder), ofValue }
}

export function isText({
  converted_type: converted,
  logical_type: logical,
}: SchemaElement): boolean {
  return converted === 'UTF8' || logical?.type === 'STRING'
}

function timeUnitOf({
  converted_type: converted,
  logical_type: logical,
}: SchemaElement): string | undefined {
  if (logical?.type === 'TIMESTAMP') return logical.unit
  return converted?.startsWith('TIMESTAMP_') === true
    ? converted.slice('TIMESTAMP_'.length)
    : undefined
}

function ownConversionOf(element: SchemaElement): ((stored: never) => unknown) | undefined {
  const { type, converted_type: converted, logical_type: logical } = element
  const is = (name: string): boolean => converted === name || logical?.type === name
  const unit = timeUnitOf(element)
  if (is('DECIMAL')) {
    const scale = logical?.type === 'DECIMAL' ? logical.scale : (element.scale ?? 0)
    return (stored: Uint8Array | bigint | number) =>
      new Decimal(stored instanceof Uint8Array ? integerOf(stored) : stored, scale)
  }
  if (unit === 'MICROS' || unit === 'NANOS') {
    const isUtc = logical?.type !== 'TIMESTAMP' || logical.isAdjustedToUTC
    return (count: bigint) => new FineTime(count, unit === 'MICROS' ? 6 : 9, isUtc)
  }
  if (type === 'INT96') {
    const nanoseconds = (stored: bigint): bigint =>
      ((stored >> 64n) - JULIAN_1970) * 86_400_000_000_000n + BigInt.asUintN(64, stored)
    return (stored: bigint) => new FineTime(nanoseconds(stored), 9, true)
  }
  if (is('DATE')) return dateText
  if (is('INTERVAL')) return intervalOf
  if (is('BSON')) return (stored: Uint8Array) => stored
  return is('JSON') ? (stored: Uint8Array) => new JsonValue(asBuffer(stored)) : undefined
}

/** Big-endian, in two's complement. */
function integerOf(bytes: Uint8Array): bigint {
  return BigInt.asIntN(bytes.length * 8, BigInt(`0x0${asBuffer(bytes).toString('hex')}`))
}

function intervalOf(stored: Uint8Array): unknown {
  const bytes = asBuffer(stored)
  return {
    months: bytes.readUInt32LE(0),
    days: bytes.readUInt32LE(4),
    milliseconds: bytes.readUInt32LE(8),
  }
}

/** Writes a value as {@link jsonTextOf} does, with the types above and without a string for each text. */
export function writeJson(target: RowBuffer, value: unknown): void {
  if (typeof value !== 'object' || value === null) {
    if (typeof value === 'string') target.jsonString(Buffer.from(value))
    else target.ascii(jsonTextOf(value))
  } else if (value instanceof Uint8Array) writeBytes(target, value)
  else if (value instanceof Decimal) target.ascii(value.text)
  else if (value instanceof FineTime) target.ascii(`"${value.text}"`)
  else if (value instanceof JsonValue) {
    const json = isUtf8(value.bytes) ? compactJson(value.bytes) : undefined
    if (json === undefined) writeBytes(target, value.bytes)
    else target.bytes(json)
  } else if (Array.isArray(value)) {
    target.ascii('[')
    for (const [index, item] of value.entries()) {
      if (index > 0) target.ascii(',')
      writeJson(target, item)
    }
    target.ascii(']')
  } else writeObject(target, value instanceof Entries ? value.entries : Object.entries(value))
}

function writeBytes(target: RowBuffer, bytes: Uint8Array): void {
  const start = target.length
  if (target.jsonString(bytes) || isUtf8(bytes)) return
  target.length = start
  target.bytes(Buffer.from(jsonTextOf(bytes)))
}

function writeObject(target: RowBuffer, entries: Entries['entries']): void {
  target.ascii('{')
  for (const [index, [key, value]] of entries.entries()) {
    if (index > 0) target.ascii(',')
    const start = target.length
    writeJson(target, key)
    // The key of a map can be of any type, but that of JSON is a string.
    if (target.since(start)[0] !== 0x22) {
      const json = Buffer.from(target.since(start))
      target.length = start
      target.jsonString(json)
    }
    target.ascii(':')
    writeJson(target, value)
  }
  target.ascii('}')
}
