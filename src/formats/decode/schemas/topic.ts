/**
 * Reads schemas from the files of `_schemas`, the topic in which a Schema Registry stores them, so
 * that records can be decoded without a running registry.
 */
import { dirname, join } from 'node:path'
import { closeAfter } from '../../../base/close-after.ts'
import { InvalidArgumentError } from '../../../base/errors.ts'
import { SCHEMAS_PARTITION, SCHEMAS_TOPIC } from '../../../kafka/internal-topics/internal-topics.ts'
import { diskFileSystem, type FileSystem, LOG_SUFFIX } from '../../../storage/index.ts'
import type { PartitionPath } from '../../../sources/locate/resolve-path.ts'
import { Source } from '../../../sources/locate/source.ts'
import { consume } from '../../../read/consume.ts'
import { type PartitionSource, partitionSourcesOf } from '../../../read/partition-source.ts'
import { isGuid } from './framing.ts'
import type { SchemasRecord } from '../../../kafka/internal-topics/schemas/records.ts'
import {
  type RegisteredSchema,
  withReferences,
} from '../../../kafka/internal-topics/schemas/registered-schemas.ts'
import type { Schema } from '../../../kafka/schema-types/schema.ts'
import { chooseById, SchemaState } from '../../../kafka/internal-topics/schemas/state.ts'
import { ifUsable } from './errors.ts'
import { MAX_VERSIONS, type SchemaSource, type SchemaVersion } from './schema-source.ts'
import { ClusterLayout } from '../../../kafka/internal-topics/placement/cluster-layout.ts'
import type { Omission } from '../../../sources/omission.ts'

/**
 * Returns the partition directory with a registry's records: `_schemas-0` inside `dir`, or `dir`
 * itself if it has segments. Returns undefined if neither applies.
 */
export function findSchemasPartition(dir: string): string | undefined {
  const inside = join(dir, SCHEMAS_PARTITION)
  if (diskFileSystem.exists(inside)) return inside
  const isSegment = (name: string): boolean => /^\d{20}\./.test(name) && name.endsWith(LOG_SUFFIX)
  return diskFileSystem.list(dir).some(isSegment) ? dir : undefined
}

/**
 * Returns the directory of `_schemas-0` that belongs to another partition. It is searched in the
 * same log directory, on the node's other disks, or in the cluster. Returns undefined if there is
 * none.
 */
export function schemasBeside({
  fs,
  dir,
  node,
}: Pick<PartitionPath, 'fs' | 'dir' | 'node'>): string | undefined {
  if (node instanceof ClusterLayout) return node.bestOf(SCHEMAS_TOPIC)[0]
  const find = (logDirs: readonly string[]): string | undefined =>
    logDirs.map((logDir) => join(logDir, SCHEMAS_PARTITION)).find((path) => fs.exists(path))
  return find([dirname(dir)]) ?? find(node?.nearbyDirectories ?? [])
}

/**
 * Returns a source of the schemas that a registry has written to its topic. Deleted schemas are
 * included, because records that were written with them still exist.
 *
 * @param dir the partition directory of the topic
 */
export function schemasInTopic(
  fs: FileSystem,
  dir: string,
  onNote?: (text: string) => void,
): SchemaSource {
  const topic = new SchemasTopicReader(fs, dir, onNote)
  const readAll = async (): Promise<SchemaState> => {
    const { state, omissions } = await topic.readState()
    // An id never changes its schema, so damage matters only to a record whose id is not found, and
    // a note is enough.
    for (const { text } of omissions) onNote?.(text)
    return state
  }
  let read: { readonly sizeStamp: string; readonly schemas: Promise<SchemaState> } | undefined
  const current = (): Promise<SchemaState> => {
    // The topic is read again if it has grown, because a registry may add schemas during
    // `--follow`.
    const { sizeStamp } = topic
    if (read?.sizeStamp !== sizeStamp) read = { sizeStamp, schemas: readAll() }
    return read.schemas
  }
  const versionsOf = async (subject: string): Promise<SchemaVersion[]> => {
    const schemas = await current()
    const versions: SchemaVersion[] = []
    for (const stored of schemas.versionsOf(subject).slice(-MAX_VERSIONS)) {
      const schema = await ifUsable(() => withStoredReferences(stored, schemas, dir))
      if (schema !== undefined) versions.push({ id: stored.id, schema })
    }
    return versions
  }
  const byId: SchemaSource = async (id, subject) => {
    if (id === undefined) throw new InvalidArgumentError('it names no schema')
    const schemas = await current()
    const found = isGuid(id)
      ? schemas.withGuid(id).at(-1)
      : chooseById(schemas.withId(Number(id)), subject)
    if (found === undefined)
      throw new InvalidArgumentError(`${dir} has no schema with the id ${id}`)
    return withStoredReferences(found, schemas, dir)
  }
  return Object.assign(byId, { versionsOf })
}

/**
 * Resolves the references of a stored schema. Throws InvalidArgumentError if one is missing.
 *
 * @param dir the partition directory that the schemas were read from, for messages
 */
export function withStoredReferences(
  stored: RegisteredSchema,
  schemas: SchemaState,
  dir: string,
): Promise<Schema> {
  return withReferences(stored, (name, version) => {
    const referred = schemas.findVersion(name, version)
    if (referred !== undefined) return referred
    throw new InvalidArgumentError(`${dir} has no version ${version} of the subject ${name}`)
  })
}

/**
 * Reads the partition of `_schemas`. Each read continues after damage, and returns the omissions,
 * which describe the parts of the log that it could not read (sources/omission.ts).
 */
export class SchemasTopicReader {
  readonly #onNote: (text: string) => void
  readonly #logs: readonly PartitionSource[]
  readonly #initialOmissions: readonly Omission[]

  constructor(fs: FileSystem, dir: string, onNote: (text: string) => void = () => {}) {
    const source = new Source(fs, [dir])
    this.#onNote = onNote
    this.#logs = partitionSourcesOf(source, { deliversPart: true })
    this.#initialOmissions = source.close()
  }

  /** The sizes of the logs as a string, which changes when the topic grows. */
  get sizeStamp(): string {
    return this.#logs.map(({ sizeInBytes }) => sizeInBytes).join()
  }

  async readState(): Promise<{ state: SchemaState; omissions: readonly Omission[] }> {
    const state = new SchemaState()
    return { state, omissions: await this.read((record) => state.apply(record)) }
  }

  async read(onRecord: (record: SchemasRecord) => void): Promise<readonly Omission[]> {
    const omissions = [...this.#initialOmissions]
    for (const log of this.#logs) {
      await closeAfter(await log.open({}), async (pass) => {
        await consume(pass, log, {
          skipDamaged: true,
          onNote: this.#onNote,
          onOmission: (omission) => void omissions.push(omission),
          yieldToEventLoop: () => undefined,
          take: (batch) => {
            for (const { key, value } of batch.records())
              onRecord({ key: key && String(key), value: value && String(value) })
            return true
          },
        })
      })
    }
    return omissions
  }
}
