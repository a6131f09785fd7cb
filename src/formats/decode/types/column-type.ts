/**
 * The type system of decoded keys and values. A column type comes from a schema or is inferred from
 * values. `export` derives the columns of Parquet and CSV from it, and `--where` uses it to compare
 * fields. This file also merges the types of different records or schema versions into one that can
 * hold them all.
 */
import type { FieldType } from '../../../read/where/field-type.ts'
import { type TimeType, UNIT_NANOS } from '../../../read/where/time-type.ts'
import { LosslessNumber } from '../lossless-numbers.ts'

/** The type of a column that holds decoded values. Every column is nullable. */
export type ColumnType = ColumnShape & ColumnTraits

/**
 * The facts about a column's values that its kind does not express. Most of them come from schemas.
 */
interface ColumnTraits extends Pick<FieldType, 'time' | 'needsDebezium'> {
  /**
   * Set if the column's schemas disagree on the unit of a time. The values are either `converted`
   * to the unit of `time`, or stay `mixed`.
   */
  readonly units?: 'converted' | 'mixed'
  /**
   * Whether a stored time may be a text or infinite, so that it needs conversion even if the column
   * has the same unit.
   */
  readonly needsConversion?: boolean
  /** Whether the schema leaves the number of digits open, so that each value may widen the type. */
  readonly isVariable?: boolean
  /**
   * Whether a time of day lies outside one day, as MySQL's TIME can. The column then has plain
   * numbers.
   */
  readonly isDuration?: boolean
  /**
   * Set on a `double` if one version of the schema has a long in its place. The column accepts each
   * long that a double holds exactly.
   */
  readonly takesLongs?: boolean
  /**
   * Whether the column is an `integer` of JSON Schema, for which a number such as `1.0` is an
   * integer too.
   */
  readonly isWhole?: boolean
}

type ColumnShape =
  | { readonly kind: 'null' | 'boolean' | 'string' | 'bytes' | 'date' }
  /**
   * An `int` has 32 bits and a `long` has 64. An `integer` is any whole number that a double holds
   * exactly.
   */
  | { readonly kind: 'int' | 'integer' | 'long' | 'ulong' | 'float' | 'double' }
  /**
   * A `json` column holds, as JSON text, the values that fit no other type. For `--where`, `item`
   * keeps the type of a map's values, and `fields` the types of a record that is too wide for
   * columns.
   */
  | {
      readonly kind: 'json'
      readonly item?: ColumnType
      readonly fields?: RecordColumnType['fields']
      readonly isTooWide?: true
    }
  | {
      readonly kind: 'timestamp' | 'time'
      readonly unit: 'MILLIS' | 'MICROS' | 'NANOS'
      readonly isUtc: boolean
    }
  /** The values of a `decimal` are strings with all their digits. */
  | { readonly kind: 'decimal'; readonly precision: number; readonly scale: number }
  | { readonly kind: 'list'; readonly item: ColumnType }
  | RecordColumnType

/**
 * The type of an object with named fields, such as an Avro record. It has nothing to do with a
 * Kafka record.
 */
export interface RecordColumnType {
  readonly kind: 'record'
  readonly fields: ReadonlyMap<string, ColumnType>
}

/** A decoded key or value together with its column type. The value itself can be read lazily. */
export class TypedValue {
  #value: unknown
  readonly type: ColumnType
  /** The text of the key inside a windowed key of Kafka Streams. Other values have none. */
  declare readonly innerKey?: Buffer
  /** The value as JSON, if the decoder has produced that already. It is undefined for a string. */
  readonly json: Buffer | undefined
  /**
   * The JSON for the member `valueType` or `keyType` of a printed record. It names the union
   * branches or the Protobuf message that the printed value leaves ambiguous, and is undefined if
   * there are none.
   */
  readonly typeNames: string | undefined

  /** @param value the value, or a function that returns it and is called at its first use */
  constructor(value: unknown, type: ColumnType, json?: Buffer, typeNames?: string) {
    this.#value = value
    this.type = type
    this.json = json
    this.typeNames = typeNames
  }

  get value(): unknown {
    if (typeof this.#value === 'function') this.#value = (this.#value as () => unknown)()
    return this.#value
  }
}

export const JSON_TYPE: ColumnType = { kind: 'json' }
/** The type of objects that would need too many columns. */
const TOO_WIDE_TYPE = { kind: 'json', isTooWide: true } as const
export const NULL_TYPE: ColumnType = { kind: 'null' }
const INTEGER_TYPE: ColumnType = { kind: 'integer' }
const DOUBLE_TYPE: ColumnType = { kind: 'double' }
/**
 * The maximum number of columns of one type. Nested objects multiply their fields, and each column
 * costs memory in every row group of Parquet.
 */
export const MAX_COLUMNS = 10_000
/**
 * The maximum number of fields of an inferred object. An object with more is treated as a map,
 * whose names are data, and becomes JSON.
 */
export const MAX_FIELDS = 300
/** The maximum number of digits that readers of Parquet accept for a decimal. */
export const MAX_PRECISION = 38
const MAX_INT64 = 2n ** 63n - 1n
/** The kinds to which each kind can be widened without loss. */
const WIDER: Readonly<Partial<Record<ColumnType['kind'], readonly ColumnType['kind'][]>>> = {
  int: ['integer', 'long', 'double'],
  integer: ['long', 'double'],
  float: ['double'],
}

/**
 * Returns a type that can hold the values of both `a` and `b`. That is JSON if no other type can.
 */
export function unifiedType(a: ColumnType, b: ColumnType): ColumnType {
  return commonType(a, b, false)
}

/**
 * Works like {@link unifiedType} for two branches of a union. Times of different units are not
 * converted, because a decoded value does not show which branch it came from.
 */
export function unifiedBranchType(a: ColumnType, b: ColumnType): ColumnType {
  return commonType(a, b, true)
}

/**
 * Returns a type that can hold the values of `own`, and also has the columns of `other`, in the
 * order of `other`. A column keeps its type from `own` if only JSON could hold both, so that a
 * schema that is long out of use cannot degrade it.
 *
 * @param areVersions whether both types come from versions of a schema, in which a long may have
 * been promoted to a float or double, as Avro allows
 */
export function withColumnsOf(other: ColumnType, own: ColumnType, areVersions = false): ColumnType {
  if (other === own || other.kind === 'null') return own
  if (other.kind === 'list' && own.kind === 'list')
    return { kind: 'list', item: withColumnsOf(other.item, own.item, areVersions) }
  if (other.kind === 'record' && own.kind === 'record') {
    const fields = new Map(other.fields)
    for (const [name, type] of own.fields)
      fields.set(name, withColumnsOf(fields.get(name) ?? NULL_TYPE, type, areVersions))
    return columnCountOfAll(fields) > MAX_COLUMNS ? own : { ...own, fields }
  }
  // The selected records may have both the long and the fraction, which made their own type JSON.
  if (other.takesLongs && own.kind === 'json' && !areVersions) return other
  // The double may be an integer that is written as `1.0`. A record with a real fraction widens the
  // column again later.
  if (other.isWhole && own.kind === 'double' && !areVersions) return other
  const kinds = [other, own].map(({ kind, time }) => (time ? undefined : kind))
  const hasFraction = kinds.includes('double') || kinds.includes('float')
  // One version has a long and the other a float or double, so the column is a double that accepts
  // longs.
  if (areVersions && hasFraction && kinds.includes('long'))
    return { kind: 'double', takesLongs: true }
  const both = unifiedType(other, own)
  return (both.kind === 'json' && other.kind !== 'json') || both.units === 'mixed' ? own : both
}

function commonType(a: ColumnType, b: ColumnType, isUnion: boolean): ColumnType {
  if (a === b || b.kind === 'null') return a
  if (a.kind === 'null') return b
  if (a.kind === 'json' || b.kind === 'json') return unifiedJson(a, b, isUnion)
  if (a.kind === 'record' && b.kind === 'record') return unifiedRecord(a, b.fields, isUnion)
  if (a.kind === 'list' && b.kind === 'list') {
    const item = commonType(a.item, b.item, isUnion)
    return item === a.item ? a : { kind: 'list', item }
  }
  return (a.time ?? b.time ?? b.units) ? unifiedTime(a, b, isUnion) : unifiedScalar(a, b)
}

/**
 * Merges two types of which at least one is JSON. Times inside JSON text are not converted, so
 * different units are marked as mixed.
 */
function unifiedJson(a: ColumnType, b: ColumnType, isUnion: boolean): ColumnType {
  const json = a.kind === 'json' ? a : b
  return json.units === undefined && differInUnits(a, b)
    ? { ...(isUnion ? JSON_TYPE : json), units: 'mixed' }
    : json
}

function differInUnits(a: FieldType, b: FieldType | undefined): boolean {
  if (b === undefined) return false
  if (a.item !== undefined) return differInUnits(a.item, b.item)
  for (const [name, type] of a.fields ?? [])
    if (differInUnits(type, b.fields?.get(name))) return true
  return a.time?.unit !== b.time?.unit
}

/** Merges two types of which at least one is a time, or has mixed units already. */
function unifiedTime(a: ColumnType, b: ColumnType, isUnion: boolean): ColumnType {
  const unconverted = unifiedScalar(a, b)
  // Both have the same type of time, and `a` holds the values of `b` already.
  if (unconverted === a && isSameTime(a.time, b.time)) return a
  const finer = isUnion ? undefined : findFinerTime(a, b)
  if (finer !== undefined) return finer
  // Times that are stored as text can share a string column.
  if ([a, b].every(({ kind, time }) => kind === 'string' || time?.isText))
    return a.kind === 'string' ? a : { kind: 'string' }
  // No conversion is possible, so the values stay as they are stored. The column is marked as
  // mixed, and loses its type of time.
  if (unconverted === a && a.units === 'mixed') return a
  const isTime = unconverted.kind === 'date' || 'unit' in unconverted
  return { ...(isTime ? JSON_TYPE : unconverted), time: undefined, units: 'mixed' }
}

function isSameTime(a: TimeType | undefined, b: TimeType | undefined): boolean {
  return a !== undefined && a.kind === b?.kind && a.unit === b.unit && a.isText === b.isText
}

/**
 * Returns the column with the finer unit, to which the times of both are converted. Returns
 * undefined if they need no conversion or cannot be converted.
 */
function findFinerTime(a: ColumnType, b: ColumnType): ColumnType | undefined {
  if (!a.time || !b.time || a.kind === 'string' || b.kind === 'string') return undefined
  // A time of day cannot be converted to a date or a timestamp.
  if ((a.time.kind === 'time') !== (b.time.kind === 'time')) return undefined
  if (a.time.unit === b.time.unit && !a.units && !a.needsConversion) return undefined
  let finer = UNIT_NANOS[b.time.unit] < UNIT_NANOS[a.time.unit] ? b : a
  if (a.isDuration && !finer.isDuration) finer = { ...finer, isDuration: true }
  const isUtc = [a, b].some((type) => 'isUtc' in type && type.isUtc)
  if ('isUtc' in finer && finer.isUtc !== isUtc) return { ...finer, isUtc, units: 'converted' }
  return finer.units ? finer : { ...finer, units: 'converted' }
}

function unifiedScalar(a: ColumnType, b: ColumnType): ColumnType {
  if (a.kind === 'decimal' && b.kind === 'decimal') {
    const scale = Math.max(a.scale, b.scale)
    const whole = Math.max(a.precision - a.scale, b.precision - b.scale)
    if (scale === a.scale && whole + scale === a.precision) return a
    return { kind: 'decimal', precision: whole + scale, scale }
  }
  if ('unit' in a && 'unit' in b && a.kind === b.kind) {
    return a.unit === b.unit && a.isUtc === b.isUtc ? a : JSON_TYPE
  }
  if (a.kind === b.kind || (a.takesLongs && b.kind === 'long')) return a
  if (WIDER[a.kind]?.includes(b.kind) === true) return b
  if (WIDER[b.kind]?.includes(a.kind) === true) return a
  // A float cannot hold every int or integer, but a double holds both.
  const isInexact = [a, b].every(({ kind }) => ['int', 'integer', 'float'].includes(kind))
  return isInexact ? { kind: 'double' } : JSON_TYPE
}

function unifiedRecord(
  a: RecordColumnType,
  b: RecordColumnType['fields'],
  isUnion: boolean,
): ColumnType {
  // Most values have the same type as earlier ones, so the fields are copied only at the first
  // change.
  let fields: Map<string, ColumnType> | undefined
  let isOnlyUnits = true
  for (const [name, type] of b) {
    const known = a.fields.get(name)
    const unified = commonType(known ?? NULL_TYPE, type, isUnion)
    if (unified === known) continue
    fields ??= new Map(a.fields)
    fields.set(name, unified)
    isOnlyUnits &&= known !== undefined && unified.units !== undefined
  }
  if (fields === undefined) return a
  // A new unit adds no column, so the limits are not applied, and a wide Avro record keeps its
  // columns.
  return isOnlyUnits ? { kind: 'record', fields } : recordType(fields)
}

/**
 * Returns the type of objects with these fields, and takes ownership of the map. More than
 * `MAX_FIELDS` fields make the whole object JSON. While there are more than `MAX_COLUMNS` columns,
 * the widest field becomes JSON.
 */
export function recordType(fields: Map<string, ColumnType>): ColumnType {
  if (fields.size > MAX_FIELDS) return { ...TOO_WIDE_TYPE, fields }
  while (columnCountOfAll(fields) > MAX_COLUMNS) {
    const [widest] = [...fields].reduce((a, b) => (columnCount(b[1]) > columnCount(a[1]) ? b : a))
    fields.set(widest, TOO_WIDE_TYPE)
  }
  return { kind: 'record', fields }
}

/**
 * Returns a function that checks whether any leaf column of a type passes `test`. The result for
 * each record type is cached.
 */
export function anyColumnTest(test: (type: ColumnType) => boolean): (type: ColumnType) => boolean {
  const records = new WeakMap<ColumnType, boolean>()
  return function hasAny(type: ColumnType): boolean {
    if (type.kind !== 'record') return type.kind === 'list' ? hasAny(type.item) : test(type)
    let has = records.get(type)
    if (has === undefined) records.set(type, (has = [...type.fields.values()].some(hasAny)))
    return has
  }
}

const columnCounts = new WeakMap<RecordColumnType, number>()

/** Returns the number of leaf columns of a type, which is at least 1. */
export function columnCount(type: ColumnType): number {
  if (type.kind !== 'record') return type.kind === 'list' ? columnCount(type.item) : 1
  let count = columnCounts.get(type)
  if (count === undefined) columnCounts.set(type, (count = columnCountOfAll(type.fields)))
  return count
}

function columnCountOfAll(fields: RecordColumnType['fields']): number {
  let count = 0
  for (const type of fields.values()) count += columnCount(type)
  return Math.max(count, 1)
}

/** Returns the type of a {@link TypedValue}, or infers one from any other decoded value. */
export function typeOfValue(value: unknown): ColumnType {
  if (value instanceof TypedValue) return value.type
  switch (typeof value) {
    case 'undefined':
      return NULL_TYPE
    case 'boolean':
    case 'string':
      return { kind: typeof value as 'boolean' | 'string' }
    case 'number':
      return Number.isSafeInteger(value) ? INTEGER_TYPE : DOUBLE_TYPE
    case 'bigint':
      return value > MAX_INT64 || value < -MAX_INT64 - 1n ? JSON_TYPE : { kind: 'long' }
    case 'object':
      return value === null ? NULL_TYPE : typeOfObject(value)
    default:
      return JSON_TYPE
  }
}

function typeOfObject(value: object): ColumnType {
  if (value instanceof Uint8Array) return { kind: 'bytes' }
  if (value instanceof Date) return { kind: 'timestamp', unit: 'MILLIS', isUtc: true }
  if (Array.isArray(value)) {
    const item = value.reduce<ColumnType>(
      (type, each: unknown) => unifiedType(type, typeOfValue(each)),
      NULL_TYPE,
    )
    return { kind: 'list', item }
  }
  if (value instanceof Map || value instanceof LosslessNumber) return JSON_TYPE
  return recordType(new Map(Object.entries(value).map(([name, each]) => [name, typeOfValue(each)])))
}
