import type avsc from 'avsc'
import { readAvro, readBranch, type Tap } from './json-writer.ts'
import type { AvroObject } from './simplified-schema.ts'

/**
 * Finds the `keyType` or `valueType` of a decoded Avro value. A union is printed as the bare value
 * of its branch, which can fit several branches, so the encoder needs the names of these ambiguous
 * branches to restore the same bytes. The names form a tree with the shape of the value, whose size
 * is at most proportional to that of the value:
 *
 *   "shop.Refunded"                           the value itself is an ambiguous branch
 *   {"events":{"1":"shop.Refunded"}}          a part is: by field, key of a map, or position in a list
 *   ["shop.Refunded",{"cause":"shop.Late"}]   the value and a part of it both are
 */
export class AvroTypeNames {
  readonly #originals: ReadonlyMap<string, AvroObject>
  /** The names of the ambiguous branches of each union, as JSON strings. */
  readonly #ambiguous = new Map<avsc.Type, ReadonlyMap<avsc.Type, string>>()

  /**
   * @param originals the original definitions of the named types, keyed by the generated names
   * under which avsc knows them
   */
  constructor(
    unions: readonly avsc.types.WrappedUnionType[],
    originals: ReadonlyMap<string, AvroObject>,
  ) {
    this.#originals = originals
    for (const union of unions) {
      const objects = new Map(union.types.map((type) => [type, this.#originalOf(type)]))
      const all = [...objects.values()]
      const ambiguous = [...objects]
        .filter(([, own]) => all.some((other) => other !== own && mayHold(other, own)))
        .map(([type, { name }]) => [type, JSON.stringify(name)] as const)
      if (ambiguous.length > 0) this.#ambiguous.set(union, new Map(ambiguous))
    }
  }

  /** Whether any value of the schema can need names. */
  get areNeeded(): boolean {
    return this.#ambiguous.size > 0
  }

  /**
   * Reads a valid value, and returns its tree of names as JSON, or undefined if it has no ambiguous
   * branch.
   */
  read(given: avsc.Type, tap: Tap): string | undefined {
    const type = storedType(given)
    if (type.typeName === 'union:wrapped') {
      const branch = readBranch((type as avsc.types.WrappedUnionType).types, tap)
      const name = this.#ambiguous.get(type)?.get(branch)
      const inner = this.read(branch, tap)
      return name !== undefined && inner !== undefined ? `[${name},${inner}]` : (name ?? inner)
    }
    if (!['record', 'array', 'map'].includes(type.typeName)) return void readAvro(type, tap)
    // A map may have a key twice, and the last one counts.
    const members = new Map<string, string>()
    for (const [step, inner] of this.#childrenOf(type, tap)) {
      const names = this.read(inner, tap)
      if (names === undefined) members.delete(step)
      else members.set(step, `${JSON.stringify(step)}:${names}`)
    }
    return members.size === 0 ? undefined : `{${[...members.values()].join()}}`
  }

  /**
   * Yields the name or position, and the type, of each child of a record, map or array. The caller
   * must read each child before it asks for the next.
   */
  *#childrenOf(type: avsc.Type, tap: Tap): Generator<readonly [string, avsc.Type]> {
    if (type.typeName === 'record') {
      const written = this.#originalOf(type).fields
      for (const [index, field] of (type as avsc.types.RecordType).fields.entries())
        yield [written?.[index]?.name ?? field.name, field.type]
      return
    }
    for (let index = 0, count = tap.readLong(); count !== 0; count = tap.readLong()) {
      if (count < 0) tap.readLong()
      for (let left = Math.abs(count); left > 0; left--) {
        yield type.typeName === 'map'
          ? [tap.readString(), (type as avsc.types.MapType).valuesType as avsc.Type]
          : [String(index++), (type as avsc.types.ArrayType).itemsType]
      }
    }
  }

  #originalOf(type: avsc.Type): AvroObject {
    const { name = '', typeName } = storedType(type)
    return this.#originals.get(name) ?? { type: typeName, name: typeName }
  }
}

/** Returns the type underneath a logical type, or the type itself if it is not a logical one. */
function storedType(type: avsc.Type): avsc.Type {
  return (type as Partial<avsc.types.LogicalType>).underlyingType ?? type
}

/**
 * Whether a printed value of the branch `own` could also fit the branch `other`, so that the
 * encoder might choose the wrong one.
 */
function mayHold(other: AvroObject, own: AvroObject): boolean {
  if (own.type === 'fixed') return other.type === 'fixed' && other.size === own.size
  if (own.type === 'map') return other.fields !== undefined
  if (own.symbols !== undefined) {
    const symbols = new Set(other.symbols)
    return own.symbols.some((symbol) => symbols.has(symbol))
  }
  if (own.fields === undefined) return false
  if (other.fields === undefined) return other.type === 'map'
  // A record fits another that has all its fields, and a default for each further one.
  const names = new Set(own.fields.map(({ name }) => name))
  const further = other.fields.filter(({ name }) => !names.delete(name))
  return names.size === 0 && further.every((field) => 'default' in field)
}
