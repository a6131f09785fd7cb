import { decoderModules, type DecodingOptions } from './decoding.ts'

/**
 * Returns the paths of the decoder modules and schema files that these options may cause to be
 * read, so that a command can avoid overwriting them.
 */
export async function decoderFiles(options: DecodingOptions): Promise<string[]> {
  const { keySchema, valueSchema } = options
  const modules = decoderModules(options)
  const schemas = [keySchema, valueSchema].filter((path) => typeof path === 'string')
  if (schemas.length === 0) return modules
  const { schemaFiles } = await import('./schemas/schema-source.ts')
  // The name of a Protobuf message may follow the path.
  const paths = new Set(schemas.flatMap((path) => [path, path.replace(/#[^#]*$/, '')]))
  return [...modules, ...[...paths].flatMap(schemaFiles)]
}
