import type protobuf from 'protobufjs'
import { Namespace } from './namespace.ts'

type Defined = protobuf.Type | protobuf.Enum

/**
 * Replaces the type name of each field in a protobufjs root by its full name, before the library
 * resolves them. The library's own search looks inside nested messages first, and could find
 * another type of the same name there. A name that protoc would refuse is looked for in all files,
 * and otherwise left to the library.
 *
 * @param filesSeenBy Returns the names of the files whose types a file may use.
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
    // Skip the copy of an extension field that protobufjs puts in the extended message.
    if (field.declaringField !== null) continue
    const seen = filesSeenBy(field.filename ?? '')
    const find = (name: string): Defined | undefined =>
      scope.find(name, ({ filename }) => filename === null || seen.has(filename)) ??
      scope.find(name, () => true)
    if (!Object.hasOwn(library.types.basic, field.type))
      field.type = find(field.type)?.fullName ?? field.type
    if (field.extend === undefined || field.extensionField === null) continue
    // That copy gets the full type name too, and is moved if protobufjs has put it in another
    // message of the same name.
    field.extensionField.type = field.type
    const extended = find(field.extend)
    if (extended instanceof library.Type && extended !== field.extensionField.parent)
      extended.add(field.extensionField)
  }
}
