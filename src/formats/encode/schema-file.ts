import type { Schema } from '../../schema-types/schema.ts'
import { schemasIn } from '../decode/schemas.ts'

/** JSON Schema has none of these types. */
const OF_AVRO = /"type"\s*:\s*"(?:record|enum|fixed|map|int|long|float|double|bytes)"/
/** Projects often have copies of these files, but serializers register none of them. */
const WELL_KNOWN = /^(?:google\/(?:protobuf|type)|confluent)\//

/** Reads a schema, whose type the extension of its file tells, or else its text. */
export async function readSchemaFile(
  path: string,
  onNote: (text: string) => void,
  message?: string,
): Promise<Schema> {
  const schema = await schemasIn(path, onNote, message)(undefined, '')
  return asRegistered(schema, typeOf(path, schema.text))
}

function asRegistered({ text, references }: Schema, type: string): Schema {
  const own = references.filter(({ name }) => !WELL_KNOWN.test(name))
  return {
    text,
    type,
    references: own.map(({ name, schema }) => ({ name, schema: asRegistered(schema, type) })),
  }
}

function typeOf(path: string, text: string): string {
  if (/\.avsc$/i.test(path) || /^\s*["[]/.test(text)) return 'AVRO'
  if (!/^\s*\{/.test(text)) return /\.json$/i.test(path) ? 'JSON' : 'PROTOBUF'
  return OF_AVRO.test(text) && !/"(?:\$schema|properties)"\s*:/.test(text) ? 'AVRO' : 'JSON'
}
