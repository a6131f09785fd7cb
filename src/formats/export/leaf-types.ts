/**
 * Maps each column type of decoded values (formats/decode/types/column-type.ts) to a Parquet type, and to
 * the functions that append a value to such a column.
 */
import type { SchemaElement } from 'hyparquet'
import assert from 'node:assert'
import { asBuffer } from '../../base/bytes/views.ts'
import { InvalidInputError } from '../../base/errors.ts'
import { throwIfMachineFailure } from '../../base/machine-failure.ts'
import { hasEscapes, LETTER_T, numberAt, stringAt } from '../../base/text/json-scan.ts'
import { type ColumnType, MAX_PRECISION } from '../decode/types/column-type.ts'
import { jsonTextOf } from '../decode/json-text.ts'
import { exactNumberAt } from '../decode/types/inferred-type.ts'
import { parseJsonLossless } from '../decode/lossless-numbers.ts'
import { ByteView } from '../../read/selection/record-view.ts'
import type { LeafColumn } from './parquet-column.ts'

/**
 * The Parquet schema element of a type, and the functions that append a value that is not null to
 * its column.
 */
export interface LeafType {
  readonly element: Omit<SchemaElement, 'name'>
  readonly add: (to: LeafColumn, value: unknown, repetition: number) => void
  /**
   * Appends a value from a range of valid JSON. Only the types that can be inferred from plain JSON
   * have this function.
   */
  readonly addJson?: (
    to: LeafColumn,
    bytes: Buffer,
    start: number,
    end: number,
    repetition: number,
  ) => void
}

const range = new ByteView()

const BOOLEAN: LeafType = {
  element: { type: 'BOOLEAN' },
  add: (to, value, repetition) => to.addBoolean(value === true, repetition),
  addJson: (to, bytes, start, _, repetition) =>
    to.addBoolean(bytes[start] === LETTER_T, repetition),
}

const INT: LeafType = {
  element: { type: 'INT32' },
  add: (to, value, repetition) => {
    const integer = value as number
    if (integer !== (integer | 0)) throw doesNotFit(integer, 'an int32')
    to.addInt32(integer, repetition)
  },
}

const LONG: LeafType = {
  element: { type: 'INT64' },
  add: (to, value, repetition) => to.addInt64(value as number | bigint, repetition),
  addJson: (to, bytes, start, end, repetition) =>
    to.addInt64(exactNumberAt(bytes, start, end), repetition),
}

const FLOAT: LeafType = {
  element: { type: 'FLOAT' },
  add: (to, value, repetition) => to.addFloat(value as number, repetition),
}

const DOUBLE: LeafType = {
  element: { type: 'DOUBLE' },
  add: (to, value, repetition) => {
    const number = Number(value)
    if (typeof value === 'bigint' && BigInt(number) !== value)
      throw doesNotFit(`${value}`, 'a double')
    to.addDouble(number, repetition)
  },
  addJson: (to, bytes, start, end, repetition) =>
    to.addDouble(numberAt(bytes, start, end), repetition),
}

const STRING: LeafType = {
  element: { type: 'BYTE_ARRAY', converted_type: 'UTF8' },
  add: (to, value, repetition) => to.addText(String(value), repetition),
  addJson: (to, bytes, start, end, repetition) => {
    if (hasEscapes(bytes, start, end)) to.addText(stringAt(bytes, start, end), repetition)
    else to.addBytes(range.set(bytes, start + 1, end - start - 2), repetition)
  },
}

const BYTES: LeafType = {
  element: { type: 'BYTE_ARRAY' },
  add: (to, value, repetition) =>
    to.addBytes(ByteView.of(asBuffer(value as Uint8Array)), repetition),
}

const JSON_TEXT: LeafType = {
  element: STRING.element,
  add: (to, value, repetition) => to.addText(jsonTextOf(value), repetition),
  addJson: (to, bytes, start, end, repetition) =>
    to.addText(normalizeJsonText(bytes.toString('utf8', start, end)), repetition),
}

/**
 * The type of a column that has only nulls. Readers merge Parquet's null type with whatever type
 * the field has in another file.
 */
const ONLY_NULL: LeafType = {
  element: { type: 'INT32', logical_type: { type: 'NULL' } },
  add: () => assert.fail('a column of nulls is given a value'),
}

/**
 * Prints JSON in a canonical spelling, so that equal values get equal texts. A value that is nested
 * too deeply for the stack is returned unchanged.
 */
export function normalizeJsonText(text: string): string {
  try {
    return jsonTextOf(parseJsonLossless(text))
  } catch (error) {
    throwIfMachineFailure(error)
    if (error instanceof RangeError) return text
    throw error
  }
}

/**
 * Returns the Parquet type of a leaf column. A list or a record that is stored in a single column
 * becomes JSON text.
 */
export function leafType(type: ColumnType): LeafType {
  switch (type.kind) {
    case 'boolean':
      return BOOLEAN
    case 'int':
      return INT
    case 'date':
      return { ...INT, element: { type: 'INT32', converted_type: 'DATE' } }
    case 'integer':
    case 'long':
      return LONG
    case 'ulong':
      return { ...LONG, element: { type: 'INT64', converted_type: 'UINT_64' } }
    case 'float':
      return FLOAT
    case 'double':
      return DOUBLE
    case 'string':
      return STRING
    case 'bytes':
      return BYTES
    case 'time':
      return timeOfDayType(type)
    case 'timestamp':
      return timestampType(type)
    case 'decimal':
      return type.precision > MAX_PRECISION ? STRING : decimalType(type)
    case 'list':
    case 'record':
    case 'json':
      return JSON_TEXT
    case 'null':
      return ONLY_NULL
  }
}

type TimeColumn = Extract<ColumnType, { unit: string }>

function timeOfDayType({ unit, isUtc, isDuration }: TimeColumn): LeafType {
  const { element, add } = unit === 'MILLIS' ? INT : LONG
  if (isDuration) return { element, add }
  return {
    element: { ...element, logical_type: { type: 'TIME', isAdjustedToUTC: isUtc, unit } },
    add,
  }
}

/**
 * Returns the schema element of a timestamp, with both annotations where they apply. Old readers
 * know only the converted type, which implies UTC. Without the logical type, DuckDB takes the
 * column for local time.
 */
export function timestampElement({ unit, isUtc }: Omit<TimeColumn, 'kind'>): LeafType['element'] {
  return {
    type: 'INT64',
    ...(isUtc && unit !== 'NANOS' && { converted_type: `TIMESTAMP_${unit}` }),
    logical_type: { type: 'TIMESTAMP', isAdjustedToUTC: isUtc, unit },
  }
}

function timestampType(type: TimeColumn): LeafType {
  return {
    element: timestampElement(type),
    add: (to, value, repetition) =>
      to.addInt64(timeOf(value as bigint | Date | ProtobufTimestamp), repetition),
  }
}

interface ProtobufTimestamp {
  readonly seconds?: bigint
  readonly nanos?: number
}

function timeOf(time: bigint | Date | ProtobufTimestamp): bigint | number {
  if (typeof time !== 'object') return time
  if (time instanceof Date) {
    if (Number.isNaN(time.getTime())) throw doesNotFit(String(time), 'a timestamp')
    return time.getTime()
  }
  const { seconds = 0n, nanos = 0 } = time
  const micros = seconds * 1_000_000n + BigInt(Math.floor(nanos / 1000))
  if (BigInt.asIntN(64, micros) !== micros) throw doesNotFit(`of ${seconds} seconds`, 'a timestamp')
  return micros
}

function decimalType({ precision, scale }: Extract<ColumnType, { kind: 'decimal' }>): LeafType {
  const type_length = Math.ceil((precision * Math.log2(10) + 1) / 8)
  return {
    element: {
      type: 'FIXED_LEN_BYTE_ARRAY',
      type_length,
      converted_type: 'DECIMAL',
      precision,
      scale,
    },
    add: (to, value, repetition) => {
      const [whole = '', fraction = ''] = String(value).split('.')
      if (/[1-9]/.test(fraction.slice(scale)))
        throw doesNotFit(String(value), `a decimal with the scale ${scale}`)
      const unscaled = BigInt(whole + fraction.slice(0, scale).padEnd(scale, '0'))
      if (BigInt.asIntN(8 * type_length, unscaled) !== unscaled) {
        throw doesNotFit(String(value), `a decimal of ${precision} digits`)
      }
      to.addDecimal(unscaled, repetition)
    },
  }
}

export function doesNotFit(value: string | number, type: string): InvalidInputError {
  return new InvalidInputError(
    `the decoded value ${value} does not fit its column, which is ${type}`,
    {
      hint: '--value-as json and --key-as json export any decoded value',
    },
  )
}
