import { InvalidInputError } from '../../base/errors.ts'
import type { Schema } from '../../kafka/schema-types/schema.ts'
import { parseSchema } from '../../kafka/schema-types/parse-schema.ts'

/**
 * The subjects of a schema registry, in which an append looks up its schemas. They come from the
 * registry's REST API or from its `_schemas` topic on disk.
 */
export interface Subjects {
  /** The name of the registry or the directory, for messages. */
  readonly place: string
  /** Finds a version that is not deleted. The default is the latest. */
  findVersion(subject: string, version: number | undefined): Promise<SchemaWithId | undefined>
  /** Finds the version of the subject that equals this schema. */
  findSchema(subject: string, schema: Schema): Promise<SchemaWithId | undefined>
}

export interface SchemaWithId {
  readonly id: number
  readonly schema: Schema
  /** The rules and metadata of the version's data contract, as the registry stores them. */
  readonly ruleSet?: unknown
  readonly metadata?: unknown
}

/**
 * Whether a schema file equals a registered schema, including their references. The normalized
 * texts are compared, because serializers register a schema in their own spelling, such as with
 * full names.
 */
export async function isSameSchema(file: Schema, stored: Schema): Promise<boolean> {
  if (file.type !== (stored.type ?? 'AVRO')) return false
  try {
    if ((await normalText(file)) !== (await normalText(stored))) return false
  } catch (error) {
    // An older registry may have stored a schema that is invalid by today's rules.
    if (error instanceof InvalidInputError) return false
    throw error
  }
  for (const { name, schema } of file.references) {
    const other = stored.references.find((each) => each.name === name)
    if (other === undefined || !(await isSameSchema(schema, other.schema))) return false
  }
  return true
}

async function normalText(schema: Schema): Promise<string> {
  return (await parseSchema(schema)).identity(true, true)
}
