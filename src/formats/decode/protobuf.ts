import type protobuf from 'protobufjs'
import { InvalidInputError } from '../../base/errors.ts'
import { type ColumnType, TypedValue } from './column-type.ts'
import { decimalText } from './decimal-text.ts'
import { builtInImport, CONFLUENT_DECIMAL } from './protobuf-imports.ts'
import { messagesOf, namesAt } from './protobuf-indexes.ts'
import { protobufColumnType } from './protobuf-type.ts'
import { protobufValue } from './protobuf-value.ts'
import type { Schema } from './schemas.ts'

/** @param path the indexes of the message; a message that was named goes before them */
export type ProtobufDecoder = (bytes: Buffer, path: readonly number[]) => TypedValue

/**
 * Decodes Protobuf by a `.proto` text. Loads the library.
 * @param message full name of the message of all records
 */
export async function protobufDecoder(
  schema: Schema,
  message: string | undefined,
  onNote?: (text: string) => void,
): Promise<ProtobufDecoder> {
  const { default: library } = await import('protobufjs')
  Object.assign(library.wrappers, { [CONFLUENT_DECIMAL]: DECIMAL_AS_TEXT })
  const { root, package: name } = await parseAll(schema, library)
  root.resolveAll()
  const messages = messagesOf(schema.text)
  const named = message === undefined ? undefined : root.lookupType(message)
  const byPath = new Map<string, protobuf.Type>()
  const typeAt = (path: readonly number[]): protobuf.Type => {
    const indexes = path.join('.')
    const known = byPath.get(indexes)
    if (known !== undefined) return known
    const [first, other] = namesAt(messages, path).map((each) => (name ? `${name}.${each}` : each))
    if (first === undefined)
      throw new InvalidInputError(`the schema has no message with the indexes ${indexes}`)
    if (other !== undefined) {
      onNote?.(
        `the message indexes ${indexes} are read as the message ${first}, but a serializer that normalizes schemas would mean ${other}; to choose that one, give the schema as FILE#${other}`,
      )
    }
    const type = root.lookupType(`.${first}`)
    byPath.set(indexes, type)
    return type
  }
  const columns = new Map<protobuf.Type, ColumnType>()
  return (bytes, path) => {
    const type = named ?? typeAt(path)
    return new TypedValue(protobufValue(type, bytes), protobufColumnType(type, columns))
  }
}

/** The library calls `toObject` for each message of the type, and needs `fromObject` to exist. */
const DECIMAL_AS_TEXT = {
  fromObject: (): undefined => undefined,
  toObject: ({ value, scale }: { value: Uint8Array; scale: number }): string =>
    decimalText(value, scale),
}

/** Parses a schema and all that it imports into one root. */
async function parseAll(schema: Schema, library: typeof protobuf): Promise<protobuf.IParserResult> {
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
    if (typeof builtIn === 'string') parse({ text: builtIn, references: [] })
    else if (builtIn !== undefined) addMissing(root.define('google.protobuf'), builtIn)
  }
  return parsed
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
