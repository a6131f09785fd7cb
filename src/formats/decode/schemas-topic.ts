import { createHash } from 'node:crypto'
import { dirname, join } from 'node:path'
import { InvalidArgumentError } from '../../base/errors.ts'
import { SCHEMAS_PARTITION, SCHEMAS_TOPIC } from '../../internal-topics/internal-topics.ts'
import { diskFileSystem, type FileSystem, LOG_SUFFIX } from '../../storage/index.ts'
import type { PartitionPath } from '../../sources/locate/resolve-path.ts'
import { Source } from '../../sources/locate/source.ts'
import { consume } from '../../sources/read/consume.ts'
import { type RecordSource, sourcesOf } from '../../sources/read/record-source.ts'
import { isGuid, uuidText } from './framing.ts'
import {
  contextOf,
  type RegisteredSchema,
  withoutContext,
  withReferences,
} from './registered-schemas.ts'
import type { SchemaSource } from './schemas.ts'
import { ClusterLayout } from '../../internal-topics/placement/cluster-layout.ts'

/** The value of a record whose key has the `keytype` SCHEMA. */
interface StoredSchema extends RegisteredSchema {
  readonly subject: string
  readonly version: number
  readonly id: number
  /** The GUID in base64. */
  readonly md5?: string | undefined
}

/** The partition with a registry's records, if a directory is one or is a log directory with one. */
export function findSchemasPartition(dir: string): string | undefined {
  const inside = join(dir, SCHEMAS_PARTITION)
  if (diskFileSystem.exists(inside)) return inside
  const isSegment = (name: string): boolean => /^\d{20}\./.test(name) && name.endsWith(LOG_SUFFIX)
  return diskFileSystem.list(dir).some(isSegment) ? dir : undefined
}

/** The partition with a registry's records beside another one, on another disk of its node, or in its cluster. */
export function schemasBeside({ fs, dir, node }: PartitionPath): string | undefined {
  if (node instanceof ClusterLayout) return node.bestOf(SCHEMAS_TOPIC)[0]
  const find = (roots: readonly string[]): string | undefined =>
    roots.map((root) => join(root, SCHEMAS_PARTITION)).find((path) => fs.exists(path))
  return find([dirname(dir)]) ?? find(node?.nearbyDirectories ?? [])
}

/**
 * The schemas that a registry has written to its topic, deleted ones too: the records that were written with them are still there.
 * @param dir of the partition
 */
export function schemasInTopic(
  fs: FileSystem,
  dir: string,
  onNote?: (text: string) => void,
): SchemaSource {
  const sources = sourcesOf(new Source(fs, [dir]))
  let read: { readonly bytes: string; readonly schemas: Promise<StoredSchemas> } | undefined
  return async (id, subject) => {
    if (id === undefined) throw new InvalidArgumentError('it names no schema')
    // With --follow a registry may have added a schema since.
    const bytes = sources.map(({ sizeInBytes }) => sizeInBytes).join()
    if (read?.bytes !== bytes) read = { bytes, schemas: readSchemas(sources, onNote) }
    const schemas = await read.schemas
    const found = isGuid(id)
      ? [...schemas.values()].findLast((each) => guidOf(each) === id)
      : byId(schemas, Number(id), subject)
    if (found === undefined)
      throw new InvalidArgumentError(`${dir} has no schema with the id ${id}`)
    return withReferences(found, (name, version) => {
      const referred = schemas.get(keyOf(name, version))
      if (referred !== undefined) return referred
      throw new InvalidArgumentError(`${dir} has no version ${version} of the subject ${name}`)
    })
  }
}

/** By {@link keyOf}, the newest last. */
type StoredSchemas = ReadonlyMap<string, StoredSchema>

function keyOf(subject: string, version: number): string {
  return `${version} ${contextOf(subject)}${withoutContext(subject)}`
}

async function readSchemas(
  sources: readonly RecordSource[],
  onNote: ((text: string) => void) | undefined,
): Promise<StoredSchemas> {
  const schemas = new Map<string, StoredSchema>()
  for (const source of sources) {
    const pass = await source.open({})
    try {
      await consume(pass, source, {
        skipDamaged: true,
        onNote: (text) => onNote?.(text),
        yieldToEventLoop: () => undefined,
        take: (batch) => {
          for (const { value, offset } of batch.records()) {
            const stored = storedSchemaIn(value)
            if (stored === undefined) continue
            const key = keyOf(stored.subject, stored.version)
            // A subject that was deleted for good starts at version 1 again, and its old ids stay in use.
            const earlier = schemas.get(key)
            if (earlier !== undefined && earlier.id !== stored.id)
              schemas.set(String(offset), earlier)
            schemas.delete(key)
            schemas.set(key, stored)
          }
          return true
        },
      })
    } finally {
      pass.close()
    }
  }
  return schemas
}

/** Undefined for the registry's other records, such as its settings, and for tombstones. */
function storedSchemaIn(value: Buffer | null): StoredSchema | undefined {
  try {
    const found = JSON.parse(String(value)) as Partial<StoredSchema> | null
    const isSchema = typeof found?.schema === 'string' && typeof found.subject === 'string'
    return isSchema ? (found as StoredSchema) : undefined
  } catch {
    return undefined
  }
}

/** As a registry looks for an id: under the subject, in the default context first, and then under any subject. */
function byId(schemas: StoredSchemas, id: number, subject: string): StoredSchema | undefined {
  const all = [...schemas.values()].filter((each) => each.id === id)
  const ofSubject = all.filter((each) => withoutContext(each.subject) === subject)
  const likely = ofSubject.length > 0 ? ofSubject : all
  const found = likely.findLast((each) => contextOf(each.subject) === '')
  if (found !== undefined || new Set(likely.map(({ schema }) => schema)).size <= 1)
    return found ?? likely[0]
  const contexts = [...new Set(likely.map((each) => contextOf(each.subject)))].join(', ')
  throw new InvalidArgumentError(`the id ${id} names different schemas in the contexts ${contexts}`)
}

/** A GUID is the MD5 of a schema and its references. That of a schema with metadata or rules is found only if it is stored. */
function guidOf({ md5, schema, references }: StoredSchema): string {
  if (typeof md5 === 'string') return uuidText(Buffer.from(md5, 'base64'))
  const hash = createHash('md5').update(schema)
  for (const { name, subject, version } of references ?? []) {
    const int32 = Buffer.alloc(4)
    int32.writeInt32BE(version)
    hash.update(name).update(subject).update(int32)
  }
  return uuidText(hash.digest())
}
