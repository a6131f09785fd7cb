import type protobuf from 'protobufjs'
import { memoized } from '../../../base/collections/memoized.ts'
import { parseSchema } from '../../../kafka/schema-types/parse-schema.ts'
import type { LinkedFile } from '../../../kafka/schema-types/protobuf/compare.ts'
import type { ProtoMessage, Option, Scope } from '../../../kafka/schema-types/protobuf/model.ts'
import type { Schema } from '../../../kafka/schema-types/schema.ts'
import { readIndexes } from '../../decode/protobuf/indexes.ts'
import { ProtobufMessages } from '../../decode/protobuf/messages.ts'
import { type FindTagged, type IsTagged, reachableSchemas } from './tags.ts'

/**
 * Returns a function that searches an encoded Protobuf message for a value in or below a field that
 * a data contract's rule applies to. An append refuses such a value, because kafkats cannot run the
 * rule, which may encrypt it. The function returns the value's path, or undefined if there is none.
 */
export async function taggedInProtobuf(schema: Schema, isTagged: IsTagged): Promise<FindTagged> {
  const messages = await ProtobufMessages.of(schema, (await import('protobufjs')).default)
  const tags = await tagsOfFields(schema)
  const hasTag = memoized((given: protobuf.Field) => {
    const { fullName, parent, id } = given.declaringField ?? given
    return isTagged(fullName.slice(1), tags.get(`${parent?.fullName} ${id}`))
  })
  const find = (
    type: protobuf.Type,
    message: object,
    isInTaggedField: boolean,
  ): ReturnType<FindTagged> => {
    for (const field of type.fieldsArray) {
      const { name, resolvedType: inner, repeated, map } = field
      if (!Object.hasOwn(message, name)) continue
      const value = Reflect.get(message, name) as Record<string, object>
      const isProtected = isInTaggedField || hasTag(field)
      for (const item of repeated || map ? Object.values(value) : [value]) {
        if (inner !== null && 'fieldsArray' in inner) {
          const path = find(inner, item, isProtected)
          if (path !== undefined) return [name, ...path]
        } else if (isProtected) return [name]
      }
    }
    return undefined
  }
  return (bytes) => {
    const { path, length } = readIndexes(bytes)
    const [type] = messages.at(path)
    return type === undefined ? [] : find(type, type.decode(bytes.subarray(length)), false)
  }
}

/**
 * Returns the tags of all fields, keyed by the full name of the enclosing scope and the field's
 * number. They are read with our own parser, because protobufjs may be given a text without these
 * options.
 */
async function tagsOfFields(schema: Schema): Promise<ReadonlyMap<string, readonly string[]>> {
  const tags = new Map<string, readonly string[]>()
  const add = (scope: Scope | ProtoMessage, outer: string): void => {
    const fullName = scope.name === '' ? outer : `${outer}.${scope.name}`
    const own = 'fields' in scope ? scope.fields : []
    for (const { number, options } of [...own, ...scope.extends.flatMap((it) => it.fields)]) {
      const key = `${fullName} ${number}`
      tags.set(key, [...(tags.get(key) ?? []), ...options.flatMap(tagsIn)])
    }
    for (const message of scope.messages) add(message, fullName)
  }
  for (const each of reachableSchemas(schema))
    add(((await parseSchema({ ...each, type: 'PROTOBUF' })).model as LinkedFile).file, '')
  return tags
}

/** Reads `(confluent.field_meta).tags = "PII"` and `(confluent.field_meta) = { tags: ["PII"] }`. */
function tagsIn({ name, value }: Option): string[] {
  if (typeof value === 'string') return name.endsWith('tags') ? [value.slice(1, -1)] : []
  const inner = Array.isArray(value) ? value.map((each) => ({ name, value: each })) : value.members
  return inner.flatMap(tagsIn)
}
