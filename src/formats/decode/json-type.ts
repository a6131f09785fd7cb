import { exactIntegerOf } from '../../base/text/exact-json.ts'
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
} from '../../base/text/json-scan.ts'
import {
  type ColumnType,
  JSON_TYPE,
  MAX_FIELDS,
  NULL_TYPE,
  recordType,
  type RecordType,
  typeOfValue,
  unifiedType,
} from './column-type.ts'
import { ABSENT, JsonMembers, namesAt } from './json-members.ts'
import { JsonValue } from './json-text.ts'
import { losslessNumberOf } from './long-numbers.ts'

/** What lies deeper stays JSON, because each level takes a part of the stack, here and in the readers of a file. */
export const MAX_DEPTH = 200
/** A fraction of this size has at most 17 digits beside its point. */
const SHORT_NUMBER_BYTES = 18

const STRING_TYPE = typeOfValue('')
const BOOLEAN_TYPE = typeOfValue(true)
const DOUBLE_TYPE = typeOfValue(0.5)
const NO_FIELDS: RecordType = { kind: 'record', fields: new Map() }

interface Layout {
  readonly names: readonly string[]
  readonly types: readonly ColumnType[]
  readonly members: JsonMembers
}

const layouts = new WeakMap<RecordType, Layout>()

/** The type that takes the values of `known`, and what a decoder without a schema has returned. */
export function typeWithValue(known: ColumnType, decoded: unknown): ColumnType {
  return decoded instanceof JsonValue
    ? typeWithJson(known, decoded.source, decoded.start, decoded.end)
    : unifiedType(known, typeOfValue(decoded))
}

/**
 * The type that takes the values of `known`, and the checked JSON without blanks in a range. It creates nothing for a value that fits
 * already, as nearly all do.
 */
export function typeWithJson(
  known: ColumnType,
  bytes: Buffer,
  start: number,
  end: number,
  depth = 0,
): ColumnType {
  if (known.kind === 'json') return known
  if (depth > MAX_DEPTH) return JSON_TYPE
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

/** A number such as `20.00` or `2e1` is a double, because the next one in its field may well be `19.99`. */
function typeOfNumberAt(known: ColumnType, bytes: Buffer, start: number, end: number): ColumnType {
  const number = numberAt(bytes, start, end)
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
  known: RecordType,
  bytes: Buffer,
  start: number,
  end: number,
  depth: number,
): ColumnType {
  const { names, types, members } = layoutOf(known)
  let fields: Map<string, ColumnType> | undefined
  if (!members.find(bytes, start, end)) {
    fields = new Map(known.fields)
    for (const name of namesAt(bytes, start, end, MAX_FIELDS + 1)) {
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
  // The names are the same, and their members take long to set up.
  if (wider.kind === 'record') layoutOf(wider, members)
  return wider
}

function layoutOf(type: RecordType, members?: JsonMembers): Layout {
  let layout = layouts.get(type)
  if (layout === undefined) {
    const names = [...type.fields.keys()]
    layout = { names, types: [...type.fields.values()], members: members ?? new JsonMembers(names) }
    layouts.set(type, layout)
  }
  return layout
}

/** A checked number as `parseJsonExact` has it. */
export function exactNumberAt(bytes: Buffer, start: number, end: number): number | bigint {
  const number = numberAt(bytes, start, end)
  if (Math.abs(number) <= Number.MAX_SAFE_INTEGER) return number
  return exactIntegerOf(bytes.toString('latin1', start, end))
}
