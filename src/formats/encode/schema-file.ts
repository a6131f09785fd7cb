import type { Schema } from '../../kafka/schema-types/schema.ts'
import { schemaTypeOf } from '../decode/schemas/schema-type.ts'
import { schemasInFiles } from '../decode/schemas/schema-source.ts'

/**
 * The paths of Protobuf's well-known imports. Projects often have copies of these files, but
 * Confluent's serializers register none of them.
 */
const WELL_KNOWN = /^(?:google\/(?:protobuf|type)|confluent)\//

/**
 * Reads a schema file with the files that it imports, in the form in which a serializer would
 * register it. The schema's type is taken from the file's extension, or else from its text.
 */
export async function readSchemaFile(
  path: string,
  onNote: (text: string) => void,
  message?: string,
): Promise<Schema> {
  const schema = await schemasInFiles(path, onNote, message)(undefined, '')
  return asRegistered(schema, schemaTypeOf(schema))
}

function asRegistered({ text, references }: Schema, type: string): Schema {
  const own = references.filter(({ name }) => !WELL_KNOWN.test(name))
  return {
    text,
    type,
    references: own.map(({ name, schema }) => ({ name, schema: asRegistered(schema, type) })),
  }
}
