/**
 * Converts a parsed JSON Schema to its shape, the form in which the compatibility check compares it
 * (kafka/schema-types/json/compare.ts). `$ref`, `allOf`, `anyOf`, `oneOf` and lists of types become
 * combinations of parts, and the remaining keywords become `Rules`, one set for each type.
 */
import type { Json } from '../json-tree.ts'
import { type JsonNode, memberOf } from './parse.ts'

const NUMBER_KEYWORDS = 'minimum maximum exclusiveMinimum exclusiveMaximum multipleOf'.split(' ')
/** The keywords that restrict only the values of one type. */
const KEYWORDS_BY_TYPE = new Map<Json | undefined, readonly string[]>([
  ['integer', NUMBER_KEYWORDS],
  ['number', NUMBER_KEYWORDS],
  ['string', 'minLength maxLength pattern'.split(' ')],
  ['array', 'items minItems maxItems uniqueItems'.split(' ')],
  ['object', 'properties additionalProperties required minProperties maxProperties'.split(' ')],
])
const TYPED = new Set([...KEYWORDS_BY_TYPE.values()].flat())
/** The keywords that older drafts ignore, and whose meaning therefore depends on the draft. */
export const NEWER_KEYWORDS =
  'dependentRequired dependentSchemas maxContains minContains prefixItems unevaluatedItems unevaluatedProperties $dynamicRef $recursiveRef'.split(
    ' ',
  )
/** The keywords for which the compatibility check has no rule of its own. See `Rules.unjudged`. */
const UNJUDGED = new Set([
  ...NEWER_KEYWORDS,
  ...'additionalItems contains dependencies else if not patternProperties propertyNames then'.split(
    ' ',
  ),
])
const COMBINING = ['$ref', 'allOf', 'anyOf', 'oneOf']
/** The keywords that affect validation. All others are annotations. */
export const VALIDATING_KEYWORDS = new Set([
  'type',
  'enum',
  'const',
  ...COMBINING,
  ...TYPED,
  ...UNJUDGED,
])

/**
 * The keywords of a schema that apply to one of its types, or to all values if it names no type.
 */
export interface Rules {
  readonly kind: 'rules'
  readonly node: JsonNode
  readonly type: Json | undefined
  readonly keywords: ReadonlyMap<string, Json>
  /**
   * The keywords that the check has no rule for. The reader and the writer must both have them,
   * with the same structure.
   */
  readonly unjudged: readonly string[]
}

/** The set of values that a schema accepts. An `anyOf` without parts accepts none. */
export type Shape =
  | Rules
  | { readonly kind: 'all' | 'anyOf' | 'oneOf'; readonly parts: readonly Shape[] }

export const EVERYTHING: Rules = rulesOf(
  { json: true, draft: 'draft-07', base: '', inner: new Map() },
  undefined,
)

export const NO_SUBSCHEMAS: ReadonlyMap<string, JsonNode> = new Map()

const shapes = new WeakMap<JsonNode, Shape>()

export function shapeOf(node: JsonNode | undefined): Shape {
  if (node === undefined) return EVERYTHING
  let shape = shapes.get(node)
  if (shape === undefined) {
    // This placeholder ends the recursion if the schema refers to itself outside of any property or
    // item.
    shapes.set(node, { ...EVERYTHING, node, unjudged: COMBINING })
    shapes.set(node, (shape = newShape(node)))
  }
  return shape
}

function newShape(node: JsonNode): Shape {
  if (node.json === false) return { kind: 'anyOf', parts: [] }
  const type = memberOf(node.json, 'type')
  const own = (Array.isArray(type) ? type : [type]).map((each) => rulesOf(node, each))
  const isEmpty = type === undefined && own[0]?.keywords.size === 0
  const parts = [isEmpty ? EVERYTHING : combined('anyOf', own), shapeOf(node.target)]
  for (const part of node.inner.get('allOf')?.values() ?? []) parts.push(shapeOf(part))
  for (const kind of ['anyOf', 'oneOf'] as const) {
    const branches = node.inner.get(kind)
    if (branches !== undefined) parts.push(combined(kind, Array.from(branches.values(), shapeOf)))
  }
  const restricting = parts.filter((part) => part !== EVERYTHING)
  return restricting.length === 0 ? EVERYTHING : combined('all', restricting)
}

function combined(kind: 'all' | 'anyOf' | 'oneOf', parts: readonly Shape[]): Shape {
  return parts.length === 1 && parts[0] !== undefined ? parts[0] : { kind, parts }
}

function rulesOf(node: JsonNode, type: Json | undefined): Rules {
  const isClosed = node.inner.has('unevaluatedProperties') || node.inner.has('unevaluatedItems')
  const keywords = new Map<string, Json>()
  const unjudged: string[] = []
  for (const keyword of VALIDATING_KEYWORDS) {
    const value = memberOf(node.json, keyword)
    const isForeign =
      type !== undefined && TYPED.has(keyword) && !KEYWORDS_BY_TYPE.get(type)?.includes(keyword)
    if (value === undefined || keyword === 'type' || isForeign) continue
    // A combining keyword is normally expressed by the shape. It is also kept as a keyword if there
    // is `unevaluated…`, whose meaning depends on it.
    const isCombining = COMBINING.includes(keyword)
    if (isCombining && !isClosed && (keyword !== '$ref' || node.target !== undefined)) continue
    if (isCombining || UNJUDGED.has(keyword) || (keyword === 'items' && Array.isArray(value)))
      unjudged.push(keyword)
    keywords.set(keyword, value)
  }
  return { kind: 'rules', node, type, keywords, unjudged }
}

/** Returns the subschemas of a keyword by name or index, if the keyword belongs to these rules. */
export function inner({ node, keywords }: Rules, keyword: string): ReadonlyMap<string, JsonNode> {
  return (keywords.has(keyword) ? node.inner.get(keyword) : undefined) ?? NO_SUBSCHEMAS
}

/** Returns the subschema of a keyword that has only one, such as `additionalProperties`. */
export function subschemaAt(rules: Rules, keyword: string): JsonNode | undefined {
  return inner(rules, keyword).get('')
}

export function requiredOf({ keywords }: Rules): ReadonlySet<string> {
  return new Set([keywords.get('required')].flat().filter((name) => typeof name === 'string'))
}
