/** Confluent's rules for the metadata of requests and of new versions. */
import { isDeepStrictEqual } from 'node:util'
import { type Metadata, metadataOf } from '../../internal-topics/schemas/metadata.ts'
import type { Setting, StoredSchema } from '../../internal-topics/schemas/records.ts'
import { RegistryError } from './errors.ts'
import { hasContent } from './settings.ts'

/** The registry sets this property to the number of the version that has it. */
const VERSION = 'confluent:version'

/** Undefined if the body has no metadata, and empty if it asks for none. */
export function metadataIn({ metadata: given }: Setting): Metadata | undefined {
  const metadata = metadataOf(given)
  if (metadata === undefined && hasContent(given))
    throw new RegistryError(
      'invalidSchema',
      'metadata may have "properties" with strings, "tags" with lists, and the list "sensitive"',
    )
  return given === undefined ? undefined : (metadata ?? {})
}

/** The metadata as a version with this number stores it. */
export function numbered(given: unknown, version: number): Metadata | undefined {
  const metadata = metadataOf(given)
  if (metadata?.properties?.[VERSION] === undefined) return metadata
  return { ...metadata, properties: { ...metadata.properties, [VERSION]: String(version) } }
}

/** Whether a version has this metadata, in which the version's own number may be left out. */
export function hasMetadata(stored: StoredSchema, wanted: Metadata | undefined): boolean {
  const [own, other] = [metadataOf(stored.metadata), wanted].map((each) => ({
    ...each,
    properties: { [VERSION]: String(stored.version), ...each?.properties },
  }))
  return isDeepStrictEqual(own, other)
}
