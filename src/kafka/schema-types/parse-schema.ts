import { InvalidInputError } from '../../base/errors.ts'
import type { Schema } from './schema.ts'
import type { ParsedSchema } from './parsed-schema-type.ts'
import { SchemaLimitError } from './limits.ts'

export const SCHEMA_TYPES: readonly string[] = ['JSON', 'PROTOBUF', 'AVRO']
const MAX_REFERENCED_CHARS = 16 * 1024 * 1024

/**
 * Parses a schema of any type, which is Avro by default. The parser of each type is loaded on
 * demand. Throws InvalidInputError.
 */
export async function parseSchema(schema: Schema): Promise<ParsedSchema> {
  const { type = 'AVRO' } = schema
  const referenced = allReferences(schema)
  if (type === 'PROTOBUF')
    return (await import('./protobuf/schema.ts')).protobufSchema(schema, referenced)
  if (type === 'JSON') return (await import('./json/schema.ts')).jsonSchema(schema, referenced)
  if (type === 'AVRO') return (await import('./avro/schema.ts')).avroSchema(schema, referenced)
  throw new InvalidInputError(`its type is ${type}, and not one of ${SCHEMA_TYPES.join(', ')}`)
}

/** Returns the direct and indirect references of a schema, each after those that it depends on. */
function allReferences(root: Schema): Schema['references'] {
  const all: Schema['references'][number][] = []
  const names = new Map<Schema, Set<string>>()
  let chars = 0
  const visit = ({ references }: Schema): void => {
    for (const { name, schema } of references) {
      if (!names.has(schema)) visit(schema)
      if (names.get(schema)?.has(name)) continue
      names.set(schema, (names.get(schema) ?? new Set<string>()).add(name))
      all.push({ name, schema })
      chars += schema.text.length
      if (chars > MAX_REFERENCED_CHARS)
        throw new SchemaLimitError('the referenced schemas have more than 16 MiB')
    }
  }
  visit(root)
  return all
}
