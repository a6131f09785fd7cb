import {
  cannotJudge,
  type SchemaComparison,
  inField,
  type Problem,
  problem,
} from '../comparison.ts'
import {
  type Definition,
  type Element,
  type ProtoField,
  isEdition,
  isMapEntry,
  type ProtoMessage,
  type ProtoFile,
  SCALARS,
  type Scope,
} from './model.ts'
import { optionText } from './option-text.ts'

/**
 * A `.proto` file whose type names are resolved, with its messages by their names within the
 * package.
 */
export interface LinkedFile {
  readonly file: ProtoFile
  readonly messages: ReadonlyMap<string, Definition>
}

/**
 * Checks by Confluent's rules for Protobuf whether `reader` can read data that was written with
 * `writer`. Any change to a group, an extension or a feature of an edition counts as incompatible.
 */
export function compareProtobuf(
  reader: LinkedFile,
  writer: LinkedFile,
  comparison: SchemaComparison,
): Problem[] {
  const [own, written] = [reader.file.name, writer.file.name]
  if (own !== written)
    return problem(`the package is "${own}" for the reader and "${written}" for the writer`)
  const ofFiles = compareFiles(reader.file, writer.file, comparison)
  if (ofFiles.length > 0) return ofFiles
  return comparison.once(reader, writer, () =>
    [...writer.messages].flatMap(([name, definition]) => {
      if (isMapEntry(definition.message)) return []
      const found = reader.messages.get(name)
      return inField(
        name,
        found
          ? compareMessages(found, definition, comparison)
          : problem('the reader lacks this message'),
      )
    }),
  )
}

function compareFiles(
  reader: ProtoFile,
  writer: ProtoFile,
  comparison: SchemaComparison,
): Problem[] {
  if (reader.syntax !== writer.syntax && [reader, writer].some(isEdition))
    return cannotJudge('the edition')
  return comparison.once(reader, writer, () => compareScopes(reader, writer))
}

function compareScopes(reader: Scope, writer: Scope): Problem[] {
  const extensions = (scope: Scope): string =>
    scope.extends
      .flatMap(({ type, fields }) =>
        fields.map((field) => `${type.definition?.fullName} ${signatureOf(field)}`),
      )
      .sort()
      .join()
  const features = (scope: Scope): string =>
    [
      featuresOf(scope),
      ...scope.enums
        .filter(featuresOf)
        .map((each) => each.name + featuresOf(each))
        .sort(),
    ].join()
  if (extensions(reader) !== extensions(writer)) return cannotJudge('an extension')
  return features(reader) === features(writer) ? [] : cannotJudge('a feature of the edition')
}

function compareMessages(
  own: Definition,
  written: Definition,
  comparison: SchemaComparison,
): Problem[] {
  const [{ message: reader, file: ownFile }, { message: writer, file: writtenFile }] = [
    own,
    written,
  ]
  // A message from a built-in import is known only by its name.
  if (!reader || !writer || !ownFile || !writtenFile)
    return own.fullName === written.fullName
      ? []
      : problem(`${written.fullName.slice(1)} cannot be read as ${own.fullName.slice(1)}`)
  return comparison.once(reader, writer, () => {
    comparison.spend(reader.fields.length + writer.fields.length)
    const [ours, theirs] = [byNumber(reader), byNumber(writer)]
    const oneofs = new Set(reader.oneofs.map(({ name }) => name))
    // Compares the reader's field `a` with the writer's field `b` of the same number. Either may be
    // missing.
    const ofField = (field: ProtoField): Problem[] => {
      const [a, b] = [ours.get(field.number), theirs.get(field.number)]
      const isGroup = [a, b].some((each) => each?.declares?.kind === 'group')
      if (isGroup && (a && signatureOf(a)) !== (b && signatureOf(b))) return cannotJudge('a group')
      if (b?.oneof !== undefined && oneofs.has(b.oneof.name) && a?.oneof?.name !== b.oneof.name)
        return problem(`the reader's oneof ${b.oneof.name} lacks this field`)
      if (a !== undefined && b !== undefined) return compareFields(a, b, comparison)
      if (featuresOf(field).includes('LEGACY_REQUIRED') || field.label === 'required')
        return problem(`only the ${a ? 'reader' : 'writer'} has this required field`)
      return []
    }
    return [
      ...compareFiles(ownFile, writtenFile, comparison),
      ...compareScopes(reader, writer),
      ...[...new Map([...theirs, ...ours]).values()].flatMap((field) =>
        inField(field.name, ofField(field)),
      ),
      ...joinedFields(reader, theirs),
    ]
  })
}

/**
 * Finds the reader's oneofs that join fields which the writer may set together. A oneof would keep
 * only one of those values.
 */
function joinedFields(reader: ProtoMessage, written: ReadonlyMap<number, ProtoField>): Problem[] {
  return [...Map.groupBy(reader.fields, ({ oneof }) => oneof?.name)].flatMap(([name, fields]) => {
    const existing = fields.flatMap(({ number }) => written.get(number) ?? [])
    if (name === undefined || new Set(existing.map((field) => field.oneof ?? field)).size <= 1)
      return []
    return inField(
      name,
      problem(
        `this oneof joins fields that the writer may set together: ${existing.map((each) => each.name).join(', ')}`,
      ),
    )
  })
}

function compareFields(
  reader: ProtoField,
  writer: ProtoField,
  comparison: SchemaComparison,
): Problem[] {
  const kind = kindOf(reader)
  const [own, written] = [reader.type.definition, writer.type.definition]
  if (featuresOf(reader) !== featuresOf(writer)) return cannotJudge('a feature of the edition')
  if (kind !== kindOf(writer))
    return problem(`${typeName(writer)} cannot be read as ${typeName(reader)}`)
  if (own?.kind === 'message' && written !== undefined)
    return compareMessages(own, written, comparison)
  if (
    kind === SCALARS.get('string') ||
    !reader.label ||
    !writer.label ||
    reader.label === writer.label
  )
    return []
  // Labels may differ for strings and bytes, and if a side has none. Otherwise they must agree.
  return problem(`the field is ${reader.label} for the reader and ${writer.label} for the writer`)
}

/**
 * Returns a key that is equal for field types that can read each other's values. An enum counts as
 * `int32`.
 */
function kindOf(field: ProtoField): string | undefined {
  const { name, definition } = field.type
  return definition?.kind === 'message'
    ? `:${typeName(field)}`
    : SCALARS.get(definition ? 'int32' : name)
}

function typeName({ type: { name, definition } }: ProtoField): string {
  return isMapEntry(definition?.message) ? 'a map' : (definition?.localName ?? name)
}

function signatureOf(field: ProtoField): string {
  const inner = field.declares?.message.fields.map(signatureOf).sort().join()
  return `${field.number} ${field.label} ${typeName(field)} ${featuresOf(field)} {${inner}}`
}

function featuresOf({ options }: Element): string {
  return options
    .filter(({ name }) => /^features\b/.test(name))
    .map(optionText)
    .sort()
    .join()
}

function byNumber({ fields }: ProtoMessage): Map<number, ProtoField> {
  return new Map(fields.map((field) => [field.number, field]))
}
