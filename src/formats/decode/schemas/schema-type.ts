/** Determines whether a schema is Avro, Protobuf or JSON Schema, and so which decoder it needs. */
import { findFile } from '../../../base/platform/file-identity.ts'
import { decodeTextFile, readSmallFile } from '../../../base/text/text-file.ts'
import type { Schema } from '../../../kafka/schema-types/schema.ts'

const DECODER_OF_TYPE = { AVRO: 'avro', PROTOBUF: 'protobuf', JSON: 'json-schema' } as const

/** The kinds of schemas, as a registry names them. */
export type SchemaType = keyof typeof DECODER_OF_TYPE

export interface FoundSchema extends Schema {
  /**
   * The file that the schema was read from. It is absent for a schema from a registry or its topic.
   */
  readonly path?: string
}

/** Matches the type names that Avro has and JSON Schema does not. */
const OF_AVRO = /"type"\s*:\s*"(?:record|enum|fixed|map|int|long|float|double|bytes)"/

/**
 * Returns the type of a schema. A registry states it, with Avro as the default. The type of a file
 * is guessed from its extension and its text.
 */
export function schemaTypeOf({ type, path, text }: Omit<FoundSchema, 'references'>): SchemaType {
  if (path === undefined) return type === 'PROTOBUF' || type === 'JSON' ? type : 'AVRO'
  if (/\.avsc$/i.test(path) || /^\s*["[]/.test(text)) return 'AVRO'
  if (!/^\s*\{/.test(text)) return /\.json$/i.test(path) ? 'JSON' : 'PROTOBUF'
  return OF_AVRO.test(text) && !/"(?:\$schema|properties)"\s*:/.test(text) ? 'AVRO' : 'JSON'
}

/**
 * Returns the name of the decoder for the path of `--value-schema` or `--key-schema`. A directory
 * can have schemas of every type, and a pipe can be read only once, so both get the decoder
 * `schema`.
 */
export function decoderOfSchemas(path: string): string {
  const file = findFile(path)
  if (file === undefined && path.includes('#')) return 'protobuf'
  if (file?.isFile() !== true) return 'schema'
  const bytes = readSmallFile(path)
  if (isDescriptorSet(bytes)) return 'protobuf'
  return DECODER_OF_TYPE[schemaTypeOf({ path, text: decodeTextFile(bytes, path) })]
}

/**
 * Whether a file is a compiled Protobuf `FileDescriptorSet`. That begins with two tags, each with a
 * length, and then the name of its first `.proto` file.
 */
export function isDescriptorSet(bytes: Buffer): boolean {
  const start = bytes.toString('latin1', 0, 1024)
  // The tags are line feeds, so a text can begin alike, but it has no bytes below a tab.
  return /^\n.{1,4}\n.{1,2}[^\n]*\.proto/s.test(start) && bytes.some((byte) => byte < 9)
}
