import { hasEscapes } from '../../../base/text/json-scan.ts'
import type { JsonNodes } from '../json-nodes.ts'
import { findSmallInteger, floatOf, integerOf, parseDecimal } from '../numbers.ts'
import { booleanOf, stringOf } from '../scalars.ts'
import type { TextKind } from '../serializer.ts'
import {
  dateOf,
  localTimestampOf,
  refuseCompactTime,
  timeOfDayOf,
  type TimestampKind,
  timestampOf,
} from '../times.ts'
import { uuidOf } from './binary.ts'
import type { AvroEncoder } from './writer.ts'

export const STRING: AvroEncoder = {
  name: 'string',
  takes: ['string'],
  kinds: ['string'],
  write(node, to) {
    const { json } = to
    const start = json.startOf(node) + 1
    const end = json.endOf(node) - 1
    if (json.kindOf(node) !== 'string' || hasEscapes(json.source.bytes, start, end))
      return to.withLength(Buffer.from(stringOf(json, node)))
    to.long(end - start)
    to.out.range(json.source, start, end - start)
  },
}

const UUID: AvroEncoder = {
  ...STRING,
  kinds: ['word'],
  write(node, to) {
    if (!to.isDefault) uuidOf(to.json, node)
    STRING.write(node, to)
  },
}

export const PRIMITIVES = {
  null: {
    name: 'null',
    takes: ['null'],
    kinds: ['null'],
    write(node, { json }) {
      if (json.kindOf(node) !== 'null') throw json.mismatch(node, 'is not null')
    },
  },
  boolean: {
    name: 'boolean',
    takes: ['boolean'],
    kinds: ['boolean'],
    write: (node, { json, out }) => out.byte(Number(booleanOf(json, node))),
  },
  int: integerType('int'),
  long: integerType('long'),
  float: floatType('float'),
  double: floatType('double'),
  string: STRING,
} satisfies Record<string, AvroEncoder>

function integerType(name: 'int' | 'long'): AvroEncoder {
  return {
    name,
    takes: ['number', 'string'],
    kinds: ['integer'],
    write(node, to) {
      const { json } = to
      const small = findSmallInteger(json, node)
      if (small !== undefined && (name === 'long' || small === (small | 0))) return to.long(small)
      const integer = integerOf(json, node, name === 'int' ? 32 : 64)
      if (String(integer) !== json.jsonOf(node)) to.conversions++
      to.long(integer)
    },
  }
}

function floatType(name: 'float' | 'double'): AvroEncoder {
  return {
    name,
    takes: ['number', 'string'],
    kinds: ['float'],
    write(node, to) {
      const { json, out } = to
      const isNumber = json.kindOf(node) === 'number'
      // Every reader rounds a default in the same way.
      const float = to.isDefault && isNumber ? Number(json.jsonOf(node)) : floatOf(json, node, name)
      if (!isNumber && Number.isFinite(float)) to.conversions++
      const bytes = out.reserve(8)
      out.length =
        name === 'float'
          ? bytes.writeFloatLE(float, out.length)
          : bytes.writeDoubleLE(float, out.length)
    },
  }
}

const TIMES = { time: timeOfDayOf, timestamp: timestampOf, 'local-timestamp': localTimestampOf }

/** A string or an integer with its logical type. As in Avro's specification, one that is unknown or misplaced is ignored. */
export function withLogicalType(type: AvroEncoder, logicalType = ''): AvroEncoder {
  if (type === STRING && logicalType === 'uuid') return UUID
  if (type.name === 'int' && logicalType === 'date') return timeType(type, 'date', dateOf)
  const match = /^(time|(?:local-)?timestamp)-(millis|micros|nanos)$/.exec(logicalType)
  if (match === null || type.name !== (logicalType === 'time-millis' ? 'int' : 'long')) return type
  const [what, unit] = match.slice(1) as [keyof typeof TIMES, TimestampKind]
  const kind = what === 'time' ? what : unit
  return timeType(type, kind, (json, node) => TIMES[what](json, node, unit))
}

function timeType(
  integer: AvroEncoder,
  kind: TextKind,
  parse: (json: JsonNodes, node: number) => number | bigint,
): AvroEncoder {
  return {
    ...integer,
    kinds: [kind],
    write(node, to) {
      const { json } = to
      if (kind !== 'time' && json.kindOf(node) === 'string') refuseCompactTime(json.textOf(node))
      if (json.kindOf(node) === 'number' || parseDecimal(json.textOf(node)) !== undefined)
        return integer.write(node, to)
      const count = BigInt(parse(json, node))
      if (count !== BigInt.asIntN(64, count))
        throw json.mismatch(node, 'is too far from 1970 for a 64-bit integer')
      to.conversions++
      to.long(count)
    },
  }
}
