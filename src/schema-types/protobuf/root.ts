import type protobuf from 'protobufjs'
import { builtInImport } from './imports.ts'
import type { Schema } from '../schema.ts'

/** Parses a schema and all that it imports into one root, whose types are resolved. */
export async function protobufRoot(
  schema: Schema,
  library: typeof protobuf,
): Promise<protobuf.IParserResult> {
  const root = new library.Root()
  /** Two files may import the same one. */
  const isAdded = new Set<string>()
  const imports = new Set<string>()
  const parse = ({ text, references }: Schema): protobuf.IParserResult => {
    for (const { name, schema: each } of references) {
      if (isAdded.has(name)) continue
      isAdded.add(name)
      parse(each)
    }
    const parsed = library.parse(text, root, { keepCase: true })
    for (const path of [...(parsed.imports ?? []), ...(parsed.weakImports ?? [])]) imports.add(path)
    return parsed
  }
  const parsed = parse(schema)
  // The loop also gets to what the built-in files import.
  for (const path of imports) {
    const builtIn = isAdded.has(path) ? undefined : await builtInImport(path, library)
    // The library's copy of this file lacks a type that it uses.
    if (path === 'google/protobuf/api.proto') imports.add('google/protobuf/any.proto')
    if (typeof builtIn === 'string') parse({ text: builtIn, references: [] })
    else if (builtIn !== undefined) addMissing(root.define('google.protobuf'), builtIn)
  }
  restoreMaps(root.resolveAll(), library)
  root.resolveAll()
  return parsed
}

/** A registry stores the map of a descriptor as a repeated message with `map_entry`, which the library would take for a list. */
function restoreMaps(namespace: protobuf.Namespace, library: typeof protobuf): void {
  for (const each of namespace.nestedArray)
    if (each instanceof library.Namespace) restoreMaps(each, library)
  if (!(namespace instanceof library.Type)) return
  for (const { name, id, repeated, resolvedType: entry, options } of namespace.fieldsArray) {
    if (!repeated || !(entry instanceof library.Type) || entry.getOption('map_entry') !== true)
      continue
    const { 1: key, 2: value } = entry.fieldsById
    if (key === undefined || value === undefined || !(key.type in library.types.mapKey)) continue
    const map = new library.MapField(
      name,
      id,
      key.type,
      value.resolvedType?.fullName ?? value.type,
      options,
    )
    const order = { ...namespace.fields }
    namespace.remove(namespace.get(name) ?? map).add(map)
    // The field keeps its place among the members of a decoded value.
    namespace.fields = { ...order, ...namespace.fields }
  }
}

/** Some of the library's files have copies of the types that they import. */
function addMissing(namespace: protobuf.Namespace, file: protobuf.INamespace): void {
  const inside = (
    outer: protobuf.INamespace | undefined,
    name: string,
  ): protobuf.INamespace | undefined => outer?.nested?.[name]
  const types = inside(inside(file, 'google'), 'protobuf')?.nested ?? {}
  namespace.addJSON(
    Object.fromEntries(Object.entries(types).filter(([name]) => !namespace.get(name))),
  )
}
