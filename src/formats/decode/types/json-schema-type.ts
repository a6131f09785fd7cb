/**
 * Derives a column type (formats/decode/types/column-type.ts) from a JSON Schema, so that an export has
 * the columns that the schema declares.
 */
import { type JsonNode, memberOf } from '../../../kafka/schema-types/json/parse.ts'
import { type Json, JsonNumber } from '../../../kafka/schema-types/json-tree.ts'
import { parseSchema } from '../../../kafka/schema-types/parse-schema.ts'
import { type ColumnType, JSON_TYPE, NULL_TYPE, recordType, unifiedType } from './column-type.ts'
import { MAX_TYPE_DEPTH } from './inferred-type.ts'
import type { SchemaFormat } from './subject-types.ts'

const SCALARS = new Map<unknown, ColumnType>([
  ['null', NULL_TYPE],
  ['boolean', { kind: 'boolean' }],
  ['integer', { kind: 'integer', isWhole: true }],
  ['number', { kind: 'double' }],
  ['string', { kind: 'string' }],
])

/**
 * The column types of JSON Schemas. A value whose type the schema leaves open becomes a JSON
 * column, and so do a map and a recursive reference. If that applies to the whole value, the schema
 * yields no type.
 */
export const JSON_SCHEMA: SchemaFormat = {
  type: 'JSON',
  typesOf: async (schema) => {
    const { model } = await parseSchema({ ...schema, type: 'JSON' })
    const type = withMapsAsJson(typeOf(model as JsonNode, new Map(), 0))
    return type.kind === 'json' ? [] : [type]
  },
}

/**
 * Returns the column type of a schema. `known` has the types of the schemas seen so far, and JSON
 * for those in progress, so a recursive reference becomes JSON.
 */
function typeOf(node: JsonNode, known: Map<JsonNode, ColumnType>, depth: number): ColumnType {
  const found = known.get(node)
  if (found !== undefined) return found
  if (depth > MAX_TYPE_DEPTH) return JSON_TYPE
  known.set(node, JSON_TYPE)
  const inner = (each: JsonNode): ColumnType => typeOf(each, known, depth + 1)
  const under = (keyword: string): ColumnType[] =>
    Array.from(node.inner.get(keyword)?.values() ?? [], inner)
  const type = [
    ownType(node, inner),
    ...(node.target === undefined ? [] : [inner(node.target)]),
    ...under('allOf'),
    ...['anyOf', 'oneOf'].map((keyword) => eitherOf(under(keyword))),
    // These subschemas apply only to some values, so they can add fields and nothing else.
    ...['then', 'else', 'dependencies', 'dependentSchemas']
      .flatMap(under)
      .filter(({ kind }) => kind === 'record'),
  ].reduce(combined)
  known.set(node, type)
  return type
}

/**
 * Returns the type that a schema's own keywords give it, without the schemas that it refers to or
 * is combined from.
 */
function ownType({ json, inner }: JsonNode, typeOf: (node: JsonNode) => ColumnType): ColumnType {
  const properties = inner.get('properties')
  const item = inner.has('prefixItems') ? undefined : inner.get('items')?.get('')
  const [constant, listed] = [memberOf(json, 'const'), memberOf(json, 'enum')]
  const values = constant === undefined ? listed : [constant]
  const implied = Array.isArray(values)
    ? values.map(typeNameOf)
    : [
        ...(properties ? ['object'] : []),
        ...(inner.has('items') || inner.has('prefixItems') ? ['array'] : []),
      ]
  const types = [memberOf(json, 'type') ?? implied].flat().map((name): ColumnType => {
    if (name === 'array') return { kind: 'list', item: item ? typeOf(item) : JSON_TYPE }
    if (name !== 'object') return SCALARS.get(name) ?? JSON_TYPE
    const fields = [...(properties ?? [])].filter(([, node]) => node.json !== false)
    return recordType(new Map(fields.map(([field, node]) => [field, typeOf(node)])))
  })
  return eitherOf(types)
}

function typeNameOf(value: Json): string {
  if (value instanceof JsonNumber) return /^-?\d+$/.test(value.text) ? 'integer' : 'number'
  return value === null ? 'null' : Array.isArray(value) ? 'array' : typeof value
}

function eitherOf(types: readonly ColumnType[]): ColumnType {
  return types.length === 0 ? JSON_TYPE : types.reduce(unifiedType)
}

/**
 * Returns the type of values that comply with two schemas. One of them may be a branch that a value
 * does not take, so the wider type counts.
 */
function combined(a: ColumnType, b: ColumnType): ColumnType {
  if (a === b || b === JSON_TYPE) return a
  if (a === JSON_TYPE) return b
  if (a.kind === 'list' && b.kind === 'list')
    return { kind: 'list', item: combined(a.item, b.item) }
  if (a.kind !== 'record' || b.kind !== 'record') return unifiedType(a, b)
  const fields = new Map(a.fields)
  for (const [name, type] of b.fields) fields.set(name, combined(fields.get(name) ?? type, type))
  return recordType(fields)
}

/**
 * Replaces each object type that declares no properties with JSON. Such an object is a map, whose
 * names are data.
 */
function withMapsAsJson(type: ColumnType): ColumnType {
  if (type.kind === 'list') return { kind: 'list', item: withMapsAsJson(type.item) }
  if (type.kind !== 'record') return type
  if (type.fields.size === 0) return JSON_TYPE
  const fields = [...type.fields].map(([name, each]) => [name, withMapsAsJson(each)] as const)
  return { kind: 'record', fields: new Map(fields) }
}
