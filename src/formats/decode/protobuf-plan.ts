import type protobuf from 'protobufjs'
import { CONFLUENT_DECIMAL } from '../../schema-types/protobuf/imports.ts'
import { jsonTextOf } from './json-text.ts'
import { OTHER, type PlanNode, symbolNode } from './plan.ts'
import { protobufValue } from './protobuf-value.ts'

const WITH_LENGTH = 2

/**
 * The plan that prints a message as {@link protobufValue} does.
 * @param known the plans of messages; that of this one is added
 */
export function protobufPlan(
  type: protobuf.Type,
  library: typeof protobuf,
  known: Map<protobuf.Type, PlanNode>,
): PlanNode {
  const found = known.get(type)
  if (found !== undefined) return found
  if (type.fullName === CONFLUENT_DECIMAL) return { kind: 'decimal message', wire: WITH_LENGTH }
  if (type.fieldsArray.some(isUnusual)) return OTHER
  const inner: PlanNode[] = []
  const message: PlanNode = { kind: 'message', wire: WITH_LENGTH, inner }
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
  const unset = new Map(Object.entries(protobufValue(type, type.create())))
  for (const field of type.fieldsArray.toSorted((a, b) => rankOf(a) - rankOf(b) || a.id - b.id)) {
    const { partOf, repeated, required } = field
    const name = `${JSON.stringify(field.name)}:`
    const item = itemOf(field)
    inner.push({
      ...(field instanceof library.MapField
        ? { ...OTHER, label: 'entries', wire: WITH_LENGTH, inner: [scalar(field.keyType), item] }
        : { ...item, label: repeated ? 'repeated' : required ? 'required' : 'optional' }),
      name,
      unset: unset.has(field.name) ? `${name}${jsonTextOf(unset.get(field.name))},` : '',
      number: field.id,
      oneof: partOf && partOf.oneof.length > 1 ? 1 << type.oneofsArray.indexOf(partOf) : 0,
    })
  }
  return message
}

/** The library prints lists, maps, plain fields, and then those of a oneof or with `optional`. */
function rankOf({ partOf, repeated, map }: protobuf.Field): number {
  return partOf ? 3 : repeated ? 0 : map ? 1 : 2
}

/** A group, a name that the library's objects inherit, or a default that replaces a stored zero. */
function isUnusual(field: protobuf.Field): boolean {
  const { name, delimited, hasPresence } = field
  if (delimited || name in Object.prototype || name === 'toJSON') return true
  return !hasPresence && field.getOption('default') !== undefined
}
