import type protobuf from 'protobufjs'
import { memoized } from '../../base/collections/memoized.ts'
import { CONFLUENT_DECIMAL } from '../../schema-types/protobuf/imports.ts'
import { quoted } from '../input/record.ts'
import type { JsonNodes } from './json-nodes.ts'
import { inside, Mismatch } from './mismatch.ts'
import { decimalOf, digitCountOf, floatOf, integerOf, twosComplement } from './numbers.ts'
import { booleanOf, bytesOf, stringOf, symbolOf } from './scalars.ts'
import { type TextKind, unknownField } from './serializer.ts'
import { dateOf, DAY_MS, timestampOf } from './times.ts'

/** Checks JSON against a message, and makes the object that the library encodes. Its own `fromObject` rounds, and drops unknown fields. */

/** The readers of Protobuf refuse more. */
const MAX_DEPTH = 100
const SECOND_NANOS = 1_000_000_000n
const WRAPPER = /^\.google\.protobuf\.(?:Double|Float|U?Int(?:32|64)|Bool|String|Bytes)Value$/

/** A type whose value is one scalar of JSON. */
interface Scalar {
  readonly kind: TextKind
  readonly read: (json: JsonNodes, node: number) => unknown
}

const SCALARS: Readonly<Record<string, Scalar>> = {
  bool: { kind: 'boolean', read: booleanOf },
  string: { kind: 'string', read: stringOf },
  bytes: { kind: 'bytes', read: bytesOf },
  float: { kind: 'float', read: (json, node) => floatOf(json, node, 'float') },
  double: { kind: 'float', read: (json, node) => floatOf(json, node, 'double') },
  [CONFLUENT_DECIMAL]: {
    kind: 'decimal',
    read(json, node) {
      const { unscaled, scale } = decimalOf(json, node)
      return { value: twosComplement(unscaled), precision: digitCountOf(unscaled), scale }
    },
  },
  '.google.protobuf.Timestamp': {
    kind: 'nanos',
    read(json, node) {
      const count = timestampOf(json, node, 'nanos')
      const nanos = ((count % SECOND_NANOS) + SECOND_NANOS) % SECOND_NANOS
      return { seconds: longOf((count - nanos) / SECOND_NANOS), nanos: Number(nanos) }
    },
  },
  '.google.type.Date': {
    kind: 'date',
    read(json, node) {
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

function integerIn(type: string, json: JsonNodes, node: number): bigint {
  const isSigned = !type.startsWith('u') && !type.startsWith('f')
  return integerOf(json, node, type.endsWith('64') ? 64 : 32, isSigned)
}

/** Undefined for a message that can only be an object. */
const scalarOf = memoized(({ type, resolvedType }: protobuf.FieldBase): Scalar | undefined => {
  if (resolvedType === null) {
    const convert = type.endsWith('64') ? longOf : Number
    return SCALARS[type] ?? { kind: 'integer', read: (...at) => convert(integerIn(type, ...at)) }
  }
  if ('valuesById' in resolvedType) return enumScalar(resolvedType)
  const [field] = resolvedType.fieldsArray
  const wrapped = field && WRAPPER.test(resolvedType.fullName) ? scalarOf(field) : undefined
  if (wrapped === undefined) return SCALARS[resolvedType.fullName]
  return { kind: wrapped.kind, read: (...at) => ({ value: wrapped.read(...at) }) }
})

/** An open enum also takes numbers that have no name. Readers would drop those of a closed one. */
function enumScalar(type: protobuf.Enum): Scalar {
  const symbols = new Map(Object.entries(type.values))
  const { _features: features } = type as unknown as { _features: { enum_type: string } }
  return {
    kind: 'word',
    read(json, node) {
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

/** A field is also known by the name that Protobuf's own JSON gives it. */
const fieldsByName = memoized(
  ({ fieldsArray }: protobuf.Type) =>
    new Map([
      ...fieldsArray.map((field) => [field.jsonName, field] as const),
      ...fieldsArray.map((field) => [field.name, field] as const),
    ]),
)

/** A null leaves its field unset. Throws Mismatch. */
export function messageOf(type: protobuf.Type, json: JsonNodes, node: number, depth = 0): object {
  if (depth >= MAX_DEPTH)
    throw new Mismatch(`it is nested more than ${MAX_DEPTH} messages deep, which is the limit`)
  const message: Record<string, unknown> = {}
  const isSet = (name: string): boolean => Object.hasOwn(message, name)
  for (const [name, member] of json.membersOf(node)) {
    const field = fieldsByName(type).get(name)
    if (field === undefined) throw unknownField(name, Object.keys(type.fields))
    if (json.kindOf(member) === 'null') continue
    try {
      if (isSet(field.name)) throw new Mismatch('it is given twice')
      const other = field.partOf?.oneof.find(isSet)
      if (other !== undefined) throw new Mismatch(`${quoted(other)} of the same oneof is set too`)
      message[field.name] = fieldOf(field, json, member, depth)
    } catch (error) {
      throw inside(name, error)
    }
  }
  const missing = type.fieldsArray.find(({ name, required }) => required && !isSet(name))
  if (missing === undefined) return message
  throw new Mismatch('it is missing, but is required', undefined, [missing.name])
}

function fieldOf(field: protobuf.FieldBase, json: JsonNodes, node: number, depth: number): unknown {
  if (field.map) return mapOf(field as protobuf.MapField, json, node, depth)
  if (!field.repeated) return valueOf(field, json, node, depth)
  return json.itemsOf(node).map((item, index) => {
    try {
      return valueOf(field, json, item, depth)
    } catch (error) {
      throw inside(index, error)
    }
  })
}

function mapOf(field: protobuf.MapField, json: JsonNodes, node: number, depth: number): object {
  const map = Object.create(null) as Record<string, unknown>
  for (const [name, member] of json.membersOf(node)) {
    try {
      const key = keyOf(field.keyType, json, member - 1)
      if (key in map) throw new Mismatch('it is given twice')
      map[key] = valueOf(field, json, member, depth)
    } catch (error) {
      throw inside(name, error)
    }
  }
  return map
}

function keyOf(type: string, json: JsonNodes, node: number): string {
  if (type !== 'string' && type !== 'bool') return String(integerIn(type, json, node))
  const key = stringOf(json, node)
  if (type === 'string' || key === 'true' || key === 'false') return key
  throw json.mismatch(node, 'is not a boolean')
}

function valueOf(field: protobuf.FieldBase, json: JsonNodes, node: number, depth: number): unknown {
  const { resolvedType: type } = field
  const scalar = scalarOf(field)
  const isMessage = type !== null && 'fieldsArray' in type
  const hasFields =
    json.kindOf(node) === 'object' &&
    !(scalar?.kind === 'bytes' && json.membersOf(node).has('base64'))
  return isMessage && (scalar === undefined || hasFields)
    ? messageOf(type, json, node, depth + 1)
    : scalar?.read(json, node)
}
