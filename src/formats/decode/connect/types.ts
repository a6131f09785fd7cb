/**
 * Compiles the schema that Kafka Connect's JsonConverter embeds in a record, for the decoders
 * `connect` and `debezium`. Each type gets a column type, a function `read` that parses and checks
 * a value, and usually a `fastPath` that prints it without parsing
 * (formats/decode/connect/payload-printer.ts).
 */
import { hasBytesAt } from '../../../base/bytes/has-bytes-at.ts'
import { InvalidInputError } from '../../../base/errors.ts'
import { parseComparableDecimal } from '../../../base/text/decimal-order.ts'
import {
  afterString,
  afterValue,
  LETTER_F,
  LETTER_N,
  LETTER_T,
  OPEN_LIST,
  OPEN_OBJECT,
  QUOTE,
  stringAt,
} from '../../../base/text/json-scan.ts'
import { type ColumnType, MAX_PRECISION, recordType } from '../types/column-type.ts'
import { decimalText, MAX_SCALE, scaledText } from '../decimal-text.ts'
import {
  CONNECT_DECIMAL,
  type Dialect,
  primitiveColumn,
  VARIABLE_DECIMAL,
  VARIABLE_DECIMAL_TYPE,
} from '../types/logical-types.ts'
import {
  decimalFastPath,
  integerFastPath,
  listFastPath,
  printBoolean,
  printFloat,
  printString,
  printVariableDecimal,
  structFastPath,
} from './fast-paths.ts'
import type { PrintedType } from './payload-printer.ts'

/**
 * A schema of Kafka Connect as its JsonConverter writes it.
 *
 * Kafka: connect/json/JsonConverter.java
 */
interface ConnectSchema {
  readonly type?: string
  /** The name of the logical type, such as `org.apache.kafka.connect.data.Decimal`. */
  readonly name?: string
  readonly parameters?: Readonly<Record<string, string>>
  readonly fields?: readonly { readonly field: string }[]
  readonly items?: unknown
  readonly keys?: ConnectSchema
  readonly values?: unknown
}

export interface ConnectType extends PrintedType {
  readonly column: ColumnType
}

const MAX_DEPTH = 100
const printInt = integerFastPath(String(2 ** 31 - 1))
const printLong = integerFastPath(String(2n ** 63n - 1n))
const BASE64 = /^[A-Za-z\d+/]*={0,2}$/

/**
 * Compiles a schema. Throws InvalidInputError if it is invalid, and `read` of the result throws the
 * same for a value that does not fit.
 *
 * @param path the steps from the payload to this type, for messages
 */
export function connectType(
  schema: unknown,
  path: readonly string[],
  dialect: Dialect,
): ConnectType {
  if (path.length > MAX_DEPTH)
    throw new InvalidInputError(`its schema has more than ${MAX_DEPTH} levels`)
  const { column, read, fastPath } = typeWithoutNull(schema ?? {}, path, dialect)
  return {
    column,
    fastPath,
    read: (json) => {
      const value = json[0] === LETTER_N ? null : read(json)
      if (value !== undefined) return value
      throw new InvalidInputError(`${path.join('')} does not have the type that its schema says`)
    },
  }
}

/**
 * Compiles a schema for values other than null. In this function and those below, `read` returns
 * undefined for a value of another type.
 */
function typeWithoutNull(
  schema: ConnectSchema,
  path: readonly string[],
  dialect: Dialect,
): ConnectType {
  const { type, name = '' } = schema
  const columnOf = (kind: 'string' | 'int' | 'long'): ColumnType =>
    primitiveColumn({ kind }, { name }, dialect)
  switch (type) {
    case 'boolean':
      return { column: { kind: type }, read: booleanOf, fastPath: printBoolean }
    case 'string':
      return { column: columnOf(type), read: stringOf, fastPath: printString }
    case 'float':
    case 'double':
      return { column: { kind: type }, read: floatOf, fastPath: printFloat }
    case 'int8':
    case 'int16':
    case 'int32':
      return { column: columnOf('int'), read: intOf, fastPath: printInt }
    case 'int64':
      return { column: columnOf('long'), read: longOf, fastPath: printLong }
    case 'bytes':
      return name === CONNECT_DECIMAL
        ? decimal(schema, path)
        : { column: { kind: type }, read: bytesOf }
    case 'array': {
      const item = connectType(schema.items, [...path, '[]'], dialect)
      return {
        column: { kind: 'list', item: item.column },
        read: (json) => itemsOf(json)?.map(item.read),
        fastPath: listFastPath(item),
      }
    }
    case 'map':
      return map(schema, [...path, '[]'], dialect)
    case 'struct':
      return name === VARIABLE_DECIMAL
        ? variableDecimal(struct(schema, path, dialect), dialect)
        : struct(schema, path, dialect)
    default:
      throw new InvalidInputError(`the schema of ${path.join('')} has no type of Kafka Connect`)
  }
}

function struct(
  { fields = [] }: ConnectSchema,
  path: readonly string[],
  dialect: Dialect,
): ConnectType {
  const types = new Map(
    fields.map((it) => [String(it.field), connectType(it, [...path, `.${it.field}`], dialect)]),
  )
  const names = Array.from(types.keys(), (text) => ({
    text,
    json: Buffer.from(JSON.stringify(text)),
  }))
  const readField = (json: Buffer, name: string): unknown => {
    const type = types.get(name)
    if (type !== undefined) return type.read(json)
    throw new InvalidInputError(`its schema lacks the field ${path.join('')}.${name}`)
  }
  return {
    column: recordType(new Map(Array.from(types, ([name, { column }]) => [name, column]))),
    read: (json) => objectOf(json, readField, names),
    fastPath: structFastPath(types),
  }
}

/**
 * Compiles a map, which the converter writes as an object if its keys are strings, and otherwise as
 * a list of pairs.
 */
function map(
  { keys, values }: ConnectSchema,
  path: readonly string[],
  dialect: Dialect,
): ConnectType {
  const [key, value] = [connectType(keys, path, dialect), connectType(values, path, dialect)]
  const pairsOf = (json: Buffer): unknown => {
    const pairs = itemsOf(json)?.map((pair) => itemsOf(pair) ?? [])
    if (pairs?.every(({ length }) => length === 2) !== true) return undefined
    return pairs.map((pair) => pair.map((each, i) => (i === 0 ? key : value).read(each)))
  }
  return {
    column: { kind: 'json', item: value.column },
    read: (json) => objectOf(json, value.read) ?? pairsOf(json),
  }
}

/**
 * Compiles a decimal, which the converter writes as base64, or as a number with
 * `decimal.format=NUMERIC`.
 */
function decimal({ parameters }: ConnectSchema, path: readonly string[]): ConnectType {
  const scale = Number(parameters?.['scale'])
  if (!Number.isInteger(scale))
    throw new InvalidInputError(`the decimal ${path.join('')} has no scale`)
  const precision = Number(parameters?.['connect.decimal.precision']) | 0 || MAX_PRECISION
  const fits = scale >= 0 && scale <= precision
  return {
    column: fits ? { kind: 'decimal', precision, scale } : { kind: 'string' },
    fastPath: Math.abs(scale) <= MAX_SCALE ? decimalFastPath(scale) : undefined,
    read: (json) => {
      const bytes = bytesOf(json)
      return bytes === undefined ? numericText(json, scale) : decimalText(bytes, scale)
    },
  }
}

/**
 * Returns a JSON number as a decimal text with at least `minScale` digits after the point. The
 * converter does not check the scale of a number, so further digits are kept.
 */
function numericText(json: Buffer, minScale: number): string | undefined {
  const number = parseComparableDecimal(json.toString())
  if (number === undefined) return undefined
  const { sign, digits, exponent } = number
  const scale = Math.max(minScale, digits.length - exponent, 0)
  if (Math.max(scale, exponent) > MAX_SCALE) return undefined
  return scaledText(BigInt(sign) * BigInt(digits.padEnd(exponent + scale, '0')), scale)
}

function variableDecimal({ column, read }: ConnectType, dialect: Dialect): ConnectType {
  return {
    column:
      dialect === 'debezium' ? VARIABLE_DECIMAL_TYPE : { kind: 'string', needsDebezium: true },
    fastPath: hasDecimalFields(column) ? printVariableDecimal : undefined,
    read: (json) => {
      const { value, scale } = (read(json) ?? {}) as Record<string, unknown>
      const fits = value instanceof Buffer && typeof scale === 'number'
      return fits ? decimalText(value, scale) : undefined
    },
  }
}

/** Whether a record has the fields of a {@link VARIABLE_DECIMAL}. */
function hasDecimalFields(type: ColumnType): boolean {
  const fields = type.kind === 'record' ? type.fields : undefined
  return (
    fields?.size === 2 &&
    fields.get('scale')?.kind === 'int' &&
    fields.get('value')?.kind === 'bytes'
  )
}

function booleanOf(json: Buffer): boolean | undefined {
  return json[0] === LETTER_T || json[0] === LETTER_F ? json[0] === LETTER_T : undefined
}

function stringOf(json: Buffer): string | undefined {
  return json[0] === QUOTE ? stringAt(json, 0, json.length) : undefined
}

function bytesOf(json: Buffer): Buffer | undefined {
  const text = stringOf(json)
  const fits = text !== undefined && text.length % 4 === 0 && BASE64.test(text)
  return fits ? Buffer.from(text, 'base64') : undefined
}

function floatOf(json: Buffer): number | undefined {
  const text = json.toString()
  return /^(?:-?\d|"(?:NaN|-?Infinity)")/.test(text) ? Number(stringOf(json) ?? text) : undefined
}

function intOf(json: Buffer): number | undefined {
  const number = Number(json.toString())
  return number === (number | 0) ? number : undefined
}

function longOf(json: Buffer): bigint | undefined {
  const text = json.toString()
  if (!/^-?\d{1,19}$/.test(text)) return undefined
  const long = BigInt(text)
  return long === BigInt.asIntN(64, long) ? long : undefined
}

function itemsOf(json: Buffer): Buffer[] | undefined {
  if (json[0] !== OPEN_LIST) return undefined
  const items: Buffer[] = []
  for (let at = 1; at < json.length - 1; at++)
    items.push(json.subarray(at, (at = afterValue(json, at, json.length))))
  return items
}

/**
 * Parses a JSON object, and each of its members with `read`. Returns undefined for any other value.
 *
 * @param names the expected names in the converter's order, which saves creating a string for each
 * name that matches
 */
function objectOf(
  json: Buffer,
  read: (json: Buffer, name: string) => unknown,
  names: readonly { readonly text: string; readonly json: Buffer }[] = [],
): object | undefined {
  if (json[0] !== OPEN_OBJECT) return undefined
  const members: [string, unknown][] = []
  for (let at = 1; at < json.length - 1; at++) {
    const colon = afterString(json, at, json.length)
    const usual = names[members.length]
    const name = usual && hasBytesAt(json, at, usual.json) ? usual.text : stringAt(json, at, colon)
    at = afterValue(json, colon + 1, json.length)
    members.push([name, read(json.subarray(colon + 1, at), name)])
  }
  return Object.fromEntries(members)
}
