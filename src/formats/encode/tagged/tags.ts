/**
 * A rule of Confluent's data contracts, such as one that encrypts, selects its fields by tags.
 * kafkats cannot run such rules, so an append must find and refuse the values that they would
 * change. This file has the parts of that search that Avro, Protobuf and JSON Schema share.
 */
import { isRecord } from '../../../kafka/schema-types/is-record.ts'
import type { Schema } from '../../../kafka/schema-types/schema.ts'
import type { Mismatch } from '../mismatch.ts'

/** The property that holds the tags of a field in Avro and JSON Schema. */
export const TAGS = 'confluent:tags'

/**
 * Tests whether a rule applies to a field, given the field's full name and the tags that the schema
 * gives it.
 */
export type IsTagged = (fullName: string, ownTags: unknown) => boolean

/**
 * Returns the path of a value other than null in or below a tagged field, or undefined if there is
 * none. It takes the encoded bytes after the schema id, because only they show the defaults and the
 * union branches that were chosen.
 */
export type FindTagged = (bytes: Buffer) => Mismatch['path'] | undefined

/**
 * Returns the test of whether a rule applies to a field.
 *
 * @param tags The rule's tags. A rule without any applies to all fields.
 *
 * @param metadata The schema's metadata, which can tag fields by patterns of their names.
 */
export function tagTest(tags: readonly unknown[], metadata: unknown): IsTagged {
  const hasTag = (others: unknown): boolean => [others].flat().some((tag) => tags.includes(tag))
  const byPath = isRecord(metadata) && isRecord(metadata['tags']) ? metadata['tags'] : {}
  const patterns = Object.keys(byPath)
    .filter((path) => hasTag(byPath[path]))
    .map(patternOf)
  return (fullName, ownTags) =>
    tags.length === 0 || hasTag(ownTags) || patterns.some((pattern) => pattern.test(fullName))
}

/**
 * Compiles a pattern of field names. `*` and `?` match within one name, and `**` across dots. To
 * miss no field, the pattern may lack its namespace, and list indexes in it are ignored.
 */
function patternOf(path: string): RegExp {
  const source = path.replace(/\[[^\]]*\]|\*+|\W/g, (part) => {
    if (part.length > 1) return part.startsWith('[') ? '' : '.*'
    return part === '*' ? '[^.]*' : part === '?' ? '[^.]' : `\\${part}`
  })
  return new RegExp(`(?:^|\\.)${source}$`, 's')
}

/** Returns a schema and all the schemas that it refers to, at any depth. */
export function reachableSchemas(schema: Schema): Schema[] {
  const schemas = new Set([schema])
  for (const { references } of schemas) for (const each of references) schemas.add(each.schema)
  return [...schemas]
}
