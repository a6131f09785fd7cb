/** Finds the ids that name different schemas in two states of a schema registry. */
import { isDeepStrictEqual } from 'node:util'
import { InvalidInputError } from '../../../base/errors.ts'
import { parseSchema } from '../../schema-types/parse-schema.ts'
import type { Schema } from '../../schema-types/schema.ts'
import type { StoredSchema } from './records.ts'
import { contextOf, withReferences } from './registered-schemas.ts'
import type { SchemaState } from './state.ts'

/** Returns a sentence about the first such id, or undefined if there is none. */
export async function findIdConflict(
  backup: SchemaState,
  registry: SchemaState,
): Promise<string | undefined> {
  for (const theirs of registry.versions) {
    const context = contextOf(theirs.subject)
    const ours = backup.withId(theirs.id).findLast((each) => contextOf(each.subject) === context)
    if (ours === undefined) continue
    if (
      await isSame(await resolved(ours, backup, registry), await resolved(theirs, registry, backup))
    )
      continue
    return `the id ${ours.id} names different schemas: ${versionText(ours)} in the backup, and ${versionText(theirs)} in the registry`
  }
  return undefined
}

export function versionText({ subject, version }: StoredSchema): string {
  return `version ${version} of ${subject}`
}

/** Resolves the references in `own`. One that it lacks proves no difference, and comes from `other`. */
function resolved(stored: StoredSchema, own: SchemaState, other: SchemaState): Promise<Schema> {
  return withReferences(
    stored,
    (...key) => own.findVersion(...key) ?? other.findVersion(...key) ?? { schema: '' },
  )
}

/** Compares two schemas regardless of their spelling, because each registry prints them in its own way. */
async function isSame(a: Schema, b: Schema): Promise<boolean> {
  if (isDeepStrictEqual(a, b)) return true
  return isDeepStrictEqual(await identityOf(a), await identityOf(b))
}

async function identityOf(schema: Schema): Promise<unknown[]> {
  const references = schema.references.toSorted((a, b) => (a.name < b.name ? -1 : 1))
  const identity = await parseSchema(schema).then(
    (parsed) => parsed.identity(true),
    (error: unknown) => {
      if (error instanceof InvalidInputError) return schema.text
      throw error
    },
  )
  const referred = await Promise.all(references.map((each) => identityOf(each.schema)))
  return [schema.type ?? 'AVRO', identity, referred]
}
