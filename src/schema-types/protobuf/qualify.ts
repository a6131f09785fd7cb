import type protobuf from 'protobufjs'
import { Namespace } from './names.ts'

type Defined = protobuf.Type | protobuf.Enum

/**
 * Gives the fields the full names of their types, before the library resolves them. Its own search
 * looks inside nested messages first, and would find a namesake there. A name that protoc would
 * refuse is looked for in all files, and is then left to the library.
 *
 * @param filesSeenBy the names of the files whose types a file may use
 */
export function qualifyTypes(
  root: protobuf.Root,
  library: typeof protobuf,
  filesSeenBy: (file: string) => ReadonlySet<string>,
): void {
  const uses = new Map<protobuf.Field, Namespace<Defined>>()
  const visit = (object: protobuf.ReflectionObject, scope: Namespace<Defined>): void => {
    if (object instanceof library.Field) return void uses.set(object, scope)
    const inner = scope.inner(object.name)
    if (object instanceof library.Type || object instanceof library.Enum) inner.definition = object
    if (object instanceof library.Type) for (const each of object.fieldsArray) visit(each, inner)
    if (object instanceof library.Namespace)
      for (const each of object.nestedArray) visit(each, inner)
  }
  const names = new Namespace<Defined>()
  for (const each of root.nestedArray) visit(each, names)

  for (const [field, scope] of uses) {
    // This is the copy of an extension in the extended message.
    if (field.declaringField !== null) continue
    const seen = filesSeenBy(field.filename ?? '')
    const find = (name: string): Defined | undefined =>
      scope.find(name, ({ filename }) => filename === null || seen.has(filename)) ??
      scope.find(name, () => true)
    if (!Object.hasOwn(library.types.basic, field.type))
      field.type = find(field.type)?.fullName ?? field.type
    if (field.extend === undefined || field.extensionField === null) continue
    field.extensionField.type = field.type
    const extended = find(field.extend)
    if (extended instanceof library.Type && extended !== field.extensionField.parent)
      extended.add(field.extensionField)
  }
}
