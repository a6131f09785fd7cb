/**
 * Decides which records bring the backup of a schema registry up to date. No id is ever dropped,
 * because the mirror may have records that name it.
 */
import { isDeepStrictEqual } from 'node:util'
import {
  type SchemasChange,
  type StoredSchema,
  writeChange,
} from '../kafka/internal-topics/schemas/records.ts'
import { contextOf, qualified } from '../kafka/internal-topics/schemas/registered-schemas.ts'
import type { SchemaState } from '../kafka/internal-topics/schemas/state.ts'

/** Returns the changes in an order in which a crash after any of them loses nothing. */
export function versionChanges(backup: SchemaState, registry: SchemaState): SchemasChange[] {
  const changed = registry.versions.filter(
    (each) =>
      !isDeepStrictEqual(each, backup.findVersion(each.subject, each.version)) ||
      !isIn(backup, each),
  )
  const contexts = [...registry.contexts.difference(backup.contexts)]
  return [
    ...contexts.map((context) => ({ type: 'CONTEXT', context, exists: true }) as const),
    ...lostVersionChanges(backup, registry),
    ...changed.sort((a, b) => a.id - b.id).map(written),
  ]
}

/**
 * A version that is gone from a subject that still exists was withdrawn. It becomes softly deleted,
 * so that a restore does not make it the latest one. A subject that is gone as a whole stays as it
 * is, as a deleted topic does.
 *
 * After a permanent deletion, a registry gives a subject's version numbers to other schemas. The
 * lost versions from such a number on then move to subjects of their own, as softly deleted
 * versions, and the lost versions that refer to them follow.
 */
function lostVersionChanges(backup: SchemaState, registry: SchemaState): SchemasChange[] {
  const lost = backup.versions.filter((each) => !isIn(registry, each))
  const replaced = new Set(
    lost.filter(({ subject, version }) =>
      registry
        .versionsOf(subject, true)
        .some((each) => each.version <= version && !isIn(backup, each)),
    ),
  )
  const suffixOf = ({ id }: StoredSchema): string => `-replaced-${id}`
  const redirected = (stored: StoredSchema): StoredSchema => ({
    ...stored,
    references: stored.references?.map((each) => {
      const referred = backup.findVersion(
        qualified(each.subject, contextOf(stored.subject)),
        each.version,
      )
      const hasMoved = referred !== undefined && replaced.has(referred)
      return hasMoved ? { ...each, subject: each.subject + suffixOf(referred) } : each
    }),
  })
  const updates = lost.flatMap((each) => {
    const deleted = each.deleted === true || registry.versionsOf(each.subject, true).length > 0
    const updated = written({ ...redirected(each), deleted })
    return writeChange(updated).value === writeChange(written(each)).value ? [] : [updated]
  })
  return [
    ...Array.from(replaced, (each) =>
      written({ ...redirected(each), subject: each.subject + suffixOf(each), deleted: true }),
    ),
    ...updates,
    ...Array.from(
      replaced,
      ({ subject, version }) => ({ type: 'TOMBSTONE', subject, version }) as const,
    ),
  ]
}

function isIn(state: SchemaState, { subject, version, id }: StoredSchema): boolean {
  const found = state.findVersion(subject, version)
  return found?.id === id && state.isPresent(found)
}

function written(schema: StoredSchema): SchemasChange {
  return { type: 'SCHEMA', schema }
}
