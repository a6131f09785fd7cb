/**
 * Decides where a decoder looks for the schemas of a partition's records: in a file, a directory, a
 * registry, or the topic `_schemas`.
 */
import { statSync } from 'node:fs'
import { dirname } from 'node:path'
import { toDisplayText } from '../../../sources/locate/resolve-path.ts'
import { refuseStore } from '../../../sources/mount/store-paths.ts'
import { giveUp } from '../../../read/pieces/job.ts'
import type { PartitionSource } from '../../../read/partition-source.ts'
import { diskFileSystem, type FileSystem } from '../../../storage/index.ts'
import type { DecoderCache } from '../decoder-cache.ts'
import type { Dialect } from '../types/logical-types.ts'
import { schemasInFiles, type SchemaSource } from './schema-source.ts'
import { findSchemasPartition, schemasBeside, schemasInTopic } from './topic.ts'

export interface DecoderOptions {
  /**
   * The path of a schema file, a directory of schemas by id, or a directory with a registry's
   * topic. For Protobuf, `#Message` may follow a file.
   */
  readonly schema: string | undefined
  readonly registry: string | undefined
  /** The file that may have the registry's login. */
  readonly loginFile?: string | undefined
  /** The flag that names that file, for hints. */
  readonly loginFlag?: string | undefined
  readonly dialect?: Dialect
  readonly cache: DecoderCache
}

/** The location of the schemas of a partition's records, with the cache for those schemas. */
export interface SchemaLocation {
  readonly schemas: SchemaSource
  readonly cache: DecoderCache
  /** The path of the schema file, if a single file serves all records. */
  readonly file?: string
  /** Whether the location can have the schemas of AWS Glue, which only a directory of files can. */
  readonly readsGlue?: boolean
}

export interface SchemaLocations {
  /** The location that the user has named for all partitions, if any. */
  readonly given: SchemaLocation | undefined
  /**
   * Returns the location of a partition's schemas, or undefined if it has none. Partitions with the
   * same location get the same object.
   */
  readonly find: (source: Pick<PartitionSource, 'partitionDir'>) => SchemaLocation | undefined
}

/**
 * Returns the locations of schemas: the path that is given, or else the registry, or else the topic
 * `_schemas` in the log directory of each partition. Throws InvalidArgumentError for a missing
 * path.
 *
 * @param message the name of a Protobuf message, which chooses among the files of a descriptor set
 */
export async function schemaLocations(
  { schema: path, registry, loginFile, loginFlag, cache }: DecoderOptions,
  message?: string,
): Promise<SchemaLocations> {
  const ofTopics = new Map<string, SchemaLocation>()
  const inTopic = (fs: FileSystem, dir: string): SchemaLocation => {
    const location = ofTopics.get(dir) ?? {
      schemas: schemasInTopic(fs, toDisplayText(fs, dir), cache.note),
      cache: cache.of(dir),
    }
    ofTopics.set(dir, location)
    return location
  }
  const at = (path: string): SchemaLocation => {
    refuseStore(path)
    const schemas = schemasInFiles(path, cache.note, message)
    if (!statSync(path).isDirectory()) return { schemas, cache, file: path }
    const partition = findSchemasPartition(path)
    return partition === undefined
      ? { schemas, cache, readsGlue: true }
      : inTopic(diskFileSystem, partition)
  }
  let given = path === undefined ? undefined : at(path)
  if (given === undefined && registry !== undefined) {
    // A worker thread never asks the registry. If it lacks a schema, it leaves its records to the
    // main thread.
    const schemas = cache.isCopy
      ? giveUp
      : (await import('./registry.ts')).schemasInRegistry(registry, { loginFile, loginFlag })
    given = { schemas, cache }
  }
  return {
    given,
    find: ({ partitionDir }) => {
      if (given !== undefined || partitionDir === undefined) return given
      const partition = cache.getOrAdd(dirname(partitionDir.dir), () => schemasBeside(partitionDir))
      return partition === undefined ? undefined : inTopic(partitionDir.fs, partition)
    },
  }
}
