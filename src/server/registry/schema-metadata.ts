/**
 * The rules of Confluent's schema registry for the `metadata` of a schema (its properties, tags and
 * sensitive names), in requests and in new versions.
 */
import { isDeepStrictEqual } from 'node:util'
import {
  type SchemaMetadata,
  normalizeSchemaMetadata,
} from '../../kafka/internal-topics/schemas/metadata.ts'
import type { Setting, StoredSchema } from '../../kafka/internal-topics/schemas/records.ts'
import { RegistryError } from './errors.ts'
import { hasContent } from './settings.ts'

/** The registry sets this property to the number of the version that has it. */
const VERSION = 'confluent:version'

/**
 * Returns the metadata of a request's body: undefined if the body has no such member, and an empty
 * object if the member has no content.
 */
export function metadataIn({ metadata: given }: Setting): SchemaMetadata | undefined {
  const metadata = normalizeSchemaMetadata(given)
  if (metadata === undefined && hasContent(given))
    throw new RegistryError(
      'invalidSchema',
      'metadata may have "properties" with strings, "tags" with lists, and the list "sensitive"',
    )
  return given === undefined ? undefined : (metadata ?? {})
}

/** The metadata as a version with this number stores it. */
export function withVersionNumber(given: unknown, version: number): SchemaMetadata | undefined {
  const metadata = normalizeSchemaMetadata(given)
  if (metadata?.properties?.[VERSION] === undefined) return metadata
  return { ...metadata, properties: { ...metadata.properties, [VERSION]: String(version) } }
}

/**
 * Whether a version has this metadata. The property with the version's own number may be absent on
 * either side.
 */
export function hasMetadata(stored: StoredSchema, wanted: SchemaMetadata | undefined): boolean {
  const [own, other] = [normalizeSchemaMetadata(stored.metadata), wanted].map((each) => ({
    ...each,
    properties: { [VERSION]: String(stored.version), ...each?.properties },
  }))
  return isDeepStrictEqual(own, other)
}
