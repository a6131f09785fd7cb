import { Reader } from '../../../base/bytes/reader.ts'
import { InvalidInputError } from '../../../base/errors.ts'
import type { AvroType } from '../../../kafka/schema-types/avro/parse.ts'
import { parseSchema } from '../../../kafka/schema-types/parse-schema.ts'
import type { Schema } from '../../../kafka/schema-types/schema.ts'
import { type FindTagged, type IsTagged, TAGS } from './tags.ts'

/**
 * Returns a function that searches Avro's binary encoding for a value in or below a field that a
 * data contract's rule applies to. An append refuses such a value, because kafkats cannot run the
 * rule, which may encrypt it. The function returns the value's path, or undefined if there is none.
 */
export async function taggedInAvro(schema: Schema, isTagged: IsTagged): Promise<FindTagged> {
  const root = (await parseSchema(schema)).model as AvroType
  const find = (
    type: AvroType | undefined,
    reader: Reader,
    isInTaggedField: boolean,
  ): ReturnType<FindTagged> => {
    // A union's index that names no branch counts as a find, because the value cannot be checked.
    // An empty path means the current value.
    if (type === undefined) return []
    switch (type.kind) {
      case 'null':
        return undefined
      case 'union':
        return find(type.branches[reader.varint()], reader, isInTaggedField)
      case 'record':
        for (const { name, type: inner, json } of type.fields.values()) {
          const path = find(
            inner,
            reader,
            isInTaggedField || isTagged(`${type.name}.${name}`, json.get(TAGS)),
          )
          if (path !== undefined) return [name, ...path]
        }
        return undefined
      case 'array':
      case 'map':
        // The bytes come from our own serializer, which writes no block with a negative count.
        for (let count = reader.varint(); count > 0; count = reader.varint()) {
          for (let index = 0; index < count; index++) {
            const step = type.kind === 'map' ? reader.bytes(reader.varint()).toString() : index
            const path = find(type.item, reader, isInTaggedField)
            if (path !== undefined) return [step, ...path]
          }
        }
        return undefined
      default:
        skipScalar(type, reader)
        return isInTaggedField ? [] : undefined
    }
  }
  const fail = (text: string): InvalidInputError => new InvalidInputError(text)
  // A schema that is only `bytes` has no fields, and its value is written without a length.
  return (bytes) =>
    root.kind === 'bytes' ? undefined : find(root, new Reader(bytes, {}, { fail }), false)
}

function skipScalar(type: AvroType, reader: Reader): void {
  if (type.kind === 'fixed') reader.skip(type.size)
  else if (type.kind === 'float') reader.skip(4)
  else if (type.kind === 'double') reader.skip(8)
  else if (type.kind === 'string' || type.kind === 'bytes') reader.skip(reader.varint())
  else reader.varlong()
}
