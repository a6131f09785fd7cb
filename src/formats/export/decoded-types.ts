import { isUtf8 } from 'node:buffer'
import { InvalidInputError } from '../../base/errors.ts'
import { LETTER_N } from '../../base/text/json-scan.ts'
import {
  anyColumnTest,
  type ColumnType,
  TypedValue,
  unifiedType,
  withColumnsOf,
} from '../decode/column-type.ts'
import type { DeclaredType } from '../decode/declared-types.ts'
import { findJsonRange } from '../decode/json-text.ts'
import { typeWithValue } from '../decode/json-type.ts'
import type { RecordView } from '../../sources/read/record-view.ts'
import { INFINITE_NANOS, parseNanos, UNIT_NANOS } from '../../sources/read/time-type.ts'
import { mayOverflow, typeWithoutOverflow } from './time-conversion.ts'

export type Part = 'key' | 'value'

/** The types of decoded keys and values. */
export interface DecodedTypes {
  readonly key: ColumnType
  readonly value: ColumnType
  /** Of these some could not be decoded: their bytes have a column. */
  readonly undecoded: readonly Part[]
  /** The columns of these parts are those of their schemas. */
  readonly withSchemas?: readonly Part[]
  /** A key that would have been written as text is not UTF-8. */
  readonly hasBinaryKeys?: boolean
  /** They are those of the first records only. */
  readonly isGuess?: boolean
}

export const NO_TYPES: DecodedTypes = {
  key: { kind: 'null' },
  value: { kind: 'null' },
  undecoded: [],
}

/** The types of the first records, with the columns that other days may need. Any day may have a record that cannot be decoded. */
export function typesWithDeclared(
  known: DecodedTypes,
  part: Part,
  { type, isOfSchemas }: DeclaredType,
): DecodedTypes {
  const types = { ...known, [part]: withColumnsOf(type, known[part]) }
  if (!isOfSchemas) return types
  const undecoded = [...new Set([...known.undecoded, part])].sort()
  return { ...types, undecoded, withSchemas: [...(known.withSchemas ?? []), part] }
}

/** A null of Avro is no longer than this, with the id of its schema. */
const MAX_NULL_BYTES = 24

/** Whether a key or value is there, but its typed column is null. That includes a decoded `null`, which is no tombstone. */
export function isUndecoded(view: RecordView, part: Part): boolean {
  const { length } = view[part]
  const decoded = view.record?.decoded?.[part] ?? null
  const json = findJsonRange(decoded)
  if (json !== undefined) return json.source[json.start] === LETTER_N
  if (decoded instanceof TypedValue) return length <= MAX_NULL_BYTES && decoded.value === null
  return length >= 0 && decoded === null
}

/** The type that takes the values of `known`, and what a decoder has returned. */
export function typeWith(known: ColumnType, decoded: unknown): ColumnType {
  if (decoded instanceof TypedValue && hasVariable(decoded.type))
    return unifiedType(known, widened(decoded.type, decoded.value))
  return typeWithValue(known, decoded)
}

/** Returns a test of whether a guessed type takes what a decoder has returned. It looks at the type of each schema once. */
export function guessTest(guess: ColumnType): (decoded: unknown) => boolean {
  const fitting = new WeakSet<ColumnType>()
  return (decoded) => {
    const type = decoded instanceof TypedValue ? decoded.type : undefined
    if (type !== undefined && fitting.has(type)) return true
    if (typeWith(guess, decoded) !== guess) return false
    if (type !== undefined && !hasVariable(type)) fitting.add(type)
    return true
  }
}

export function otherTypeError({ offset }: RecordView, part: Part): InvalidInputError {
  return new InvalidInputError(
    `the ${part} at offset ${offset} has a type that an earlier pass over the records did not find`,
    {
      offset: BigInt(offset),
      hint: 'the log or the result of the decoder has changed meanwhile; run the export again',
    },
  )
}

/** The types that take a record's key or value too. */
export function typesWith(known: DecodedTypes, view: RecordView, part: Part): DecodedTypes {
  if (view.context.isControl) return known
  if (isUndecoded(view, part))
    return known.undecoded.includes(part)
      ? known
      : { ...known, undecoded: [...known.undecoded, part] }
  const decoded = view.record?.decoded?.[part]
  let type = typeWith(known[part], decoded)
  if (decoded instanceof TypedValue && mayOverflow(type))
    type = typeWithoutOverflow(decoded.value, decoded.type, type)
  return type === known[part] ? known : { ...known, [part]: type }
}

/** The types that take a record's key too, which has no decoder. */
export function typesWithStoredKey(known: DecodedTypes, view: RecordView): DecodedTypes {
  const key = known.hasBinaryKeys ? null : view.key.toBuffer()
  return key === null || isUtf8(key) ? known : { ...known, hasBinaryKeys: true }
}

/** Whether the values of a schema can differ in their types. */
const hasVariable = anyColumnTest(({ isVariable }) => isVariable === true)

/** The type of a value's schema, with room for the digits that the schema leaves open. */
function widened(type: ColumnType, value: unknown): ColumnType {
  if (value === null || value === undefined || !hasVariable(type)) return type
  if (type.kind === 'list') {
    const items = (value as unknown[]).map((item) => widened(type.item, item))
    return { kind: 'list', item: items.reduce(unifiedType, type.item) }
  }
  if (type.kind === 'record') {
    const fields = new Map<string, ColumnType>()
    for (const [name, each] of type.fields)
      fields.set(name, widened(each, (value as Record<string, unknown>)[name]))
    return { kind: 'record', fields }
  }
  if (typeof value !== 'string') return type
  if (type.time === undefined) {
    const [whole = '', fraction = ''] = value.replace('-', '').split('.')
    return { kind: 'decimal', precision: whole.length + fraction.length, scale: fraction.length }
  }
  const nanos = parseNanos(value, type.time.kind)
  const fits =
    nanos !== undefined &&
    (nanos % UNIT_NANOS[type.time.unit] === 0n || nanos % INFINITE_NANOS === 0n)
  return fits ? type : { kind: 'string' }
}
