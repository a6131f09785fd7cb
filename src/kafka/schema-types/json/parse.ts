import { unescape } from 'node:querystring'
import { InvalidInputError } from '../../../base/errors.ts'
import { draftOf, type JsonDraft } from './drafts.ts'
import type { Schema } from '../schema.ts'
import { type Json, parseJsonTree } from '../json-tree.ts'
import { checkedName, checkNestingLevel } from '../limits.ts'

/** The keywords whose value is a schema or a list of schemas. */
const SUBSCHEMA_KEYWORDS = new Set(
  'additionalItems additionalProperties allOf anyOf contains else if items not oneOf prefixItems propertyNames then unevaluatedItems unevaluatedProperties'.split(
    ' ',
  ),
)
/** The keywords whose value is an object of schemas, by name. */
const NAMED_SUBSCHEMA_KEYWORDS = new Set(
  '$defs definitions dependencies dependentSchemas patternProperties properties'.split(' '),
)
/** The base URL of documents that have no absolute `$id`. */
const BASE = 'schema:/'
const META_SCHEMA = /^https?:\/\/json-schema\.org\/draft/

/** A parsed JSON Schema, or one of its subschemas. */
export interface JsonNode {
  readonly json: Json
  readonly draft: JsonDraft
  /** The URL against which its `$ref` is resolved. */
  readonly base: string
  /**
   * The subschemas by keyword, and then by name or index. A keyword's single subschema has the
   * empty name.
   */
  readonly inner: Map<string, ReadonlyMap<string, JsonNode>>
  /**
   * The schema that its `$ref` points to. Undefined if it has none, or refers to the meta-schema of
   * a draft.
   */
  target?: JsonNode | undefined
}

/**
 * Parses a JSON Schema, and resolves each `$ref` within it and its referenced schemas. Nothing is
 * fetched. Throws InvalidInputError.
 */
export function parseJsonSchema(text: string, referenced: Schema['references']): JsonNode {
  const documents = new Documents()
  for (const { name, schema } of referenced) documents.add(name, schema.text)
  const root = documents.add('', text)
  documents.link(root.base)
  return root
}

/**
 * A schema and its referenced schemas, indexed by reference name and by URL so that each `$ref` can
 * be resolved.
 */
class Documents {
  readonly #byName = new Map<string, JsonNode>()
  readonly #byUrl = new Map<string, JsonNode>()
  readonly #nodes = new Map<Json, JsonNode>()

  add(name: string, text: string): JsonNode {
    const json = parseJsonTree(text)
    const base = urlOf(name, BASE)
    const node = this.#node(json, { base, draft: draftOf(memberOf(json, '$schema')) }, 0)
    this.#byName.set(name, node)
    this.#byUrl.set(base, node).set(node.base, node)
    return node
  }

  link(base: string): void {
    for (const [name, node] of this.#byName)
      if (!this.#byUrl.has(urlOf(name, base))) this.#byUrl.set(urlOf(name, base), node)
    // The loop also visits the nodes that are added meanwhile, when a pointer leads below an
    // unknown keyword.
    for (const node of this.#nodes.values()) {
      const ref = memberOf(node.json, '$ref')
      if (typeof ref !== 'string') continue
      node.target = this.#find(ref, node.base)
      if (node.target !== undefined || META_SCHEMA.test(ref)) continue
      throw new InvalidInputError(
        `the $ref ${ref} is neither in the schema nor among its references`,
      )
    }
  }

  #node(
    json: Json,
    { base: outer, draft }: Pick<JsonNode, 'base' | 'draft'>,
    level: number,
  ): JsonNode {
    const known = this.#nodes.get(json)
    if (known !== undefined) return known
    checkNestingLevel(level)
    const id = memberOf(json, draft === 'draft-04' ? 'id' : '$id')
    const [path = '', fragment] = typeof id === 'string' ? id.split('#') : []
    // Versions of one schema often share an `$id`. The first document keeps it, and a later one
    // gets a unique URL.
    const url = urlOf(path, outer)
    const base =
      path !== '' && level === 0 && this.#byUrl.has(url) ? `${url}?${this.#nodes.size}` : url
    const node: JsonNode = { json, draft, base, inner: new Map() }
    if (!(json instanceof Map)) return node
    this.#nodes.set(json, node)
    if (path !== '' && !this.#byUrl.has(base)) this.#byUrl.set(base, node)
    for (const anchor of [fragment, json.get('$anchor'), json.get('$dynamicAnchor')])
      if (typeof anchor === 'string') this.#byUrl.set(`${base}#${anchor}`, node)
    for (const [keyword, value] of json) {
      const inner = schemasUnder(keyword, value)?.map(
        ([name, each]) => [name, this.#node(each, node, level + 1)] as const,
      )
      if (inner !== undefined) node.inner.set(keyword, new Map(inner))
    }
    return node
  }

  #find(ref: string, base: string): JsonNode | undefined {
    const [path = '', fragment = ''] = ref.split('#')
    const named = path === '' ? undefined : (this.#byName.get(path) ?? this.#byName.get(ref))
    const document = named ?? this.#byUrl.get(urlOf(path, base))
    if (document === undefined || fragment === '') return document
    // A fragment is a JSON pointer if it begins with a slash, and otherwise the name of an anchor.
    let json: Json | undefined = fragment.startsWith('/') ? document.json : undefined
    for (const token of unescape(fragment).split('/').slice(1)) {
      const name = token.replaceAll('~1', '/').replaceAll('~0', '~')
      json = Array.isArray(json) ? json[Number(name)] : memberOf(json, name)
    }
    const isSchema = json instanceof Map || typeof json === 'boolean'
    return isSchema
      ? this.#node(json ?? true, document, 1)
      : this.#byUrl.get(`${document.base}#${fragment}`)
  }
}

function schemasUnder(keyword: string, value: Json): (readonly [string, Json])[] | undefined {
  if (NAMED_SUBSCHEMA_KEYWORDS.has(keyword)) return value instanceof Map ? [...value] : undefined
  if (!SUBSCHEMA_KEYWORDS.has(keyword)) return undefined
  return Array.isArray(value) ? value.map((each, i) => [String(i), each]) : [['', value]]
}

function urlOf(path: string, base: string): string {
  return path === '' ? base : checkedName(URL.parse(path, base)?.href ?? path)
}

export function memberOf(json: Json | undefined, name: string): Json | undefined {
  return json instanceof Map ? json.get(name) : undefined
}
