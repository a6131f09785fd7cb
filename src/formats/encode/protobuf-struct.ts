/**
 * Converts arbitrary JSON to the well-known types `Value`, `Struct` and `ListValue`, as Protobuf's
 * JSON mapping does.
 */
import type protobuf from 'protobufjs'
import type { JsonNodeKind, JsonNodes } from './json-nodes.ts'
import { withPathStep, Mismatch } from './mismatch.ts'
import { floatOf } from './numbers.ts'
import { booleanOf, stringOf } from './scalars.ts'

/** The limit on the nesting of messages. Protobuf's readers refuse deeper ones. */
const MAX_DEPTH = 100

export const STRUCT_VALUE = '.google.protobuf.Value'
export const STRUCT = '.google.protobuf.Struct'
export const LIST_VALUE = '.google.protobuf.ListValue'

/**
 * The number of the field of `Value` for each kind of JSON. Numbers are used because protobufjs's
 * copy of `struct.proto` has other field names.
 */
const FIELDS: Readonly<Record<JsonNodeKind, number>> = {
  null: 1,
  number: 2,
  string: 3,
  boolean: 4,
  object: 5,
  list: 6,
}

export function checkDepth(depth: number): void {
  if (depth >= MAX_DEPTH)
    throw new Mismatch(`it is nested more than ${MAX_DEPTH} messages deep, which is the limit`)
}

/**
 * Converts any JSON to a `Value`, an object to a `Struct`, or a list to a `ListValue`, according to
 * `type`. Throws Mismatch.
 */
export function structOf(
  type: protobuf.Type,
  json: JsonNodes,
  node: number,
  depth: number,
): object {
  checkDepth(depth)
  const kind = json.kindOf(node)
  // `Struct` and `ListValue` have only the field 1, which is a map or a list of `Value`.
  const field = type.fieldsById[type.fullName === STRUCT_VALUE ? FIELDS[kind] : 1]
  if (field === undefined) throw json.mismatch(node, `has no field in ${type.name}`)
  // A map's entry is a message too, so a map adds two levels of nesting.
  const innerOf = (inner: number): object =>
    structOf(field.resolvedType as protobuf.Type, json, inner, depth + (field.map ? 2 : 1))
  const partOf = (part: number, step: string | number): object => {
    try {
      return innerOf(part)
    } catch (error) {
      throw withPathStep(step, error)
    }
  }
  const contents = (): unknown => {
    if (field.repeated) return json.itemsOf(node).map(partOf)
    if (field.map) {
      const members = [...json.membersOf(node)]
      return Object.fromEntries(
        // The node of a member's name directly precedes the node of its value.
        members.map(([name, at]) => [stringOf(json, at - 1), partOf(at, name)]),
      )
    }
    if (kind === 'null') return 0
    if (kind === 'number') return floatOf(json, node, 'double')
    if (kind === 'string') return stringOf(json, node)
    return kind === 'boolean' ? booleanOf(json, node) : innerOf(node)
  }
  return { [field.name]: contents() }
}
