import type { SchemaElement, SchemaTree } from 'hyparquet'
import { convert } from 'hyparquet/src/convert.js'
import { isUtf8 } from 'node:buffer'
import { asBuffer } from '../../../base/bytes/views.ts'
import { int64ToNumber } from '../../../base/bytes/int64.ts'
import { compactJson } from '../../../base/text/compact-json.ts'
import { JsonValue, jsonTextOf } from '../../decode/json-text.ts'
import { shortestFloat } from '../../decode/shortest-float.ts'
import type { RowBuffer } from '../row-buffer.ts'
import { dateText } from '../../../base/text/iso-time.ts'
import { FineTime, timeOfDayText } from './times.ts'

/**
 * Converts the stored values of a Parquet file by their logical types, and writes them as JSON, for
 * `import`. hyparquet would turn decimals into doubles and all times into milliseconds, so those
 * types are converted here, with all their digits. Text stays UTF-8 bytes.
 */

export type ColumnDecoder = Parameters<typeof convert>[1]

const QUOTE = 0x22
/** The Julian day number of 1970-01-01, for the INT96 timestamps that Impala and Spark write. */
const JULIAN_1970 = 2_440_588n

/** A decimal as exact text. */
export class ParquetDecimal {
  readonly text: string

  constructor(unscaled: bigint | number, scale: number) {
    const digits = String(unscaled < 0 ? -unscaled : unscaled).padStart(scale + 1, '0')
    const point = digits.length - scale
    this.text = `${unscaled < 0 ? '-' : ''}${digits.slice(0, point)}${scale > 0 ? '.' : ''}${digits.slice(point)}`
  }
}

/**
 * A lazy list, whose items are read from its columns while it is written, because there may be
 * millions. `forEach` must be called exactly once.
 */
export class LazyItems<T = unknown> {
  readonly forEach: (use: (item: T, index: number) => void) => void

  constructor(forEach: LazyItems<T>['forEach']) {
    this.forEach = forEach
  }
}

/** The entries of a Parquet map, which may have the same key twice. */
export class MapEntries {
  readonly entries: LazyItems<readonly [key: unknown, value: unknown]>

  constructor(entries: MapEntries['entries']) {
    this.entries = entries
  }
}

/** A nested value that {@link writeJson} has written already. */
export class WrittenJson {
  readonly bytes: Uint8Array

  constructor(bytes: Uint8Array) {
    this.bytes = bytes
  }
}

export function isVariant({ element }: SchemaTree): boolean {
  return element.logical_type?.type === 'VARIANT'
}

/** The most digits of a decimal that a double always holds, and prints unchanged. */
const DOUBLE_DIGITS = 15

/**
 * Converts a decimal to its form inside a VARIANT, which has no trailing zeros. Any other value is
 * returned as it is.
 */
export function inVariant(value: unknown): unknown {
  if (!(value instanceof ParquetDecimal)) return value
  const text = value.text.includes('.') ? value.text.replace(/\.?0*$/, '') : value.text
  const digits = text.replaceAll(/[-.]/g, '').replace(/^0+/, '').length
  return digits <= DOUBLE_DIGITS ? Number(text) : new WrittenJson(Buffer.from(text))
}

/**
 * Converts a string of a VARIANT. No column type marks it as text, so it becomes a string here, and
 * stays bytes only if it is not UTF-8.
 */
export function variantText(bytes: Uint8Array): unknown {
  const text = asBuffer(bytes).toString()
  return text.includes('\ufffd') && !isUtf8(bytes) ? bytes : text
}

/** The options for the values that can be written to JSON in several ways. */
export interface ValueOptions {
  /**
   * How a time of day is written. The default is the number of its units since midnight, or text if
   * `hasSchema` is set.
   */
  readonly timeOfDay?: 'number' | 'text' | undefined
  /**
   * Whether the file is an export of decoded records, whose floats get the digits that their
   * decoder printed.
   */
  readonly isDecoded?: boolean | undefined
  /**
   * Whether a schema will encode the values. Its fields may have other units, so times become text.
   */
  readonly hasSchema?: boolean | undefined
}

export function hasTimesOfDayAsText({ timeOfDay, hasSchema }: ValueOptions): boolean {
  return timeOfDay === undefined ? hasSchema === true : timeOfDay === 'text'
}

const DIGITS_OF_UNITS: Readonly<Record<string, number>> = { MILLIS: 3, MICROS: 6, NANOS: 9 }

type Conversion = (stored: unknown) => unknown

/**
 * Returns the function that converts a column's stored values, or undefined if they need no
 * conversion.
 */
export function conversionOf(
  decoder: ColumnDecoder,
  options: ValueOptions,
): Conversion | undefined {
  const { element, schemaPath } = decoder
  const isInVariant = schemaPath.some(isVariant)
  if (isInVariant && isTextColumn(element)) return variantText as Conversion
  const own = ownConversionOf(element, options) as Conversion | undefined
  if (own !== undefined) return isInVariant ? (stored): unknown => inVariant(own(stored)) : own
  const types = [element.converted_type, element.logical_type?.type]
  const isOfLibrary = types.some((type) => LIBRARY_TYPES.includes(type ?? ''))
  return isOfLibrary ? (stored): unknown => convert([stored], decoder)[0] : undefined
}

const LIBRARY_TYPES = ['UUID', 'FLOAT16', 'GEOMETRY', 'GEOGRAPHY']

export function isTextColumn({
  converted_type: converted,
  logical_type: logical,
}: SchemaElement): boolean {
  return converted === 'UTF8' || logical?.type === 'STRING'
}

export function isTimestamp(element: SchemaElement): boolean {
  return unitOf('TIMESTAMP', element) !== undefined
}

function unitOf(type: 'TIME' | 'TIMESTAMP', element: SchemaElement): string | undefined {
  const { converted_type: converted, logical_type: logical } = element
  if (logical?.type === type) return logical.unit
  return converted?.startsWith(`${type}_`) === true ? converted.slice(type.length + 1) : undefined
}

function ownConversionOf(
  element: SchemaElement,
  options: ValueOptions,
): ((stored: never) => unknown) | undefined {
  const { type, converted_type: converted, logical_type: logical } = element
  const is = (name: string): boolean => converted === name || logical?.type === name
  const unit = unitOf('TIMESTAMP', element)
  if (is('DECIMAL')) {
    const scale = logical?.type === 'DECIMAL' ? logical.scale : (element.scale ?? 0)
    return (stored: Uint8Array | bigint | number) =>
      new ParquetDecimal(stored instanceof Uint8Array ? integerOf(stored) : stored, scale)
  }
  if (unit === 'MICROS' || unit === 'NANOS' || (unit === 'MILLIS' && options.hasSchema === true)) {
    const isUtc = logical?.type !== 'TIMESTAMP' || logical.isAdjustedToUTC
    if (unit === 'MILLIS') return (count: bigint) => new FineTime(1000n * count, 6, isUtc)
    return (count: bigint) => new FineTime(count, unit === 'MICROS' ? 6 : 9, isUtc)
  }
  if (type === 'INT96') {
    const nanoseconds = (stored: bigint): bigint =>
      ((stored >> 64n) - JULIAN_1970) * 86_400_000_000_000n + BigInt.asUintN(64, stored)
    return (stored: bigint) => new FineTime(nanoseconds(stored), 9, true)
  }
  const digits = DIGITS_OF_UNITS[unitOf('TIME', element) ?? '']
  if (digits !== undefined && hasTimesOfDayAsText(options))
    return (count: bigint | number) => timeOfDayText(Number(count), digits)
  if (type === 'FLOAT' && options.isDecoded === true) return shortestFloat
  if (is('DATE')) return dateText
  if (is('INTERVAL')) return intervalOf
  const isUnsigned =
    converted?.startsWith('UINT_') ?? (logical?.type === 'INTEGER' && !logical.isSigned)
  if (isUnsigned)
    return (stored: bigint | number) =>
      typeof stored === 'bigint' ? BigInt.asUintN(64, stored) : stored >>> 0
  return is('JSON') ? (stored: Uint8Array) => new JsonValue(asBuffer(stored)) : undefined
}

/** Reads a big-endian integer in two's complement. */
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

/**
 * Writes a value as JSON, as {@link jsonTextOf} does. It also knows the classes of this file, and
 * makes no string of text that is bytes.
 */
export function writeJson(target: RowBuffer, value: unknown): void {
  if (typeof value !== 'object' || value === null) {
    if (typeof value === 'string') target.jsonString(Buffer.from(value))
    else if (typeof value === 'number') writeNumber(target, value)
    else if (typeof value === 'bigint' && BigInt.asIntN(32, value) === value)
      writeNumber(target, int64ToNumber(value))
    else target.ascii(jsonTextOf(value))
  } else if (value instanceof Uint8Array) writeBytes(target, value)
  else if (value instanceof WrittenJson) target.bytes(value.bytes)
  else if (value instanceof ParquetDecimal) target.ascii(value.text)
  else if (value instanceof FineTime) {
    target.byte(QUOTE)
    value.write(target)
    target.byte(QUOTE)
  } else if (value instanceof JsonValue) {
    const json = isUtf8(value.bytes) ? compactJson(value.bytes) : undefined
    if (json === undefined) writeBytes(target, value.bytes)
    else target.bytes(json)
  } else if (value instanceof LazyItems || Array.isArray(value)) {
    target.ascii('[')
    value.forEach((item: unknown, index: number) => {
      if (index > 0) target.ascii(',')
      writeJson(target, item)
    })
    target.ascii(']')
  } else writeObject(target, value instanceof MapEntries ? value.entries : Object.entries(value))
}

/**
 * Writes a number. Most are counts or prices, whose digits are written directly, because making a
 * string for each took a fifth of an import's time.
 */
function writeNumber(target: RowBuffer, value: number): void {
  const cents = Math.round(Math.abs(value) * 100)
  if (!(cents < 2 ** 31 && cents / 100 === Math.abs(value))) return target.ascii(jsonTextOf(value))
  const fraction = cents % 100
  if (value < 0) target.ascii('-')
  target.digits(cents / 100, 1)
  if (fraction === 0) return
  target.ascii('.')
  if (fraction % 10 === 0) target.digits(fraction / 10, 1)
  else target.digits(fraction, 2)
}

function writeBytes(target: RowBuffer, bytes: Uint8Array): void {
  const start = target.length
  if (target.jsonString(bytes) || isUtf8(bytes)) return
  target.length = start
  target.bytes(Buffer.from(jsonTextOf(bytes)))
}

function writeObject(target: RowBuffer, entries: MapEntries['entries']): void {
  target.ascii('{')
  entries.forEach(([key, value], index) => {
    if (index > 0) target.ascii(',')
    const start = target.length
    writeJson(target, key)
    // A map's key can have any type, but a JSON member's name must be a string.
    if (target.since(start)[0] !== QUOTE) {
      const json = Buffer.from(target.since(start))
      target.length = start
      target.jsonString(json)
    }
    target.ascii(':')
    writeJson(target, value)
  })
  target.ascii('}')
}
