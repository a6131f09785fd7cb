/**
 * Decides where a decoder looks for the schemas of a partition's records: in a file, a directory, a
 * registry, or the topic `_schemas`.
 */
import { statSync } from 'node:fs'
import { dirname } from 'node:path'
import { shownOn } from '../../sources/locate/resolve-path.ts'
import { refuseStore } from '../../sources/mount/store-paths.ts'
import { giveUp } from '../../sources/read/pieces/job.ts'
import type { RecordSource } from '../../sources/read/record-source.ts'
import { diskFileSystem, type FileSystem } from '../../storage/index.ts'
import type { DecoderFindings } from './findings.ts'
import type { Dialect } from './logical-types.ts'
import { schemasIn, type SchemaSource } from './schemas.ts'
import { findSchemasPartition, schemasBeside, schemasInTopic } from './schemas-topic.ts'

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
  readonly findings: DecoderFindings
}

/** The location of the schemas of a partition's records, with the cache for those schemas. */
export interface SchemaPlace {
  readonly schemas: SchemaSource
  readonly findings: DecoderFindings
  /** The path of the schema file, if a single file serves all records. */
  readonly file?: string
  /** Whether the location can have the schemas of AWS Glue, which only a directory of files can. */
  readonly readsGlue?: boolean
}

export interface SchemaPlaces {
  /** The location that the user has named for all partitions, if any. */
  readonly given: SchemaPlace | undefined
  /**
   * Returns the location of a partition's schemas, or undefined if it has none. Partitions with the
   * same location get the same object.
   */
  readonly find: (source: Pick<RecordSource, 'folder'>) => SchemaPlace | undefined
}

/**
 * Returns the locations of schemas: the path that is given, or else the registry, or else the topic
 * `_schemas` in the log directory of each partition. Throws InvalidArgumentError for a missing
 * path.
 *
 * @param message the name of a Protobuf message, which chooses among the files of a descriptor set
 */
export async function schemaPlaces(
  { schema: path, registry, loginFile, loginFlag, findings }: DecoderOptions,
  message?: string,
): Promise<SchemaPlaces> {
  const ofTopics = new Map<string, SchemaPlace>()
  const inTopic = (fs: FileSystem, dir: string): SchemaPlace => {
    const place = ofTopics.get(dir) ?? {
      schemas: schemasInTopic(fs, shownOn(fs, dir), findings.note),
      findings: findings.of(dir),
    }
    ofTopics.set(dir, place)
    return place
  }
  const at = (path: string): SchemaPlace => {
    refuseStore(path)
    const schemas = schemasIn(path, findings.note, message)
    if (!statSync(path).isDirectory()) return { schemas, findings, file: path }
    const partition = findSchemasPartition(path)
    return partition === undefined
      ? { schemas, findings, readsGlue: true }
      : inTopic(diskFileSystem, partition)
  }
  let given = path === undefined ? undefined : at(path)
  if (given === undefined && registry !== undefined) {
    const schemas = findings.isCopy
      ? giveUp
      : (await import('./registry.ts')).schemasAt(registry, { loginFile, loginFlag })
    given = { schemas, findings }
  }
  return {
    given,
    find: ({ folder }) => {
      if (given !== undefined || folder === undefined) return given
      const partition = findings.first(dirname(folder.dir), () => schemasBeside(folder))
      return partition === undefined ? undefined : inTopic(folder.fs, partition)
    },
  }
}
