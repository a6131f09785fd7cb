import type { Json } from '../json-tree.ts'
import { type JsonNode, memberOf } from './parse.ts'

const OF_NUMBERS = 'minimum maximum exclusiveMinimum exclusiveMaximum multipleOf'.split(' ')
/** The keywords that restrict only the values of one type. */
const OF_TYPE = new Map<Json | undefined, readonly string[]>([
  ['integer', OF_NUMBERS],
  ['number', OF_NUMBERS],
  ['string', 'minLength maxLength pattern'.split(' ')],
  ['array', 'items minItems maxItems uniqueItems'.split(' ')],
  ['object', 'properties additionalProperties required minProperties maxProperties'.split(' ')],
])
const TYPED = new Set([...OF_TYPE.values()].flat())
/** Older drafts ignore these keywords, so they change their meaning with the draft. */
export const NEWER =
  'dependentRequired dependentSchemas maxContains minContains prefixItems unevaluatedItems unevaluatedProperties $dynamicRef $recursiveRef'.split(
    ' ',
  )
const UNJUDGED = new Set([
  ...NEWER,
  ...'additionalItems contains dependencies else if not patternProperties propertyNames then'.split(
    ' ',
  ),
])
const COMBINING = ['$ref', 'allOf', 'anyOf', 'oneOf']
/** All other keywords are annotations. */
export const VALIDATING = new Set(['type', 'enum', 'const', ...COMBINING, ...TYPED, ...UNJUDGED])

/** The keywords of a schema that apply to one of its types, or to all if it names none. */
export interface Rules {
  readonly kind: 'rules'
  readonly node: JsonNode
  readonly type: Json | undefined
  readonly keywords: ReadonlyMap<string, Json>
  /** The keywords that both sides must have, with the same structure. */
  readonly unjudged: readonly string[]
}

/** The values that a schema accepts. `anyOf` without parts accepts none. */
export type Shape =
  | Rules
  | { readonly kind: 'all' | 'anyOf' | 'oneOf'; readonly parts: readonly Shape[] }

export const EVERYTHING: Rules = rulesOf(
  { json: true, draft: 'draft-07', base: '', inner: new Map() },
  undefined,
)

export const NONE: ReadonlyMap<string, JsonNode> = new Map()

const shapes = new WeakMap<JsonNode, Shape>()

export function shapeOf(node: JsonNode | undefined): Shape {
  if (node === undefined) return EVERYTHING
  let shape = shapes.get(node)
  if (shape === undefined) {
    // A schema that refers to itself outside of any property or item meets this one.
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
  for (const keyword of VALIDATING) {
    const value = memberOf(node.json, keyword)
    const isForeign =
      type !== undefined && TYPED.has(keyword) && !OF_TYPE.get(type)?.includes(keyword)
    if (value === undefined || keyword === 'type' || isForeign) continue
    // What counts as unevaluated depends on the combined schemas.
    const isCombining = COMBINING.includes(keyword)
    if (isCombining && !isClosed && (keyword !== '$ref' || node.target !== undefined)) continue
    if (isCombining || UNJUDGED.has(keyword) || (keyword === 'items' && Array.isArray(value)))
      unjudged.push(keyword)
    keywords.set(keyword, value)
  }
  return { kind: 'rules', node, type, keywords, unjudged }
}

export function inner({ node, keywords }: Rules, keyword: string): ReadonlyMap<string, JsonNode> {
  return (keywords.has(keyword) ? node.inner.get(keyword) : undefined) ?? NONE
}

export function single(rules: Rules, keyword: string): JsonNode | undefined {
  return inner(rules, keyword).get('')
}

export function requiredOf({ keywords }: Rules): ReadonlySet<string> {
  return new Set([keywords.get('required')].flat().filter((name) => typeof name === 'string'))
}
