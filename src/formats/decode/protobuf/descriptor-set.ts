import protobuf from 'protobufjs'
import { InvalidInputError } from '../../../base/errors.ts'
import { builtInImport } from '../../../kafka/schema-types/protobuf/built-in-imports.ts'
import type { ProtoFile, Scope } from '../../../kafka/schema-types/protobuf/model.ts'
import { printProto } from '../../../kafka/schema-types/protobuf/print.ts'
import { readDescriptor } from '../../../kafka/schema-types/protobuf/read-descriptor.ts'
import { protobufRoot } from '../../../kafka/schema-types/protobuf/protobufjs-root.ts'
import type { Schema } from '../../../kafka/schema-types/schema.ts'

/**
 * A schema that splits a descriptor set into its files and reads their paths. `readDescriptor`
 * needs the bytes of a single file, and does not return its path.
 */
const OUTLINE = `syntax = "proto3"; import "google/protobuf/descriptor.proto";
  message Files { repeated bytes files = 1; } message File { string path = 1; }`

/**
 * Converts one file of a compiled Protobuf `FileDescriptorSet`, with its imports, to `.proto` text.
 * It chooses the file that defines `message`, or else the last file that no other one imports.
 */
export async function schemaOfDescriptorSet(
  bytes: Buffer,
  message: string | undefined,
  onNote: ((text: string) => void) | undefined,
): Promise<Schema> {
  const files = await filesOf(bytes)
  const imported = new Set([...files.values()].flatMap((it) => it.imports.map(({ path }) => path)))
  const ending = `.${message?.replace(/^\./, '')}`
  const naming = [...files].filter(
    ([, file]) => message !== undefined && namesIn(file).some((name) => name.endsWith(ending)),
  )
  const choices = naming.length > 0 ? naming : [...files].filter(([path]) => !imported.has(path))
  const [path = ''] = choices.at(-1) ?? []
  if (choices.length > 1) {
    onNote?.(
      `the descriptor set has several files, of which ${path} is used; to choose another, give it as FILE#MESSAGE with a full name`,
    )
  }
  const schemas = new Map<string, Schema | undefined>()
  const schemaAt = (at: string): Schema | undefined => {
    const file = files.get(at)
    if (file === undefined || schemas.has(at)) return schemas.get(at)
    // The placeholder stops the recursion at a cycle of imports.
    schemas.set(at, undefined)
    const references = file.imports.flatMap(({ path: name }) => {
      const schema = schemaAt(name)
      return schema === undefined ? [] : [{ name, schema }]
    })
    return schemas.set(at, { text: printProto(file), type: 'PROTOBUF', references }).get(at)
  }
  const schema = schemaAt(path)
  if (schema === undefined) throw new InvalidInputError('it has no file to begin with')
  return schema
}

/** Returns the files of the set, keyed by path, without the well-known types that are built in. */
async function filesOf(set: Buffer): Promise<Map<string, ProtoFile>> {
  const { root } = await protobufRoot({ text: OUTLINE, references: [] }, protobuf)
  const decode = (name: string, bytes: Buffer): unknown => root.lookupType(name).decode(bytes)
  const files = new Map<string, ProtoFile>()
  for (const bytes of (decode('.Files', set) as { files: Buffer[] }).files) {
    const { path } = decode('.File', bytes) as { path: string }
    if (path.startsWith('google/protobuf/') && (await builtInImport(path, protobuf))) continue
    files.set(path, readDescriptor(bytes, root))
  }
  return files
}

function namesIn({ name, messages }: Scope): string[] {
  return messages.flatMap((it) => [`.${it.name}`, ...namesIn(it)].map((end) => `.${name}${end}`))
}
