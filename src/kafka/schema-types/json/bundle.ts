import { type Json, type JsonObject, printJson } from '../json-tree.ts'
import type { JsonNode } from './parse.ts'

/**
 * The keywords that are left out of the bundle. They only name schemas, or hold or refer to named
 * ones.
 */
const NAMING_KEYWORDS = ['$id', 'id', '$anchor', '$schema', '$ref', '$defs', 'definitions']

/**
 * Returns a parsed JSON Schema and its references as one document, in which each `$ref` points to a
 * numbered definition of that document. The validator, Ajv, then need not agree with the registry
 * on how names are resolved.
 */
export function bundledSchema(root: JsonNode): unknown {
  const numbers = new Map([[root, 0]])
  const copy = ({ json, inner, target }: JsonNode): Json => {
    if (!(json instanceof Map)) return json
    const object: JsonObject = new Map()
    for (const [keyword, value] of json) {
      if (NAMING_KEYWORDS.includes(keyword) || keyword === '$async') continue
      // OpenAPI's `nullable` only widens a `type`, and Ajv refuses any other use of it.
      if (keyword === 'nullable' && (value !== true || !json.has('type'))) continue
      // A keyword has a plain value, one subschema (under the empty name), a list of subschemas, or
      // an object of them.
      const nodes = inner.get(keyword)
      const only = nodes?.get('')
      if (nodes === undefined) object.set(keyword, value)
      else if (only?.json === value) object.set(keyword, copy(only))
      else if (Array.isArray(value)) object.set(keyword, [...nodes.values()].map(copy))
      else object.set(keyword, new Map([...nodes].map(([name, each]) => [name, copy(each)])))
    }
    if (target === undefined) return object
    if (!numbers.has(target)) numbers.set(target, numbers.size)
    return object.set('$ref', `#/definitions/${numbers.get(target)}`)
  }
  const definitions: Record<number, unknown> = {}
  // The loop also visits the schemas that `copy` adds to `numbers`.
  for (const [node, number] of numbers) definitions[number] = JSON.parse(printJson(copy(node)))
  return { $ref: '#/definitions/0', definitions }
}
