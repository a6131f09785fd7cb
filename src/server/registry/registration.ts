/**
 * Registers a schema under a subject (`POST /subjects/SUBJECT/versions`), by the rules of
 * Confluent's registry for ids, versions and the IMPORT mode. The candidate is the parsed schema of
 * the request (server/registry/candidate.ts).
 */
import { isDeepStrictEqual } from 'node:util'
import { MAX_INT32 } from '../../base/bytes/limits.ts'
import { normalizeSchemaMetadata } from '../../kafka/internal-topics/schemas/metadata.ts'
import {
  guidOf,
  type Setting,
  type StoredSchema,
} from '../../kafka/internal-topics/schemas/records.ts'
import {
  contextOf,
  withoutContext,
} from '../../kafka/internal-topics/schemas/registered-schemas.ts'
import {
  type SchemaCandidate,
  candidateOf,
  findRequested,
  findSame,
  validateCandidate,
} from './candidate.ts'
import { checkCompatibility } from './compatibility.ts'
import { tombstoneOf } from './deletion.ts'
import { RegistryError, shortened } from './errors.ts'
import { hasKnownGuid, inContextOf, referrersOf } from './lookups.ts'
import { withVersionNumber } from './schema-metadata.ts'
import { writableMode } from './settings.ts'
import type { WriteDecision, RegistryStore } from './store.ts'

/** The id and the version that a request asks for. */
interface Wanted {
  readonly id: number | undefined
  readonly version: number | undefined
}

/**
 * Returns the subject's version that has this schema and is not deleted, and adds one if there is
 * none.
 */
export async function register(
  store: RegistryStore,
  subject: string,
  body: Setting,
  normalize: boolean,
): Promise<StoredSchema> {
  if (withoutContext(subject) === '' || /\p{Cc}/u.test(subject))
    throw new RegistryError(
      'invalidSubject',
      'a subject needs a name without control characters',
      `The specified subject '${subject}' is not a valid.`,
    )
  const wanted = { id: numberIn(body, 'id', 0), version: numberIn(body, 'version', 1) }
  const findLive = (candidate: SchemaCandidate): Promise<StoredSchema | undefined> => {
    const isWanted = ({ id, version }: StoredSchema): boolean =>
      (wanted.id ?? id) === id && (wanted.version ?? version) === version
    return findRequested(store, candidate, store.state.versionsOf(subject).filter(isWanted))
  }
  const parse = (): Promise<SchemaCandidate> =>
    candidateOf(store, subject, withLatestSchema(store, subject, body), normalize)
  // A known schema is returned without waiting for the write queue, and even in a read-only mode.
  const registered = await findLive(await parse())
  if (registered !== undefined) return registered
  return store.write(async () => {
    // The schema is parsed again, because earlier writes may have changed the versions that it
    // refers to.
    const candidate = await parse()
    const result = await findLive(candidate)
    return result === undefined ? addVersion(store, candidate, wanted) : { result }
  })
}

/** Fills in the schema of the subject's latest version if the body has metadata and no schema. */
function withLatestSchema({ state }: RegistryStore, subject: string, body: Setting): Setting {
  if (body['schema'] || body['metadata'] === undefined) return body
  const { schema, schemaType, references } = state.versionsOf(subject).at(-1) ?? {}
  return { ...body, schema, schemaType: schemaType ?? '', references: references ?? [] }
}

async function addVersion(
  store: RegistryStore,
  candidate: SchemaCandidate,
  wanted: Wanted,
): Promise<WriteDecision<StoredSchema>> {
  const { subject, schemaType } = candidate
  const [{ state }, context] = [store, contextOf(subject)]
  const isImport = writableMode(store, subject) === 'IMPORT'
  if (isImport !== (wanted.id !== undefined))
    throw new RegistryError(
      'notPermitted',
      `a body needs an id in the mode IMPORT, and may have none otherwise; ${subject} is ${isImport ? '' : 'not '}in that mode`,
      `Subject ${subject} is not in ${isImport ? 'read-write' : 'import'} mode`,
    )
  await validateCandidate(store, candidate, isImport)
  const versions = state.versionsOf(subject, true)
  const next = (versions.at(-1)?.version ?? 0) + 1
  const { version = next } = wanted
  if (!isImport && version !== next)
    throw new RegistryError(
      'invalidSchema',
      `the next version of ${subject} is ${next}, not ${version}`,
      'Version is not one more than previous version',
    )
  if (
    // An imported version may take the number only of a softly deleted version to which nothing
    // refers.
    versions.some(
      (each) =>
        each.version === version && (!each.deleted || referrersOf(store, each, true).length > 0),
    )
  )
    throw new RegistryError('notPermitted', `${subject} has another version ${version} already`)
  if (!isImport) await ensureCompatible(store, candidate)

  // Outside of an import, a version without metadata inherits that of the subject's latest version.
  const metadata = isImport
    ? normalizeSchemaMetadata(candidate.metadata)
    : withVersionNumber(candidate.metadata ?? state.versionsOf(subject).at(-1)?.metadata, version)
  // A schema that is already registered in this context keeps its id. An import must not give an
  // existing id to another schema.
  const sameIdCandidates = inContextOf(
    store,
    subject,
    wanted.id === undefined
      ? [...state.withGuid(guidOf({ ...candidate, metadata })), ...versions].filter(hasKnownGuid)
      : state.withId(wanted.id),
  )
  const same = await findSame(
    store,
    candidate,
    sameIdCandidates.filter((each) =>
      isDeepStrictEqual(normalizeSchemaMetadata(each.metadata), metadata),
    ),
  )
  if (isImport && same === undefined && sameIdCandidates.length > 0)
    throw new RegistryError(
      'notPermitted',
      `the id ${wanted.id} names another schema`,
      `Overwrite new schema with id ${wanted.id} is not permitted`,
    )
  const id = wanted.id ?? same?.id ?? (state.highestIds.get(context) ?? 0) + 1
  if (Math.max(id, version) > MAX_INT32)
    throw new RegistryError('notPermitted', `ids and versions end at ${MAX_INT32}`)
  // A known id keeps its stored text, because Confluent's registry drops a version whose id it
  // knows with another text.
  const { schema, references } = same ?? candidate
  const result = {
    subject,
    version,
    id,
    schemaType,
    references: references?.length ? references : undefined,
    metadata,
    schema,
    deleted: false,
  }
  // As in Confluent's registry, the new version replaces softly deleted versions with its id.
  const replaced = versions.filter(
    (each) =>
      each.id === id &&
      each.deleted &&
      !each.reset &&
      each.version < version &&
      referrersOf(store, each, true).length === 0,
  )
  const newContext = state.contexts.has(context)
    ? []
    : [{ type: 'CONTEXT', context, exists: true } as const]
  return {
    result,
    changes: [...newContext, { type: 'SCHEMA', schema: result }, ...replaced.map(tombstoneOf)],
  }
}

async function ensureCompatible(store: RegistryStore, candidate: SchemaCandidate): Promise<void> {
  const { subject } = candidate
  const { level, messages, warnings } = await checkCompatibility(
    store,
    candidate,
    store.state.versionsOf(subject),
  )
  if (messages.length > 0)
    throw new RegistryError(
      'incompatible',
      `the schema is incompatible with ${subject} at the level ${level}: ${messages.join('; ')}`,
      `Schema being registered is incompatible with an earlier schema for subject "${subject}"`,
    )
  if (warnings.size > 0)
    store.warn(
      shortened(`a new version of ${subject} is compatible, but ${[...warnings].join(', and ')}`),
    )
}

/**
 * Reads a whole number from the body. Returns undefined if it is absent or below `least`, which
 * clients send to mean none.
 */
function numberIn(body: Setting, name: string, least: number): number | undefined {
  const { [name]: value = -1 } = body
  if (typeof value !== 'number' || !Number.isInteger(value))
    throw new RegistryError('badRequest', `${name} must be a whole number`)
  return value < least ? undefined : value
}
