import type protobuf from 'protobufjs'
import { memoized } from '../../base/collections/memoized.ts'
import { CONFLUENT_DECIMAL } from '../../schema-types/protobuf/imports.ts'
import type { GivenValue } from './given-value.ts'
import type { JsonNodes } from './json-nodes.ts'
import { decimalOf, digitCountOf, floatOf, integerOf, twosComplement } from './numbers.ts'
import { booleanOf, bytesOf, type NativeBytes, stringOf, symbolOf } from './scalars.ts'
import type { TextKind } from './serializer.ts'
import { dateOf, DAY_MS, timeOfDayOf, timestampOf } from './times.ts'

export const TIMESTAMP = '.google.protobuf.Timestamp'
export const NULL_VALUE = '.google.protobuf.NullValue'
/** A `Duration` has at most 10,000 years. */
const MAX_SECONDS = 315_576_000_000
const SECOND_NANOS = 1_000_000_000n
const WRAPPER = /^\.google\.protobuf\.(?:Double|Float|U?Int(?:32|64)|Bool|String|Bytes)Value$/

/** A type whose value is one scalar of JSON. */
interface Scalar {
  readonly kind: TextKind
  readonly read: (given: GivenValue, node: number) => unknown
}

/** Both alphabets are allowed, with or without padding. */
const BASE64: NativeBytes = {
  name: "base64, as in Protobuf's JSON",
  decode(text) {
    const digits = /^([\w+/-]*)={0,2}$/.exec(text)?.[1]
    return digits === undefined || digits.length % 4 === 1
      ? undefined
      : Buffer.from(digits, 'base64')
  },
  // Most words are valid without padding, so those need a sign of being random.
  isLikely: (text) =>
    text !== '' &&
    (text.length % 4 === 0
      ? !/^(?:[A-Z]?[a-z]+|[\da-f-]+)$/.test(text)
      : /[a-z\d][A-Z]|[a-z]\d[\d_-]*[a-z]/.test(text) && /[^\da-f-]/.test(text)),
}

const SCALARS: Readonly<Record<string, Scalar>> = {
  bool: { kind: 'boolean', read: ({ json }, node) => booleanOf(json, node) },
  string: { kind: 'string', read: ({ json }, node) => stringOf(json, node) },
  bytes: { kind: 'bytes', read: (given, node) => bytesOf(given, node, BASE64) },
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
      const count = timestampOf(json, node, 'nanos')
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

export function integerIn(type: string, json: JsonNodes, node: number): bigint {
  const isSigned = !type.startsWith('u') && !type.startsWith('f')
  return integerOf(json, node, type.endsWith('64') ? 64 : 32, isSigned)
}

/** Undefined for a message that can only be an object. */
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

/** The same for a message. */
export const scalarOfMessage = memoized(
  ({ fieldsArray: [field], fullName }: protobuf.Type): Scalar | undefined => {
    const wrapped = field && WRAPPER.test(fullName) ? scalarOf(field) : undefined
    if (wrapped === undefined) return SCALARS[fullName]
    return { kind: wrapped.kind, read: (...at) => ({ value: wrapped.read(...at) }) }
  },
)

/** An open enum also takes numbers that have no name. Readers would drop those of a closed one. */
function enumScalar(type: protobuf.Enum): Scalar {
  const symbols = new Map(Object.entries(type.values))
  const { _features: features } = type as unknown as { _features: { enum_type: string } }
  return {
    kind: 'word',
    read({ json }, node) {
      if (json.kindOf(node) === 'null' && type.fullName === NULL_VALUE) return 0
      if (!/^-?\d+$/.test(json.textOf(node))) return symbolOf(json, node, symbols)
      const number = Number(integerOf(json, node, 32))
      const isKept = features.enum_type !== 'CLOSED' || number in type.valuesById
      return isKept ? number : symbolOf(json, node, symbols)
    },
  }
}

export function kindsOfField(field: protobuf.Field): TextKind[] {
  const scalar = field.map || field.repeated ? undefined : scalarOf(field)
  if (scalar === undefined) return ['nested']
  return field.resolvedType === null ? [scalar.kind] : [scalar.kind, 'nested']
}
