/**
 * The encoders that write JSON as Avro's primitive types, apart from `bytes`. An encoder's
 * `jsonKinds` are the kinds of JSON node that it accepts, and its `kinds` say how a CSV cell is
 * read for it. `to.conversions` counts the values that `read` would print differently than they
 * were given, by which a union chooses its branch.
 */
import { hasEscapes } from '../../../base/text/json-scan.ts'
import type { AvroObject } from '../../decode/avro/simplified-schema.ts'
import { findSmallInteger, floatOf, isRounded, sizedIntegerOf } from '../numbers.ts'
import { booleanOf, stringOf } from '../scalars.ts'
import { uuidOf } from './binary.ts'
import { findTimeEncoder } from './times.ts'
import type { AvroEncoder } from './writer.ts'

/** The conversions that a rounded number counts as, so that it outweighs all that lose nothing. */
const ROUNDING_WEIGHT = 2 ** 24

export const STRING_ENCODER: AvroEncoder = {
  name: 'string',
  jsonKinds: ['string'],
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
  ...STRING_ENCODER,
  kinds: ['word'],
  write(node, to) {
    if (!to.isDefault) uuidOf(to.json, node)
    STRING_ENCODER.write(node, to)
  },
}

export const PRIMITIVES = {
  null: {
    name: 'null',
    jsonKinds: ['null'],
    kinds: ['null'],
    write(node, { json }) {
      if (json.kindOf(node) !== 'null') throw json.mismatch(node, 'is not null')
    },
  },
  boolean: {
    name: 'boolean',
    jsonKinds: ['boolean'],
    kinds: ['boolean'],
    write: (node, { json, out }) => out.byte(Number(booleanOf(json, node))),
  },
  int: integerEncoder('int'),
  long: integerEncoder('long'),
  float: floatEncoder('float'),
  double: floatEncoder('double'),
  string: STRING_ENCODER,
} satisfies Record<string, AvroEncoder>

function integerEncoder(name: 'int' | 'long'): AvroEncoder {
  return {
    name,
    jsonKinds: ['number', 'string'],
    kinds: ['integer'],
    write(node, to) {
      const { json } = to
      const small = findSmallInteger(json, node)
      if (small !== undefined && (name === 'long' || small === (small | 0))) return to.long(small)
      const integer = sizedIntegerOf(json, node, name === 'int' ? 32 : 64)
      if (String(integer) !== json.jsonOf(node)) to.conversions++
      to.long(integer)
    },
  }
}

function floatEncoder(name: 'float' | 'double'): AvroEncoder {
  return {
    name,
    jsonKinds: ['number', 'string'],
    kinds: ['float'],
    write(node, to) {
      const { json, out } = to
      const isNumber = json.kindOf(node) === 'number'
      // A field's default may be rounded, because every reader rounds it in the same way.
      const float = to.isDefault && isNumber ? Number(json.jsonOf(node)) : floatOf(json, node, name)
      if (!isNumber && Number.isFinite(float)) to.conversions++
      if (to.isChoosing && isRounded(json, node, name)) to.conversions += ROUNDING_WEIGHT
      const bytes = out.reserve(8)
      out.length =
        name === 'float'
          ? bytes.writeFloatLE(float, out.length)
          : bytes.writeDoubleLE(float, out.length)
    },
  }
}

/**
 * Returns the encoder of a string or integer with its logical type. As Avro's specification
 * requires, a logical type that is unknown or on the wrong type is ignored.
 */
export function withLogicalType(type: AvroEncoder, object: AvroObject): AvroEncoder {
  if (type === STRING_ENCODER && object.logicalType === 'uuid') return UUID
  return findTimeEncoder(type, object) ?? type
}
