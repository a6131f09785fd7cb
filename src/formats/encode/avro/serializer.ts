/**
 * Compiles an Avro schema into a tree of encoders (`AvroEncoder` in formats/encode/avro/writer.ts),
 * which write a JSON value in Avro's binary encoding. A `node` is the number of a JSON value or
 * member name, in the order of the text.
 *
 * Besides `write`, an encoder describes its type for others:
 *
 * - `jsonKinds` are the kinds of JSON node that can fit it, by which a union narrows down its
 *   branches.
 * - `kinds` say how untyped text, such as a CSV cell, is converted for it: `word` is a string
 *   without surrounding blanks, and `nested` is an object or a list.
 * - `ambiguityGroup` names the types that one value can fit alike, such as a record and a map. A
 *   union tells the user if a value fits two branches of one group.
 */
import { decodeVarint } from '../../../base/bytes/varint.ts'
import type { Schema } from '../../../kafka/schema-types/schema.ts'
import type { AvroType } from '../../../kafka/schema-types/avro/parse.ts'
import { printJson } from '../../../kafka/schema-types/json-tree.ts'
import { parseSchema } from '../../../kafka/schema-types/parse-schema.ts'
import type { AvroObject } from '../../decode/avro/simplified-schema.ts'
import { ROOT } from '../json-nodes.ts'
import { withPathStep } from '../mismatch.ts'
import { symbolOf } from '../scalars.ts'
import type { Serializer } from '../serializer.ts'
import { binaryEncoder } from './binary.ts'
import { PRIMITIVES, STRING_ENCODER, withLogicalType } from './primitives.ts'
import { RecordEncoder } from './record.ts'
import { unionEncoder } from './union.ts'
import { type AvroEncoder, AvroWriter } from './writer.ts'

/**
 * The number of an enum's symbols that are compared as bytes. For a few symbols that is faster than
 * making a string for a lookup.
 */
const MAX_COMPARED_SYMBOLS = 16

/**
 * Returns a serializer that writes JSON in Avro's binary encoding. avsc is not used, because it
 * needs parsed JSON, in which numbers are rounded, and it drops unknown fields. Throws for a schema
 * that cannot be used.
 */
export async function avroSerializer(schema: Schema): Promise<Serializer> {
  const type = encoderOf((await parseSchema(schema)).model as AvroType, new Map())
  return {
    type: 'AVRO',
    kinds: type.kinds,
    fields: type.fields ?? new Map(),
    allowsOtherMembers: false,
    write(given, out) {
      const start = out.length
      type.write(ROOT, new AvroWriter(given, out))
      if (type.name !== 'bytes') return
      // If the whole schema is `bytes`, Confluent's serializers write the value without its length,
      // so the contents are moved over the length. `reserve(0)` only returns the output's current
      // buffer.
      const bytes = out.reserve(0)
      const first = decodeVarint(bytes, start, out.length)?.next ?? start
      out.length = start + bytes.copy(bytes, start, first, out.length)
    },
  }
}

/**
 * Builds the encoder of a type.
 *
 * @param records The encoders of the records that have been begun, because a record may contain
 * itself.
 */
function encoderOf(model: AvroType, records: Map<AvroType, AvroEncoder>): AvroEncoder {
  const properties = (): AvroObject => JSON.parse(printJson(model.json)) as AvroObject
  switch (model.kind) {
    case 'record': {
      const known = records.get(model)
      if (known !== undefined) return known
      const record = new RecordEncoder(model.name)
      records.set(model, record)
      for (const { name, type, json } of model.fields.values()) {
        const defaultJson = json.get('default')
        record.add(
          name,
          encoderOf(type, records),
          defaultJson === undefined ? defaultJson : printJson(defaultJson),
        )
      }
      return record
    }
    case 'union':
      return unionEncoder(model.branches.map((each) => encoderOf(each, records)))
    case 'enum':
      return enumEncoder(model.name, [...model.symbols])
    case 'fixed':
      return binaryEncoder(model.name, properties())
    case 'bytes':
      return binaryEncoder(model.kind, properties())
    case 'array':
      return arrayEncoder(encoderOf(model.item, records))
    case 'map':
      return mapEncoder(encoderOf(model.item, records))
    default:
      return withLogicalType(PRIMITIVES[model.kind], properties())
  }
}

function enumEncoder(name: string, symbols: readonly string[]): AvroEncoder {
  const indexes = new Map(symbols.map((symbol, index) => [symbol, index]))
  const quotedSymbols = symbols
    .slice(0, MAX_COMPARED_SYMBOLS)
    .map((symbol) => Buffer.from(JSON.stringify(symbol)))
  return {
    name,
    jsonKinds: ['string'],
    kinds: ['word'],
    ambiguityGroup: 'enum',
    write(node, to) {
      const index = quotedSymbols.findIndex((symbol) => to.json.is(node, symbol))
      to.long(index === -1 ? symbolOf(to.json, node, indexes) : index)
    },
  }
}

/**
 * Writes an array as one block, which is a count followed by the items, and then the empty block
 * that ends it. A map is written in the same way.
 */
function arrayEncoder(itemEncoder: AvroEncoder): AvroEncoder {
  return {
    name: 'array',
    jsonKinds: ['list'],
    kinds: ['nested'],
    write(node, to) {
      const items = to.json.itemsOf(node)
      if (items.length > 0) to.long(items.length)
      for (const item of items) {
        try {
          itemEncoder.write(item, to)
        } catch (error) {
          throw withPathStep(items.indexOf(item), error)
        }
      }
      to.long(0)
    },
  }
}

function mapEncoder(valueEncoder: AvroEncoder): AvroEncoder {
  return {
    name: 'map',
    ambiguityGroup: 'object',
    jsonKinds: ['object'],
    kinds: ['nested'],
    write(node, to) {
      const members = to.json.membersOf(node)
      if (members.size > 0) to.long(members.size)
      for (const [name, member] of members) {
        try {
          // The map's key is the member's name, whose node directly precedes the node of its value.
          STRING_ENCODER.write(member - 1, to)
          valueEncoder.write(member, to)
        } catch (error) {
          throw withPathStep(name, error)
        }
      }
      to.long(0)
    },
  }
}
