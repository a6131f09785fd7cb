import { type Json, type JsonObject, sortedJson } from '../json-tree.ts'
import { shortName } from '../short-name.ts'
import { type AvroField, type AvroType, isPrimitive, type NamedType, namespaceOf } from './parse.ts'

/**
 * The members that Avro defines for a type, and below for a field. All other members are custom
 * properties.
 */
const TYPE_MEMBERS = [
  'type',
  'name',
  'namespace',
  'doc',
  'aliases',
  'fields',
  'symbols',
  'size',
  'items',
  'values',
]
const FIELD_MEMBERS = ['name', 'type', 'doc', 'default', 'order', 'aliases']

type Member = readonly [name: string, value: Json | undefined]

/**
 * Returns the canonical JSON of an Avro schema. It must be exactly what Java's Avro prints, because
 * the registry computes a schema's GUID from it.
 *
 * @param referenced The types that are printed only by their names.
 *
 * @param normalize Whether properties and aliases are sorted.
 */
export function avroJson(
  root: AvroType,
  referenced: ReadonlySet<NamedType>,
  normalize: boolean,
  defaultOf = ({ json }: AvroField): Json | undefined => json.get('default'),
): Json {
  const printed = new Set<string>()
  const properties = (json: JsonObject, reserved: readonly string[]): JsonObject => {
    const own = new Map([...json].filter(([name]) => !reserved.includes(name)))
    return normalize ? sortedJson(own) : own
  }
  const aliases = (names: readonly string[]): Member => [
    'aliases',
    names.length === 0 ? undefined : normalize ? names.toSorted() : [...names],
  ]
  const field = (given: AvroField, namespace: string): Json => {
    const { name, type, json, aliases: names } = given
    const order = textIn(json, 'order')?.toLowerCase()
    return objectOf([
      ['name', name],
      ['type', tree(type, namespace)],
      ['doc', textIn(json, 'doc')],
      ['default', defaultOf(given)],
      ['order', order === 'ascending' ? undefined : order],
      aliases(names),
      ...properties(json, FIELD_MEMBERS),
    ])
  }
  const definition = (type: NamedType, outer: string): Json => {
    const { json, name } = type
    const namespace = namespaceOf(name)
    const own: Member[] =
      type.kind === 'record'
        ? [['fields', Array.from(type.fields.values(), (each) => field(each, namespace))]]
        : (type.kind === 'enum' ? ['symbols', 'default'] : ['size']).map((each) => [
            each,
            json.get(each),
          ])
    const relative = (alias: string): string =>
      namespace === '' || alias.includes('.') ? nameWithin(alias, namespace) : `.${alias}`
    return objectOf([
      ['type', json.get('type')],
      ['name', shortName(name)],
      ['namespace', namespace === outer ? undefined : namespace],
      ['doc', textIn(json, 'doc')],
      ...own,
      ...properties(json, TYPE_MEMBERS),
      aliases(type.aliases.map(relative)),
    ])
  }
  const tree = (type: AvroType, namespace: string): Json => {
    if (type.kind === 'union') return type.branches.map((each) => tree(each, namespace))
    if ('name' in type) {
      // A type without a namespace needs a leading dot only if a type of the same name in the
      // enclosing namespace would hide it.
      const dot = !type.name.includes('.') && printed.has(`${namespace}.${type.name}`) ? '.' : ''
      if (referenced.has(type) || printed.has(type.name))
        return dot + nameWithin(type.name, namespace)
      printed.add(type.name)
      return definition(type, namespace)
    }
    const object = objectOf([
      ['type', type.kind],
      [
        type.kind === 'map' ? 'values' : 'items',
        'item' in type ? tree(type.item, namespace) : undefined,
      ],
      ...properties(type.json, TYPE_MEMBERS),
    ])
    return object.size === 1 ? type.kind : object
  }
  return tree(root, '')
}

function nameWithin(name: string, namespace: string): string {
  return namespaceOf(name) === namespace && !isPrimitive(shortName(name)) ? shortName(name) : name
}

function textIn(json: JsonObject, name: string): string | undefined {
  const value = json.get(name)
  return typeof value === 'string' ? value : undefined
}

function objectOf(members: readonly Member[]): JsonObject {
  return new Map(members.filter((each): each is [string, Json] => each[1] !== undefined))
}
