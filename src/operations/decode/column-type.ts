import { JsonValue } from './json-text.ts'

/** The type of a column that decoded values go into; every column takes nulls too. */
export type ColumnType =
  | { readonly kind: 'null' | 'boolean' | 'string' | 'bytes' | 'date' }
  /** `integer`: whole numbers that a double holds exactly. */
  | { readonly kind: 'int' | 'integer' | 'long' | 'ulong' | 'float' | 'double' }
  /** What no other type fits, as text. */
  | { readonly kind: 'json' }
  | { readonly kind: 'timestamp'; readonly unit: 'MILLIS' | 'MICROS'; readonly isUtc: boolean }
  /** Values are texts with all digits. */
  | { readonly kind: 'decimal'; readonly precision: number; readonly scale: number }
  | { readonly kind: 'list'; readonly item: ColumnType }
  | { readonly kind: 'record'; readonly fields: ReadonlyMap<string, ColumnType> }

/** A decoded value whose schema says what it is. */
export class TypedValue {
  readonly value: unknown
  readonly type: ColumnType

  constructor(value: unknown, type: ColumnType) {
    this.value = value
    this.type = type
  }
}

/** A decoded value without what its decoder says of it. */
export function plainValue(decoded: unknown): unknown {
  if (decoded instanceof TypedValue) return decoded.value
  return decoded instanceof JsonValue ? decoded.parse() : decoded
}

export const JSON_TYPE: ColumnType = { kind: 'json' }
const NULL_TYPE: ColumnType = { kind: 'null' }
/** An object with more fields is a table of its own: its names are data. */
const MAX_FIELDS = 300
const MAX_INT64 = 2n ** 63n - 1n
/** What a value of the one kind may become without loss. */
const WIDER: Readonly<Partial<Record<ColumnType['kind'], readonly ColumnType['kind'][]>>> = {
  int: ['integer', 'long', 'double'],
  integer: ['long', 'double'],
  float: ['double'],
}

/** The type that takes the values of both. */
export function unifiedType(a: ColumnType, b: ColumnType): ColumnType {
  if (a === b || b.kind === 'null') return a
  if (a.kind === 'null') return b
  if (a.kind === 'record' && b.kind === 'record') return unifiedRecord(a, b.fields)
  if (a.kind === 'list' && b.kind === 'list') {
    const item = unifiedType(a.item, b.item)
    return item === a.item ? a : { kind: 'list', item }
  }
  if (a.kind === 'decimal' && b.kind === 'decimal') {
    const scale = Math.max(a.scale, b.scale)
    const whole = Math.max(a.precision - a.scale, b.precision - b.scale)
    return { kind: 'decimal', precision: whole + scale, scale }
  }
  if (a.kind === 'timestamp' && b.kind === 'timestamp') {
    return a.unit === b.unit && a.isUtc === b.isUtc ? a : JSON_TYPE
  }
  if (a.kind === b.kind) return a
  if (WIDER[a.kind]?.includes(b.kind) === true) return b
  if (WIDER[b.kind]?.includes(a.kind) === true) return a
  const isInexact = [a, b].every(({ kind }) => ['int', 'integer', 'float'].includes(kind))
  return isInexact ? { kind: 'double' } : JSON_TYPE
}

function unifiedRecord(
  a: Extract<ColumnType, { kind: 'record' }>,
  b: ReadonlyMap<string, ColumnType>,
): ColumnType {
  // Most records have the type of those before them, and need no copy of it.
  let fields: Map<string, ColumnType> | undefined
  for (const [name, type] of b) {
    const known = a.fields.get(name)
    const unified = unifiedType(known ?? NULL_TYPE, type)
    if (unified !== known) (fields ??= new Map(a.fields)).set(name, unified)
  }
  if (fields === undefined) return a
  return fields.size > MAX_FIELDS ? JSON_TYPE : { kind: 'record', fields }
}

/** The type of a decoded value, from what it is. */
export function typeOfValue(value: unknown): ColumnType {
  if (value instanceof TypedValue) return value.type
  if (value instanceof JsonValue) return typeOfValue(value.parse())
  switch (typeof value) {
    case 'undefined':
      return NULL_TYPE
    case 'boolean':
    case 'string':
      return { kind: typeof value as 'boolean' | 'string' }
    case 'number':
      return { kind: Number.isSafeInteger(value) ? 'integer' : 'double' }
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
  if (value instanceof Map) return JSON_TYPE
  const entries = Object.entries(value)
  if (entries.length > MAX_FIELDS) return JSON_TYPE
  const fields = new Map(entries.map(([name, each]) => [name, typeOfValue(each)]))
  return { kind: 'record', fields }
}
