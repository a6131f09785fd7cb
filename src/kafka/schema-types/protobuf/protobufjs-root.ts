/**
 * Loads a registry's Protobuf schema into protobufjs, which encodes and decodes the records. It
 * works around the places where the library differs from protoc and Confluent's registry.
 */
import type protobuf from 'protobufjs'
import { memoized } from '../../../base/collections/memoized.ts'
import type { Schema } from '../schema.ts'
import { builtInImport } from './built-in-imports.ts'
import { qualifyTypes } from './qualify.ts'

/** Matches a public import. protobufjs does not report which imports are public. */
const PUBLIC_IMPORT = /\bimport\s+public\s*["']([^"']+)/g

/** Parses a schema and all that it imports into one protobufjs root, and resolves its types. */
export async function protobufRoot(
  schema: Schema,
  library: typeof protobuf,
): Promise<protobuf.IParserResult> {
  allowHyphens(library)
  try {
    return await rootOf(schema, library, (text) => text)
  } catch (error) {
    const { plainProto } = await import('./plain-text.ts')
    // If the simplified text fails too, the first error is thrown, because only that has the line
    // numbers of the user's file.
    return rootOf(schema, library, plainProto).catch(() => Promise.reject(error as Error))
  }
}

/**
 * Patches the pattern of type names in protobufjs, which has no option for it, because a registered
 * package may have hyphens.
 */
function allowHyphens({ util }: typeof protobuf): void {
  const { typeRefRe } = (util as unknown as { patterns: { typeRefRe: RegExp } }).patterns
  typeRefRe.test = (name) => typeRefRe.exec(String(name).replace(/(?<=\w)-+/g, '_')) !== null
}

async function rootOf(
  schema: Schema,
  library: typeof protobuf,
  prepare: (text: string) => string,
): Promise<protobuf.IParserResult> {
  const root = new library.Root()
  /** The names of the files that have been parsed, because two files may import the same one. */
  const isAdded = new Set<string>()
  const imports = new Set<string>()
  const files = new Map<string, Record<'imports' | 'exports', readonly string[]>>()
  const parse = (filename: string, { text, references }: Schema): protobuf.IParserResult => {
    for (const { name, schema: each } of references) {
      if (isAdded.has(name)) continue
      isAdded.add(name)
      parse(name, each)
    }
    Object.assign(library.parse, { filename })
    const parsed = library.parse(prepare(text), root, { keepCase: true })
    const own = [...(parsed.imports ?? []), ...(parsed.weakImports ?? [])]
    const exports = [...text.matchAll(PUBLIC_IMPORT)].map(([, path = '']) => path)
    files.set(filename, { imports: own, exports })
    for (const path of own) imports.add(path)
    return parsed
  }
  const filesSeenBy = memoized((file: string) => {
    const seen = new Set([file, ...(files.get(file)?.imports ?? [])])
    for (const each of seen) for (const path of files.get(each)?.exports ?? []) seen.add(path)
    return seen
  })
  const parsed = parse('', schema)
  // The loop also visits the imports that the built-in files add.
  for (const path of imports) {
    const builtIn = isAdded.has(path) ? undefined : await builtInImport(path, library)
    // The protobufjs copy of this file uses a type that it lacks.
    if (path === 'google/protobuf/api.proto') imports.add('google/protobuf/any.proto')
    if (typeof builtIn === 'string') parse(path, { text: builtIn, references: [] })
    else if (builtIn !== undefined) addMissing(root.define('google.protobuf'), builtIn)
  }
  qualifyTypes(root, library, filesSeenBy)
  restoreMaps(root.resolveAll(), library)
  root.resolveAll()
  return parsed
}

/**
 * Turns repeated fields of `map_entry` messages back into maps. A registry stores the maps of a
 * descriptor that way, and protobufjs would take them for lists.
 */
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

/**
 * Adds the types of a built-in file that the namespace lacks. Some files of protobufjs have copies
 * of the types that they import.
 */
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
