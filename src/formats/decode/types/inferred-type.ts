/**
 * Infers the column type (formats/decode/types/column-type.ts) of JSON values that have no schema, by
 * widening a known type with one value after another. It scans the bytes of valid JSON without
 * whitespace, and does not parse them into objects.
 */
import { exactIntegerOf } from '../../../base/text/exact-json.ts'
import {
  afterDigits,
  afterValue,
  LETTER_F,
  LETTER_N,
  LETTER_T,
  MINUS,
  numberAt,
  OPEN_LIST,
  OPEN_OBJECT,
  QUOTE,
} from '../../../base/text/json-scan.ts'
import {
  type ColumnType,
  JSON_TYPE,
  MAX_FIELDS,
  NULL_TYPE,
  recordType,
  type RecordColumnType,
  typeOfValue,
  unifiedType,
} from './column-type.ts'
import { ABSENT, JsonMembers, memberNamesAt } from '../json-members.ts'
import { JsonValue } from '../json-text.ts'
import { losslessNumberOf } from '../lossless-numbers.ts'

/**
 * The maximum depth of inferred types. Deeper values stay JSON, because each level uses stack
 * space, both here and in the programs that read the exported file.
 */
export const MAX_TYPE_DEPTH = 200
/**
 * The length up to which a fraction has at most 17 digits beside its point, so that a double holds
 * it.
 */
const SHORT_NUMBER_BYTES = 18

const STRING_TYPE = typeOfValue('')
const BOOLEAN_TYPE = typeOfValue(true)
const DOUBLE_TYPE = typeOfValue(0.5)
const NO_FIELDS: RecordColumnType = { kind: 'record', fields: new Map() }

/** The fields of a record type as arrays, with the finder of their values in a JSON object. */
interface Layout {
  readonly names: readonly string[]
  readonly types: readonly ColumnType[]
  readonly members: JsonMembers
}

const layouts = new WeakMap<RecordColumnType, Layout>()

/** Returns `known`, widened so that it also holds the result of a decoder without a schema. */
export function typeWithValue(known: ColumnType, decoded: unknown): ColumnType {
  return decoded instanceof JsonValue
    ? typeWithJson(known, decoded.source, decoded.start, decoded.end)
    : unifiedType(known, typeOfValue(decoded))
}

/**
 * Returns `known`, widened so that it also holds the JSON value in a range. If the value fits
 * already, as nearly all do, this returns `known` itself and allocates nothing.
 */
export function typeWithJson(
  known: ColumnType,
  bytes: Buffer,
  start: number,
  end: number,
  depth = 0,
): ColumnType {
  if (known.kind === 'json') return known
  if (depth > MAX_TYPE_DEPTH) return JSON_TYPE
  switch (bytes[start] ?? 0) {
    case LETTER_N:
      return known
    case QUOTE:
      return unifiedType(known, STRING_TYPE)
    case LETTER_T:
    case LETTER_F:
      return unifiedType(known, BOOLEAN_TYPE)
    case OPEN_OBJECT:
      if (known.kind !== 'record' && known.kind !== 'null') return JSON_TYPE
      return typeWithObject(known.kind === 'record' ? known : NO_FIELDS, bytes, start, end, depth)
    case OPEN_LIST: {
      if (known.kind !== 'list' && known.kind !== 'null') return JSON_TYPE
      let item = known.kind === 'list' ? known.item : NULL_TYPE
      for (let at = start + 1; at < end - 1; at++) {
        item = typeWithJson(item, bytes, at, (at = afterValue(bytes, at, end)), depth + 1)
      }
      return known.kind === 'list' && known.item === item ? known : { kind: 'list', item }
    }
    default:
      return unifiedType(known, typeOfNumberAt(known, bytes, start, end))
  }
}

/**
 * Returns the type of the JSON number in a range. A number such as `20.00` or `2e1` is a double,
 * because the next value of its field may well be `19.99`.
 */
function typeOfNumberAt(known: ColumnType, bytes: Buffer, start: number, end: number): ColumnType {
  const number = numberAt(bytes, start, end)
  // A double holds such a number without loss. A long text that reads as 0 may have underflowed.
  const isOrdinary =
    end - start <= SHORT_NUMBER_BYTES &&
    Math.abs(number) <= Number.MAX_SAFE_INTEGER &&
    (number !== 0 || end - start < '1e-400'.length)
  const value = isOrdinary ? number : losslessNumberOf(bytes.toString('latin1', start, end))
  const type = typeOfValue(value)
  if (type.kind !== 'integer' || known.isWhole) return type
  const firstDigit = bytes[start] === MINUS ? start + 1 : start
  return afterDigits(bytes, firstDigit, end) === end ? type : DOUBLE_TYPE
}

function typeWithObject(
  known: RecordColumnType,
  bytes: Buffer,
  start: number,
  end: number,
  depth: number,
): ColumnType {
  const { names, types, members } = layoutOf(known)
  let fields: Map<string, ColumnType> | undefined
  if (!members.find(bytes, start, end)) {
    // The object has a new name. The type gets a field of nulls for each new name, and the object
    // is scanned again.
    fields = new Map(known.fields)
    for (const name of memberNamesAt(bytes, start, end, MAX_FIELDS + 1)) {
      if (!fields.has(name)) fields.set(name, NULL_TYPE)
    }
    return typeWithJson(recordType(fields), bytes, start, end, depth)
  }
  for (let i = 0; i < types.length; i++) {
    const at = members.starts[i] ?? ABSENT
    if (at === ABSENT) continue
    const type = typeWithJson(types[i] ?? NULL_TYPE, bytes, at, members.ends[i] ?? at, depth + 1)
    if (type !== types[i]) (fields ??= new Map(known.fields)).set(names[i] ?? '', type)
  }
  if (fields === undefined) return known
  const wider = recordType(fields)
  // The wider type has the same names, so it reuses `members`, which is slow to set up.
  if (wider.kind === 'record') layoutOf(wider, members)
  return wider
}

function layoutOf(type: RecordColumnType, members?: JsonMembers): Layout {
  let layout = layouts.get(type)
  if (layout === undefined) {
    const names = [...type.fields.keys()]
    layout = { names, types: [...type.fields.values()], members: members ?? new JsonMembers(names) }
    layouts.set(type, layout)
  }
  return layout
}

/**
 * Reads the valid JSON number in a range as `parseJsonExact` would, with a bigint for a large
 * integer.
 */
export function exactNumberAt(bytes: Buffer, start: number, end: number): number | bigint {
  const number = numberAt(bytes, start, end)
  if (Math.abs(number) <= Number.MAX_SAFE_INTEGER) return number
  return exactIntegerOf(bytes.toString('latin1', start, end))
}
