import { unescape } from 'node:querystring'
import type { Serializer, TextKind } from './serializer.ts'

/** The keywords of a JSON Schema that determine how a text cell is converted to JSON. */
interface Keywords {
  readonly $ref?: string
  readonly type?: string | readonly string[]
  readonly format?: string
  readonly enum?: readonly unknown[]
  readonly const?: unknown
  readonly properties?: Readonly<Record<string, unknown>>
  readonly required?: readonly string[]
  readonly additionalProperties?: unknown
  readonly allOf?: readonly unknown[]
  readonly anyOf?: readonly unknown[]
  readonly oneOf?: readonly unknown[]
}

/**
 * A schema and the subschemas that it combines, each mapped to the document in which its `$ref` is
 * resolved.
 */
type Parts = Map<Keywords, unknown>

const KINDS = new Map<unknown, TextKind>([
  ['null', 'null'],
  ['boolean', 'boolean'],
  ['integer', 'integer'],
  ['number', 'float'],
  ['string', 'string'],
  ['object', 'nested'],
  ['array', 'nested'],
])

/**
 * Derives the kinds of value (`TextKind`) that a JSON Schema and each of its properties accept.
 * They only guide the conversion of text cells to JSON, so they need not be exact: the result is
 * validated afterwards.
 *
 * @param documents The schemas that `root` refers to, by their names.
 */
export function typesOfJsonSchema(
  root: unknown,
  documents: ReadonlyMap<string, unknown>,
): Omit<Serializer, 'type' | 'write'> {
  /**
   * Adds a schema to `parts`, with the schemas that it reaches through `allOf`, `anyOf`, `oneOf`
   * and `$ref`.
   */
  const add = (schema: unknown, document: unknown, parts: Parts = new Map()): Parts => {
    if (typeof schema !== 'object' || schema === null || parts.has(schema)) return parts
    parts.set(schema, document)
    const { $ref, allOf = [], anyOf = [], oneOf = [] } = schema as Keywords
    for (const each of [...allOf, ...anyOf, ...oneOf]) add(each, document, parts)
    if ($ref === undefined) return parts
    const [name = '', pointer = ''] = $ref.split('#')
    const target = name === '' ? document : documents.get(name)
    const found = stepsOf(unescape(pointer)).reduce(
      (outer, step) => (outer as Record<string, unknown> | undefined)?.[step],
      target,
    )
    return add(found, target, parts)
  }
  const parts = add(root, root)
  const properties = new Map<string, Parts>()
  for (const [part, document] of parts) {
    for (const [name, schema] of Object.entries(part.properties ?? {}))
      properties.set(name, add(schema, document, properties.get(name)))
  }
  const required = new Set([...parts.keys()].flatMap((part) => part.required ?? []))
  return {
    kinds: kindsOf(parts),
    fields: new Map(
      [...properties].map(([name, each]) => [
        name,
        { kinds: kindsOf(each), isOptional: !required.has(name) },
      ]),
    ),
    allowsOtherMembers: [...parts.keys()].every((part) => part.additionalProperties !== false),
  }
}

/** Splits a JSON pointer into its unescaped names. */
export function stepsOf(pointer: string): string[] {
  const [, ...steps] = pointer.split('/')
  return steps.map((step) => step.replaceAll('~1', '/').replaceAll('~0', '~'))
}

function kindsOf(parts: Parts): TextKind[] {
  return [...parts.keys()].flatMap((part): TextKind[] => {
    // Without `type`, the type is inferred from the values of `enum` or `const`, and `properties`
    // implies an object.
    const values = part.enum ?? [part.const ?? part.properties]
    const types = part.type ?? values.map((value) => (value === null ? 'null' : typeof value))
    const kinds = [types].flat().flatMap((type) => KINDS.get(type) ?? [])
    return part.format === 'date' && kinds.includes('string') ? ['date', ...kinds] : kinds
  })
}
