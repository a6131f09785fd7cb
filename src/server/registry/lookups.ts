/**
 * Finds the versions in the schema registry by their subject, id or GUID, and throws Confluent's
 * error if there is none. A context is a namespace of subjects and ids, written as a prefix such as
 * `:.name:`.
 */
import { MAX_INT32 } from '../../base/bytes/limits.ts'
import { InvalidArgumentError, InvalidInputError } from '../../base/errors.ts'
import type { StoredSchema } from '../../kafka/internal-topics/schemas/records.ts'
import {
  contextName,
  contextOf,
  withoutContext,
} from '../../kafka/internal-topics/schemas/registered-schemas.ts'
import { chooseById } from '../../kafka/internal-topics/schemas/state.ts'
import { RegistryError, shortened } from './errors.ts'
import { hasContent } from './settings.ts'
import type { RegistryStore } from './store.ts'

/** The version number that stands for `latest`. */
export const LATEST_VERSION = -1

/**
 * Returns the error for something that was not found. If `_schemas` is damaged, it is unknown
 * whether the thing exists, so the error is a server error and not a 404.
 */
export function notFound(
  { damage }: RegistryStore,
  code: 'noSchema' | 'noSubject' | 'noVersion',
  what: string,
  phrase = 'Schema not found',
): RegistryError {
  if (damage === undefined) return new RegistryError(code, phrase)
  return new RegistryError('store', `${what} is unknown, because ${damage}`)
}

export function versionNumber(text: string): number {
  if (text.toLowerCase() === 'latest' || text === '-1') return LATEST_VERSION
  if (/^\d+$/.test(text) && Number(text) >= 1 && Number(text) <= MAX_INT32) return Number(text)
  throw new RegistryError(
    'invalidVersion',
    `a version is "latest" or a number from 1 to ${MAX_INT32}, not ${text}`,
    `The specified version '${text}' is not a valid version id`,
  )
}

export function versionsOf(
  store: RegistryStore,
  subject: string,
  withDeleted: boolean,
): StoredSchema[] {
  const versions = store.state.versionsOf(subject, withDeleted)
  if (versions.length === 0)
    throw notFound(store, 'noSubject', `the subject ${subject}`, `Subject '${subject}' not found.`)
  return versions
}

export function versionOf(
  store: RegistryStore,
  subject: string,
  version: number,
  withDeleted: boolean,
): StoredSchema {
  // A schema that is served needs the versions that it refers to. They are therefore returned even
  // if a test's reset has deleted them, or a backup that is served read-only has them as deleted.
  const stored = store.state.findVersion(subject, version)
  const isServedIfReferenced =
    stored &&
    ((stored.reset && store.state.isPresent(stored)) || (store.setup.readOnly && withDeleted))
  if (isServedIfReferenced && store.state.referringTo(stored).length > 0) return stored
  return versionAmong(store, versionsOf(store, subject, withDeleted), subject, version)
}

/**
 * Runs `lookUp` for a subject. If that fails in the default context, the other contexts are tried,
 * as in Confluent's registry.
 */
export async function searchContexts(
  { state, damage }: RegistryStore,
  subject: string,
  lookUp: (subject: string) => Promise<StoredSchema> | StoredSchema,
): Promise<StoredSchema> {
  // After damage no other context is searched, because its schema must not stand in for one that is
  // lost.
  if (contextOf(subject) !== '' || damage !== undefined) return lookUp(subject)
  let failure: unknown
  for (const context of new Set(['', ...[...state.contexts].sort()])) {
    try {
      return await lookUp(context + subject)
    } catch (error) {
      // A schema is invalid in a context that lacks its references.
      if (!(error instanceof RegistryError || error instanceof InvalidInputError)) throw error
      failure ??= error
    }
  }
  throw failure
}

export function versionAmong(
  store: RegistryStore,
  versions: readonly StoredSchema[],
  subject: string,
  version: number,
): StoredSchema {
  const found = versions.findLast((each) => version === LATEST_VERSION || each.version === version)
  if (found === undefined)
    throw notFound(
      store,
      'noVersion',
      `version ${version} of ${subject}`,
      `Version ${version} not found.`,
    )
  return found
}

export function versionWithId(store: RegistryStore, id: string, subject: string): StoredSchema {
  const versions = /^\d+$/.test(id) ? served(store, store.state.withId(Number(id))) : []
  // After damage the subject's context is named explicitly, because another context's schema must
  // not stand in for one that is lost.
  const subjectToMatch =
    store.damage === undefined
      ? subject
      : `:${contextName(contextOf(subject))}:${withoutContext(subject)}`
  try {
    const found = chooseById(versions, subjectToMatch)
    if (found !== undefined) return found
  } catch (error) {
    if (!(error instanceof InvalidArgumentError)) throw error
    const ambiguous = new RegistryError('noSchema', `Schema ${id} not found`)
    ambiguous.detail = shortened(error.message)
    throw ambiguous
  }
  throw notFound(store, 'noSchema', `the schema ${id}`, `Schema ${id} not found`)
}

export function versionWithGuid(store: RegistryStore, guid: string): StoredSchema {
  const found = served(store, store.state.withGuid(guid.toLowerCase())).findLast(hasKnownGuid)
  if (found === undefined)
    throw notFound(store, 'noSchema', `the schema ${guid}`, `Schema ${guid} not found`)
  return found
}

/** The versions that are in the context of a subject, without those that were deleted permanently. */
export function inContextOf(
  { state }: RegistryStore,
  subject: string,
  versions: readonly StoredSchema[],
): StoredSchema[] {
  return versions.filter(
    (each) => state.isPresent(each) && contextOf(each.subject) === contextOf(subject),
  )
}

export function referrersOf(
  { state }: RegistryStore,
  version: StoredSchema,
  withDeleted: boolean,
): StoredSchema[] {
  return state
    .referringTo(version)
    .filter((each) => state.isPresent(each) && (withDeleted || !each.deleted))
}

/**
 * Whether a version's GUID is stored (as `md5`) or can be computed, which is not done for a version
 * with a rule set.
 */
export function hasKnownGuid({ md5, ruleSet }: StoredSchema): boolean {
  return typeof md5 === 'string' || !hasContent(ruleSet)
}

/**
 * Filters out the versions that were deleted permanently. A read-only registry serves those too,
 * because a backup's records may have been written with them.
 */
function served({ state, setup }: RegistryStore, versions: StoredSchema[]): StoredSchema[] {
  return setup.readOnly ? versions : versions.filter(state.isPresent)
}
