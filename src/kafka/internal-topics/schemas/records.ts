/**
 * Encodes and decodes the records of `_schemas`, the topic in which a schema registry keeps its
 * state. Keys and values are JSON, and a tombstone removes its entry.
 *
 *    keytype         rest of the key            value
 *    SCHEMA          subject, version, magic 1  subject, version, id, schemaType, references, metadata, schema, deleted
 *    DELETE_SUBJECT  subject, magic 0           subject, version: the versions up to this one are soft-deleted
 *    CONFIG          subject, magic 0           subject, compatibilityLevel, normalize, validateNewSchemas
 *    MODE            subject, magic 0           subject, mode
 *    CONTEXT         tenant, context, magic 0   tenant, context
 *    NOOP            magic 0                    highestIds by context; other registries ignore the value
 *
 * The global config and mode have no subject. Compaction compares the bytes of keys, so their
 * members are written in this order.
 */
import { createHash } from 'node:crypto'
import { hyphenatedUuid } from '../../../base/bytes/uuid.ts'
import { zeroedBuffer } from '../../../base/platform/allocation.ts'
import { isRecord } from '../../schema-types/is-record.ts'
import { hashedText, normalizeSchemaMetadata } from './metadata.ts'
import {
  contextName,
  qualified,
  type RegisteredSchema,
  type SchemaReference,
} from './registered-schemas.ts'

export interface SchemasRecord {
  readonly key: string | null
  readonly value: string | null
}

/** All readable records of a `_schemas` topic that does not change. */
export interface SchemasSnapshot {
  readonly records: readonly SchemasRecord[]
  /** The reason why records are missing, or undefined if none are. */
  readonly damage: string | undefined
}

/** One version of a subject. */
export interface StoredSchema extends RegisteredSchema {
  readonly subject: string
  readonly version: number
  readonly id: number
  /** The GUID in base64. */
  readonly md5?: string | undefined
  readonly metadata?: unknown
  readonly ruleSet?: unknown
  readonly deleted?: boolean | undefined
  /**
   * Whether a test's reset of the registry deleted this version. Clients may still have its number
   * cached for their references.
   */
  readonly reset?: boolean | undefined
}

/** A config or a mode, with the members that were stored. */
export type Setting = Readonly<Record<string, unknown>>
export type SettingType = 'CONFIG' | 'MODE'

/** The change that one record makes. The subject of a global setting is empty. */
export type SchemasChange =
  | { readonly type: 'SCHEMA'; readonly schema: StoredSchema }
  | {
      readonly type: 'TOMBSTONE' | 'DELETE_SUBJECT'
      readonly subject: string
      readonly version: number
      /**
       * Whether a test's reset of the registry deleted the versions. Other registries ignore this
       * member.
       */
      readonly reset?: boolean | undefined
    }
  | { readonly type: SettingType; readonly subject: string; readonly setting: Setting | undefined }
  | { readonly type: 'CONTEXT'; readonly context: string; readonly exists: boolean }
  | { readonly type: 'NOOP'; readonly highestIds: Setting }

/**
 * Decodes a record, or returns undefined if it changes nothing that kafkats keeps. It also reads
 * the records of Karapace, whose tombstones are empty and whose global keys have a null subject.
 */
export function readChange(record: SchemasRecord): SchemasChange | undefined {
  const [key = {}, value] = [objectIn(record.key), objectIn(record.value)]
  // A restore with the console tools turns a tombstone into the text `null`.
  if (value === undefined && record.value && record.value.trim() !== 'null') return undefined
  if (isStoredSchema(value))
    return { type: 'SCHEMA', schema: { ...value, subject: qualified(value.subject) } }
  const { keytype: type, context } = key
  const subject = typeof key['subject'] === 'string' ? qualified(key['subject']) : ''
  // A tombstone has no value, so its version comes from the key.
  const { version, highestIds, reset } = value ?? key
  if (type === 'CONFIG' || type === 'MODE') {
    const members = Object.entries(value ?? {}).filter(
      ([name, each]) => name !== 'subject' && each !== null,
    )
    return { type, subject, setting: value && Object.fromEntries(members) }
  }
  if (type === 'CONTEXT' && typeof context === 'string')
    return { type, context: qualified(`:${context}:`), exists: value !== undefined }
  if (type === 'NOOP' && isRecord(highestIds)) return { type, highestIds }
  if (typeof version !== 'number') return undefined
  if (type === 'SCHEMA' && value === undefined) return { type: 'TOMBSTONE', subject, version }
  return type === 'DELETE_SUBJECT' ? { type, subject, version, reset: reset === true } : undefined
}

export function writeChange(change: SchemasChange): SchemasRecord {
  const record = (keytype: string, key: object, value: object | undefined): SchemasRecord => ({
    key: JSON.stringify({ keytype, ...key, magic: keytype === 'SCHEMA' ? 1 : 0 }),
    value: value === undefined ? null : JSON.stringify({ ...key, ...value }),
  })
  switch (change.type) {
    case 'SCHEMA': {
      const { subject, version } = change.schema
      return record('SCHEMA', { subject, version }, change.schema)
    }
    case 'TOMBSTONE':
      return record('SCHEMA', { subject: change.subject, version: change.version }, undefined)
    case 'DELETE_SUBJECT':
      return record(
        change.type,
        { subject: change.subject },
        { version: change.version, reset: change.reset },
      )
    case 'CONFIG':
    case 'MODE':
      return record(change.type, { subject: change.subject || undefined }, change.setting)
    case 'CONTEXT': {
      const key = { tenant: 'default', context: contextName(change.context) }
      return record(change.type, key, change.exists ? {} : undefined)
    }
    case 'NOOP':
      return record(change.type, {}, { highestIds: change.highestIds })
  }
}

/**
 * Returns a schema's GUID: the stored one, or else the MD5 of the schema, its references and its
 * metadata. Rules are not hashed here, so a schema with rules gets the right GUID only if that is
 * stored.
 */
export function guidOf({
  md5,
  schema,
  references,
  metadata,
}: Pick<StoredSchema, 'md5' | 'metadata' | 'references' | 'schema'>): string {
  if (typeof md5 === 'string') return hyphenatedUuid(Buffer.from(md5, 'base64'))
  const hash = createHash('md5').update(schema)
  for (const { name, subject, version } of references ?? []) {
    const int32 = zeroedBuffer(4)
    int32.writeInt32BE(version | 0)
    hash.update(name).update(subject).update(int32)
  }
  const plain = normalizeSchemaMetadata(metadata)
  if (plain !== undefined) hash.update(hashedText(plain))
  return hyphenatedUuid(hash.digest())
}

export function isReference(value: unknown): value is SchemaReference {
  const { name, subject, version } = isRecord(value) ? value : {}
  return typeof name === 'string' && typeof subject === 'string' && Number.isInteger(version)
}

function isStoredSchema(value: unknown): value is StoredSchema {
  const { schema, subject, references } = isRecord(value) ? value : {}
  const hasReferences = Array.isArray(references) && references.every(isReference)
  return typeof schema === 'string' && typeof subject === 'string' && (hasReferences || !references)
}

function objectIn(text: string | null): Record<string, unknown> | undefined {
  try {
    const value: unknown = JSON.parse(text || 'null')
    return isRecord(value) ? value : undefined
  } catch {
    // Any producer can write to the topic, and registries skip records that are not theirs.
    return undefined
  }
}
