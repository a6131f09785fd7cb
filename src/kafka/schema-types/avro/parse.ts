import { InvalidInputError } from '../../../base/errors.ts'
import { type Json, JsonNumber, type JsonObject, parseJsonTree, printJson } from '../json-tree.ts'
import { checkedName, checkNestingLevel } from '../limits.ts'

const PRIMITIVES = ['null', 'boolean', 'int', 'long', 'float', 'double', 'bytes', 'string'] as const
/**
 * Matches a string, which is captured and kept, or a comment, which is removed. Java's parser
 * allows comments, and many `.avsc` files have them.
 */
const STRING_OR_COMMENT = /("[^"\\]*(?:\\[^][^"\\]*)*"?)|\/\/.*|\/\*[^]*?(?:\*\/|$)/g

/**
 * The JSON object that a type or field was parsed from, which is kept for its doc, default and
 * properties.
 */
interface WithSourceJson {
  readonly json: JsonObject
}

/** A named type or a field. The name and aliases of a type are full names, with their namespace. */
interface Named extends WithSourceJson {
  readonly name: string
  readonly aliases: readonly string[]
}

export interface AvroField extends Named {
  readonly type: AvroType
}

export type NamedType = Named &
  (
    | { readonly kind: 'record'; readonly fields: Map<string, AvroField> }
    | { readonly kind: 'enum'; readonly symbols: ReadonlySet<string> }
    | { readonly kind: 'fixed'; readonly size: number }
  )

export type AvroType =
  | NamedType
  | (WithSourceJson & { readonly kind: (typeof PRIMITIVES)[number] })
  | (WithSourceJson & { readonly kind: 'array' | 'map'; readonly item: AvroType })
  | (WithSourceJson & { readonly kind: 'union'; readonly branches: readonly AvroType[] })

const NO_MEMBERS: JsonObject = new Map()

/**
 * Parses an Avro schema as Java's Avro does, and returns its type and the named types that it
 * defines. avsc is not used, because it refuses defaults that Java accepts, and drops properties.
 * Throws InvalidInputError.
 *
 * @param known The named types of the referenced schemas, by their full names.
 */
export function parseAvro(
  text: string,
  known: ReadonlyMap<string, NamedType>,
): { readonly type: AvroType; readonly defined: ReadonlyMap<string, NamedType> } {
  const parser = new AvroParser(known)
  const json = parseJsonTree(text.replace(STRING_OR_COMMENT, '$1 '))
  return { type: parser.type(json, '', 1), defined: parser.defined }
}

class AvroParser {
  readonly defined = new Map<string, NamedType>()
  readonly #known: ReadonlyMap<string, NamedType>

  constructor(known: ReadonlyMap<string, NamedType>) {
    this.#known = known
  }

  type(json: Json, namespace: string, level: number): AvroType {
    if (typeof json === 'string') return this.#byName(json, namespace, NO_MEMBERS)
    if (Array.isArray(json)) return unionOf(json.map((each) => this.type(each, namespace, level)))
    const kind = json instanceof Map ? json.get('type') : undefined
    if (!(json instanceof Map) || typeof kind !== 'string')
      throw new InvalidInputError(`${printJson(json)} is not a type`)
    checkNestingLevel(level)
    if (kind === 'array' || kind === 'map') {
      const item = member(json, kind === 'array' ? 'items' : 'values')
      return { kind, json, item: this.type(item, namespace, level + 1) }
    }
    const isNamed = ['record', 'error', 'enum', 'fixed'].includes(kind)
    return isNamed ? this.#define(json, namespace, level) : this.#byName(kind, namespace, json)
  }

  #byName(name: string, namespace: string, json: JsonObject): AvroType {
    const kind = PRIMITIVES.find((each) => each === name)
    if (kind !== undefined) return { kind, json }
    for (const each of [fullName(name, namespace), name]) {
      const found = this.defined.get(each) ?? this.#known.get(each)
      if (found !== undefined) return found
    }
    throw new InvalidInputError(`the type ${name} is not defined`)
  }

  #define(json: JsonObject, outer: string, level: number): NamedType {
    const given = json.get('namespace')
    const name = fullName(nameIn(json), typeof given === 'string' ? given : outer)
    if (this.defined.has(name) || isPrimitive(name))
      throw new InvalidInputError(`the type ${name} is defined twice`)
    const namespace = namespaceOf(name)
    const aliases = aliasesIn(json).map((alias) => fullName(alias, namespace))
    const type = namedType({ json, name, aliases: [...new Set(aliases)] })
    this.defined.set(name, type)
    if (type.kind !== 'record') return type
    for (const field of listIn(json, 'fields', (each) => each instanceof Map)) {
      const own = nameIn(field)
      if (type.fields.has(own)) throw new InvalidInputError(`${name} has the field ${own} twice`)
      const fieldType = this.type(member(field, 'type'), namespace, level + 1)
      type.fields.set(own, { json: field, name: own, aliases: aliasesIn(field), type: fieldType })
    }
    return type
  }
}

function namedType({ json, name, aliases }: Named): NamedType {
  if (json.get('type') === 'enum') {
    const list = listIn(json, 'symbols', (each) => typeof each === 'string')
    const symbols = new Set(list)
    if (symbols.size < list.length) throw new InvalidInputError(`${name} has a symbol twice`)
    return { json, name, aliases, kind: 'enum', symbols }
  }
  if (json.get('type') !== 'fixed')
    return { json, name, aliases, kind: 'record', fields: new Map() }
  const size = member(json, 'size')
  if (size instanceof JsonNumber && /^\d{1,9}$/.test(size.text))
    return { json, name, aliases, kind: 'fixed', size: Number(size.text) }
  throw new InvalidInputError(`the size of ${name} is not a number of bytes`)
}

function unionOf(branches: readonly AvroType[]): AvroType {
  const seen = new Set<string>()
  for (const branch of branches) {
    const name = typeName(branch)
    if (branch.kind === 'union')
      throw new InvalidInputError('a union has another union as a branch')
    if (seen.has(name)) throw new InvalidInputError(`a union has ${name} twice`)
    seen.add(name)
  }
  return { kind: 'union', json: NO_MEMBERS, branches }
}

function member(json: JsonObject, name: string): Json {
  const value = json.get(name)
  if (value === undefined) throw new InvalidInputError(`"${name}" is missing in ${printJson(json)}`)
  return value
}

function listIn<T extends Json>(
  json: JsonObject,
  name: string,
  isItem: (item: Json) => item is T,
): T[] {
  const list = member(json, name)
  if (Array.isArray(list) && list.every(isItem)) return list
  throw new InvalidInputError(`"${name}" of ${nameIn(json)} is not a list of ${name}`)
}

function nameIn(json: JsonObject): string {
  const name = member(json, 'name')
  if (typeof name === 'string') return name
  throw new InvalidInputError(`${printJson(name)} is not a name`)
}

function aliasesIn(json: JsonObject): string[] {
  return json.get('aliases')
    ? [...new Set(listIn(json, 'aliases', (each) => typeof each === 'string'))]
    : []
}

/**
 * Qualifies a name with the namespace, unless it has a dot already. A leading dot stands for the
 * empty namespace.
 */
function fullName(name: string, namespace: string): string {
  const full = name.includes('.') ? name : `${namespace}.${name}`
  return checkedName(full.lastIndexOf('.') === 0 ? full.slice(1) : full)
}

export function namespaceOf(name: string): string {
  return name.slice(0, Math.max(0, name.lastIndexOf('.')))
}

export function isPrimitive(name: string): boolean {
  return PRIMITIVES.some((each) => each === name)
}

export function typeName(type: AvroType): string {
  return 'name' in type ? `${type.kind} ${type.name}` : type.kind
}
