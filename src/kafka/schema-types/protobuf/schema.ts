import protobuf from 'protobufjs'
import { memoized } from '../../../base/collections/memoized.ts'
import { InvalidInputError } from '../../../base/errors.ts'
import { messageOf } from '../../../base/platform/system-errors.ts'
import { builtInImport } from './built-in-imports.ts'
import { protobufRoot } from './protobufjs-root.ts'
import type { Schema } from '../schema.ts'
import type { ParsedSchema } from '../parsed-schema-type.ts'
import { compareProtobuf, type LinkedFile } from './compare.ts'
import { Linker } from './link.ts'
import type { Definition, ProtoFile } from './model.ts'
import { parseProto } from './parse.ts'
import { printProto, protoIdentity } from './print.ts'
import { readDescriptor } from './read-descriptor.ts'
import { writeDescriptor } from './write-descriptor.ts'

const DESCRIPTOR = 'google/protobuf/descriptor.proto'
const BASE64 = /^[A-Za-z\d+/]+={0,2}$/
const DEFINES_OPTIONS = /\bextend\s+\.?google\.protobuf\.|confluent\/meta\.proto/

/**
 * Parses and links a Protobuf schema, and returns it with the operations that a schema registry
 * needs. Throws InvalidInputError.
 *
 * @param schema Its text may also be a descriptor in base64, as some serializers send it.
 */
export async function protobufSchema(
  schema: Schema,
  referenced: Schema['references'],
): Promise<ParsedSchema<LinkedFile>> {
  const linker = new Linker()
  const files = new Map<string, ProtoFile>()
  /**
   * The imports that are neither referenced nor built in. That is no error if an import supplies
   * only options, or nothing.
   */
  const missing = new Set<string>()
  const link = async (each: Schema): Promise<LinkedFile> => {
    const file = parseProto(
      BASE64.test(each.text) ? await textOfDescriptor(each, referenced) : each.text,
    )
    const visible = new Set([file])
    for (const path of new Set(file.imports.map((one) => one.path))) {
      if (files.has(path)) continue
      if ((await builtInImport(path, protobuf)) === undefined) missing.add(path)
      else for (const each of definitionsIn(await builtInRoot(path))) linker.define(each)
    }
    // A file sees its own imports, and what those import publicly. The loop also visits the files
    // that it adds.
    for (const importer of visible) {
      for (const { path, modifier } of importer.imports)
        if (importer === file || modifier === 'public') visible.add(files.get(path) ?? file)
    }
    return { file, messages: linker.link(file, visible, missing) }
  }
  // Each path gets one file. If the references have several versions of it, the one that is named
  // last counts.
  for (const [name, each] of new Map(referenced.map((one) => [one.name, one.schema])))
    files.set(name, (await link(each)).file)
  const model = await link(schema)
  return {
    model,
    text: (normalize) => printProto(model.file, normalize),
    identity: (normalize) => protoIdentity(model.file, normalize),
    serialized: () =>
      withInputErrors('it cannot be made a descriptor', async () => {
        const root = await optionsRoot({ ...schema, text: printProto(model.file) }, referenced)
        // Missing imports are left out, because a client cannot load a descriptor without all of
        // its imports.
        const imports = model.file.imports.filter(
          ({ path }) => files.has(path) || !missing.has(path),
        )
        return writeDescriptor({ ...model.file, imports }, root).toString('base64')
      }),
    problemsReading: (writer, comparison) => compareProtobuf(model, writer, comparison),
  }
}

/**
 * Converts a descriptor in base64 to `.proto` text. It is decoded twice: the first pass finds the
 * imports that define custom options, and the second can then decode those options.
 */
function textOfDescriptor(schema: Schema, referenced: Schema['references']): Promise<string> {
  return withInputErrors('it is neither a .proto text nor a descriptor in base64', async () => {
    const [bytes, plain] = [Buffer.from(schema.text, 'base64'), await builtInRoot(DESCRIPTOR)]
    const text = printProto(readDescriptor(bytes, plain))
    if (!text.trimEnd().includes('\n')) throw new InvalidInputError('it declares nothing')
    const root = await optionsRoot({ ...schema, text }, referenced)
    return root === plain ? text : printProto(readDescriptor(bytes, root))
  })
}

/**
 * Returns a protobufjs root with `descriptor.proto`, extended by the custom options that a schema
 * can use.
 */
async function optionsRoot(
  schema: Schema,
  referenced: Schema['references'],
): Promise<protobuf.Root> {
  if (![{ schema }, ...referenced].some((each) => DEFINES_OPTIONS.test(each.schema.text)))
    return builtInRoot(DESCRIPTOR)
  // A registered `descriptor.proto` is ignored, because it would give the fields other names than
  // the copy of protobufjs does.
  const references = [
    ...referenced.filter(({ name }) => name !== DESCRIPTOR).reverse(),
    { name: '', schema },
  ].map((each) => ({ ...each, schema: { ...each.schema, references: [] } }))
  return (await protobufRoot({ text: `import "${DESCRIPTOR}";`, references }, protobuf)).root
}

const builtInRoot = memoized(
  async (path: string) =>
    (await protobufRoot({ text: `import "${path}";`, references: [] }, protobuf)).root,
)

function definitionsIn(namespace: protobuf.Namespace, outer = ''): Definition[] {
  return namespace.nestedArray.flatMap((each): Definition[] => {
    const names = { fullName: each.fullName, localName: outer + each.name }
    if (each instanceof protobuf.Enum) return [{ kind: 'enum', ...names }]
    if (each instanceof protobuf.Type)
      return [{ kind: 'message', ...names }, ...definitionsIn(each, `${names.localName}.`)]
    return each instanceof protobuf.Namespace ? definitionsIn(each) : []
  })
}

/**
 * Runs work with protobufjs, and converts the plain errors that it throws for bad input to
 * InvalidInputError.
 */
async function withInputErrors(failure: string, work: () => Promise<string>): Promise<string> {
  try {
    return await work()
  } catch (cause) {
    throw new InvalidInputError(`${failure}: ${messageOf(cause)}`, { cause })
  }
}
