import type protobuf from 'protobufjs'
import { memoized } from '../../base/collections/memoized.ts'
import { findMessage } from '../decode/protobuf/messages.ts'
import { quotedExcerpt } from '../input/record-groups.ts'
import { GivenValue } from './given-value.ts'
import type { JsonNodes } from './json-nodes.ts'
import { fieldAt, withPathStep, Mismatch } from './mismatch.ts'
import { integerIn, NULL_VALUE, scalarOf, scalarOfMessage, TIMESTAMP } from './protobuf-scalars.ts'
import { checkDepth, LIST_VALUE, STRUCT, structOf, STRUCT_VALUE } from './protobuf-struct.ts'
import { stringOf } from './scalars.ts'
import { unknownField } from './serializer.ts'
import { checkUnit } from './time-checks.ts'

/**
 * Checks JSON against a Protobuf message type, and builds the object that protobufjs encodes. The
 * library's own `fromObject` is not used, because it rounds numbers and drops unknown fields.
 *
 * The JSON may be as `read` prints it, or in Protobuf's own JSON mapping. Where the two disagree,
 * the code records a guess, which becomes a note to the user (formats/encode/given-value.ts).
 */

const ANY = '.google.protobuf.Any'
const STRUCTS = [STRUCT_VALUE, STRUCT, LIST_VALUE]

/** Caches `fullName`, which protobufjs builds anew at each access. */
const fullNameOf = memoized((type: protobuf.ReflectionObject | null) => type?.fullName ?? '')

/**
 * The fields of a message type, by their declared names and by the names that Protobuf's JSON
 * mapping gives them.
 */
const fieldsByName = memoized(
  ({ fieldsArray }: protobuf.Type) =>
    new Map([
      ...fieldsArray.map(
        (field) =>
          [field.declaringField ? `[${field.name.slice(1)}]` : field.jsonName, field] as const,
      ),
      ...fieldsArray.map((field) => [field.name, field] as const),
    ]),
)

/** Whether a message has a field for each member of an object. */
export function hasFieldsOf(type: protobuf.Type, json: JsonNodes, node: number): boolean {
  return json.hasOnly(node, fieldsByName(type))
}

/**
 * Converts a JSON object to a message of `type`. A null leaves its field unset. Throws Mismatch.
 */
export function messageFromJson(
  type: protobuf.Type,
  given: GivenValue,
  node: number,
  depth = 0,
  members = given.json.membersOf(node),
): object {
  checkDepth(depth)
  const message: Record<string, unknown> = {}
  const isSet = (name: string): boolean => Object.hasOwn(message, name)
  for (const [name, member] of members) {
    const field = fieldsByName(type).get(name)
    if (field === undefined) throw unknownField(name, Object.keys(type.fields))
    if (given.json.kindOf(member) === 'null' && !storesNull(field, given, member)) continue
    try {
      if (isSet(field.name)) throw new Mismatch('it is given twice')
      const other = field.partOf?.oneof.find(isSet)
      if (other !== undefined)
        throw new Mismatch(`${quotedExcerpt(other)} of the same oneof is set too`)
      message[field.name] = fieldOf(field, given, member, depth)
    } catch (error) {
      throw withPathStep(name, error)
    }
  }
  const missing = type.fieldsArray.find(({ name, required }) => required && !isSet(name))
  if (missing === undefined) return message
  throw new Mismatch('it is missing, but is required', undefined, [missing.name])
}

/**
 * Whether a JSON null sets the field instead of leaving it unset. In Protobuf's JSON mapping it
 * does, for the types `Value` and `NullValue`.
 */
function storesNull(field: protobuf.Field, given: GivenValue, node: number): boolean {
  const name = fullNameOf(field.resolvedType)
  if (field.map || field.repeated || (name !== STRUCT_VALUE && name !== NULL_VALUE)) return false
  if (name === STRUCT_VALUE || field.hasPresence)
    given.guessNotation(node, 'unset', "a NullValue, as in Protobuf's JSON")
  return given.notation.isNative
}

function fieldOf(
  field: protobuf.FieldBase,
  given: GivenValue,
  node: number,
  depth: number,
): unknown {
  if (field.map) return mapOf(field as protobuf.MapField, given, node, depth)
  if (!field.repeated) return valueOf(field, given, node, depth)
  return given.json.itemsOf(node).map((item, index) => {
    try {
      return valueOf(field, given, item, depth)
    } catch (error) {
      throw withPathStep(index, error)
    }
  })
}

function mapOf(field: protobuf.MapField, given: GivenValue, node: number, depth: number): object {
  const { json } = given
  const map = Object.create(null) as Record<string, unknown>
  for (const [name, member] of json.membersOf(node)) {
    try {
      // The node of a member's name directly precedes the node of its value.
      const key = keyOf(field.keyType, json, member - 1)
      if (key in map) throw new Mismatch('it is given twice')
      map[key] = valueOf(field, given, member, depth)
    } catch (error) {
      throw withPathStep(name, error)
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

function valueOf(
  field: protobuf.FieldBase,
  given: GivenValue,
  node: number,
  depth: number,
): unknown {
  const { resolvedType: type } = field
  if (type === null || !('fieldsArray' in type)) return scalarOf(field)?.read(given, node)
  // A struct is in one notation throughout. This field is inside one that is written with its
  // message's fields, so it is too.
  if (STRUCTS.includes(fullNameOf(field.parent)))
    return messageFromJson(type, given, node, depth + 1)
  const value = nestedOf(type, given, node, depth + 1)
  if (fullNameOf(type) === TIMESTAMP && given.json.kindOf(node) === 'object') {
    const seconds = given.json.membersOf(node).get('seconds')
    if (seconds !== undefined) checkUnit(given, seconds, field, 'timestamp', 's')
  }
  return value
}

/**
 * Converts a message inside another. A well-known type may also be written as in Protobuf's JSON
 * mapping.
 */
function nestedOf(type: protobuf.Type, given: GivenValue, node: number, depth: number): unknown {
  const { json } = given
  const name = fullNameOf(type)
  if (STRUCTS.includes(name))
    return findPrintedStruct(type, given, node, depth) ?? structOf(type, json, node, depth)
  const scalar = scalarOfMessage(type)
  if (scalar !== undefined && json.kindOf(node) !== 'object') return scalar.read(given, node)
  const members = json.membersOf(node)
  if (scalar?.kind === 'bytes' && members.has('base64')) return scalar.read(given, node)
  const url = name === ANY ? members.get('@type') : undefined
  return url === undefined
    ? messageFromJson(type, given, node, depth, members)
    : anyOf(type, given, node, url, depth)
}

/**
 * Converts a `Struct`, `Value` or `ListValue` that is written with the fields of its message, as
 * `read` prints it. Returns undefined if the node is to be read as arbitrary JSON instead.
 */
function findPrintedStruct(
  type: protobuf.Type,
  given: GivenValue,
  node: number,
  depth: number,
): object | undefined {
  const { json, guesses } = given
  if (given.notation.isNative || json.kindOf(node) !== 'object' || !hasFieldsOf(type, json, node))
    return undefined
  const count = guesses.length
  try {
    const message = messageFromJson(type, given, node, depth)
    // `read` prints a null only for an unset field, and seldom a `Value` without a kind, so either
    // suggests arbitrary JSON.
    const signsOfPlainJson =
      fullNameOf(type) === STRUCT_VALUE
        ? /^\{\s*\}$|:\s*null\b/
        : /(?<!"fields"):\s*\{\s*\}|:\s*null\b/
    if (given.mayBeNative && signsOfPlainJson.test(json.jsonOf(node)))
      given.guessNotation(
        node,
        `the fields of a ${type.name}`,
        "any JSON, as in Protobuf's mapping",
      )
    return message
  } catch (error) {
    if (!(error instanceof Mismatch) || fullNameOf(type) === LIST_VALUE) throw error
    // The guesses of the failed attempt are discarded. Only an object is read as plain JSON
    // instead, so a `ListValue` has thrown above.
    guesses.length = count
    const reason = `${quotedExcerpt(fieldAt(error.path))} does not fit the message ${type.name}: ${error.message}`
    given.guess(type, node, () => `is read as plain JSON, because ${reason}`)
    return undefined
  }
}

/**
 * Converts an `Any` that has `@type`. Only Protobuf's JSON mapping has that member, so the whole
 * object is read in that notation.
 */
function anyOf(
  any: protobuf.Type,
  outer: GivenValue,
  node: number,
  urlNode: number,
  depth: number,
): object {
  checkDepth(depth)
  const { json, notation, author } = outer
  const url = stringOf(json, urlNode)
  const type = findMessage(any.root, url.slice(url.lastIndexOf('/') + 1))
  if (type === undefined) {
    const hint = 'for another type, give {"type_url":"…","value":{"base64":"…"}}'
    throw json.mismatch(urlNode, 'names no message of the schema or its imports', hint)
  }
  const given = new GivenValue(json, { ...notation, isNative: true }, author)
  const members = json.membersOf(node)
  members.delete('@type')
  const name = fullNameOf(type)
  // A well-known type with a JSON form of its own is in the member `value`. The fields of any other
  // message stand beside `@type`.
  const hasOwnForm =
    [ANY, ...STRUCTS].includes(name) ||
    (name.startsWith('.google.protobuf.') && scalarOfMessage(type) !== undefined)
  const inner = hasOwnForm && members.size === 1 ? members.get('value') : undefined
  const message =
    inner === undefined
      ? messageFromJson(type, given, node, depth + 1, members)
      : nestedOf(type, given, inner, depth + 1)
  return { type_url: url, value: type.encode(message as object).finish() }
}
