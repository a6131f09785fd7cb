/**
 * Tracks the column types of the decoded keys and values of an export, and widens them record by
 * record. operations/export/type-passes.ts explains how an export guesses the types and corrects the
 * guess.
 */
import { isUtf8 } from 'node:buffer'
import { InvalidInputError } from '../../base/errors.ts'
import { LETTER_N } from '../../base/text/json-scan.ts'
import {
  anyColumnTest,
  type ColumnType,
  TypedValue,
  unifiedType,
  withColumnsOf,
} from '../decode/types/column-type.ts'
import type { DeclaredType } from '../decode/types/declared-types.ts'
import { findJsonRange } from '../decode/json-text.ts'
import { typeWithValue } from '../decode/types/inferred-type.ts'
import type { RecordView } from '../../read/selection/record-view.ts'
import { INFINITE_NANOS, parseNanos, UNIT_NANOS } from '../../read/where/time-type.ts'
import { mayOverflow, typeWithoutOverflow } from './time-conversion.ts'
import type { Part } from '../decode/part.ts'

/** The column types of an export's decoded keys and values. */
export interface DecodedTypes {
  readonly key: ColumnType
  readonly value: ColumnType
  /**
   * The parts, key or value, that need an extra column for the bytes of records that could not be
   * decoded.
   */
  readonly undecoded: readonly Part[]
  /** The parts whose columns come from schemas. */
  readonly withSchemas?: readonly Part[]
  /** Whether a key that would have been written as text is not UTF-8. */
  readonly hasBinaryKeys?: boolean
  /**
   * Whether the types are a guess from the first records, so that a writer must check each record
   * against them.
   */
  readonly isGuess?: boolean
}

export const NO_TYPES: DecodedTypes = {
  key: { kind: 'null' },
  value: { kind: 'null' },
  undecoded: [],
}

/**
 * Adds the columns of a part's declared type (formats/decode/types/declared-types.ts), so that exports of
 * other records get the same columns. A part with schemas also gets the column for undecoded bytes,
 * because any export may have such a record.
 */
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

/**
 * The maximum size of an Avro null, including its schema id. A longer value need not be read to
 * know that it is not null.
 */
const MAX_NULL_BYTES = 24

/**
 * Whether a key or value exists although its typed column is null. That includes one that decodes
 * to `null`, which is not a tombstone.
 */
export function isUndecoded(view: RecordView, part: Part): boolean {
  const { length } = view[part]
  const decoded = view.record?.decoded?.[part] ?? null
  const json = findJsonRange(decoded)
  if (json !== undefined) return json.source[json.start] === LETTER_N
  if (decoded instanceof TypedValue) return length <= MAX_NULL_BYTES && decoded.value === null
  return length >= 0 && decoded === null
}

/** Returns `known`, widened so that it also holds a decoder's result. */
export function typeWithDecoded(known: ColumnType, decoded: unknown): ColumnType {
  if (decoded instanceof TypedValue && hasVariable(decoded.type))
    return unifiedType(known, widened(decoded.type, decoded.value))
  return typeWithValue(known, decoded)
}

/**
 * Returns a test of whether a decoder's result fits a guessed type. The type of each schema is
 * checked only once, unless it depends on the values.
 */
export function guessTest(guess: ColumnType): (decoded: unknown) => boolean {
  const fitting = new WeakSet<ColumnType>()
  return (decoded) => {
    const type = decoded instanceof TypedValue ? decoded.type : undefined
    if (type !== undefined && fitting.has(type)) return true
    if (typeWithDecoded(guess, decoded) !== guess) return false
    if (type !== undefined && !hasVariable(type)) fitting.add(type)
    return true
  }
}

/**
 * Returns the error for a record that does not fit the columns. The user sees it only if the types
 * were final.
 */
export function typeMismatchError({ offset }: RecordView, part: Part): InvalidInputError {
  return new InvalidInputError(
    `the ${part} at offset ${offset} has a type that an earlier pass over the records did not find`,
    {
      offset: BigInt(offset),
      hint: 'the log or the result of the decoder has changed meanwhile; run the export again',
    },
  )
}

/**
 * Returns `known`, widened so that it also holds a record's key or value. It is the same object if
 * nothing changes.
 */
export function typesWithPart(known: DecodedTypes, view: RecordView, part: Part): DecodedTypes {
  if (view.context.isControl) return known
  if (isUndecoded(view, part))
    return known.undecoded.includes(part)
      ? known
      : { ...known, undecoded: [...known.undecoded, part] }
  const decoded = view.record?.decoded?.[part]
  let type = typeWithDecoded(known[part], decoded)
  if (decoded instanceof TypedValue && mayOverflow(type))
    type = typeWithoutOverflow(decoded.value, decoded.type, type)
  return type === known[part] ? known : { ...known, [part]: type }
}

/** Returns `known`, with `hasBinaryKeys` set if the record's undecoded key is not UTF-8. */
export function typesWithStoredKey(known: DecodedTypes, view: RecordView): DecodedTypes {
  const key = known.hasBinaryKeys ? null : view.key.toBuffer()
  return key === null || isUtf8(key) ? known : { ...known, hasBinaryKeys: true }
}

/** Whether the values of one schema can differ in their types. */
const hasVariable = anyColumnTest(({ isVariable }) => isVariable === true)

/**
 * Returns the type of a value's schema, widened for the digits that this value has where the schema
 * leaves them open.
 */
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
  // The value is a decimal with its own scale.
  if (type.time === undefined) {
    const [whole = '', fraction = ''] = value.replace('-', '').split('.')
    return { kind: 'decimal', precision: whole.length + fraction.length, scale: fraction.length }
  }
  // The value is a time that is stored as text. The column becomes a string if it cannot be parsed
  // or is finer than the unit.
  const nanos = parseNanos(value, type.time.kind)
  const fits =
    nanos !== undefined &&
    (nanos % UNIT_NANOS[type.time.unit] === 0n || nanos % INFINITE_NANOS === 0n)
  return fits ? type : { kind: 'string' }
}
