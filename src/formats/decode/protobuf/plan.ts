import type protobuf from 'protobufjs'
import { CONFLUENT_DECIMAL } from '../../../kafka/schema-types/protobuf/built-in-imports.ts'
import { jsonTextOf } from '../json-text.ts'
import { UNSUPPORTED_NODE, type PlanNode, symbolNode } from '../loop/plan.ts'
import { protobufValue } from './value.ts'

/** Protobuf's wire type of length-delimited fields. */
const LENGTH_DELIMITED = 2

/**
 * Compiles a message to a plan (formats/decode/loop/plan.ts), with which WebAssembly prints the same
 * JSON as that of {@link protobufValue}.
 *
 * @param known the plans of the messages that are compiled so far, to which this one is added
 */
export function protobufPlan(
  type: protobuf.Type,
  library: typeof protobuf,
  known: Map<protobuf.Type, PlanNode>,
): PlanNode {
  const found = known.get(type)
  if (found !== undefined) return found
  if (type.fullName === CONFLUENT_DECIMAL)
    return { kind: 'decimal message', wire: LENGTH_DELIMITED }
  if (type.fieldsArray.some(isUnusual)) return UNSUPPORTED_NODE
  const inner: PlanNode[] = []
  const message: PlanNode = { kind: 'message', wire: LENGTH_DELIMITED, inner }
  known.set(type, message)
  const scalar = (kind: string): PlanNode => {
    const name = kind as keyof typeof library.types.basic
    return { kind: name, wire: library.types.basic[name] }
  }
  const itemOf = ({ type: kind, resolvedType: item }: protobuf.Field): PlanNode => {
    if (item === null) return scalar(kind)
    if ('fieldsArray' in item) return protobufPlan(item, library, known)
    const symbols = Object.entries(item.valuesById).map(([id, name]) => symbolNode(name, +id))
    return { kind: 'numbered enum', inner: symbols }
  }
  // An empty message shows what is printed for each field that a record lacks.
  const unset = new Map(Object.entries(protobufValue(type, type.create())))
  for (const field of type.fieldsArray.toSorted((a, b) => rankOf(a) - rankOf(b) || a.id - b.id)) {
    const { partOf, repeated, required } = field
    const name = `${JSON.stringify(field.name)}:`
    const item = itemOf(field)
    inner.push({
      ...(field instanceof library.MapField
        ? {
            ...UNSUPPORTED_NODE,
            label: 'entries',
            wire: LENGTH_DELIMITED,
            inner: [scalar(field.keyType), item],
          }
        : { ...item, label: repeated ? 'repeated' : required ? 'required' : 'optional' }),
      name,
      unset: unset.has(field.name) ? `${name}${jsonTextOf(unset.get(field.name))},` : '',
      number: field.id,
      oneof: partOf && partOf.oneof.length > 1 ? 1 << type.oneofsArray.indexOf(partOf) : 0,
    })
  }
  return message
}

/**
 * Returns the rank of a field in the objects of protobufjs, which have lists first, then maps, then
 * plain fields, and last the fields that are in a oneof or `optional`.
 */
function rankOf({ partOf, repeated, map }: protobuf.Field): number {
  return partOf ? 3 : repeated ? 0 : map ? 1 : 2
}

/**
 * Whether a field prevents a plan for its message: it is a group, has a name that the objects of
 * protobufjs inherit, or has a default that replaces a stored zero.
 */
function isUnusual(field: protobuf.Field): boolean {
  const { name, delimited, hasPresence } = field
  if (delimited || name in Object.prototype || name === 'toJSON') return true
  return !hasPresence && field.getOption('default') !== undefined
}
