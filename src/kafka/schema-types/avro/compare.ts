import { type SchemaComparison, inField, type Problem, problem } from '../comparison.ts'
import { printJson } from '../json-tree.ts'
import { shortName } from '../short-name.ts'
import { type AvroField, type AvroType, typeName } from './parse.ts'

/** Avro's promotions: the other writer's types that each reader's type can read. */
const PROMOTIONS: Readonly<Partial<Record<AvroType['kind'], readonly string[]>>> = {
  long: ['int'],
  float: ['int', 'long'],
  double: ['int', 'long', 'float'],
  string: ['bytes'],
  bytes: ['string'],
}

/**
 * Checks by Avro's rules of schema resolution whether `reader` can read data that was written with
 * `writer`. Returns the problems, which are none if it can.
 *
 * @param field The name of the innermost field, for warnings.
 */
export function compareAvro(
  reader: AvroType,
  writer: AvroType,
  comparison: SchemaComparison,
  field = 'the value',
): Problem[] {
  const compare = (own: AvroType, other: AvroType): Problem[] =>
    compareAvro(own, other, comparison, field)
  return comparison.once(reader, writer, () => {
    if (writer.kind === 'union') return writer.branches.flatMap((branch) => compare(reader, branch))
    if (reader.kind === 'union') {
      const fitting = branchesMatchingName(reader.branches, writer).filter((branch) =>
        matches(branch, writer, comparison),
      )
      // Decoders take the branch with the writer's full name, even if another would fit.
      const named = fitting.filter((branch) => typeName(branch) === typeName(writer))
      return (
        comparison.anyOf(named.length > 0 ? named : fitting, (branch) => compare(branch, writer)) ??
        problem(`the reader's union has no branch for ${typeName(writer)}`)
      )
    }
    if (!matches(reader, writer, comparison))
      return problem(`${typeName(writer)} cannot be read as ${typeName(reader)}`)
    if (logicalTypeOf(reader) !== logicalTypeOf(writer))
      comparison.warnings.add(`the logical type or scale of ${field} has changed`)
    if ('item' in reader && 'item' in writer) return compare(reader.item, writer.item)
    if (reader.kind === 'fixed' && writer.kind === 'fixed' && reader.size !== writer.size)
      return problem(
        `the size of ${reader.name} is ${reader.size} for the reader and ${writer.size} for the writer`,
      )
    if (reader.kind === 'enum' && writer.kind === 'enum') {
      comparison.spend(writer.symbols.size)
      const fallback = reader.json.get('default')
      const lacking = [...writer.symbols].filter((symbol) => !reader.symbols.has(symbol))
      if (lacking.length === 0 || (typeof fallback === 'string' && reader.symbols.has(fallback)))
        return []
      return problem(
        `the reader's enum ${reader.name} has no default, and lacks ${lacking.join(', ')}`,
      )
    }
    if (reader.kind !== 'record' || writer.kind !== 'record') return []
    return [...reader.fields.values()].flatMap((each) =>
      inField(each.name, compareField(each, writer.fields, comparison)),
    )
  })
}

function compareField(
  { name, aliases, type, json }: AvroField,
  fields: ReadonlyMap<string, AvroField>,
  comparison: SchemaComparison,
): Problem[] {
  comparison.spend(1 + aliases.length)
  const [written, other] = new Set([name, ...aliases].flatMap((each) => fields.get(each) ?? []))
  if (written === undefined)
    return json.has('default')
      ? []
      : problem('the writer lacks this field, and the reader has no default for it')
  if (other !== undefined)
    return problem(`both ${written.name} and ${other.name} of the writer match this field`)
  return compareAvro(type, written.type, comparison, name)
}

const indexes = new WeakMap<
  readonly AvroType[],
  ReadonlyMap<string, readonly { readonly branch: AvroType }[]>
>()

/**
 * Returns the branches that can match the writer's type by name: those with its short name or such
 * an alias, or all unnamed ones if it has no name. They are indexed, because a union of events can
 * have thousands.
 */
function branchesMatchingName(branches: readonly AvroType[], writer: AvroType): AvroType[] {
  const namesOf = (type: AvroType): string[] =>
    'name' in type ? [type.name, ...type.aliases].map(shortName) : ['']
  const index =
    indexes.get(branches) ??
    Map.groupBy(
      branches.flatMap((branch) => namesOf(branch).map((name) => ({ name, branch }))),
      ({ name }) => name,
    )
  indexes.set(branches, index)
  return (
    index.get('name' in writer ? shortName(writer.name) : '')?.map(({ branch }) => branch) ?? []
  )
}

/** Whether the kinds and names of two types match, without looking at what they contain. */
function matches(reader: AvroType, writer: AvroType, comparison: SchemaComparison): boolean {
  comparison.spend(1 + ('name' in reader ? reader.aliases.length : 0))
  if (reader.kind !== writer.kind) return PROMOTIONS[reader.kind]?.includes(writer.kind) === true
  if (!('name' in reader && 'name' in writer)) return true
  return shortName(reader.name) === shortName(writer.name) || reader.aliases.includes(writer.name)
}

function logicalTypeOf({ json }: AvroType): string {
  return json.has('logicalType')
    ? printJson([json.get('logicalType') ?? null, json.get('scale') ?? null])
    : ''
}
