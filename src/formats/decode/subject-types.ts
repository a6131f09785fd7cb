import { messageOf } from '../../base/platform/system-errors.ts'
import { throwIfMachineFailure } from '../../base/machine-failure.ts'
import type { Schema } from '../../schema-types/schema.ts'
import type { ColumnType } from './column-type.ts'
import type { MetSchemas } from './met-schemas.ts'
import { ifUsable } from './registry-error.ts'
import type { SchemaPlace } from './schema-places.ts'
import { type SchemaType, schemaTypeOf } from './schema-type.ts'

/** The types of the schemas that the keys or values of a topic may have, whether or not a record has them. */
export interface SubjectTypes {
  /** Whether a file or the topic's subject has the schemas, so that no record has to name them. */
  readonly areListed: boolean
  /** The oldest comes first. */
  readonly typesFor: (met: MetSchemas) => Promise<ColumnType[]>
}

export interface SchemaFormat {
  /** Undefined if schemas of every type are read. */
  readonly type: SchemaType | undefined
  /** A schema of Protobuf has a type for each message that records have. */
  readonly typesOf: (schema: Schema, met: MetSchemas) => ColumnType[] | Promise<ColumnType[]>
}

/** Throws SchemaRegistryError. */
export async function subjectTypes(
  { schemas, findings, file }: SchemaPlace,
  subject: string,
  { type, typesOf }: SchemaFormat,
): Promise<SubjectTypes> {
  if (file !== undefined) {
    const schema = await findings.schema(() => schemas(undefined, ''))
    const typesFor = async (met: MetSchemas): Promise<ColumnType[]> => {
      try {
        return await typesOf(schema, met)
      } catch (error) {
        throwIfMachineFailure(error)
        findings.note(`the records decide the columns, and not ${file}: ${messageOf(error)}`)
        return []
      }
    }
    return { areListed: true, typesFor }
  }
  const listed = (await schemas.versionsOf?.(subject)) ?? []
  const versions = listed.filter(
    ({ schema }) => type === undefined || schemaTypeOf(schema) === type,
  )
  const typesFor = async (met: MetSchemas): Promise<ColumnType[]> => {
    const loads = versions.map(
      ({ schema }) =>
        () =>
          Promise.resolve(schema),
    )
    // The values of Avro and Protobuf bring their types along.
    for (const id of (type ?? 'JSON') === 'JSON' ? met.ids : [])
      if (!versions.some((version) => String(version.id) === id))
        loads.push(() => schemas(id, subject))
    const types: ColumnType[] = []
    for (const load of loads)
      types.push(...((await ifUsable(async () => typesOf(await load(), met))) ?? []))
    return types
  }
  return { areListed: versions.length > 0, typesFor }
}
