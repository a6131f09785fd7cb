import type { FieldType } from '../../sources/read/field-type.ts'
import { type TimeType, UNIT_NANOS } from '../../sources/read/time-type.ts'
import { LongNumber } from './long-numbers.ts'

/** The type of a column that decoded values go into; every column takes nulls too. */
export type ColumnType = ColumnShape & ColumnOrigin

/** What schemas say about the values of a column. */
interface ColumnOrigin extends Pick<FieldType, 'time' | 'needsDebezium'> {
  /** Its schemas disagree on the unit of a time. The values get the unit of `time`, or stay mixed. */
  readonly units?: 'converted' | 'mixed'
  /** The stored time may be a text or infinite, so even a column with its unit cannot take it as it is. */
  readonly needsConversion?: boolean
  /** The schema does not say how many digits a value has, so each value may widen the type. */
  readonly isVariable?: boolean
  /** A time of day lies outside one day, as MySQL's TIME can, so the column has plain numbers. */
  readonly isDuration?: boolean
  /** One version of a schema has a long where another has a fraction. The column takes each long that a double holds. */
  readonly takesLongs?: boolean
  /** The column is an `integer` of JSON Schema, which counts a number such as `1.0` as one. */
  readonly isWhole?: boolean
}

type ColumnShape =
  | { readonly kind: 'null' | 'boolean' | 'string' | 'bytes' | 'date' }
  /** `integer`: whole numbers that a double holds exactly. */
  | { readonly kind: 'int' | 'integer' | 'long' | 'ulong' | 'float' | 'double' }
  /** What no other type fits, as text. Conditions still see the types inside a map or a wide record. */
  | {
      readonly kind: 'json'
      readonly item?: ColumnType
      readonly fields?: RecordType['fields']
      readonly isTooWide?: true
    }
  | {
      readonly kind: 'timestamp' | 'time'
      readonly unit: 'MILLIS' | 'MICROS' | 'NANOS'
      readonly isUtc: boolean
    }
  /** Values are texts with all digits. */
  | { readonly kind: 'decimal'; readonly precision: number; readonly scale: number }
  | { readonly kind: 'list'; readonly item: ColumnType }
  | RecordType

export interface RecordType {
  readonly kind: 'record'
  readonly fields: ReadonlyMap<string, ColumnType>
}

/** A decoded value whose schema says what it is. */
export class TypedValue {
  #value: unknown
  readonly type: ColumnType
  /** The text of the key inside a windowed key. */
  declare readonly innerKey?: Buffer
  /** The value as JSON, if it is no string and its decoder has written that already. */
  readonly json: Buffer | undefined
  /** The JSON of `valueType` or `keyType`: the names of types that the value does not tell. */
  readonly typeNames: string | undefined

  /** @param value the value, or a function that reads it if it is asked for */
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
/** Stands for objects that would take too many columns. */
const TOO_WIDE_TYPE = { kind: 'json', isTooWide: true } as const
export const NULL_TYPE: ColumnType = { kind: 'null' }
const INTEGER_TYPE: ColumnType = { kind: 'integer' }
const DOUBLE_TYPE: ColumnType = { kind: 'double' }
/** Objects inside each other multiply their fields, and each column costs memory in every row group. */
export const MAX_COLUMNS = 10_000
/** An object with more fields is a table of its own: its names are data. */
export const MAX_FIELDS = 300
/** The most digits that readers of Parquet take for a decimal. */
export const MAX_PRECISION = 38
const MAX_INT64 = 2n ** 63n - 1n
/** What a value of the one kind may become without loss. */
const WIDER: Readonly<Partial<Record<ColumnType['kind'], readonly ColumnType['kind'][]>>> = {
  int: ['integer', 'long', 'double'],
  integer: ['long', 'double'],
  float: ['double'],
}

/** The type that takes the values of both. */
export function unifiedType(a: ColumnType, b: ColumnType): ColumnType {
  return commonType(a, b, false)
}

/** The same for two branches of a union. A value does not tell its branch, so its time cannot be converted. */
export function unionType(a: ColumnType, b: ColumnType): ColumnType {
  return commonType(a, b, true)
}

/**
 * The type that takes the values of `own`, and has the columns of `other` too, in their order. A column keeps its own type if both
 * would fit only into JSON, so a schema that is long out of use cannot spoil it.
 *
 * @param areVersions both are of schemas, so a long may have been promoted, as Avro allows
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
  // The records of a day may have both the long and the fraction.
  if (other.takesLongs && own.kind === 'json' && !areVersions) return other
  // A record that has a true fraction widens the column again.
  if (other.isWhole && own.kind === 'double' && !areVersions) return other
  const kinds = [other, own].map(({ kind, time }) => (time ? undefined : kind))
  const hasFraction = kinds.includes('double') || kinds.includes('float')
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

/** JSON text has its times as they are stored. */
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

function unifiedTime(a: ColumnType, b: ColumnType, isUnion: boolean): ColumnType {
  const unconverted = unifiedScalar(a, b)
  if (unconverted === a && isSameTime(a.time, b.time)) return a
  const finer = isUnion ? undefined : findFinerTime(a, b)
  if (finer !== undefined) return finer
  if ([a, b].every(({ kind, time }) => kind === 'string' || time?.isText))
    return a.kind === 'string' ? a : { kind: 'string' }
  if (unconverted === a && a.units === 'mixed') return a
  const isTime = unconverted.kind === 'date' || 'unit' in unconverted
  return { ...(isTime ? JSON_TYPE : unconverted), time: undefined, units: 'mixed' }
}

function isSameTime(a: TimeType | undefined, b: TimeType | undefined): boolean {
  return a !== undefined && a.kind === b?.kind && a.unit === b.unit && a.isText === b.isText
}

/** The column to which the times of both are converted; undefined if they are not. */
function findFinerTime(a: ColumnType, b: ColumnType): ColumnType | undefined {
  if (!a.time || !b.time || a.kind === 'string' || b.kind === 'string') return undefined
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
  const isInexact = [a, b].every(({ kind }) => ['int', 'integer', 'float'].includes(kind))
  return isInexact ? { kind: 'double' } : JSON_TYPE
}

function unifiedRecord(a: RecordType, b: RecordType['fields'], isUnion: boolean): ColumnType {
  // Most records have the type of those before them, and need no copy of it.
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
  // A new unit adds no column, so a wide record of Avro keeps those that it has.
  return isOnlyUnits ? { kind: 'record', fields } : recordType(fields)
}

/** The type of objects with these fields, which it takes over. While there are too many columns, the widest field becomes JSON. */
export function recordType(fields: Map<string, ColumnType>): ColumnType {
  if (fields.size > MAX_FIELDS) return { ...TOO_WIDE_TYPE, fields }
  while (columnCountOfAll(fields) > MAX_COLUMNS) {
    const [widest] = [...fields].reduce((a, b) => (columnCount(b[1]) > columnCount(a[1]) ? b : a))
    fields.set(widest, TOO_WIDE_TYPE)
  }
  return { kind: 'record', fields }
}

/** Returns a test of whether any column of a type passes `test`. It looks into each record type once. */
export function anyColumnTest(test: (type: ColumnType) => boolean): (type: ColumnType) => boolean {
  const records = new WeakMap<ColumnType, boolean>()
  return function hasAny(type: ColumnType): boolean {
    if (type.kind !== 'record') return type.kind === 'list' ? hasAny(type.item) : test(type)
    let has = records.get(type)
    if (has === undefined) records.set(type, (has = [...type.fields.values()].some(hasAny)))
    return has
  }
}

const columnCounts = new WeakMap<RecordType, number>()

export function columnCount(type: ColumnType): number {
  if (type.kind !== 'record') return type.kind === 'list' ? columnCount(type.item) : 1
  let count = columnCounts.get(type)
  if (count === undefined) columnCounts.set(type, (count = columnCountOfAll(type.fields)))
  return count
}

function columnCountOfAll(fields: RecordType['fields']): number {
  let count = 0
  for (const type of fields.values()) count += columnCount(type)
  return Math.max(count, 1)
}

/** The type of a decoded value, from what it is. */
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
  if (value instanceof Map || value instanceof LongNumber) return JSON_TYPE
  return recordType(new Map(Object.entries(value).map(([name, each]) => [name, typeOfValue(each)])))
}
