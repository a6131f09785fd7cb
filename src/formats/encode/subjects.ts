import { InvalidInputError } from '../../base/errors.ts'
import type { Schema } from '../../schema-types/schema.ts'
import { parseSchema } from '../../schema-types/parsed-schema.ts'

/** The subjects of a registry, asked through its REST API or read from its topic. */
export interface Subjects {
  /** Where they are, for a message. */
  readonly place: string
  /** A version that is not deleted, by default the latest. */
  findVersion(subject: string, version: number | undefined): Promise<SchemaWithId | undefined>
  /** The version of the subject that is this schema. */
  findSchema(subject: string, schema: Schema): Promise<SchemaWithId | undefined>
}

export interface SchemaWithId {
  readonly id: number
  readonly schema: Schema
  /** The parts of a data contract, as the registry has them. */
  readonly ruleSet?: unknown
  readonly metadata?: unknown
}

/** Serializers register a schema in their own spelling, such as with full names, so the normalized texts are compared. */
export async function isSameSchema(file: Schema, stored: Schema): Promise<boolean> {
  if (file.type !== (stored.type ?? 'AVRO')) return false
  try {
    if ((await normalText(file)) !== (await normalText(stored))) return false
  } catch (error) {
    // An older registry may have stored what is no longer valid.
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
