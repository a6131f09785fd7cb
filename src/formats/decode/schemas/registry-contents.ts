/** Reads all versions and the configs of a schema registry through its API, for backups. */
import { mapInChunks } from '../../../base/concurrency/map-in-chunks.ts'
import {
  type Setting,
  type StoredSchema,
  writeChange,
} from '../../../kafka/internal-topics/schemas/records.ts'
import { contextOf } from '../../../kafka/internal-topics/schemas/registered-schemas.ts'
import { type RegistryReader, SchemaState } from '../../../kafka/internal-topics/schemas/state.ts'
import { SchemaRegistryError } from './errors.ts'
import type { Registry } from './registry.ts'

/** The default, and also the highest, limit of `GET /schemas` in Confluent's registry. */
const PAGE_ITEMS = 1000
const ALL_CONTEXTS = 'subjectPrefix=:*:'

type ListedVersion = StoredSchema & { readonly guid?: string | null }

/**
 * Returns the versions of all contexts, including the softly deleted ones. Throws
 * SchemaRegistryError if any part cannot be read.
 */
export async function readVersions(registry: Registry): Promise<SchemaState> {
  const subjects = await readList<string>(registry, 'subjects?deleted=true')
  const listed = await readList<ListedVersion>(registry, `schemas?${ALL_CONTEXTS}&deleted=true`)
  // Older registries do not mark the deleted versions in a list.
  const live = listed.some(({ deleted }) => typeof deleted === 'boolean')
    ? listed.filter(({ deleted }) => !deleted)
    : await readList<ListedVersion>(registry, `schemas?${ALL_CONTEXTS}`)
  const liveKeys = new Set(live.map(keyOf))
  // Some registries have no list of schemas, or none of all contexts.
  const unlisted = new Set(subjects).difference(new Set(listed.map(({ subject }) => subject)))
  const others = await mapInChunks([...unlisted], (subject) => readSubject(registry, subject))
  const state = new SchemaState()
  const marked = listed.map((each) => ({ ...each, deleted: !liveKeys.has(keyOf(each)) }))
  for (const each of [...marked, ...others.flat()])
    state.apply(writeChange({ type: 'SCHEMA', schema: storedSchemaOf(each) }))
  return state
}

/**
 * Returns the configs of these subjects and of their contexts, with undefined for a subject that
 * has none of its own. The API has no list of them, so each takes a request.
 */
export async function readConfigs(
  registry: Registry,
  subjects: readonly string[],
): Promise<Map<string, Setting | undefined>> {
  const configs = await mapInChunks(
    [...new Set([...subjects.map(contextOf), ...subjects])],
    async (name) => {
      const query = name === contextOf(name) ? '?defaultToGlobal=true' : ''
      const config = await registry.find<Setting>(pathOf('config', name) + query)
      const members = Object.entries(config ?? {}).filter(([, value]) => value !== null)
      return [name, config && Object.fromEntries(members)] as const
    },
  )
  return new Map(configs)
}

/** Binds the two functions above to a registry, for the mirror. */
export function readerOf(registry: Registry): RegistryReader {
  return {
    readVersions: () => readVersions(registry),
    readConfigs: (subjects) => readConfigs(registry, subjects),
  }
}

/** Returns the path of a subject or a context in a part of the API. The default context is empty. */
export function pathOf(part: 'config' | 'mode' | 'subjects', subject: string): string {
  return subject === '' ? part : `${part}/${encodeURIComponent(subject)}`
}

async function readSubject(registry: Registry, subject: string): Promise<ListedVersion[]> {
  const path = `${pathOf('subjects', subject)}/versions`
  const live = new Set(await readList<number>(registry, path))
  const versions: ListedVersion[] = []
  for (const version of await readList<number>(registry, `${path}?deleted=true`)) {
    const found = await registry.find<ListedVersion>(`${path}/${version}?deleted=true`)
    if (found === undefined)
      throw new SchemaRegistryError(
        `the schema registry lists version ${version} of ${subject}, but does not return it`,
      )
    versions.push({ ...found, deleted: !live.has(version) })
  }
  return versions
}

/**
 * Reads pages until one has nothing new, because a registry may have a lower limit, or ignore the
 * paging. Each page begins with the last item of the one before. If it does not, a deletion has
 * shifted the list and items may have slipped through, so the list is read again.
 */
async function readList<Item extends ListedVersion | number | string>(
  registry: Registry,
  path: string,
  triesLeft = 3,
): Promise<Item[]> {
  const items = new Map<string, Item>()
  for (let offset = 0, overlaps = false; ;) {
    const paged = `${path}${path.includes('?') ? '&' : '?'}offset=${offset}&limit=${PAGE_ITEMS}`
    const page = await registry.find<Item[]>(paged)
    // Only the first page may be absent, which shows that the registry has no such list.
    if (page === undefined && offset === 0) return []
    if (!Array.isArray(page))
      throw new SchemaRegistryError(`the schema registry does not answer /${paged} with a list`)
    if (overlaps && !items.has(keyOf(page[0] ?? ''))) {
      if (triesLeft > 1) return readList(registry, path, triesLeft - 1)
      throw new SchemaRegistryError(`the schema registry's list /${path} changes while it is read`)
    }
    const sizeBefore = items.size
    for (const item of page) items.set(keyOf(item), item)
    if (items.size === sizeBefore) return [...items.values()]
    overlaps = page.length > 1
    offset += page.length - Number(overlaps)
  }
}

function keyOf(item: ListedVersion | number | string): string {
  return typeof item === 'object' ? `${item.version} ${item.subject}` : String(item)
}

function storedSchemaOf(listed: ListedVersion): StoredSchema {
  const { subject, version, id, guid, schemaType, references, metadata, ruleSet, schema, deleted } =
    listed
  if (
    typeof subject !== 'string' ||
    typeof schema !== 'string' ||
    ![id, version].every(Number.isInteger)
  )
    throw new SchemaRegistryError(
      `the schema registry returns a version of ${subject} without its id or its schema`,
    )
  return {
    subject,
    version,
    id,
    md5: guid ? Buffer.from(guid.replaceAll('-', ''), 'hex').toString('base64') : undefined,
    schemaType: schemaType ?? 'AVRO',
    references: references?.length ? references : undefined,
    metadata: metadata ?? undefined,
    ruleSet: ruleSet ?? undefined,
    schema,
    deleted,
  }
}
