/**
 * Converts JSON scalars to the values that protobufjs encodes. This covers Protobuf's scalar types
 * and enums, and the well-known messages that can be written as one string or number, such as
 * `Timestamp`.
 */
import type protobuf from 'protobufjs'
import { memoized } from '../../base/collections/memoized.ts'
import { CONFLUENT_DECIMAL } from '../../kafka/schema-types/protobuf/built-in-imports.ts'
import type { GivenValue } from './given-value.ts'
import type { JsonNodes } from './json-nodes.ts'
import { decimalOf, digitCountOf, floatOf, sizedIntegerOf, twosComplement } from './numbers.ts'
import { booleanOf, binaryOf, type NativeBytes, stringOf, symbolOf } from './scalars.ts'
import type { TextKind } from './serializer.ts'
import { dateOf, DAY_MS, timeOfDayOf, utcTimestampOf } from './times.ts'

export const TIMESTAMP = '.google.protobuf.Timestamp'
export const NULL_VALUE = '.google.protobuf.NullValue'
/** The limit of a `Duration`, which is 10,000 years. */
const MAX_SECONDS = 315_576_000_000
const SECOND_NANOS = 1_000_000_000n
const WRAPPER = /^\.google\.protobuf\.(?:Double|Float|U?Int(?:32|64)|Bool|String|Bytes)Value$/

/**
 * The converter of a type whose value is one JSON scalar. `kind` says how a text cell is read for
 * it, and `read` throws Mismatch.
 */
interface Scalar {
  readonly kind: TextKind
  readonly read: (given: GivenValue, node: number) => unknown
}

/**
 * Bytes as Protobuf's JSON mapping writes them. The standard and the URL-safe alphabet are allowed,
 * with or without padding.
 */
const BASE64: NativeBytes = {
  name: "base64, as in Protobuf's JSON",
  decode(text) {
    const digits = /^([\w+/-]*)={0,2}$/.exec(text)?.[1]
    return digits === undefined || digits.length % 4 === 1
      ? undefined
      : Buffer.from(digits, 'base64')
  },
  // Most ordinary words are valid base64 without padding, so unpadded text must also look random.
  isLikely: (text) =>
    text !== '' &&
    (text.length % 4 === 0
      ? !/^(?:[A-Z]?[a-z]+|[\da-f-]+)$/.test(text)
      : /[a-z\d][A-Z]|[a-z]\d[\d_-]*[a-z]/.test(text) && /[^\da-f-]/.test(text)),
}

const SCALARS: Readonly<Record<string, Scalar>> = {
  bool: { kind: 'boolean', read: ({ json }, node) => booleanOf(json, node) },
  string: { kind: 'string', read: ({ json }, node) => stringOf(json, node) },
  bytes: { kind: 'bytes', read: (given, node) => binaryOf(given, node, BASE64) },
  float: { kind: 'float', read: ({ json }, node) => floatOf(json, node, 'float') },
  double: { kind: 'float', read: ({ json }, node) => floatOf(json, node, 'double') },
  [CONFLUENT_DECIMAL]: {
    kind: 'decimal',
    read({ json }, node) {
      const { unscaled, scale } = decimalOf(json, node)
      return { value: twosComplement(unscaled), precision: digitCountOf(unscaled), scale }
    },
  },
  [TIMESTAMP]: {
    kind: 'nanos',
    read({ json }, node) {
      const count = utcTimestampOf(json, node, 'nanos')
      const nanos = ((count % SECOND_NANOS) + SECOND_NANOS) % SECOND_NANOS
      return { seconds: longOf((count - nanos) / SECOND_NANOS), nanos: Number(nanos) }
    },
  },
  '.google.protobuf.Duration': {
    kind: 'word',
    read({ json }, node) {
      const [, sign, seconds, fraction = ''] =
        /^(-?)(\d+)(?:\.(\d{1,9}))?s$/.exec(json.textOf(node)) ?? []
      if (seconds === undefined || Number(seconds) > MAX_SECONDS)
        throw json.mismatch(node, 'is not a duration', 'give seconds, such as "1.5s"')
      const nanos = Number(`${sign}${fraction.padEnd(9, '0')}`) | 0
      return { seconds: longOf(BigInt(`${sign}${seconds}`)), nanos }
    },
  },
  '.google.protobuf.FieldMask': {
    kind: 'word',
    read({ json }, node) {
      const text = stringOf(json, node)
      if (!/^[\w.,*]*$/.test(text))
        throw json.mismatch(
          node,
          'is not a field mask',
          'give paths, such as "id,user.displayName"',
        )
      const paths = text.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`).split(',')
      return { paths: paths.filter(Boolean) }
    },
  },
  '.google.type.TimeOfDay': {
    kind: 'time',
    read({ json }, node) {
      const count = timeOfDayOf(json, node, 'nanos')
      const all = Number(count / SECOND_NANOS)
      const nanos = Number(count % SECOND_NANOS)
      return {
        hours: Math.floor(all / 3600),
        minutes: Math.floor(all / 60) % 60,
        seconds: all % 60,
        nanos,
      }
    },
  },
  '.google.type.Date': {
    kind: 'date',
    read({ json }, node) {
      const date = new Date(dateOf(json, node) * DAY_MS)
      return { year: date.getUTCFullYear(), month: date.getUTCMonth() + 1, day: date.getUTCDate() }
    },
  },
}

function longOf(integer: bigint): { readonly low: number; readonly high: number } {
  return {
    low: Number(BigInt.asIntN(32, integer)),
    high: Number(BigInt.asIntN(32, integer >> 32n)),
  }
}

/**
 * Reads an integer in the range of the Protobuf type with this name. `uint…` and `fixed…` are the
 * unsigned ones.
 */
export function integerIn(type: string, json: JsonNodes, node: number): bigint {
  const isSigned = !type.startsWith('u') && !type.startsWith('f')
  return sizedIntegerOf(json, node, type.endsWith('64') ? 64 : 32, isSigned)
}

/**
 * Returns the converter of a field's type, or undefined for a message that can only be written as
 * an object.
 */
export const scalarOf = memoized(
  ({ type, resolvedType }: protobuf.FieldBase): Scalar | undefined => {
    if (resolvedType === null) {
      const convert = type.endsWith('64') ? longOf : Number
      return (
        SCALARS[type] ?? {
          kind: 'integer',
          read: ({ json }, node) => convert(integerIn(type, json, node)),
        }
      )
    }
    return 'valuesById' in resolvedType ? enumScalar(resolvedType) : scalarOfMessage(resolvedType)
  },
)

/**
 * Returns the converter of a well-known message or wrapper type, or undefined for any other
 * message.
 */
export const scalarOfMessage = memoized(
  ({ fieldsArray: [field], fullName }: protobuf.Type): Scalar | undefined => {
    const wrapped = field && WRAPPER.test(fullName) ? scalarOf(field) : undefined
    if (wrapped === undefined) return SCALARS[fullName]
    return { kind: wrapped.kind, read: (...at) => ({ value: wrapped.read(...at) }) }
  },
)

/**
 * Returns the converter of an enum. An open enum also accepts numbers that have no name. A closed
 * one does not, because readers would drop them.
 */
function enumScalar(type: protobuf.Enum): Scalar {
  const symbols = new Map(Object.entries(type.values))
  const { _features: features } = type as unknown as { _features: { enum_type: string } }
  return {
    kind: 'word',
    read({ json }, node) {
      if (json.kindOf(node) === 'null' && type.fullName === NULL_VALUE) return 0
      if (!/^-?\d+$/.test(json.textOf(node))) return symbolOf(json, node, symbols)
      const number = Number(sizedIntegerOf(json, node, 32))
      const isKept = features.enum_type !== 'CLOSED' || number in type.valuesById
      return isKept ? number : symbolOf(json, node, symbols)
    },
  }
}

/** Returns the kinds of value as which a text cell may be read for the field. */
export function kindsOfField(field: protobuf.Field): TextKind[] {
  const scalar = field.map || field.repeated ? undefined : scalarOf(field)
  if (scalar === undefined) return ['nested']
  return field.resolvedType === null ? [scalar.kind] : [scalar.kind, 'nested']
}
