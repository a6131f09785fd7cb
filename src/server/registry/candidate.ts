/**
 * Parses and validates the schema in a request to the registry, which is called the candidate, and
 * finds the registered version that has the same schema.
 */
import { createHash } from 'node:crypto'
import { InvalidArgumentError, InvalidInputError } from '../../base/errors.ts'
import { nextTurn } from '../../base/platform/timers.ts'
import type { SchemaMetadata } from '../../kafka/internal-topics/schemas/metadata.ts'
import {
  isReference,
  type Setting,
  type StoredSchema,
} from '../../kafka/internal-topics/schemas/records.ts'
import {
  contextOf,
  MAX_REFERENCES,
  qualified,
  type RegisteredSchema,
  type SchemaReference,
  withReferences,
} from '../../kafka/internal-topics/schemas/registered-schemas.ts'
import { SchemaLimitError } from '../../kafka/schema-types/limits.ts'
import { parseSchema } from '../../kafka/schema-types/parse-schema.ts'
import type { ParsedSchema } from '../../kafka/schema-types/parsed-schema-type.ts'
import { RegistryError } from './errors.ts'
import { LATEST_VERSION } from './lookups.ts'
import { hasMetadata, metadataIn } from './schema-metadata.ts'
import { refuseUnsupported, settingOf } from './settings.ts'
import type { RegistryStore } from './store.ts'

/** The schema of a request, parsed and with its references resolved to version numbers. */
export interface SchemaCandidate extends RegisteredSchema {
  readonly subject: string
  readonly schemaType: string
  readonly references: readonly SchemaReference[]
  /** The canonical text. */
  readonly schema: string
  readonly metadata: SchemaMetadata | undefined
  readonly isNormalized: boolean
  readonly parsed: ParsedSchema
}

/**
 * Builds the candidate from the body of a request.
 * @throws InvalidInputError for a schema that cannot be parsed
 */
export async function candidateOf(
  store: RegistryStore,
  subject: string,
  body: Setting,
  normalize: boolean,
): Promise<SchemaCandidate> {
  const { schema = '', schemaType: type = '', references: given = [] } = body
  refuseUnsupported(body, ['ruleSet', 'schemaTagsToAdd', 'schemaTagsToRemove'])
  const isEmpty = typeof schema === 'string' && schema.trim() === ''
  if (typeof schema !== 'string' || isEmpty || typeof type !== 'string')
    throw new RegistryError(
      'invalidSchema',
      'the body needs "schema" as a string, and "schemaType" too unless that is AVRO',
      isEmpty ? 'Empty schema' : undefined,
    )
  if (!Array.isArray(given) || !given.every(isReference))
    throw new RegistryError(
      'invalidSchema',
      'each of the references needs a name, a subject and a version',
    )
  if (given.length > MAX_REFERENCES) throw tooManyReferences()
  // An imported schema keeps its text, and with that its GUID, as in Confluent's registry.
  const isNormalized =
    settingOf(store, 'MODE', subject)['mode'] !== 'IMPORT' &&
    (normalize || settingOf(store, 'CONFIG', subject)['normalize'] === true)
  const references = given.map(({ name, subject: other, version }) => {
    const latest =
      version === LATEST_VERSION
        ? store.state.versionsOf(qualified(other, contextOf(subject))).at(-1)
        : undefined
    return { name, subject: other, version: latest?.version ?? version }
  })
  // Trimming also removes a byte order mark, which comes along when a file is sent as it was saved.
  const registered = { subject, schemaType: type || 'AVRO', references, schema: schema.trim() }
  const parsed = await parseRegistered(store, registered)
  return {
    ...registered,
    schema: parsed.text(isNormalized),
    metadata: metadataIn(body),
    isNormalized,
    parsed,
  }
}

/**
 * Checks the rules for a new version: its references must not be deleted, and its schema must be
 * valid. An imported version may be old, so it is not validated and may refer to softly deleted
 * versions.
 * @throws InvalidInputError
 */
export async function validateCandidate(
  store: RegistryStore,
  { subject, schemaType, references, parsed }: SchemaCandidate,
  isImported = false,
): Promise<void> {
  const { state } = store
  const isLenient = settingOf(store, 'CONFIG', subject)['validateNewSchemas'] === false
  for (const each of references) {
    const found = state.findVersion(qualified(each.subject, contextOf(subject)), each.version)
    if (
      // A permanently deleted version is not present. A softly deleted one is accepted for an
      // import, without validation of new schemas, or if a test's reset has deleted it.
      found !== undefined &&
      state.isPresent(found) &&
      (isImported || isLenient || !found.deleted || found.reset)
    )
      continue
    throw new InvalidInputError(
      `it refers to version ${each.version} of ${each.subject}, which is deleted`,
    )
  }
  if (!isImported && !(isLenient && schemaType === 'AVRO')) await parsed.validate?.()
}

export async function parseRegistered(
  { state }: RegistryStore,
  registered: RegisteredSchema,
): Promise<ParsedSchema> {
  // A request may parse many versions, and other requests get a turn between them.
  await nextTurn()
  const schema = await withReferences(registered, (subject, version) => {
    const found = state.findVersion(subject, version)
    if (found !== undefined) return found
    throw new InvalidInputError(
      `it refers to version ${version} of ${subject}, which does not exist`,
    )
  }).catch((error: unknown) => {
    throw error instanceof InvalidArgumentError ? tooManyReferences() : error
  })
  return parseSchema({ ...schema, type: typeOf(registered) })
}

export function typeOf({ schemaType }: RegisteredSchema): string {
  return schemaType ?? 'AVRO'
}

/**
 * Finds the version that has the candidate's schema and metadata. Serializers send no metadata, and
 * then a version with any metadata matches.
 */
export async function findRequested(
  store: RegistryStore,
  candidate: SchemaCandidate,
  versions: readonly StoredSchema[],
): Promise<StoredSchema | undefined> {
  const { metadata } = candidate
  const fitting = versions.filter((each) => hasMetadata(each, metadata))
  const found = await findSame(store, candidate, fitting)
  if (found !== undefined || metadata !== undefined || fitting.length === versions.length)
    return found
  return findSame(store, candidate, versions)
}

/**
 * Finds the newest version with the same schema and references. Another registry may have printed
 * the schema differently. If the versions have several spellings of it, the candidate's own
 * spelling wins.
 */
export async function findSame(
  store: RegistryStore,
  candidate: SchemaCandidate,
  versions: readonly StoredSchema[],
): Promise<StoredSchema | undefined> {
  const references = referencesKey(candidate, candidate.isNormalized)
  const hasSameReferences = (each: StoredSchema): boolean =>
    referencesKey(each, candidate.isNormalized) === references
  const ofType = versions.filter((each) => typeOf(each) === candidate.schemaType).reverse()
  const equal = ofType.find((each) => each.schema === candidate.schema && hasSameReferences(each))
  if (equal !== undefined) return equal
  const own = digestsOf(candidate.parsed, false, candidate.isNormalized)
  let respelled: StoredSchema | undefined
  for (const each of ofType) {
    // Java's generated classes send their Avro schema with the referenced types written out, and
    // without references.
    const isResolved = !hasSameReferences(each)
    if (isResolved && candidate.references.length > 0) continue
    const other = await storedDigests(store, each, isResolved, candidate.isNormalized)
    if (other?.text === own.text) return each
    if (other?.identity === own.identity) respelled ??= each
  }
  return respelled
}

/**
 * The hashes by which schemas are compared: `text` is that of the printed schema, and `identity` is
 * the same for different spellings of one schema.
 */
type Digests = Readonly<Record<'identity' | 'text', string>>

/**
 * A cache of the digests of stored versions. Without it, each registration would parse all versions
 * of its subject.
 */
const digests = new WeakMap<StoredSchema, Map<string, Digests>>()

async function storedDigests(
  store: RegistryStore,
  stored: StoredSchema,
  isResolved: boolean,
  normalize: boolean,
): Promise<Digests | undefined> {
  const [cached, key] = [
    digests.get(stored) ?? new Map<string, Digests>(),
    `${isResolved} ${normalize}`,
  ]
  try {
    if (!cached.has(key))
      cached.set(key, digestsOf(await parseRegistered(store, stored), isResolved, normalize))
    digests.set(stored, cached)
  } catch (error) {
    // A text that cannot be parsed is not the same as one that can.
    if (!(error instanceof InvalidInputError)) throw error
  }
  return cached.get(key)
}

function digestsOf(parsed: ParsedSchema, isResolved: boolean, normalize: boolean): Digests {
  return {
    text: digestOf(parsed[isResolved ? 'resolved' : 'text']?.(normalize) ?? ''),
    identity: digestOf(parsed.identity(normalize, isResolved)),
  }
}

function digestOf(text: string): string {
  return createHash('sha256').update(text).digest('base64')
}

function referencesKey({ references, subject = '' }: RegisteredSchema, isSorted: boolean): string {
  const keys = (references ?? []).map((each) =>
    JSON.stringify([each.name, qualified(each.subject, contextOf(subject)), each.version]),
  )
  return (isSorted ? keys.sort() : keys).join()
}

function tooManyReferences(): SchemaLimitError {
  return new SchemaLimitError(`the schema has more than ${MAX_REFERENCES} references`)
}
