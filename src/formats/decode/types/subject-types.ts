/**
 * Finds the column types of all versions of a topic's subject, or of the one schema file, so that
 * the columns of an export do not depend on its records (formats/decode/types/declared-types.ts).
 */
import { messageOf } from '../../../base/platform/system-errors.ts'
import { throwIfMachineFailure } from '../../../base/machine-failure.ts'
import type { Schema } from '../../../kafka/schema-types/schema.ts'
import type { ColumnType } from './column-type.ts'
import type { SeenSchemas } from './seen-schemas.ts'
import { ifUsable } from '../schemas/errors.ts'
import type { SchemaLocation } from '../schemas/locations.ts'
import { type SchemaType, schemaTypeOf } from '../schemas/schema-type.ts'

/** The types of the schemas that the keys or values of a topic may have, whether or not a record has them. */
export interface SubjectTypes {
  /**
   * Whether a file or the topic's subject supplies the schemas, so that they need not be discovered
   * from records.
   */
  readonly areListed: boolean
  /**
   * Returns the types, oldest first. `seen` adds the schema ids and Protobuf messages that records
   * have.
   */
  readonly typesFor: (seen: SeenSchemas) => Promise<ColumnType[]>
}

/** The conversion of the schemas of one format to column types. */
export interface SchemaFormat {
  /** The type of the schemas that are used, or undefined if those of every type are. */
  readonly type: SchemaType | undefined
  /**
   * Returns the column types of a schema. A Protobuf schema yields one for each message in `seen`.
   */
  readonly typesOf: (schema: Schema, seen: SeenSchemas) => ColumnType[] | Promise<ColumnType[]>
}

/**
 * Looks up the schemas of a subject at a location. Schemas that are missing or invalid are skipped.
 * Throws SchemaRegistryError.
 */
export async function subjectTypes(
  { schemas, cache, file }: SchemaLocation,
  subject: string,
  { type, typesOf }: SchemaFormat,
): Promise<SubjectTypes> {
  if (file !== undefined) {
    const schema = await cache.schema(() => schemas(undefined, ''))
    const typesFor = async (seen: SeenSchemas): Promise<ColumnType[]> => {
      try {
        return await typesOf(schema, seen)
      } catch (error) {
        throwIfMachineFailure(error)
        cache.note(`the records decide the columns, and not ${file}: ${messageOf(error)}`)
        return []
      }
    }
    return { areListed: true, typesFor }
  }
  const listed = (await schemas.versionsOf?.(subject)) ?? []
  const versions = listed.filter(
    ({ schema }) => type === undefined || schemaTypeOf(schema) === type,
  )
  const typesFor = async (seen: SeenSchemas): Promise<ColumnType[]> => {
    const loads = versions.map(
      ({ schema }) =>
        () =>
          Promise.resolve(schema),
    )
    // Only the ids of JSON Schemas are looked up, because decoded Avro and Protobuf values carry
    // their types already.
    for (const id of (type ?? 'JSON') === 'JSON' ? seen.ids : [])
      if (!versions.some((version) => String(version.id) === id))
        loads.push(() => schemas(id, subject))
    const types: ColumnType[] = []
    for (const load of loads)
      types.push(...((await ifUsable(async () => typesOf(await load(), seen))) ?? []))
    return types
  }
  return { areListed: versions.length > 0, typesFor }
}
