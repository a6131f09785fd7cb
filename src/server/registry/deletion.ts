/**
 * Decides the deletions of the schema registry. Each function returns a response together with the
 * changes to write to `_schemas`. As in Confluent's registry, a soft deletion hides a version and
 * keeps its id valid, and only a softly deleted version can be deleted permanently.
 */
import type { SchemasChange, StoredSchema } from '../../kafka/internal-topics/schemas/records.ts'
import { contextOf } from '../../kafka/internal-topics/schemas/registered-schemas.ts'
import { RegistryError } from './errors.ts'
import { LATEST_VERSION, referrersOf, versionOf, versionsOf } from './lookups.ts'
import { writableMode } from './settings.ts'
import type { WriteDecision, RegistryStore } from './store.ts'

const SETTINGS = ['CONFIG', 'MODE'] as const
const NOT_DELETED = 'was not deleted first before being permanently deleted'
const SOFT_DELETED = 'was soft deleted.Set permanent=true to delete permanently'

export function deleteVersion(
  store: RegistryStore,
  subject: string,
  version: number,
  isPermanent: boolean,
): WriteDecision {
  const found = versionOf(store, subject, version, isPermanent || version !== LATEST_VERSION)
  const named = `Subject '${subject}' Version ${found.version}`
  if (!isPermanent && found.deleted)
    throw new RegistryError('versionIsDeleted', `${named} ${SOFT_DELETED}`)
  ensureDeletable(store, subject, [found], isPermanent)
  if (isPermanent && !found.deleted)
    throw new RegistryError('versionIsLive', `${named} ${NOT_DELETED}`)
  return {
    result: found.version,
    changes: isPermanent
      ? permanentDeletion(store, subject, [found])
      : [{ type: 'SCHEMA', schema: { ...found, deleted: true } }],
  }
}

export function deleteSubject(
  store: RegistryStore,
  subject: string,
  isPermanent: boolean,
): WriteDecision {
  const versions = versionsOf(store, subject, true).filter(({ deleted }) => isPermanent || !deleted)
  if (versions.length === 0)
    throw new RegistryError('subjectIsDeleted', `Subject '${subject}' ${SOFT_DELETED}`)
  ensureDeletable(store, subject, versions, isPermanent)
  if (isPermanent && versions.some(({ deleted }) => !deleted))
    throw new RegistryError('subjectIsLive', `Subject '${subject}' ${NOT_DELETED}`)
  return {
    result: versions.map(({ version }) => version),
    changes: isPermanent ? permanentDeletion(store, subject, versions) : softDeletion(versions),
  }
}

/** Deletes all subjects softly, so that the ids which clients have cached stay valid, and removes all configs and modes. */
export function deleteAll({ state }: RegistryStore): WriteDecision<void> {
  const settings = SETTINGS.flatMap((type) =>
    Array.from(state.settings[type].keys(), (subject) => ({ type, subject, setting: undefined })),
  )
  return {
    result: undefined,
    changes: [
      ...state.subjects.flatMap((each) => softDeletion(state.versionsOf(each), true)),
      ...settings,
    ],
  }
}

export function tombstoneOf({ subject, version }: StoredSchema): SchemasChange {
  return { type: 'TOMBSTONE', subject, version }
}

function ensureDeletable(
  store: RegistryStore,
  subject: string,
  versions: readonly StoredSchema[],
  isPermanent: boolean,
): void {
  writableMode(store, subject)
  const leaving = new Set(versions)
  for (const each of versions) {
    const referrer = referrersOf(store, each, isPermanent).find((other) => !leaving.has(other))
    if (referrer === undefined) continue
    throw new RegistryError(
      'referenced',
      `version ${referrer.version} of ${referrer.subject} refers to version ${each.version} of ${subject}`,
    )
  }
}

/**
 * Returns the record that softly deletes a subject up to the last of these versions. `reset` marks
 * a deletion by `deleteAll`.
 */
function softDeletion(versions: readonly StoredSchema[], reset?: true): SchemasChange[] {
  return versions
    .slice(-1)
    .map(({ subject, version }) => ({ type: 'DELETE_SUBJECT', subject, version, reset }))
}

/**
 * Returns the changes that delete versions permanently. A subject's config and mode are deleted
 * with its last version.
 */
function permanentDeletion(
  { state }: RegistryStore,
  subject: string,
  versions: readonly StoredSchema[],
): SchemasChange[] {
  const isLast = versions.length === state.versionsOf(subject, true).length
  const settings = SETTINGS.filter((type) => isLast && state.settings[type].has(subject))
  // A NOOP record preserves the highest id. Otherwise compaction would remove every trace of it,
  // and the next start would give it to another schema.
  const hasHighest = versions.some(({ id }) => id === state.highestIds.get(contextOf(subject)))
  return [
    ...(hasHighest
      ? [{ type: 'NOOP', highestIds: Object.fromEntries(state.highestIds) } as const]
      : []),
    ...versions.map(tombstoneOf),
    ...settings.map((type) => ({ type, subject, setting: undefined })),
  ]
}
