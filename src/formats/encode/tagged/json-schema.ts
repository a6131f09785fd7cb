import type { JsonNode } from '../../../kafka/schema-types/json/parse.ts'
import { parseSchema } from '../../../kafka/schema-types/parse-schema.ts'
import type { Schema } from '../../../kafka/schema-types/schema.ts'
import { type FindTagged, type IsTagged, TAGS } from './tags.ts'

/** The keywords whose subschemas describe the same value as the schema that has them. */
const SAME_VALUE_KEYWORDS = [
  'allOf',
  'anyOf',
  'oneOf',
  'if',
  'then',
  'else',
  'dependencies',
  'dependentSchemas',
]
const ITEM_KEYWORDS = ['items', 'prefixItems', 'additionalItems', 'unevaluatedItems', 'contains']
const OTHER_MEMBER_KEYWORDS = ['additionalProperties', 'unevaluatedProperties']

/**
 * Returns a function that searches JSON for a value in or below a field that a data contract's rule
 * applies to. An append refuses such a value, because kafkats cannot run the rule, which may
 * encrypt it. The function returns the value's path, or undefined if there is none.
 *
 * To miss no field, a tag counts in every branch and pattern that could describe a value, whether
 * the value matches it or not.
 */
export async function taggedInJson(schema: Schema, isTagged: IsTagged): Promise<FindTagged> {
  const root = (await parseSchema(schema)).model as JsonNode
  const find = (
    value: unknown,
    given: readonly JsonNode[],
    name: string,
    isInTaggedField: boolean,
  ): ReturnType<FindTagged> => {
    if (value === null) return undefined
    const nodes = withCombined(given)
    // The target of a dynamic reference is unknown, so it may have tags.
    const isProtected =
      isInTaggedField ||
      nodes.some(
        (it) => (keyword(it, '$dynamicRef') ?? keyword(it, '$recursiveRef')) !== undefined,
      ) ||
      (name !== '$' &&
        isTagged(
          name,
          nodes.flatMap((it) => keyword(it, TAGS)),
        ))
    if (typeof value !== 'object') return isProtected ? [] : undefined
    const items = Array.isArray(value)
      ? nodes.flatMap((it) => subschemasOf(it, ITEM_KEYWORDS))
      : undefined
    for (const [step, inner] of Object.entries(value)) {
      const path = items
        ? find(inner, items, name, isProtected)
        : find(
            inner,
            nodes.flatMap((it) => schemasOfMember(it, step)),
            `${name}.${step}`,
            isProtected,
          )
      if (path !== undefined) return [items ? Number(step) : step, ...path]
    }
    return undefined
  }
  return (bytes) => find(JSON.parse(bytes.toString()), [root], '$', false)
}

function keyword({ json }: JsonNode, name: string): unknown {
  return json instanceof Map ? json.get(name) : undefined
}

function subschemasOf({ inner }: JsonNode, keywords: readonly string[]): JsonNode[] {
  return keywords.flatMap((name) => [...(inner.get(name)?.values() ?? [])])
}

function schemasOfMember(node: JsonNode, name: string): JsonNode[] {
  const declared =
    node.inner.get('properties')?.get(name) ?? subschemasOf(node, OTHER_MEMBER_KEYWORDS)
  return subschemasOf(node, ['patternProperties']).concat(declared)
}

/**
 * Returns the schemas with all those that describe the same value, through `SAME_VALUE_KEYWORDS` or
 * `$ref`.
 */
function withCombined(given: readonly JsonNode[]): JsonNode[] {
  const nodes = new Set(given)
  for (const node of nodes)
    for (const each of subschemasOf(node, SAME_VALUE_KEYWORDS).concat(node.target ?? []))
      nodes.add(each)
  return [...nodes]
}
