import type { Schema } from '../../schema-types/schema.ts'
import { schemaTypeOf } from '../decode/schema-type.ts'
import { schemasIn } from '../decode/schemas.ts'

/** Projects often have copies of these files, but serializers register none of them. */
const WELL_KNOWN = /^(?:google\/(?:protobuf|type)|confluent)\//

/** Reads a schema, whose type the extension of its file tells, or else its text. */
export async function readSchemaFile(
  path: string,
  onNote: (text: string) => void,
  message?: string,
): Promise<Schema> {
  const schema = await schemasIn(path, onNote, message)(undefined, '')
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
