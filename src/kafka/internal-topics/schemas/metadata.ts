import { isRecord } from '../../schema-types/is-record.ts'

/**
 * The metadata that users attach to a schema in a schema registry. It is part of the schema's
 * identity and of its GUID.
 */
export interface SchemaMetadata {
  readonly tags?: Readonly<Record<string, readonly string[]>> | undefined
  readonly properties?: Readonly<Record<string, string>> | undefined
  readonly sensitive?: readonly string[] | undefined
}

/**
 * Normalizes metadata: sorts its members and drops the empty ones. Returns undefined if the value
 * is empty or malformed.
 */
export function normalizeSchemaMetadata(value: unknown): SchemaMetadata | undefined {
  if (!isRecord(value)) return undefined
  const [tags, properties, sensitive] = [
    value['tags'] ?? {},
    value['properties'] ?? {},
    value['sensitive'] ?? [],
  ]
  if (!isMapOf(tags, isList) || !isMapOf(properties, isScalar) || !isList(sensitive))
    return undefined
  const members = Object.entries({
    tags: Object.fromEntries(sortedEntries(tags).map(([path, list]) => [path, sortedSet(list)])),
    properties: Object.fromEntries(
      sortedEntries(properties).map(([name, each]) => [name, String(each)]),
    ),
    sensitive: sortedSet(sensitive),
  }).filter(([, member]) => Object.keys(member).length > 0)
  return members.length > 0 ? Object.fromEntries(members) : undefined
}

/** Returns the text that Confluent's registry adds to the MD5 of a schema for its metadata. */
export function hashedText({ tags = {}, properties = {}, sensitive = [] }: SchemaMetadata): string {
  return ['\x01', sortedEntries(tags), sortedEntries(properties), sensitive].flat(3).join('')
}

type Scalar = boolean | number | string

function isScalar(value: unknown): value is Scalar {
  return typeof value !== 'object'
}

function isList(value: unknown): value is Scalar[] {
  return Array.isArray(value) && value.every(isScalar)
}

function isMapOf<T>(
  value: unknown,
  isItem: (item: unknown) => item is T,
): value is Record<string, T> {
  return isRecord(value) && Object.values(value).every(isItem)
}

function sortedEntries<T>(map: Readonly<Record<string, T>>): [string, T][] {
  return Object.entries(map).sort(([a], [b]) => (a < b ? -1 : 1))
}

function sortedSet(list: readonly Scalar[]): string[] {
  return [...new Set(list.map(String))].sort()
}
